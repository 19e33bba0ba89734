//! Tells systemd, if it has started the server, when that is ready and that it still works.

use sd_notify::{NotifyState, notify, watchdog_enabled};
use store_core::Store;
use store_objects::Orchestration;
use tokio::time::sleep;

/// Tells that the server accepts requests. Then, if the unit has a `WatchdogSec`, tells that it works, until a transaction blocks all
/// others.
pub(super) async fn ready(store: &Store<Orchestration>) {
    tell(NotifyState::Ready);
    while let Some(limit) = watchdog_enabled()
        && !store.is_wedged()
    {
        tell(NotifyState::Watchdog);
        sleep(limit / 3).await;
    }
    std::future::pending::<()>().await;
}

/// Tells that the server is shutting down.
pub(super) fn stopping() {
    tell(NotifyState::Stopping);
}

fn tell(state: NotifyState<'_>) {
    if let Err(error) = notify(&[state]) {
        tracing::warn!("cannot notify systemd: {error}");
    }
}
