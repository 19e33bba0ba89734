//! Autolock: what the directories of real managers reveal, and what a restart needs.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use controlapi_rpc::ca_client::CaClient;
use controlapi_rpc::statehouse::lock_client::LockClient;
use controlapi_rpc::statehouse::{CheckLockRequest, UnlockRequest};
use controlapi_rpc::unlock_key::{self, LOCKED};
use proposer_journal::{Journal, JournalOptions};
use serde_json::json;
use stated_testing::docker::Api;
use stated_testing::managers::{Host, Manager, start_three, tokens};
use stated_testing::{PATIENCE, Stated, command, service, socket_in, until};
use store_core::{Query, Read as _, Store};
use store_objects::Orchestration;
use store_objects::wire::{
    Cluster, CreateSecretRequest, EncryptionKey, GetUnlockKeyRequest, KeyRotation,
    ListClustersRequest, SecretSpec, UpdateClusterRequest,
};
use tonic::{Request, Status};

use crate::monitoring::get;

const SECRET: &str = "a well-known secret";

/// Returns which of the secret, a private key and a join token some file contains.
fn revealed(path: &Path) -> Vec<&'static str> {
    if let Ok(entries) = path.read_dir() {
        return entries
            .flat_map(|entry| revealed(&entry.unwrap().path()))
            .collect();
    }
    // The test itself writes the file `key`.
    if let Ok(file) = path.metadata()
        && !path.ends_with("key")
    {
        assert_eq!(file.mode() & 0o077, 0, "others can read {}", path.display());
    }
    let bytes = fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    [SECRET, "PRIVATE KEY", "SWMTKN"]
        .into_iter()
        .filter(|secret| text.contains(secret))
        .collect()
}

async fn cluster(server: &Stated) -> Result<Cluster, Status> {
    let list = server
        .control()
        .await
        .list_clusters(ListClustersRequest::default())
        .await?;
    Ok(list.into_inner().clusters.remove(0))
}

/// Turns autolock off, or on with a new key that no client has received.
async fn change(server: &Stated, is_on: bool) {
    let attempt = async || {
        let Cluster {
            id, meta, mut spec, ..
        } = cluster(server).await?;
        spec.get_or_insert_default()
            .encryption_config
            .get_or_insert_default()
            .auto_lock_managers = is_on;
        let request = UpdateClusterRequest {
            cluster_id: id,
            cluster_version: meta.unwrap().version,
            spec,
            rotation: Some(KeyRotation {
                manager_unlock_key: true,
                ..KeyRotation::default()
            }),
        };
        server.control().await.update_cluster(request).await
    };
    until("the update", async || attempt().await.is_ok()).await;
}

async fn fetch(server: &Stated, request: impl Fn() -> Request<GetUnlockKeyRequest>) -> String {
    let mut key = None;
    until("the key arrives", async || {
        let mut client = CaClient::new(server.channel().await);
        key = client.get_unlock_key(request()).await.ok();
        key.is_some()
    })
    .await;
    unlock_key::text(&key.unwrap().get_ref().unlock_key)
}

/// Turns autolock off, or on with a new key, which it returns.
pub(crate) async fn switch(server: &Stated, is_on: bool) -> String {
    change(server, is_on).await;
    fetch(server, || Request::new(GetUnlockKeyRequest {})).await
}

async fn warnings(server: &Stated) -> String {
    let answer = LockClient::new(server.channel().await)
        .check(CheckLockRequest::default())
        .await;
    answer.unwrap().into_inner().warnings.concat()
}

pub(crate) async fn applied(server: &Stated) {
    until("all follow the setting", async || {
        warnings(server).await.is_empty()
    })
    .await;
}

async fn unlock(server: &Stated, key: &str) -> Result<(), Status> {
    LockClient::new(server.channel().await)
        .unlock(UnlockRequest {
            key: key.to_owned(),
        })
        .await
        .map(drop)
}

