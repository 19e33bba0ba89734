//! A member whose task has died or hangs must not look alive, or no supervisor would restart it.

use std::sync::Barrier;
use std::thread::sleep;
use std::time::Duration;

use proposer::AbortReason;
use proposer_raft::{Connection, InProcess, Raft, Transport, TransportFuture};
use store_core::{ProblemKind, Store};
use tokio::sync::watch;

use crate::support::*;

/// A transport whose `accept` calls the function as soon as the channel holds true.
struct Breaking<T>(T, watch::Receiver<bool>, fn());

impl<T: Transport> Transport for Breaking<T> {
    fn address(&self) -> String {
        self.0.address()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        self.0.connect(address)
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        let mut is_broken = self.1.clone();
        Box::pin(async move {
            _ = is_broken.wait_for(|it| *it).await;
            self.2();
            self.0.accept().await
        })
    }
}

/// Returns a member whose thread is about to call `fault`.
fn broken(dir: &tempfile::TempDir, fault: fn()) -> Store<Jobs> {
    let (breaks, is_broken) = watch::channel(false);
    let transport = Breaking(InProcess::new().member("one"), is_broken, fault);
    let member = Raft::builder(ONE).dir(dir.path()).transport(transport);
    let store = Store::new(member.bootstrap().unwrap()).unwrap();
    assert_eq!(store.failure(), None);
    breaks.send_replace(true);
    store
}

#[test]
#[ignore = "waits for a minute: cargo xtask ci ignored"]
fn a_thread_that_stands_still_is_a_reason_to_restart_until_it_goes_on() {
    static OUTPUT: Barrier = Barrier::new(2);
    let dir = tempfile::tempdir().unwrap();
    // Closing a member that stands still would hang, and so hide a failure of this test.
    let store = std::mem::ManuallyDrop::new(broken(&dir, || _ = OUTPUT.wait()));
    let has_failed = || {
        store
            .health()
            .iter()
            .any(|it| it.kind == ProblemKind::LogFailed)
    };
    let is_noticed = (0..300).any(|_| {
        sleep(Duration::from_secs(1));
        has_failed()
    });
    assert!(is_noticed);
    OUTPUT.wait();
    until("the end of the problem", || (!has_failed()).then_some(()));
    drop(std::mem::ManuallyDrop::into_inner(store));
}

#[test]
fn a_panic_in_a_task_of_a_member_fails_its_store() {
    let dir = tempfile::tempdir().unwrap();
    let store = broken(&dir, || panic!("the output is closed"));
    let failure = until("the failure", || store.failure());
    assert!(
        matches!(&failure, AbortReason::Failed(why) if why.contains("the output is closed")),
        "{failure}"
    );
}
