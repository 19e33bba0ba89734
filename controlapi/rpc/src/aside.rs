//! Runs long work on a runtime thread without delaying the thread's other tasks.

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;

/// Minimum size, in bytes, of a message that is worth moving the thread's other tasks for. Encoding or decoding it takes
/// at least as long as waking another thread.
const LARGE_BYTES: usize = 128 << 10;

/// Runs work on a message of this size. If it is large, the runtime first moves the thread's other tasks to another
/// thread.
///
/// Otherwise, and on a single-threaded runtime, just runs the work.
pub fn aside<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    if bytes >= LARGE_BYTES {
        blocking(work)
    } else {
        work()
    }
}

/// Runs work that may block. The runtime first moves the thread's other tasks to another thread.
///
/// On a single-threaded runtime, just runs the work.
#[expect(
    clippy::missing_panics_doc,
    reason = "`run_blocking` always runs the work"
)]
pub fn blocking<T>(work: impl FnOnce() -> T) -> T {
    let (mut work, mut result) = (Some(work), None);
    run_blocking(&mut || result = work.take().map(|work| work()));
    result.expect("the work has run")
}

/// Not generic, so that tokio's part is compiled once.
fn run_blocking(work: &mut dyn FnMut()) {
    let runtime = Handle::try_current();
    if runtime.is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread) {
        block_in_place(work);
    } else {
        work();
    }
}