#[tokio::test]
async fn managers_reveal_nothing_and_need_their_key() {
    let [mut first, second, mut third] = start_three().await;
    let spec = Some(SecretSpec {
        annotations: service("s").annotations,
        data: SECRET.into(),
        ..SecretSpec::default()
    });
    until("the secret is on disk", async || {
        let _ = first
            .server
            .control()
            .await
            .create_secret(CreateSecretRequest { spec: spec.clone() })
            .await;
        revealed(third.directory.path()).contains(&SECRET)
    })
    .await;
    assert!(revealed(third.directory.path()).contains(&"PRIVATE KEY"));
    let assert_sealed = |manager: &Manager| assert_eq!(revealed(manager.directory.path()), [""; 0]);
    let previous = switch(&second.server, true).await;
    applied(&second.server).await;
    [&first, &second, &third]
        .into_iter()
        .for_each(assert_sealed);

    third.kill();
    let key = switch(&first.server, true).await;
    third.start_again();
    assert!(
        warnings(&first.server)
            .await
            .contains("keep any earlier unlock key")
    );
    assert_eq!(cluster(&third.server).await.unwrap_err().message(), LOCKED);
    assert!(
        unlock(&third.server, &key)
            .await
            .unwrap_err()
            .message()
            .contains("needs the previous one")
    );
    unlock(&third.server, &previous).await.unwrap();
    applied(&first.server).await;
    let fourth = Manager::start(Host::Here, Some((&first, &tokens(&first).await.manager)));
    [&fourth, &first, &second, &third]
        .into_iter()
        .for_each(assert_sealed);
    third.kill();
    let log = third.log();
    assert!(
        log.contains("was rotated") && !log.contains("SWMKEY"),
        "{log}"
    );

    drop((second, fourth));
    first.kill();
    let dir = first.directory.path();
    let file = dir.join("key").display().to_string();
    fs::write(&file, key + "\n").unwrap();
    let mut force = command(&dir.join("state"), &socket_in(dir));
    assert_eq!(
        force
            .arg("--force-new-cluster")
            .output()
            .unwrap()
            .status
            .code(),
        Some(3)
    );
    let with_key = ["--unlock-key-file".to_owned(), file];
    let forced = force.args(&with_key).output().unwrap();
    assert!(forced.status.success(), "{forced:?}");
    // A pipe can be read only once.
    let pipe = with_key[1].clone();
    let key = fs::read(&pipe).unwrap();
    fs::remove_file(&pipe).unwrap();
    assert!(
        std::process::Command::new("mkfifo")
            .arg(&pipe)
            .status()
            .unwrap()
            .success()
    );
    std::thread::spawn(move || fs::write(pipe, key));
    first.arguments.extend(with_key.clone());
    first.start_again();
    fs::remove_file(&with_key[1]).unwrap();
    assert_sealed(&first);
    switch(&first.server, false).await;
    applied(&first.server).await;
    first.kill();
    first.arguments.truncate(2);
    first.start_again();
    cluster(&first.server).await.unwrap();
}

#[tokio::test]
async fn a_key_of_an_earlier_release_locks_nothing_until_it_is_rotated() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, state) = (dir.path(), dir.path().join("state"));
    drop(Stated::start(dir));
    let store = Store::<Orchestration>::new(
        Journal::open_or_create(&state, JournalOptions::default()).unwrap(),
    )
    .unwrap();
    let mut old = Cluster::clone(store.view().find(Query::<Cluster>::all()).next().unwrap());
    old.spec
        .get_or_insert_default()
        .encryption_config
        .get_or_insert_default()
        .auto_lock_managers = true;
    old.unlock_keys.push(EncryptionKey {
        subsystem: "swarm-manager".to_owned(),
        key: vec![1; 32],
        ..EncryptionKey::default()
    });
    store.update(|tx| tx.update(old.clone())).unwrap();
    store.close();
    drop(store);

    let server = Stated::start(dir);
    assert!(warnings(&server).await.contains("rotate-unlock-key"));
    assert!(!state.join("data-key").exists());
    switch(&server, true).await;
    applied(&server).await;
    assert!(revealed(dir).is_empty());
}

