//! State directories of `stated`, and a file of `statectl save`. `record.sh` wrote them.
//!
//! `status.json` has the digest that the release reported, which covers every byte of every object. A running server changes
//! nodes and tasks at once, so the libraries check the digest, and the server is compared with them.

use std::fs;
use std::path::Path;

use control_rpc::statehouse::store_client::StoreClient;
use control_rpc::statehouse::{RestoreRequest, SaveRequest};
use control_testing::{Stated, command, create, socket_in, until};
use proposer::{Journal, JournalOptions, Loopback};
use proposer_raft::InProcess;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use store_core::{Query, Read as _, Snapshot, Store};
use store_objects::Orchestration;
use store_objects::wire::{Cluster, Config, Network, Node, Secret, Service, Task, Volume};
use x509_parser::pem::Pem;

use crate::released::{Member, copy_of, fixture, read_json};

type State = Snapshot<Orchestration>;

fn status(name: &str) -> Value {
    read_json(&fixture(name).join("status.json"))
}

fn assert_whole(state: &State, name: &str) {
    assert_eq!(
        state.digest().to_string(),
        status(name)["members"][0]["digest"]
    );
    let secret = state.find(Query::<Secret>::all()).next().unwrap();
    assert_eq!(secret.spec.as_ref().unwrap().data, b"hunter2");
}

/// Returns ID and spec of every object.
fn specs(state: &State) -> Vec<Value> {
    let mut specs = Vec::new();
    macro_rules! add {
        ($($kind:ty),+) => {
            $(specs.extend(state.find(Query::<$kind>::all()).map(|it| json!([it.id, it.spec])));)+
        };
    }
    add!(
        Cluster, Config, Network, Node, Secret, Service, Task, Volume
    );
    specs
}

fn restored(saved: &[u8]) -> State {
    let store = Store::open(Loopback::new()).unwrap();
    store.restore(saved).unwrap();
    store.view()
}

async fn state_of(server: &Stated) -> State {
    let mut client = StoreClient::new(server.channel().await);
    let mut parts = client.save(SaveRequest {}).await.unwrap().into_inner();
    let mut saved = Vec::new();
    while let Some(part) = parts.message().await.unwrap() {
        saved.extend(part.data);
    }
    restored(&saved)
}

fn start(dir: &Path, arguments: &[&str]) -> Stated {
    let mut command = command(&dir.join("1"), &socket_in(dir));
    command.args(arguments);
    Stated::start_by(command, socket_in(dir))
}

/// Starts and kills a server twice. Each time, it must accept a write, and have all earlier objects.
async fn assert_serves(dir: &Path, arguments: &[&str], mut earlier: State) {
    for name in ["first", "second"] {
        let server = start(dir, arguments);
        server
            .control()
            .await
            .create_service(create(name))
            .await
            .unwrap();
        let state = state_of(&server).await;
        assert_eq!(state.len::<Service>(), earlier.len::<Service>() + 1);
        let found = specs(&state);
        for object in specs(&earlier) {
            assert!(found.contains(&object), "{object} is lost or changed");
        }
        earlier = state;
    }
}

/// Opens a manager's directory with the ID and address that the release has stored for it.
fn member(dir: &Path, status: &Value, network: &InProcess) -> Member<Orchestration> {
    let file = fs::read(dir.join("manager.pem")).unwrap();
    let certificate = Pem::iter_from_buffer(&file).nth(1).unwrap().unwrap();
    let certificate = certificate.parse_x509().unwrap();
    let name = certificate.subject().iter_common_name().next().unwrap();
    let node = name.as_str().unwrap();
    let mut members = status["members"].as_array().unwrap().iter();
    let address = members.find(|member| member["id"] == node).unwrap()["address"]
        .as_str()
        .unwrap();
    let hash = digest(&SHA256, node.as_bytes());
    let id = u64::from_be_bytes(*hash.as_ref().first_chunk().unwrap()) >> 1;
    Member::open(dir, id, &format!("{address} (node {node})"), network)
}

/// Waits until a member has applied the log of the fixture, and returns its checked state.
async fn replayed(member: &Member<Orchestration>, name: &str) -> State {
    let version = status(name)["digest_version"].as_u64().unwrap();
    until("the log is applied", async || {
        member.store.view().version().get() >= version
    })
    .await;
    let state = member.store.view();
    assert_whole(&state, name);
    state
}

const AS_MANAGER: &[&str] = &["--listen-remote", "127.0.0.1:0"];

#[tokio::test]
async fn a_single_server_continues_alone_or_as_a_manager() {
    let dir = copy_of("single");
    let journal = Journal::open(dir.path().join("1"), JournalOptions::default());
    let state: State = Store::open(journal.unwrap()).unwrap().view();
    assert_eq!(state.version().get(), status("single")["digest_version"]);
    assert_whole(&state, "single");
    for arguments in [&[], AS_MANAGER] {
        assert_serves(copy_of("single").path(), arguments, state.clone()).await;
    }
}

#[tokio::test]
async fn a_saved_state_is_restored() {
    let saved = fs::read(fixture("single/saved")).unwrap();
    let state = restored(&saved);
    assert_whole(&state, "single");
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path(), &[]);
    let parts = tokio_stream::once(RestoreRequest { data: saved.into() });
    StoreClient::new(server.channel().await)
        .restore(parts)
        .await
        .unwrap();
    drop(server);
    assert_serves(dir.path(), &[], state).await;
}

#[tokio::test]
async fn the_last_manager_of_a_cluster_continues() {
    let dir = copy_of("alone");
    let member = member(&dir.path().join("1"), &status("alone"), &InProcess::new());
    let state = replayed(&member, "alone").await;
    assert_serves(copy_of("alone").path(), AS_MANAGER, state).await;
}

#[tokio::test]
async fn three_managers_elect_a_leader_and_replicate() {
    let (dir, network) = (copy_of("three"), InProcess::new());
    let members =
        ["1", "2", "3"].map(|name| member(&dir.path().join(name), &status("three"), &network));
    for member in &members {
        replayed(member, "three").await;
        assert_eq!(
            member
                .raft
                .members()
                .iter()
                .filter(|it| it.is_voter)
                .count(),
            3
        );
    }
    let node = Node {
        id: "new".to_owned(),
        ..Node::default()
    };
    until("the leader accepts a write", async || {
        let mut leaders = members.iter().filter(|member| member.leads());
        leaders.any(|leader| leader.store.update(|tx| tx.upsert(node.clone())).is_ok())
    })
    .await;
    until("all have it", async || {
        members
            .iter()
            .all(|member| member.store.view().len::<Node>() == 4)
    })
    .await;
}
