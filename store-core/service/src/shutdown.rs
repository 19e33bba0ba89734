//! The graceful shutdown of a service: one signal, many listeners, and a deadline. It stops nothing by itself.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::SetOnce;
use tokio::time::{Instant, sleep};

/// Tells the parts of a service when to stop, and the service when to stop waiting for them. Clones share one shutdown.
///
/// ```no_run
/// # use std::time::Duration;
/// # async fn serve_until(stop: impl Future<Output = ()>) {}
/// # async fn run() -> std::io::Result<()> {
/// let shutdown = store_service::Shutdown::on_sigterm(Duration::from_secs(5))?;
/// tokio::select! {
///     () = serve_until(shutdown.begun()) => {}
///     () = shutdown.deadline() => {} // A stalled client would block the shutdown forever.
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Shutdown {
    began: Arc<SetOnce<Instant>>,
    grace: Duration,
}

/// A shutdown that only [`begin`](Self::begin) begins, with a grace of five seconds.
impl Default for Shutdown {
    fn default() -> Self {
        Self::new(Duration::from_secs(5))
    }
}

impl Shutdown {
    /// Returns a shutdown that begins at SIGTERM or SIGINT, and whose deadline is `grace` later. From now on, these signals no longer end
    /// the process.
    ///
    /// Call it before you open the store, because the first process of a container ignores a signal that has no handler.
    ///
    /// # Errors
    /// If the handler cannot be installed.
    ///
    /// # Panics
    /// Outside of a tokio runtime with I/O.
    #[cfg(unix)]
    pub fn on_sigterm(grace: Duration) -> std::io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};

        let shutdown = Self::new(grace);
        for kind in [SignalKind::terminate(), SignalKind::interrupt()] {
            let (mut signal, of_task) = (signal(kind)?, shutdown.clone());
            tokio::spawn(async move { signal.recv().await.map(|()| of_task.begin()) });
        }
        Ok(shutdown)
    }

    /// Returns a shutdown that only [`begin`](Self::begin) begins. Use it in a test, or for another signal.
    #[must_use]
    pub fn new(grace: Duration) -> Self {
        let began = Arc::default();
        Self { began, grace }
    }

    /// Begins the shutdown. A further call or signal does not move the deadline.
    pub fn begin(&self) {
        _ = self.began.set(Instant::now());
    }

    /// Returns a future that completes once the shutdown has begun, also if that was before this call. Pass one to each `stop_on`.
    pub fn begun(&self) -> impl Future<Output = ()> + Send + use<> {
        let began = Arc::clone(&self.began);
        async move { _ = began.wait().await }
    }

    /// Completes when the grace period has ended.
    pub async fn deadline(&self) {
        let began = self.began.wait().await;
        sleep(self.grace.saturating_sub(began.elapsed())).await;
    }
}
