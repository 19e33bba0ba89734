//! Members whose directories are encrypted, each with its own key.

use std::fs;
use std::path::Path;

use proposer::{Key, StartError};
use proposer_raft::{RaftOptions, Storage};

use crate::support::Cluster;

const SECRET: &str = "a well-known secret";

fn reveals(path: &Path) -> bool {
    match path.read_dir() {
        Ok(mut entries) => entries.any(|entry| reveals(&entry.unwrap().path())),
        Err(_) => String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).contains(SECRET),
    }
}

#[test]
fn no_file_reveals_a_secret_after_conversion_transfer_compaction_and_rotation() {
    let base = tempfile::tempdir().unwrap();
    let dir = |id: u64| base.path().join(id.to_string());
    let key = |number: u64| Key::from([number.try_into().unwrap(); 32]);
    let mut cluster = Cluster::with(1, RaftOptions::default(), &|id| {
        Storage::open(dir(id)).unwrap()
    });
    cluster.create(SECRET);
    cluster.nodes[0].raft.compact_now().wait().unwrap();
    cluster.create(&SECRET.repeat(2));
    assert!(reveals(&dir(1).join("states")) && reveals(&dir(1).join("log")));
    cluster.nodes[0].raft.set_key(Some(&key(1))).unwrap();
    for id in [2, 3] {
        cluster.join(id, Storage::open_encrypted(dir(id), &key(id)).unwrap());
    }
    cluster.assert_agreement(cluster.create(&SECRET.repeat(3)));
    assert!(dir(3).join("states/state").exists() && !reveals(base.path()));
    for node in &cluster.nodes {
        node.raft.compact_now().wait().unwrap();
        node.raft.set_key(Some(&key(9))).unwrap();
    }
    assert!(!reveals(base.path()));

    cluster.nodes[0].raft.set_key(None).unwrap();
    cluster.nodes.clear();
    assert!(matches!(
        Storage::open_encrypted(dir(2), &key(2)),
        Err(StartError::WrongKey { .. })
    ));
    let storages = [
        Storage::open(dir(1)),
        Storage::open_encrypted(dir(2), &key(9)),
    ];
    cluster.nodes = (1..)
        .zip(storages)
        .map(|(id, storage)| cluster.node(id, storage.unwrap()))
        .collect();
    cluster.assert_agreement(cluster.create("after the restart"));
}
