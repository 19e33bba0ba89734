//! A manager whose copy of the state may be old does not answer as if it were current.

use controlapi_rpc::Freshness;
use controlapi_rpc::ca_client::CaClient;
use controlapi_rpc::statehouse::SaveRequest;
use controlapi_rpc::statehouse::store_client::StoreClient;
use stated_testing::docker::service;
use stated_testing::managers::{Host, start_steady, start_with_docker};
use stated_testing::{create, create_config, until};
use store_objects::wire::{GetUnlockKeyRequest, ListServicesRequest, WatchRequest};
use tokio::io::{AsyncReadExt as _, copy};
use tokio::net::{TcpListener, TcpStream};
use tonic::Code;

const RELAYED_BYTES: usize = 500_000;
const NO_LEADER: &str = "rpc error: code = Unknown desc = The swarm does not have a leader.";

/// Regression: after a kill, a manager denied writes that it had acknowledged. Without a quorum, Docker's API looked healthy, and refused
/// changes of objects that the manager had missed.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_restarted_manager_without_a_leader_answers_only_those_who_accept_an_old_state() {
    let [mut first, mut second, mut third] =
        start_with_docker([Host::Here, Host::Here, Host::Here]).await;
    let api = third.api();
    api.post("/services/create", &service("own"));
    third.kill();
    first.api().post("/services/create", &service("missed"));
    first.kill();
    second.kill();
    third.start_again();

    let (mut control, mut watch) = (third.server.control().await, third.server.watch().await);
    let mut store = StoreClient::new(third.server.channel().await);
    let list = ListServicesRequest::default;
    let (listed, watched, saved) = tokio::join!(
        control.list_services(list()),
        watch.watch(WatchRequest::default()),
        store.save(SaveRequest {}),
    );
    for refused in [
        listed.unwrap_err(),
        watched.unwrap_err(),
        saved.unwrap_err(),
    ] {
        assert_eq!(refused.code(), Code::Unavailable, "{refused}");
        assert!(refused.message().contains("only 1 of 3"), "{refused}");
    }
    store
        .save(Freshness::Local.request(SaveRequest {}))
        .await
        .unwrap();
    let old = Freshness::Local.request(list());
    control.list_services(old).await.unwrap();

    for call in [
        "GET /services",
        "GET /nodes",
        "GET /swarm",
        "DELETE /services/missed",
    ] {
        let (status, answer) = api.send(call, "");
        let text = answer["message"].as_str().unwrap();
        assert!(
            status == 500 && text.starts_with(NO_LEADER),
            "{call}: {text}"
        );
    }
    let swarm = &api.get("/info")["Swarm"];
    assert!(swarm["Error"].as_str().unwrap().starts_with(NO_LEADER));
    assert_eq!(swarm["RemoteManagers"].as_array().unwrap().len(), 3);
    assert_eq!(swarm["ControlAvailable"], true);
    assert_eq!(api.send("POST /swarm/unlock", "{}").0, 409);

    second.start_again();
    until("there is a leader", async || {
        api.get("/info")["Swarm"]["Error"] == ""
    })
    .await;
    assert!(third.has_service("own").await);
    assert_eq!(api.send("DELETE /services/missed", "").0, 200);
}

/// Regression: a leader without a quorum returned its unlock key, which another leader may have replaced.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_leader_that_has_just_lost_its_followers_answers_nothing_as_current() {
    let [leader, mut second, mut third] = start_steady().await;
    let mut ca = CaClient::new(leader.server.channel().await);
    let mut control = leader.server.control().await;
    ca.get_unlock_key(GetUnlockKeyRequest {}).await.unwrap();
    second.kill();
    third.kill();
    let (key, listed) = tokio::join!(
        ca.get_unlock_key(GetUnlockKeyRequest {}),
        control.list_services(ListServicesRequest::default()),
    );
    for refused in [key.unwrap_err(), listed.unwrap_err()] {
        assert_eq!(refused.code(), Code::Unavailable, "{refused}");
    }
}

/// Relays connections to `target`. Each one stalls after [`RELAYED_BYTES`]: heartbeats pass, but the log stops at a larger entry.
async fn relay(listener: TcpListener, target: String) {
    loop {
        let (mut client, target) = (listener.accept().await.unwrap().0, target.clone());
        tokio::spawn(async move {
            let mut server = TcpStream::connect(target).await?;
            let ((requests, mut to_client), (mut answers, mut to_server)) =
                (client.split(), server.split());
            let mut requests = requests.take(RELAYED_BYTES as u64);
            tokio::try_join!(
                copy(&mut requests, &mut to_server),
                copy(&mut answers, &mut to_client)
            )
        });
    }
}

/// Regression: a follower that did not get a write within five seconds acknowledged it, and then denied it.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn the_leader_answers_the_reads_of_a_follower_that_is_behind() {
    let [first, _second, mut behind] =
        start_with_docker([Host::Here, Host::Here, Host::Here]).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let advertised = listener.local_addr().unwrap().to_string();
    tokio::spawn(relay(listener, behind.server.remote().to_owned()));
    behind.kill();
    behind
        .arguments
        .extend(["--advertise".to_owned(), advertised.clone()]);
    behind.start_again();
    until("the leader has its new address", async || {
        let nodes = first.nodes().await.unwrap().into_iter();
        let mut statuses = nodes.filter_map(|node| node.manager_status);
        statuses.any(|status| status.addr == advertised)
    })
    .await;
    // Ends the connections to its old address.
    behind.kill();
    behind.start_again();
    assert!(behind.services().await.is_empty());

    let large = create_config("large", RELAYED_BYTES);
    first
        .server
        .control()
        .await
        .create_config(large)
        .await
        .unwrap();
    let mut control = behind.server.control().await;
    control.create_service(create("own")).await.unwrap();
    let local = Freshness::Local.request(ListServicesRequest::default());
    let local = control.list_services(local).await.unwrap().into_inner();
    assert_eq!(local.services, []);
    assert!(behind.has_service("own").await);
    first.api().post("/services/create", &service("other"));
    assert_eq!(behind.api().send("DELETE /services/other", "").0, 200);
}
