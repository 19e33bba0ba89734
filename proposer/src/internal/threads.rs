//! Starts and joins the threads that work with users' objects. For this workspace; not a part of the stable API.

use std::sync::{LazyLock, Mutex};
use std::thread::{self, Builder, JoinHandle, ThreadId};
use std::{env, io, mem};

use crate::process::Process;
use crate::sync::lock;

/// Encoding, decoding and dropping an object are recursive. This is what the nesting limit of `store-core` assumes. Unused stack takes no
/// memory.
pub const STACK_BYTES_MIN: usize = 64 << 20;

/// Returns the size of a stack. `RUST_MIN_STACK` can raise it, as for any other thread.
#[must_use]
pub fn stack_bytes() -> usize {
    static WANTED: LazyLock<Option<usize>> =
        LazyLock::new(|| env::var("RUST_MIN_STACK").ok()?.parse().ok());
    WANTED.unwrap_or(0).max(STACK_BYTES_MIN)
}

/// Returns the builder of a thread with that stack. `clippy.toml` forbids other builders.
#[expect(clippy::disallowed_methods, reason = "this function sets the stack")]
pub fn builder(name: &str) -> Builder {
    Builder::new()
        .name(name.to_owned())
        .stack_size(stack_bytes())
}

/// Explains the error of a [`builder`]. The system's own text is only "Resource temporarily unavailable".
#[must_use]
#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub fn not_started(error: io::Error) -> io::Error {
    let mib = stack_bytes() >> 20;
    let what = format!(
        "cannot start a thread with a stack of {mib} MiB: {error}; raise the limits of this process on threads and on virtual memory"
    );
    io::Error::new(error.kind(), what)
}

/// A thread for whose end any number of others can wait.
#[derive(Debug)]
pub struct Joinable {
    id: ThreadId,
    process: Process,
    handle: Mutex<Option<JoinHandle<()>>>,
}

impl Joinable {
    /// Wraps a running thread.
    #[must_use]
    pub fn new(handle: JoinHandle<()>) -> Self {
        Self {
            id: handle.thread().id(),
            process: Process::current(),
            handle: Mutex::new(Some(handle)),
        }
    }

    /// Waits until the thread has ended, and the first caller has run `clean_up`. Does nothing on the thread itself, where a callback may
    /// drop the last handle of a log.
    pub fn join(&self, clean_up: impl FnOnce()) {
        if self.id != thread::current().id() {
            let mut handle = lock(&self.handle);
            if let Some(handle) = handle.take() {
                // Those who wait for the thread's work have learnt of its panic.
                let _ = handle.join();
                clean_up();
            }
        }
    }
}

impl Drop for Joinable {
    /// A forked child must not detach the thread, because the handle may name a thread of its own by now.
    fn drop(&mut self) {
        if !self.process.is_current() {
            mem::forget(mem::take(&mut self.handle));
        }
    }
}
