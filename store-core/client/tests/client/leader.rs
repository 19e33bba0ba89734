//! Commands move to the leader, and mirrors stay where they are.

use std::time::Duration;

use proposer_testing::Proxy;
use statehouse::prelude::*;
use statehouse::raft::testing::TestCluster;
use store_client::Client;

use crate::service::*;

/// Sends commands until one is not forwarded by this follower.
async fn send_until_direct(client: &Client, follower: &Commands<Switch>) {
    soon(async {
        loop {
            let forwarded = follower.stats().applied;
            let (id, command) = (RequestId::random(), switch(1, 2, 0));
            client.send(&id, &command).await.unwrap();
            if follower.stats().applied == forwarded {
                return;
            }
        }
    })
    .await;
}

#[tokio::test]
async fn commands_find_the_leader_among_the_urls_and_a_mirror_stays() {
    let cluster = TestCluster::start(Store::<Tables>::new);
    let (leader, _) = serve(&cluster.leader().store, keeping(100)).await;
    let (follower, forwards) = serve(&cluster.follower().store, keeping(100)).await;
    let proxy = Proxy::new(follower, Duration::ZERO);
    // A client begins at any of its URLs.
    let (client, mirror) = loop {
        let client = client_with(&[proxy.port(), leader], |_| {});
        let mirror = client.mirror::<Slot>("/events").await.unwrap();
        if proxy.connections() > 0 {
            break (client, mirror);
        }
    };
    send_until_direct(&client, &forwards).await;
    assert!(forwards.stats().applied > 0);
    let done = client.send(&RequestId::random(), &switch(3, 4, 0)).await;
    soon(mirror.wait_for(done.unwrap().version)).await.unwrap();
    assert!(proxy.connections() > 0);
}

#[tokio::test]
async fn commands_find_the_leader_behind_a_balancer_of_connections() {
    let cluster = TestCluster::start(Store::<Tables>::new);
    let (leader, _) = serve(&cluster.leader().store, keeping(100)).await;
    let (follower, forwards) = serve(&cluster.follower().store, keeping(100)).await;
    let balancer = Proxy::new(follower, Duration::ZERO);
    let (client, id) = (client(balancer.port()), RequestId::random());
    client.send(&id, &switch(1, 2, 0)).await.unwrap();
    assert_eq!(forwards.stats().applied, 1);
    balancer.lead_to(leader);
    send_until_direct(&client, &forwards).await;
}
