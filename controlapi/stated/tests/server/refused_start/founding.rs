//! The directory of a single server becomes that of a cluster with all its data, or stays usable as it was.

use std::assert_matches;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use proposer::StartError;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, MemberId, Raft, Storage};
use stated_testing::{Stated, command, socket_in, until};
use store_core::{Read as _, Store};
use store_objects::wire::{Config, ListNodesRequest, ListServicesRequest, Secret, Service};
use store_objects::{Id, Orchestration};

use super::refused;

const STATE: &str = "state-00000000000000000002";
const LOG: &str = "log/00000000000000000001.wal";

/// Creates a state directory of release 0.1.0 in `directory`.
fn old_state(directory: &Path) -> PathBuf {
    let from = Path::new(env!("CARGO_MANIFEST_DIR"));
    let from = from.join("../../store-objects/tests/fixtures/release-0.1.0");
    let state = directory.join("state");
    fs::create_dir_all(state.join("log")).unwrap();
    for file in [STATE, LOG] {
        fs::copy(from.join(file), state.join(file)).unwrap();
    }
    state
}

fn first_member(state: &Path, network: &InProcess) -> Raft {
    let storage = Storage::open(state).unwrap();
    Raft::builder(MemberId::new(1))
        .transport(network.member("one"))
        .storage(storage)
        .bootstrap()
        .unwrap()
}

fn run_alone(state: &Path) {
    let journal = Journal::open_or_create(state, JournalOptions::default()).unwrap();
    Store::<Orchestration>::new(journal).unwrap().close();
}

fn save_and_lose_log(state: &Path) {
    let journal = Arc::new(Journal::open_or_create(state, JournalOptions::default()).unwrap());
    let store = Store::<Orchestration>::new(Arc::clone(&journal)).unwrap();
    journal.compact_now().unwrap();
    store.close();
    fs::remove_dir_all(state.join("log")).unwrap();
    for file in ["log-end", "reserve"] {
        fs::remove_file(state.join(file)).unwrap();
    }
}

fn has_old_objects(store: &Store<Orchestration>) -> bool {
    let Ok(view) = store.try_view() else {
        return false;
    };
    view.get::<Service>(Id::new("service1")).is_none()
        && view.get::<Service>(Id::new("service2")).is_some()
        && view.get::<Config>(Id::new("config1")).is_some()
        && view.get::<Secret>(Id::new("secret1")).is_some()
}

fn as_manager(state: &Path, socket: &Path) -> Command {
    let mut command = command(state, socket);
    command.args(["--listen-remote", "127.0.0.1:0"]);
    command
}

#[tokio::test]
async fn data_of_release_0_1_0_reaches_a_second_member() {
    let pasts: [fn(&Path); 5] = [
        |_| {},
        run_alone,
        // A crash right before the vote.
        |state| {
            let other = tempfile::tempdir().unwrap();
            let other = old_state(other.path());
            let member = first_member(&other, &InProcess::new());
            Store::<Orchestration>::new(member).unwrap().close();
            fs::rename(other.join("states"), state.join("states")).unwrap();
            let log = proposer_journal::internal::RaftLog::open(state, &JournalOptions::default());
            log.unwrap().save_cluster(7).unwrap();
            run_alone(state);
        },
        // A failed start: the checkpoint is missing, and the log does not reach back far enough.
        |state| {
            save_and_lose_log(state);
            run_alone(state);
            let (saved, away) = (state.join("state-00000000000000000005"), state.join("away"));
            fs::rename(&saved, &away).unwrap();
            let member = first_member(state, &InProcess::new());
            let error = Store::<Orchestration>::new(member).unwrap_err();
            assert_matches!(error, StartError::Incomplete { .. });
            fs::rename(away, saved).unwrap();
            run_alone(state);
        },
        // A log that begins at a checkpoint.
        |state| {
            save_and_lose_log(state);
            let error = Storage::open(state).unwrap_err();
            assert_matches!(error, StartError::Incomplete { .. });
            run_alone(state);
        },
    ];
    for past in pasts {
        let directory = tempfile::tempdir().unwrap();
        let state = old_state(directory.path());
        let old_log = fs::read(state.join(LOG)).ok();
        past(&state);
        // The second round restarts the converted directory.
        for (id, address) in [(MemberId::new(2), "two"), (MemberId::new(3), "three")] {
            let network = InProcess::new();
            let first = Arc::new(first_member(&state, &network));
            let store = Store::new(Arc::clone(&first)).unwrap();
            assert!(has_old_objects(&store));
            let storage = Storage::in_memory().unwrap();
            let other = Raft::builder(id)
                .transport(network.member(address))
                .storage(storage)
                .join()
                .unwrap();
            let copy = Store::new(Arc::new(other)).unwrap();
            first.add(id, address).await.unwrap();
            until("the state arrives", async || has_old_objects(&copy)).await;
            store.close();
            copy.close();
        }
        assert!(!state.join(STATE).exists());
        assert_ne!(fs::read(state.join(LOG)).ok(), old_log);
    }
}

#[tokio::test]
async fn a_failed_start_as_a_manager_does_not_lock_the_directory() {
    let [failed, founded] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (manager, socket) = (old_state(founded.path()), socket_in(founded.path()));
    let server = Stated::start_by(as_manager(&manager, &socket), socket.clone());
    let mut control = server.control().await;
    let services = control.list_services(ListServicesRequest::default()).await;
    assert_eq!(services.unwrap().into_inner().services.len(), 1);

    // The socket is in use.
    let state = old_state(failed.path());
    let output = as_manager(&state, &socket).output().unwrap();
    assert_eq!(output.status.code(), Some(4));
    assert!(!state.join("manager.pem").exists());

    // The start ends after it has written the certificate.
    fs::create_dir_all(state.join("states/state")).unwrap();
    let output = as_manager(&state, &socket_in(failed.path())).output();
    assert_eq!(output.unwrap().status.code(), Some(3));
    fs::remove_dir(state.join("states/state")).unwrap();
    let alone = Stated::start(failed.path());
    let mut control = alone.control().await;
    let nodes = control.list_nodes(ListNodesRequest::default()).await;
    assert_eq!(nodes.unwrap().into_inner().nodes, []);
    assert!(!state.join("manager.pem").exists());

    drop(server);
    refused(&manager, &socket, 3, "belongs to a manager of a cluster");
}
