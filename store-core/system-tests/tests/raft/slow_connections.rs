//! New connections take longer than an election may, as with a slow name server.

use std::time::Duration;

use proposer_raft::{Connection, InProcess, Transport, TransportFuture};
use store_core::Store;

use crate::ledger::*;
use crate::support::Cluster;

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
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_cluster_is_founded_and_replaces_its_leader() {
    let network = InProcess::new();
    let slow = network.clone();
    let cluster = Cluster::<Ledger>::start_with(
        3,
        move |id, member| member.transport(Slow(slow.member(&format!("member-{id}")))),
        Store::new,
    );
    let members = cluster.members();
    let commands: Vec<_> = members.iter().map(commands).collect();
    let first = cluster.leader();

    network.isolate(&first.address);
    for place in (0..3).filter(|place| members[*place].id != first.id) {
        let id = store_service::RequestId::random();
        commands[place]
            .send(&id, &Append(String::new()))
            .await
            .unwrap();
    }
}
