//! The promises of the guide "Agents".

#[path = "../fleet_agent.rs"]
#[expect(dead_code, reason = "the tests have their own `main`")]
mod agent;

use std::fs;
use std::path::Path;

use statehouse::client::{Client, ClientError, SendError};
use statehouse::inspect::token_hash;
use statehouse::raft::testing::TestCluster;
use tokio::time::{Instant, advance, sleep, timeout};

use super::*;
use crate::routes::for_agents;
use crate::tables::Request;

struct Fleet {
    store: Store<Tables>,
    commands: Commands<Request>,
    service: Service<Tables>,
}

impl Fleet {
    fn new(store: &Store<Tables>) -> Self {
        let mut service = Service::new(store, &Shutdown::default());
        let (commands, store) = (tables::commands(store, &mut service), store.clone());
        Self {
            store,
            commands,
            service,
        }
    }

    async fn send(&self, request: Request) {
        self.commands
            .send(&RequestId::random(), &request)
            .await
            .unwrap();
    }

    async fn grant(&self, agent: &str, token: &str) {
        let hash = token_hash(token);
        self.send(Request::Grant {
            agent: agent.into(),
            hash,
        })
        .await;
    }

    async fn submit(&self, id: u64, agent: &str) {
        self.send(Request::Submit {
            id,
            agent: agent.into(),
        })
        .await;
    }

    async fn serve(&mut self) -> String {
        let routes = for_agents(&self.store, &self.commands, self.service.shutdown());
        let address = serve(&mut self.service, "127.0.0.1:0", routes).await;
        format!("http://{}", address.unwrap())
    }

    fn is_present(&self, agent: &str) -> bool {
        self.store.view().get::<Agent>(agent).unwrap().is_present
    }
}

fn client(url: &str, file: &Path, token: &str) -> Client {
    fs::write(file, format!("{token}\n")).unwrap();
    agent::connect(file.display().to_string(), [url.to_owned()].into_iter()).unwrap()
}

async fn until(holds: impl Fn() -> bool) {
    let waiting = async {
        while !holds() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_mins(1), waiting).await.unwrap();
}

#[tokio::test]
async fn an_agent_sees_and_finishes_only_its_own_jobs_until_its_token_is_revoked() {
    let mut fleet = Fleet::new(&Store::in_memory().unwrap());
    let (url, dir) = (fleet.serve().await, tempfile::tempdir().unwrap());
    for (id, name) in [(1, "ant"), (2, "bee")] {
        fleet.grant(name, name).await;
        fleet.submit(id, name).await;
    }
    let [ant, bee] = ["ant", "bee"].map(|it| client(&url, &dir.path().join(it), it));
    let mirror = ant.mirror::<agent::Job>("/jobs").await.unwrap();
    assert!(mirror.view().iter().map(|(key, _)| key).eq(["1"]));

    // The same ID neither finds nor blocks the other agent's receipt.
    let (id, finish) = (RequestId::random(), agent::Report::Finish { id: 2 });
    assert!(matches!(
        ant.send(&id, &finish).await,
        Err(SendError::Refused(_))
    ));
    bee.send(&id, &finish).await.unwrap();
    assert!(matches!(
        ant.send(&id, &finish).await,
        Err(SendError::Refused(_))
    ));

    fleet
        .send(Request::Revoke {
            hash: token_hash("ant"),
        })
        .await;
    until(|| {
        matches!(
            mirror.last_error(),
            Some(ClientError::Status { status: 401, .. })
        )
    })
    .await;
    let refused = ant.send_repeatable(&agent::Report::Heartbeat).await;
    assert!(matches!(
        refused,
        Err(SendError::NotApplied(ClientError::Status {
            status: 401,
            ..
        }))
    ));

    fleet.grant("ant", "new").await;
    fs::write(dir.path().join("ant"), "new").unwrap();
    fleet.submit(3, "ant").await;
    until(|| mirror.view().len() == 2).await;
}

