//! A new cluster from a backup.

use std::assert_matches;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use proposer::{Loopback, Proposer as _};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{Key, MemberId, RaftOptions, RestoreError, StartError, Storage};
use store_core::{BackupReport, Read as _, Store, Version, Watch};

use crate::support::*;

const SECRET: &str = "a well-known secret";
const FIRST: [(MemberId, &str); 2] = [(ONE, "member-1"), (TWO, "member-2")];

fn key(number: u8) -> Key {
    Key::from([number; 32])
}

/// Writes a backup with one job, encrypted with key 1.
fn backup(dir: &Path, job: &str) -> (PathBuf, BackupReport) {
    let store = Store::<Jobs>::new(Loopback::new()).unwrap();
    store.update(|tx| tx.create(Job::new(job))).unwrap();
    let file = dir.join(job);
    let report = store.backup().key(&key(1)).to_file(&file).wait().unwrap();
    (file, report)
}

/// Starts one of two first members.
fn start(cluster: &Cluster, id: MemberId, backup: Option<&Path>) -> Node {
    let started = cluster.restart_with(id, |member| match backup {
        Some(file) => member
            .members(&FIRST)
            .backup(file)
            .backup_key(&key(1))
            .open_or_create(),
        None => member.members(&FIRST).open_or_create(),
    });
    started.unwrap()
}

#[test]
fn a_backup_of_a_follower_founds_a_cluster_once() {
    let dir = tempfile::tempdir().unwrap();
    let (base, file) = (dir.path().to_owned(), dir.path().join("backup"));
    let old = Cluster::start_with(
        3,
        move |id, member| member.dir(base.join(format!("old-{id}"))).key(&key(1)),
        Store::new,
    );
    // Later terms than the new cluster will have.
    for round in 0..2 {
        let _ = old.leader().raft.hand_over().wait();
        old.create(&format!("{SECRET} {round}"));
    }
    let saved = old.follower().store.backup().to_file(&file).wait().unwrap();
    assert_eq!(saved.objects(), 2);
    let seen = old.leader().store.view().position();
    drop(old);

    for count in [1, 3] {
        let (base, given) = (dir.path().join(count.to_string()), file.clone());
        let configure = move |id: MemberId, member: proposer_raft::RaftBuilder| {
            let member = member.dir(base.join(id.to_string())).key(&key(1));
            if id <= TWO {
                member.backup(&given)
            } else {
                member
            }
        };
        let new = Cluster::start_with(count, configure, Store::new);
        let first = new.leader().store.view();
        assert_eq!(first.digest(), saved.digest);
        assert!(first.epoch() > saved.epoch && first.version().has_leapt());
        for member in new.members() {
            assert_eq!(member.store.view().position(), first.position());
            member
                .store
                .watch_from(seen, Watch::everything())
                .unwrap_err();
            let logged = member
                .raft
                .history(Version::ZERO, first.version(), usize::MAX);
            logged.expect_err("the backup is not in the log");
        }
        assert_eq!(new.create("after the backup"), first.version().next());

        let members = new.members();
        new.stop_all();
        let moved = file.with_extension("moved");
        fs::rename(&file, &moved).unwrap();
        for member in members {
            new.restart(member.id);
        }
        fs::rename(&moved, &file).unwrap();
        let later = new.join(FOUR).store.view_latest().wait().unwrap();
        assert_eq!((later.len::<Job>(), later.epoch()), (3, first.epoch()));
        new.assert_agreement(later.version());
    }
    for file in files_in(dir.path()) {
        let content = fs::read(&file).unwrap();
        assert!(
            !String::from_utf8_lossy(&content).contains(SECRET),
            "{file:?}"
        );
    }
}

#[test]
fn members_with_different_backups_found_nothing_and_say_why() {
    let dir = tempfile::tempdir().unwrap();
    let [(one, _), (other, saved)] = ["one", "other"].map(|job| backup(dir.path(), job));
    let cluster = on_disk(0, dir.path(), RaftOptions::default());
    let second = start(&cluster, TWO, Some(&other));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    for (backup, expected) in [
        (None, "member 1 has none"),
        (Some(&*one), "member 1 has a backup of"),
    ] {
        for member in [&start(&cluster, ONE, backup), &second] {
            until("the reason", || {
                let call = member.store.cluster()?.forward(Vec::new());
                runtime
                    .block_on(call)
                    .unwrap_err()
                    .to_string()
                    .contains(expected)
                    .then_some(())
            });
            assert_eq!(member.store.view().version(), Version::ZERO);
        }
    }
    // The state that the founder has prepared has no effect, also if a crash leaves its file behind.
    let (part, kept) = (
        dir.path().join("1/states/state-0.part"),
        dir.path().join("kept"),
    );
    fs::copy(&part, &kept).unwrap();
    cluster.stop(ONE);
    fs::rename(kept, part).unwrap();
    start(&cluster, ONE, Some(&other));
    assert_eq!(
        second.store.view_latest().wait().unwrap().digest(),
        saved.digest
    );
}

/// Its command line still names the backup, which is older than the cluster's state by now.
#[test]
fn a_founder_that_has_lost_its_disk_does_not_restore_again() {
    let dir = tempfile::tempdir().unwrap();
    let (file, _) = backup(dir.path(), "saved");
    let cluster = on_disk(0, dir.path(), RaftOptions::default());
    let [_, second] = [ONE, TWO].map(|id| start(&cluster, id, Some(&file)));
    cluster.assert_agreement(cluster.create("later"));
    until("the report of what the founder has stored", || {
        let members = second.store.cluster()?.stats().members;
        (dir.path().join("2/stored").metadata().ok()?.len() > 16 && members[0].lag == 0)
            .then_some(())
    });
    cluster.stop(ONE);
    fs::remove_dir_all(dir.path().join("1")).unwrap();
    let first = start(&cluster, ONE, Some(&file));
    until("its end", || first.store.failure());
    assert_eq!(first.store.partial_view().len::<Job>(), 0);
    assert_eq!(second.store.view().len::<Job>(), 2);
}

#[test]
fn an_unusable_backup_fails_the_start_and_leaves_the_storage_empty() {
    let dir = tempfile::tempdir().unwrap();
    let (file, _) = backup(dir.path(), "saved");
    let (cluster, storage) = (in_memory(0, RaftOptions::default()), dir.path().join("1"));
    let start = |number| {
        cluster.restart_with(ONE, |member| {
            member
                .storage(Storage::open(&storage)?)
                .backup(&file)
                .backup_key(&key(number))
                .bootstrap()
        })
    };
    let error = start(2).unwrap_err();
    assert_matches!(
        error,
        StartError::Restore {
            source: RestoreError::WrongKey,
            ..
        }
    );
    let whole = fs::read(&file).unwrap();
    for (content, expected) in [
        (&whole[..whole.len() - 1], "cut off"),
        (&[&whole[..], b"\n"].concat(), "after its end"),
    ] {
        fs::write(&file, content).unwrap();
        let error = start(1).unwrap_err().to_string();
        assert!(
            error.contains(expected) && error.starts_with(file.to_str().unwrap()),
            "{error}"
        );
    }
    assert!(Storage::open(&storage).unwrap().is_empty());

    fs::write(&file, whole).unwrap();
    fs::remove_dir_all(&storage).unwrap();
    let journal = Journal::open_or_create(&storage, JournalOptions::default()).unwrap();
    drop(Store::<Jobs>::new(Arc::new(journal)).unwrap());
    let error = start(1).unwrap_err().to_string();
    assert!(error.contains("a single node wrote this"), "{error}");
}
