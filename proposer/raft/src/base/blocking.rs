//! Work that blocks.

use std::io;

use tokio::task::spawn_blocking;

/// Runs work that waits for the disk for long on a thread of its own. The simulation runs it in place: the order in which two threads end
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
