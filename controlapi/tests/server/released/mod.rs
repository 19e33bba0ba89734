//! What a release has stored opens whole, and accepts more writes.
//!
//! The fixtures never change; each test works on a copy. `docs/CONTRIBUTING.md` says how to record those of a new release.

mod derived;
mod server;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use proposer_raft::{InProcess, Leadership, MemberId, Raft, RaftOptions, Storage};
use serde_json::Value;
use store_core::{Changes, Schema, Store};
use tempfile::TempDir;

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/fixtures/release-35fbd78")
        .join(name)
}

fn copy_of(name: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    copy(&fixture(name), dir.path());
    dir
}

fn copy(from: &Path, to: &Path) {
    if from.is_file() {
        fs::copy(from, to).unwrap();
        return;
    }
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let name = entry.unwrap().file_name();
        // The reserve only occupies disk space, and a start creates it again.
        if name != "reserve" {
            copy(&from.join(&name), &to.join(&name));
        }
    }
}

fn read_json(file: &Path) -> Value {
    serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
}

/// A member on a network inside the process, where its stored address needs no port.
struct Member<S: Schema> {
    store: Store<S, Arc<Raft<Changes<S>>>>,
    raft: Arc<Raft<Changes<S>>>,
}

impl<S: Schema> Member<S> {
    fn open(dir: &Path, id: u64, address: &str, network: &InProcess) -> Self {
        let storage = Storage::open(dir).unwrap();
        let raft = Arc::new(Raft::bootstrap(
            MemberId::new(id),
            network.member(address),
            storage,
            RaftOptions::default(),
        ));
        let store = Store::open(Arc::clone(&raft)).unwrap();
        Self { store, raft }
    }

    fn leads(&self) -> bool {
        *self.raft.leadership().borrow() == Leadership::Leads
    }
}
