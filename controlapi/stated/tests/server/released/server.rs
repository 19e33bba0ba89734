//! State directories of `stated`, and a file of `statectl save`. `record.sh` wrote them.
//!
//! `status.json` has the digest that the release reported, which covers every byte of every object. A running server changes
//! nodes and tasks at once, so the libraries check the digest, and the server is compared with them.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use controlapi_rpc::statehouse::store_client::StoreClient;
use controlapi_rpc::statehouse::{RestoreRequest, SaveRequest};
use controlapi_rpc::unlock_key;
use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, Storage};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use stated_testing::{Stated, command, create, socket_in, until};
use store_core::{Query, Read as _, Schema, Snapshot, Store};
use store_objects::wire::{
    Cluster, Config, CreateServiceRequest, Network, Node, Secret, Service, Task, Volume,
};
use store_objects::{Annotated as _, Orchestration};
use x509_parser::pem::Pem;

use crate::released::{Member, copy_of, fixtures, fixtures_since_0_2_2, read_json};

type State = Snapshot<Orchestration>;

pub(super) fn status(dir: &Path) -> Value {
    read_json(&dir.join("status.json"))
}

fn assert_whole(state: &State, dir: &Path) {
    assert_eq!(
        state.digest().to_string(),
        status(dir)["members"][0]["digest"]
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
    let store = Store::new(Loopback::new()).unwrap();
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

/// Opens the directory `name` of a manager, whose certificate names its node.
pub(super) fn member<S: Schema>(dir: &Path, name: &str, network: &InProcess) -> Member<S> {
    let file = fs::read(dir.join(name).join("manager.pem")).unwrap();
    let certificate = Pem::iter_from_buffer(&file).nth(1).unwrap().unwrap();
    let certificate = certificate.parse_x509().unwrap();
    let node = certificate.subject().iter_common_name().next().unwrap();
    let storage = Storage::open(dir.join(name)).unwrap();
    member_of_node(storage, node.as_str().unwrap(), &status(dir), network)
}

/// Opens a manager's log with the ID and address that the release has stored for it.
fn member_of_node<S: Schema>(
    storage: Storage,
    node: &str,
    status: &Value,
    network: &InProcess,
) -> Member<S> {
    let mut members = status["members"].as_array().unwrap().iter();
    let address = members.find(|member| member["id"] == node).unwrap()["address"]
        .as_str()
        .unwrap();
    let hash = digest(&SHA256, node.as_bytes());
    let id = u64::from_be_bytes(*hash.as_ref().first_chunk().unwrap()) >> 1;
    Member::open(storage, id, &format!("{address} (node {node})"), network)
}

/// Waits until a member has applied the log of the fixture, and returns its checked state.
async fn replayed(member: &Member<Orchestration>, dir: &Path) -> State {
    let version = status(dir)["digest_version"].as_u64().unwrap();
    until("the log is applied", async || {
        member.store.view().version().get() >= version
    })
    .await;
    let state = member.store.view();
    assert_whole(&state, dir);
    state
}

const AS_MANAGER: &[&str] = &["--listen-remote", "127.0.0.1:0"];

#[tokio::test]
async fn a_single_server_continues_alone_or_as_a_manager() {
    for fixture in fixtures("single") {
        let dir = copy_of(&fixture);
        let journal = Journal::open(dir.path().join("1"), JournalOptions::default());
        let state: State = Store::new(journal.unwrap()).unwrap().view();
        assert_eq!(state.version().get(), status(&fixture)["digest_version"]);
        assert_whole(&state, &fixture);
        for arguments in [&[], AS_MANAGER] {
            assert_serves(copy_of(&fixture).path(), arguments, state.clone()).await;
        }
    }
}

#[tokio::test]
async fn a_checkpoint_is_restored() {
    for fixture in fixtures("single") {
        let saved = fs::read(fixture.join("saved")).unwrap();
        let state = restored(&saved);
        assert_whole(&state, &fixture);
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
}

#[tokio::test]
async fn the_last_manager_of_a_cluster_continues() {
    for fixture in fixtures("alone") {
        let dir = copy_of(&fixture);
        let member = member(dir.path(), "1", &InProcess::new());
        let state = replayed(&member, &fixture).await;
        assert_serves(copy_of(&fixture).path(), AS_MANAGER, state).await;
    }
}

#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn three_managers_elect_a_leader_and_replicate() {
    for fixture in fixtures("three") {
        let (dir, network) = (copy_of(&fixture), InProcess::new());
        let members = ["1", "2", "3"].map(|name| member(dir.path(), name, &network));
        for member in &members {
            replayed(member, &fixture).await;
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
            members.iter().all(|member| {
                member
                    .store
                    .try_view()
                    .is_ok_and(|view| view.len::<Node>() == 4)
            })
        })
        .await;
    }
}

#[tokio::test]
async fn an_encrypted_manager_continues_with_its_unlock_key() {
    for fixture in fixtures_since_0_2_2("locked") {
        let (dir, key_file, status) = (
            copy_of(&fixture),
            fixture.join("unlock-key"),
            status(&fixture),
        );
        assert!(Storage::open(dir.path().join("1")).is_err());
        let key = unlock_key::parse(fs::read_to_string(&key_file).unwrap().trim()).unwrap();
        let storage = Storage::open_encrypted(dir.path().join("1"), &key.into()).unwrap();
        let node = status["members"][0]["id"].as_str().unwrap();
        let member = member_of_node(storage, node, &status, &InProcess::new());
        let state = replayed(&member, &fixture).await;
        let arguments = [
            AS_MANAGER,
            &["--unlock-key-file", key_file.to_str().unwrap()],
        ]
        .concat();
        assert_serves(copy_of(&fixture).path(), &arguments, state).await;
    }
}

/// Returns the addresses and published ports of all services and tasks, each with the ID of its owner.
fn allocations(state: &State) -> BTreeSet<(String, String)> {
    let mut found = BTreeSet::new();
    for service in state.find(Query::<Service>::all()) {
        let Some(endpoint) = &service.endpoint else {
            continue;
        };
        let addresses = endpoint.virtual_ips.iter().map(|ip| ip.addr.clone());
        let ports = endpoint
            .ports
            .iter()
            .map(|port| port.published_port.to_string());
        found.extend(
            addresses
                .chain(ports)
                .map(|value| (value, service.id.clone())),
        );
    }
    for task in state.find(Query::<Task>::all()) {
        let addresses = task.networks.iter().flat_map(|network| &network.addresses);
        found.extend(addresses.map(|address| (address.clone(), task.id.clone())));
    }
    found
}

#[tokio::test]
async fn addresses_and_ports_stay_with_their_owners() {
    // The service `api` has a port, and it and its three tasks have an address on each of three networks.
    const OF_API: usize = 1 + 4 * 3;
    for fixture in fixtures_since_0_2_2("alone") {
        let dir = copy_of(&fixture);
        let state = replayed(&member(dir.path(), "1", &InProcess::new()), &fixture).await;
        let before = allocations(&state);
        assert!(before.len() > OF_API, "{before:?}");

        let mut services = state.find(Query::<Service>::all());
        let api = services.find(|it| it.name() == "api").unwrap();
        let mut spec = api.spec.as_deref().cloned().unwrap();
        spec.annotations.as_mut().unwrap().name = "twin".to_owned();
        let dir = copy_of(&fixture);
        let server = start(dir.path(), AS_MANAGER);
        let request = CreateServiceRequest { spec: Some(spec) };
        server
            .control()
            .await
            .create_service(request)
            .await
            .unwrap();
        until("the twin is allocated", async || {
            allocations(&state_of(&server).await).len() == before.len() + OF_API
        })
        .await;

        let after = allocations(&state_of(&server).await);
        assert!(after.is_superset(&before), "{before:?} became {after:?}");
        let values: BTreeSet<_> = after.iter().map(|(value, _)| value).collect();
        assert_eq!(
            values.len(),
            after.len(),
            "a value has two owners: {after:?}"
        );
    }
}
