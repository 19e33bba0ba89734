//! A member stops right after it has stored a state of its leader. Its log does not match that state yet.

use std::path::Path;
use std::sync::Arc;

use proposer_journal::internal::Vault;
use proposer_raft::{MemberId, RaftBuilder, RaftOptions, Storage};
use store_core::Read as _;

use crate::support::*;

fn receive(base: &Path, from: MemberId, to: MemberId) {
    let state = |id| base.join(format!("{id}/states/state"));
    std::fs::copy(state(from), state(to)).unwrap();
}

/// openraft took the directory for corrupted.
#[test]
fn a_state_may_overtake_the_truncation_of_the_log() {
    let base = tempfile::tempdir().unwrap();
    let options = RaftOptions {
        group_entries_max: 1,
        ..RaftOptions::default()
    };
    let cluster = on_disk(3, base.path(), options);
    let former = cluster.leader();
    cluster.cut_off(former.id);
    write_in_vain(&former, 20);
    cluster.stop(former.id);
    cluster.create("kept");
    let leader = cluster.leader();
    leader.raft.compact_now().wait().unwrap();
    receive(base.path(), leader.id, former.id);
    let spare = base.path().join("spare");
    copy(&base.path().join(former.id.to_string()), &spare);

    cluster.reconnect(former.id);
    cluster.restart(former.id);
    cluster.assert_agreement(cluster.create("later"));
    cluster.stop_all();
    let alone = cluster.restart_with(former.id, |member| {
        let storage = Storage::open(spare)?;
        let ended = storage.cluster_id().unwrap();
        member
            .storage(storage)
            .force_new_cluster_from(former.id, ended)
            .join()
    });
    assert_eq!(alone.unwrap().store.view().len::<Job>(), 1);
}

/// The member stopped with `RestoreError::Older`.
#[test]
fn a_later_state_may_have_less_content() {
    let base = tempfile::tempdir().unwrap();
    let cluster = on_disk(3, base.path(), RaftOptions::default());
    cluster.stop(THREE);
    cluster.stop(ONE);
    let vault = Vault::open(&base.path().join("slow"), None, &[]).unwrap();
    std::fs::rename(base.path().join("1"), vault.dir()).unwrap();
    let slow = cluster.restart_with(ONE, |member| {
        member.storage(Storage::in_vault(&vault)?).join()
    });
    let slow = Arc::clone(&slow.unwrap().raft);
    cluster.assert_agreement(cluster.create("a"));

    // The save of member 1 begins first, and takes its snapshot last.
    let delay = vault.writing();
    let saved = slow.compact_now();
    slow.catch_up().wait().unwrap();
    cluster.assert_agreement(cluster.create("b"));
    cluster.member(TWO).raft.compact_now().wait().unwrap();
    cluster.assert_agreement(cluster.create("c"));
    drop(delay);
    saved.wait().unwrap();
    cluster.stop(ONE);
    copy(vault.dir(), &base.path().join("1"));

    receive(base.path(), ONE, THREE);
    let late = cluster.restart_with(THREE, RaftBuilder::join).unwrap();
    assert_eq!(late.store.view().len::<Job>(), 3);
    late.store.view_latest().wait().unwrap();
    cluster.assert_agreement(cluster.create("d"));
}