#[tokio::test]
async fn a_grant_takes_only_a_hash() {
    let fleet = Fleet::new(&Store::in_memory().unwrap());
    let uncut = format!("{}  -", token_hash("token"));
    for hash in [String::new(), "my token".into(), "g".repeat(64), uncut] {
        let agent = "ant".to_owned();
        let grant = Request::Grant { agent, hash };
        fleet.commands.send_without_id(&grant).await.unwrap_err();
    }
}

/// The request ID of such an agent was too long, so it repeated its job for ever.
#[tokio::test]
async fn an_agent_with_a_long_name_finishes_its_job() {
    let mut fleet = Fleet::new(&Store::in_memory().unwrap());
    let (name, dir) = ("n".repeat(200), tempfile::tempdir().unwrap());
    fleet.grant(&name, "token").await;
    fleet.submit(1, &name).await;
    let agent = client(&fleet.serve().await, &dir.path().join("token"), "token");
    let finish = agent::Report::Finish { id: 1 };
    agent.send(&RequestId::random(), &finish).await.unwrap();
}

#[tokio::test]
async fn the_scheme_has_any_case_and_the_token_is_never_empty() {
    let mut fleet = Fleet::new(&Store::in_memory().unwrap());
    fleet.grant("ant", "token").await;
    fleet.grant("bee", "").await;
    let url = fleet.serve().await;
    for (header, is_valid) in [("bearer  token", true), ("Bearer ", false)] {
        let headers = move || async move { Ok([("authorization", header.to_owned())]) };
        let client = Client::new([&url]).unwrap().headers(headers);
        let sent = client.send_repeatable(&agent::Report::Heartbeat).await;
        assert_eq!(sent.is_ok(), is_valid, "{sent:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_agent_works_through_a_follower() {
    let cluster = TestCluster::start(Store::<Tables>::new);
    let members = cluster.members();
    let mut fleets: Vec<_> = members.iter().map(|it| Fleet::new(&it.store)).collect();
    _ = cluster.leader();
    let fleet = fleets
        .iter_mut()
        .find(|it| it.store.leading_term().is_none())
        .unwrap();
    let dir = tempfile::tempdir().unwrap();
    fleet.grant("cat", "cat").await;
    tokio::spawn(agent::run(client(
        &fleet.serve().await,
        &dir.path().join("cat"),
        "cat",
    )));
    for id in 0..3 {
        fleet.submit(id, "cat").await;
        until(|| fleet.store.view().len::<Job>() == 0).await;
    }
    until(|| fleet.is_present("cat")).await;
}

#[tokio::test(start_paused = true)]
async fn only_a_silent_agent_is_gone_and_heartbeats_write_nothing() {
    let fleet = Fleet::new(&Store::in_memory().unwrap());
    let beat = async |agent: &str| {
        let commands = fleet.commands.for_caller(agent);
        commands
            .send_without_id(&Request::Heartbeat)
            .await
            .unwrap()
            .version
    };
    for agent in ["healthy", "silent"] {
        fleet.grant(agent, agent).await;
        beat(agent).await;
    }
    let (began, version) = (Instant::now(), fleet.store.view().version());
    while fleet.is_present("silent") {
        assert_eq!(beat("healthy").await, version);
        sleep(Duration::from_secs(5)).await;
    }
    assert_eq!(began.elapsed().as_secs(), 35);
    // The leader's process stands still.
    advance(Duration::from_hours(1)).await;
    sleep(Duration::from_secs(5)).await;
    assert!(fleet.is_present("healthy"));
    beat("silent").await;
    assert!(fleet.is_present("silent"));
}

#[tokio::test]
async fn an_agent_cannot_send_the_requests_of_the_operator() {
    let fleet = Fleet::new(&Store::in_memory().unwrap());
    let (agent, hash) = ("ant".to_owned(), token_hash("own"));
    let commands = fleet.commands.for_caller(&agent);
    commands
        .send_without_id(&Request::Grant { agent, hash })
        .await
        .unwrap_err();
    assert!(fleet.store.view().is_empty::<Token>());
}
