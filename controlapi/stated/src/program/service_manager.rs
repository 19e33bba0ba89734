//! Tells systemd, if it has started the server, when that is ready and that it still works.

use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::{env, io};

use sd_notify::{NotifyState, watchdog_enabled};
use store_core::Store;
use store_objects::Orchestration;
use tokio::time::sleep;

/// Tells that the server accepts requests. Then, if the unit has a `WatchdogSec`, tells that it works, until a transaction blocks all
/// others.
pub(super) async fn ready(store: &Store<Orchestration>) {
    tell(&NotifyState::Ready);
    feed_watchdog(|| !store.is_wedged()).await;
}

/// Tells that the server has started, and why it has no store. Units that follow it, and the boot, must not wait for an operator.
pub(super) async fn idle(reason: &str) -> ! {
    tell(&NotifyState::Status(reason));
    tell(&NotifyState::Ready);
    feed_watchdog(|| true).await
}

/// Takes back the status of [`idle`], and holds off the watchdog while the server reads its state or leaves its cluster.
pub(super) fn busy() {
    tell(&NotifyState::Status(""));
    tell(&NotifyState::ExtendTimeoutUsec(300_000_000));
}

async fn feed_watchdog(works: impl Fn() -> bool) -> ! {
    while let Some(limit) = watchdog_enabled()
        && works()
    {
        tell(&NotifyState::Watchdog);
        sleep(limit / 3).await;
    }
    std::future::pending().await
}

/// Tells that the server is shutting down.
pub(super) fn stopping() {
    tell(&NotifyState::Stopping);
}

fn tell(state: &NotifyState<'_>) {
    if let Err(error) = notify(state) {
        tracing::warn!("cannot notify systemd: {error}");
    }
}

/// Sends a state. `sd_notify::notify` cannot reach a socket with an abstract name.
fn notify(state: &NotifyState<'_>) -> io::Result<()> {
    let Some(name) = env::var_os("NOTIFY_SOCKET") else {
        return Ok(());
    };
    let address = match name.as_bytes() {
        #[cfg(target_os = "linux")]
        [b'@', name @ ..] => {
            <SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name)?
        }
        _ => SocketAddr::from_pathname(&name)?,
    };
    UnixDatagram::unbound()?
        .send_to_addr(format!("{state}\n").as_bytes(), &address)
        .map(drop)
}
