//! After most members were lost, one continues alone.

use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;

use crate::support::*;
use proposer_raft::{MemberId, Raft, RaftOptions, Storage};
use store_core::{Read, Store, Watch};

#[test]
fn one_member_continues_alone_and_others_join_it() {
    let dir = tempfile::tempdir().unwrap();
    let storage = |id: u64| Storage::open(dir.path().join(id.to_string())).unwrap();
    // Each state is saved, so the second time, the members are in the saved state only.
    let options = RaftOptions {
        compact_after_bytes: 1,
        entries_kept: 0,
        ..RaftOptions::default()
    };
    let mut cluster = Cluster::with(3, options.clone(), &storage);
    let mut expected = Vec::new();
    for round in 0..3 {
        let id = format!("job of round {round}");
        let version = cluster.create(&id);
        expected.push(id);
        cluster.assert_agreement(version);
        let seen = cluster.nodes[2].store.view().position();

        // The others never come back. Member 3 is the oldest that is left, first as a follower, then as the leader.
        cluster.nodes.clear();
        let transport = cluster.network.member("node-3");
        let id = MemberId::new(3);
        let alone = Raft::force_new_cluster(id, transport, storage(3), options.clone());
        let raft = Arc::new(alone);
        let store = Store::open(Arc::clone(&raft)).unwrap();
        let last = format!("alone in round {round}");
        store
            .update_in_new_epoch(|tx| tx.create(Job::new(&last)))
            .unwrap();
        expected.push(last);
        for id in &expected {
            assert!(store.view().get::<Job>(id).is_some(), "{id}");
        }
        let resumed = store.watch_from(seen, Watch::everything());
        assert!(resumed.is_err(), "it is another history");

        let address = "node-3".to_owned();
        cluster.nodes.push(Node {
            id,
            address,
            raft,
            store,
        });
        for other in [10, 11] {
            let id = other + round * 2;
            cluster.join(id, storage(id));
        }
        let version = cluster.create(&format!("together in round {round}"));
        cluster.assert_agreement(version);
    }
}

#[test]
fn a_cluster_with_a_quorum_is_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    let storage = |id: u64| Storage::open(dir.path().join(id.to_string())).unwrap();
    let mut cluster = Cluster::with(3, RaftOptions::default(), &storage);
    drop(cluster.nodes.pop());
    let (id, transport) = (MemberId::new(3), cluster.network.member("node-3"));
    let raft = Raft::force_new_cluster(id, transport, storage(3), RaftOptions::default());
    let error = Store::<Jobs, Log>::open(Arc::new(raft)).unwrap_err();
    let error = error.to_string();
    assert!(error.contains("3 of 3 members can continue"), "{error}");
    let version = cluster.create("job");
    cluster.nodes.push(cluster.node(3, storage(3)));
    cluster.assert_agreement(version);
}

/// A member stops after it has saved the state that it received, but before it has removed the log that the state replaces.
#[test]
fn a_member_continues_after_an_interrupted_installation() {
    let dir = tempfile::tempdir().unwrap();
    let storage = |id: u64| Storage::open(dir.path().join(id.to_string())).unwrap();
    let mut options = RaftOptions::default();
    (options.compact_after_bytes, options.entries_kept) = (1, 0);
    let mut cluster = Cluster::with(3, options.clone(), &storage);
    let version = cluster.create("early");
    cluster.assert_agreement(version);
    drop(cluster.nodes.pop());
    cluster.create("late");
    let saved = dir.path().join("1/states/state");
    // The second state from now on certainly contains the job.
    for round in 0..2 {
        let before = std::fs::metadata(&saved).unwrap().ino();
        let mut number = 0;
        until("another saved state", || {
            number += 1;
            cluster.create(&format!("{round}-{number}"));
            (std::fs::metadata(&saved).unwrap().ino() != before).then_some(())
        });
    }
    cluster.nodes.clear();
    std::fs::copy(&saved, dir.path().join("3/states/state")).unwrap();

    let (id, transport) = (MemberId::new(3), cluster.network.member("node-3"));
    let alone = Raft::force_new_cluster(id, transport, storage(3), options);
    let store = Store::<Jobs, Log>::open(Arc::new(alone)).unwrap();
    store.update(|tx| tx.create(Job::new("last"))).unwrap();
    for id in ["early", "late", "last"] {
        assert!(store.view().get::<Job>(id).is_some(), "{id}");
    }
}

/// Openraft panicked on the other members, because one of them had forgotten its vote.
#[test]
fn a_member_that_lost_its_storage_cannot_disturb_the_others() {
    let mut cluster = Cluster::start(3, RaftOptions::default());
    cluster.create("before");
    drop(cluster.nodes.remove(0));
    // It begins another cluster, and wants the others to join that.
    let wiped = cluster.node(1, Storage::in_memory().unwrap());
    wiped
        .store
        .update(|tx| tx.create(Job::new("other")))
        .unwrap();
    for node in &cluster.nodes {
        wiped.raft.add(node.id, &*node.address).wait().unwrap();
        assert!(wiped.raft.promote(node.id).wait().is_err());
    }
    let version = cluster.create("after");
    cluster.assert_agreement(version);
    assert!(cluster.nodes[0].store.view().get::<Job>("other").is_none());
}

#[test]
fn only_a_member_can_continue() {
    let start = |storage| {
        let transport = proposer_raft::InProcess::new().member("one");
        let (id, options) = (MemberId::new(1), RaftOptions::default());
        let raft = Arc::new(Raft::force_new_cluster(id, transport, storage, options));
        Store::<Jobs, Log>::open(raft).map(drop)
    };
    let empty = start(Storage::in_memory().unwrap()).unwrap_err();
    assert!(
        empty.to_string().contains("does not list member 1"),
        "{empty}"
    );
}