#[tokio::test]
async fn a_locked_server_is_not_ready_stops_cleanly_and_takes_its_key_from_docker() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = Stated::start(dir);
    let key = switch(&server, true).await;
    applied(&server).await;
    drop(server);
    let mut server = Stated::start(dir);
    server.ask_to_end();
    assert!(server.ended().success() && !socket_in(dir).exists());

    // It also becomes a manager, which gets a private key.
    let api = Api(dir.join("api.sock"));
    let mut command = command(&dir.join("state"), &socket_in(dir));
    command.args([
        "--listen-metrics=127.0.0.1:0",
        "--listen-remote=127.0.0.1:0",
        "--docker-socket",
        &api.host(),
    ]);
    let server = Stated::start_by(command, socket_in(dir));
    assert!(
        get(&server, "/readyz").0.contains("503") && get(&server, "/healthz").0.contains("200")
    );
    let state = || api.get("/info")["Swarm"]["LocalNodeState"].clone();
    assert_eq!(state(), "locked");
    assert_eq!(api.send("GET /services", "").0, 503);
    let unlock = |key: &str| {
        api.send(
            "POST /swarm/unlock",
            &json!({ "UnlockKey": key }).to_string(),
        )
        .0
    };
    assert_eq!([unlock("x"), unlock(&key), unlock(&key)], [400, 200, 409]);
    assert_eq!(state(), "active");
    assert!(revealed(dir).is_empty());

    change(&server, true).await;
    assert!(warnings(&server).await.contains("no client has received"));
    assert_ne!(api.get("/swarm/unlockkey")["UnlockKey"], key);
    applied(&server).await;
}

/// Regression: a crash between the rotation and the response locked the server with a key that nobody had seen.
#[tokio::test]
async fn a_server_starts_as_before_until_a_client_has_kept_the_new_key() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    // The check also waits until the directory uses the new key.
    let crash = async |server: Stated, is_seen: bool| {
        let warnings = warnings(&server).await;
        assert_eq!(warnings.contains("no client has received"), !is_seen);
        drop(server);
        Stated::start(dir)
    };
    let mut server = Stated::start(dir);
    change(&server, true).await;
    server = crash(server, false).await;
    assert!(dir.join("state/data-key").exists());
    cluster(&server).await.expect("it starts without a key");
    let first = fetch(&server, || Request::new(GetUnlockKeyRequest {})).await;
    server = crash(server, true).await;
    assert_eq!(cluster(&server).await.unwrap_err().message(), LOCKED);
    unlock(&server, &first).await.unwrap();
    until("it serves", async || cluster(&server).await.is_ok()).await;

    let mut keys = vec![first.clone()];
    for _ in 0..2 {
        change(&server, true).await;
        keys.push(fetch(&server, || unlock_key::request(Some(&first))).await);
        warnings(&server).await;
    }
    for key in &keys {
        server = crash(server, false).await;
        unlock(&server, key).await.unwrap();
        until("it serves", async || cluster(&server).await.is_ok()).await;
    }
    let last = keys.pop().unwrap();
    fetch(&server, || unlock_key::request(Some(&last))).await;
    server = crash(server, true).await;
    for key in &keys {
        unlock(&server, key).await.unwrap_err();
    }
    unlock(&server, &last).await.unwrap();
}

#[tokio::test]
async fn systemd_does_not_wait_for_the_key() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let server = Stated::start(dir);
    switch(&server, true).await;
    applied(&server).await;
    drop(server);
    let systemd = UnixDatagram::bind(dir.join("notify")).unwrap();
    systemd.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut command = command(&dir.join("state"), &socket_in(dir));
    command
        .env("NOTIFY_SOCKET", dir.join("notify"))
        .env("WATCHDOG_USEC", "300000");
    let _server = Stated::start_by(command, socket_in(dir));
    for expected in [&format!("STATUS={LOCKED}"), "READY=1", "WATCHDOG=1"] {
        let mut message = [0; 200];
        let bytes = systemd.recv(&mut message).unwrap();
        assert_eq!(String::from_utf8_lossy(&message[..bytes]).trim(), expected);
    }
}
