//! Work that blocks.

use std::io;
use std::time::Duration;

use proposer::internal::files::is_out_of_descriptors;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// Pause after an attempt that has found no free file descriptor.
const DESCRIPTOR_PAUSE: Duration = Duration::from_millis(100);

/// Runs work that takes long on a thread of its own. The simulation runs it in place: the order in which two threads end
/// would differ between runs.
///
/// # Errors
/// If the work panics.
pub(crate) async fn blocking<R: Send + 'static>(
    work: impl FnOnce() -> R + Send + 'static,
) -> io::Result<R> {
    #[cfg(test)]
    if crate::simulation::is_running() {
        return Ok(work());
    }
    // Boxed, so that tokio's part is compiled once for each type of result.
    let work: Box<dyn FnOnce() -> R + Send> = Box::new(work);
    Ok(spawn_blocking(work).await?)
}

/// Like [`blocking`], for long work on a log entry.
pub(crate) async fn aside<R: Send + 'static>(
    work: impl FnOnce() -> R + Send + 'static,
) -> io::Result<R> {
    // Other tasks run meanwhile, also in the simulation.
    #[cfg(test)]
    sleep(Duration::from_millis(1)).await;
    blocking(work).await
}

/// Like [`blocking`], for work that opens files and whose error would stop the member. Repeats it until a descriptor is free.
pub(crate) async fn with_descriptors<R: Send + 'static>(
    work: impl FnOnce() -> io::Result<R> + Clone + Send + 'static,
) -> io::Result<R> {
    let mut has_warned = false;
    loop {
        match blocking(work.clone()).await? {
            Err(error) if is_out_of_descriptors(&error) => {
                if !std::mem::replace(&mut has_warned, true) {
                    tracing::warn!("waiting for a file descriptor: {error}");
                }
                sleep(DESCRIPTOR_PAUSE).await;
            }
            result => return result,
        }
    }
}
