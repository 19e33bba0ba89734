//! A member whose task has died must not look alive, or no supervisor would restart it.

use proposer::AbortReason;
use proposer_raft::{Connection, InProcess, Raft, Transport, TransportFuture};
use store_core::Store;
use tokio::sync::watch;

use crate::support::*;

/// It panics in the task that accepts connections, once it is told to.
struct Breaking<T>(T, watch::Receiver<bool>);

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
            panic!("the output is closed")
        })
    }
}

#[test]
fn a_panic_in_a_task_of_a_member_fails_its_store() {
    let (dir, (breaks, is_broken)) = (tempfile::tempdir().unwrap(), watch::channel(false));
    let transport = Breaking(InProcess::new().member("one"), is_broken);
    let member = Raft::builder(ONE).dir(dir.path()).transport(transport);
    let store = Store::<Jobs>::new(member.bootstrap().unwrap()).unwrap();
    assert_eq!(store.failure(), None);
    breaks.send_replace(true);
    let failure = until("the failure", || store.failure());
    assert!(
        matches!(&failure, AbortReason::Failed(why) if why.contains("the output is closed")),
        "{failure}"
    );
}
