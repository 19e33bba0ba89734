//! `open` bootstraps no empty cluster.

use std::path::Path;
use std::time::Duration;

use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{MemberId, Raft, RaftBuilder, RaftOptions, StartError};
use store_core::{Read as _, Store};

use crate::support::*;

const FIRST: [(MemberId, &str); 3] = [(ONE, "member-1"), (TWO, "member-2"), (THREE, "member-3")];

type Builder = RaftBuilder;
type Opened = Result<Raft, StartError>;

/// Starts the first members in directories below `dir`. Their reads soon fail with their reason.
fn start(dir: &Path, size: usize, open: impl Fn(MemberId, Builder) -> Opened) -> Cluster {
    let (dir, commit_timeout) = (dir.to_owned(), Duration::from_millis(500));
    let usual = move |id: MemberId, it: Builder| {
        let options = RaftOptions {
            commit_timeout,
            ..RaftOptions::default()
        };
        it.dir(dir.join(id.to_string())).options(options)
    };
    let cluster = Cluster::start_with(0, usual, Store::new);
    for (id, _) in &FIRST[..size] {
        let open = |it: Builder| open(*id, it.members(&FIRST[..size]));
        cluster.restart_with(*id, open).unwrap();
    }
    cluster
}

fn assert_all_have(cluster: &Cluster, job: &str) {
    cluster.assert_agreement(cluster.create("new"));
    for member in cluster.members() {
        assert!(member.store.view().get::<Job>(job).is_some());
    }
}

/// After all volumes were lost, an empty cluster acknowledged writes.
#[test]
fn one_member_that_only_opens_prevents_an_empty_cluster() {
    for (size, forbidding) in [(1, ONE), (3, ONE), (3, THREE)] {
        let dir = tempfile::tempdir().unwrap();
        let cluster = start(dir.path(), size, |id, it| {
            if id == forbidding {
                it.open()
            } else {
                it.open_or_create()
            }
        });
        until("the founder's reason", || {
            let read = cluster.member(ONE).store.view_latest().wait();
            let error = read.expect_err("a cluster was bootstrapped").to_string();
            error.contains("open_or_create`").then_some(())
        });
        for member in cluster.members() {
            assert!(!member.store.view().has_state() && member.raft.cluster_id().is_none());
        }
    }
}

#[test]
fn a_restart_a_backup_and_an_addition_work_with_open() {
    for size in [1, 3] {
        let dir = tempfile::tempdir().unwrap();
        let [old, new, file] = ["old", "new", "backup"].map(|name| dir.path().join(name));
        start(&old, size, |_, it| it.open_or_create()).create("kept");
        let restarted = start(&old, size, |_, it| it.open());
        assert_all_have(&restarted, "kept");
        let backup = || restarted.leader().store.backup().to_file(&file).wait();
        until("a backup", || backup().ok());

        let restored = start(&new, size, |id, it| {
            if id == ONE { it.backup(&file) } else { it }.open()
        });
        let list = [(FOUR, "member-4")];
        let open = |it: Builder| it.members(&list).open();
        restored.restart_with(FOUR, open).unwrap();
        let add = || restored.leader().raft.add_member(FOUR, "member-4").wait();
        until("the addition", || add().ok());
        assert_all_have(&restored, "kept");
    }
}

#[test]
fn a_takeover_works_with_open() {
    for (size, owner) in [(1, ONE), (3, TWO)] {
        let dir = tempfile::tempdir().unwrap();
        let journal = Journal::open_or_create(
            dir.path().join(owner.to_string()),
            JournalOptions::default(),
        );
        let store = Store::<Jobs>::new(journal.unwrap()).unwrap();
        store.update(|tx| tx.create(Job::new("kept"))).unwrap();
        store.close();
        let cluster = start(dir.path(), size, move |_, it| {
            it.take_over_from(owner).open()
        });
        assert_all_have(&cluster, "kept");
    }
}
