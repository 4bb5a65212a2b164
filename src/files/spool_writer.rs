//! A writer that does not wait for a slow reader, such as a pager: a second thread does.

use std::io::{self, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::spool::Spool;

/// Number of bytes that are written without a thread. Every pipe has room for them.
const DIRECT_BYTES: usize = 4096;

/// Time after which a terminal is not waited for.
const TERMINAL_WAIT: Duration = Duration::from_millis(100);

/// A writer that passes data through a [`Spool`] from [`SpoolWriter::spool`] until the next flush.
pub struct SpoolWriter<W: Write + Send + 'static> {
    shared: Arc<Shared<W>>,
    mode: Mode,
}

enum Mode {
    Direct,
    /// Holds the number of bytes until the thread starts.
    Armed(usize),
    Spooling(JoinHandle<io::Result<()>>),
}

struct Shared<W> {
    out: Mutex<W>,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    spool: Spool,
    /// Whether any chunk is not written yet, and whether that has taken too long already.
    is_busy: bool,
    is_behind: bool,
    /// Set by the writer after the last chunk, and by the thread after an error.
    is_closed: bool,
}

impl<W: Write + Send + 'static> SpoolWriter<W> {
    /// Creates a writer that writes directly.
    pub fn new(out: W) -> Self {
        let shared =
            Shared { out: Mutex::new(out), state: Mutex::default(), changed: Condvar::new() };
        Self { shared: Arc::new(shared), mode: Mode::Direct }
    }

    /// Makes writes return without waiting for the reader, as long as the spool has room.
    pub fn spool(&mut self) {
        if matches!(self.mode, Mode::Direct) {
            self.mode = Mode::Armed(DIRECT_BYTES);
        }
    }

    /// Returns the underlying writer, once no write is in progress.
    pub fn get_ref(&self) -> MutexGuard<'_, W> {
        lock(&self.shared.out)
    }

    /// Waits for a terminal that keeps up, so that warnings appear beside the results that they are about.
    pub fn catch_up(&self) {
        let is_awaited = |state: &mut State| state.is_busy && !state.is_behind;
        let waited = self.shared.changed.wait_timeout_while(
            lock(&self.shared.state),
            TERMINAL_WAIT,
            is_awaited,
        );
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        state.is_behind = state.is_busy;
    }

    /// Starts the thread. If the system has none to spare, writes wait for the reader.
    fn start(&self) -> Mode {
        let shared = Arc::clone(&self.shared);
        *lock(&shared.state) = State::default();
        let thread =
            thread::Builder::new().spawn(move || shared.drain().inspect_err(|_| shared.close()));
        thread.map_or(Mode::Direct, Mode::Spooling)
    }

    /// Waits until the thread has written everything, and returns its error.
    fn finish(&mut self) -> io::Result<()> {
        let Mode::Spooling(thread) = std::mem::replace(&mut self.mode, Mode::Direct) else {
            return Ok(());
        };
        self.shared.close();
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

impl<W: Write> Shared<W> {
    /// Appends a chunk as soon as there is room. Returns false if the thread has failed.
    fn push(&self, chunk: &[u8]) -> bool {
        let is_full = |state: &mut State| !state.is_closed && !state.spool.push(chunk);
        let mut state = self
            .changed
            .wait_while(lock(&self.state), is_full)
            .unwrap_or_else(PoisonError::into_inner);
        state.is_busy = true;
        self.changed.notify_all();
        !state.is_closed
    }

    /// Writes chunks until the spool is closed and empty.
    fn drain(&self) -> io::Result<()> {
        let mut state = lock(&self.state);
        loop {
            let chunk = state.spool.pop()?;
            self.changed.notify_all();
            if let Some(chunk) = chunk {
                drop(state);
                lock(&self.out).write_all(&chunk)?;
                state = lock(&self.state);
                continue;
            }
            (state.is_busy, state.is_behind) = (false, false);
            if state.is_closed {
                return Ok(());
            }
            state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn close(&self) {
        lock(&self.state).is_closed = true;
        self.changed.notify_all();
    }
}

impl<W: Write + Send + 'static> Write for SpoolWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Mode::Armed(left) = self.mode {
            self.mode = left.checked_sub(bytes.len()).map_or_else(|| self.start(), Mode::Armed);
        }
        if !matches!(self.mode, Mode::Spooling(_)) {
            return lock(&self.shared.out).write(bytes);
        }
        if !self.shared.push(bytes) {
            self.finish()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.finish()?;
        lock(&self.shared.out).flush()
    }
}

impl<W: Write + Send + 'static> Drop for SpoolWriter<W> {
    fn drop(&mut self) {
        // Errors are reported by `flush`.
        let _ = self.finish();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
