//! Members whose directories are encrypted, each with its own key.

use std::assert_matches;
use std::fs;
use std::path::Path;

use proposer_raft::{Key, MemberId, RaftOptions, StartError, Storage};
use store_core::check_backup;

use crate::support::*;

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
    let cluster = in_memory(0, RaftOptions::default());
    let start = |id, storage: Result<Storage, _>| {
        cluster.restart_with(MemberId::new(id), |member| match id {
            1 => member.storage(storage?).bootstrap(),
            _ => member.storage(storage?).join(),
        })
    };
    let first = start(1, Storage::open(dir(1))).unwrap();
    cluster.create(SECRET);
    first.raft.compact_now().wait().unwrap();
    cluster.create(&SECRET.repeat(2));
    assert!(reveals(&dir(1).join("states")) && reveals(&dir(1).join("log")));
    first.raft.set_key(Some(&key(1))).unwrap();
    for id in [2, 3] {
        let node = start(id, Storage::open_encrypted(dir(id), &key(id))).unwrap();
        first
            .raft
            .add_member(node.id, &*node.address)
            .wait()
            .unwrap();
    }
    cluster.assert_agreement(cluster.create(&SECRET.repeat(3)));
    assert!(dir(3).join("states/state").exists() && !reveals(base.path()));
    for node in cluster.members() {
        node.raft.compact_now().wait().unwrap();
        node.raft.set_key(Some(&key(9))).unwrap();
        let file = base.path().join(format!("{}.backup", node.id));
        node.store.backup().to_file(&file).wait().unwrap();
        let checked = check_backup::<Jobs>(fs::File::open(file).unwrap(), Some(&key(9)));
        assert_eq!(checked.unwrap().objects(), 3);
    }
    assert!(!reveals(base.path()));

    first.raft.set_key(None).unwrap();
    cluster.stop_all();
    assert_matches!(
        Storage::open_encrypted(dir(2), &key(2)),
        Err(StartError::WrongKey { .. })
    );
    start(1, Storage::open(dir(1))).unwrap();
    start(2, Storage::open_encrypted(dir(2), &key(9))).unwrap();
    cluster.assert_agreement(cluster.create("after the restart"));
}
