//! Notifies services that the server is shutting down.

use tokio::sync::watch;

/// Starts the shutdown for all clones of a [`Shutdown`]. Dropping it does the same.
#[derive(Debug)]
pub struct ShutdownTrigger {
    sender: watch::Sender<bool>,
}

/// Receives the notification that the server is shutting down.
#[derive(Clone, Debug)]
pub struct Shutdown {
    receiver: watch::Receiver<bool>,
}

/// Returns a connected sender and receiver.
#[must_use]
pub fn channel() -> (ShutdownTrigger, Shutdown) {
    let (sender, receiver) = watch::channel(false);
    (ShutdownTrigger { sender }, Shutdown { receiver })
}

impl ShutdownTrigger {
    /// Starts the shutdown.
    pub fn begin(&self) {
        self.sender.send_replace(true);
    }
}

impl Shutdown {
    /// Returns whether the shutdown has begun.
    #[must_use]
    pub fn has_begun(&self) -> bool {
        *self.receiver.borrow() || self.receiver.has_changed().is_err()
    }

    /// Waits until the shutdown begins.
    ///
    /// # Cancel safety
    /// Safe: dropping the future loses nothing.
    pub async fn begun(&self) {
        // An error means that the sender was dropped, which also starts the shutdown.
        let _ = self.receiver.clone().wait_for(|begun| *begun).await;
    }
}
