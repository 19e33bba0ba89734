//! New connections take longer than an election may, as with a slow name server.

use std::sync::Arc;
use std::time::Duration;

use proposer_raft::{
    Connection, InProcess, Raft, RaftOptions, Storage, Transport, TransportFuture,
};
use store_core::Store;

use crate::ledger::*;

struct Slow<T>(T);

impl<T: Transport> Transport for Slow<T> {
    fn address(&self) -> String {
        self.0.address()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(500)).await;
            self.0.connect(address).await
        })
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        self.0.accept()
    }
}

/// Each vote opened a connection of its own, and was cancelled before that was ready. So no leader was ever elected.
#[tokio::test]
async fn a_cluster_is_founded_and_replaces_its_leader() {
    let network = InProcess::new();
    let members = FIRST.map(|(id, address)| {
        let (transport, storage) = (Slow(network.member(address)), Storage::in_memory().unwrap());
        let raft = Raft::from_list(id, &FIRST, transport, storage, RaftOptions::default());
        let raft = Arc::new(raft.unwrap());
        let store = Store::new(Arc::clone(&raft)).unwrap();
        Member { raft, store }
    });
    let commands = members.each_ref().map(Member::commands);
    let first = leader(&members);
    let others = [1, 2].map(|step| (first + step) % 3);
    for place in others {
        members[place].raft.catch_up().await.unwrap();
    }

    network.isolate(FIRST[first].1);
    for place in others {
        let id = store_service::RequestId::random();
        commands[place]
            .send(&id, &Append(String::new()))
            .await
            .unwrap();
    }
}
