//! The `options` command.

use crate::cmd::help;
use crate::context::Context;
use crate::error::Result;
use crate::output;

/// List the flags that apply to all commands
#[derive(Debug, clap::Args)]
#[command(override_usage = "etcdctl options")]
pub struct Args {
    /// Accepted and ignored, as by the official client
    #[arg(hide = true)]
    surplus: Vec<std::ffi::OsString>,
}

pub fn run(cx: &Context) -> Result<()> {
    let shown = |arg: clap::Arg| {
        let known = arg.get_id() != "help";
        help::without_idle_default(arg).hide(!known).global(false)
    };
    let mut listing = clap::Command::new("etcdctl")
        .disable_help_flag(true)
        .help_template("These flags apply to all commands, and can be given before or after the command:\n\n{options}\n")
        .args((cx.command_line)().get_arguments().cloned().map(shown));
    output::print_lines(&listing.render_help().to_string())
}
