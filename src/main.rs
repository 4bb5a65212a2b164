//! The etcdctl program.

use std::process::ExitCode;

#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: dlmalloc::GlobalDlmalloc = dlmalloc::GlobalDlmalloc;

/// The commit that was built, or empty without git. It is read here, so that a new one does not rebuild the library.
const COMMIT: &str = git_version::git_version!(args = ["--always", "--exclude=*"], fallback = "");

fn main() -> ExitCode {
    let mut args = std::env::args_os();
    let program = args.next().unwrap_or_default();
    let args: Vec<_> = args.collect();
    let vars: Vec<_> = std::env::vars_os().collect();
    ExitCode::from(etcdctl::run(&program, &args, &vars, COMMIT))
}
