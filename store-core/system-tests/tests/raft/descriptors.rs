//! A process that runs out of file descriptors for a while. Its journal or its members stopped for good.
//!
//! With one descriptor left, the first file of a step opens and the second does not.

use std::sync::{Arc, mpsc};
use std::thread::{self, sleep};
use std::time::Duration;

use proposer::{CompactionLimit, Key};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, Raft, RaftOptions};
use proposer_testing::Descriptors;
use store_core::{Read as _, Store};

use crate::support::*;

#[test]
fn a_journal_goes_on() {
    let Some(mut descriptors) = Descriptors::limited("descriptors::a_journal_goes_on") else {
        return;
    };
    let options = JournalOptions {
        file_entries_max: 2,
        compact_after_entries: CompactionLimit::Fixed(5),
        history_entries_kept: 0,
        ..JournalOptions::default()
    };
    for left in 0..5 {
        let (dir, key) = (tempfile::tempdir().unwrap(), Key::generate().unwrap());
        let journal = Arc::new(Journal::open_or_create(&dir, options.clone()).unwrap());
        let store = Store::<Jobs>::new(Arc::clone(&journal)).unwrap();
        descriptors.take_all_but(left);
        for job in 0..20 {
            store
                .update(|tx| tx.create(Job::new(job.to_string())))
                .unwrap();
        }
        let (saved, _may_fail) = (journal.compact_now(), journal.set_key(Some(&key)));
        if left == 0 {
            let text = saved.unwrap_err().to_string();
            assert!(
                text.contains("state.part: cannot open: ") && text.contains("raise the limit"),
                "{text}"
            );
        }
        descriptors.free();
        journal.compact_now().unwrap();
        assert_eq!(
            files_in(&dir.path().join("log")).len(),
            1,
            "with {left} left"
        );
        journal.set_key(Some(&key)).unwrap();
        store.close();
        let store = Store::<Jobs>::new(
            Journal::open_or_create_encrypted(&dir, options.clone(), &key).unwrap(),
        );
        assert_eq!(store.unwrap().view().len::<Job>(), 20);
    }
}

#[test]
#[ignore = "waits for elections: cargo xtask ci ignored"]
fn members_vote_save_and_catch_up() {
    let Some(mut descriptors) = Descriptors::limited("descriptors::members_vote_save_and_catch_up")
    else {
        return;
    };
    for (left, needs_state) in [(0, false), (0, true), (1, true)] {
        let dir = tempfile::tempdir().unwrap();
        let options = RaftOptions {
            election_timeout: Duration::from_millis(100),
            compact_after_bytes: CompactionLimit::Fixed(50_000),
            entries_kept: 0,
            ..RaftOptions::default()
        };
        let cluster = on_disk(3, dir.path(), options);
        cluster.cut_off(THREE);
        cluster.create("missed");
        for id in [ONE, TWO] {
            // After a restart, the entries are only on disk.
            let member = cluster.restart(id);
            member.store.view_latest().wait().unwrap();
            if needs_state {
                member.raft.compact_now().wait().unwrap();
            }
        }

        descriptors.take_all_but(left);
        cluster.reconnect(THREE);
        for job in 0..20 {
            cluster.create(&format!("{job:10000}"));
            descriptors.take_all_but(left);
        }
        let leader = cluster.leader();
        let term = leader.raft.term();
        until("an election", || {
            let _may_time_out = leader.raft.hand_over().wait();
            (cluster.leader().raft.term() > term).then_some(())
        });
        sleep(Duration::from_secs(1));
        descriptors.free();

        for member in cluster.members() {
            assert_eq!(member.store.failure(), None);
        }
        let version = cluster.create("afterwards");
        cluster.assert_agreement(version);
        for member in cluster.members() {
            member.raft.compact_now().wait().unwrap();
            cluster.restart(member.id);
        }
        cluster.assert_agreement(version);
    }
}

/// With one certain number of free descriptors, it waited for more.
#[test]
fn the_start_of_a_member_fails_instead_of_waiting() {
    let Some(mut descriptors) =
        Descriptors::limited("descriptors::the_start_of_a_member_fails_instead_of_waiting")
    else {
        return;
    };
    let dir = tempfile::tempdir().unwrap();
    let start = || {
        let member = Raft::builder(ONE)
            .dir(&dir)
            .transport(InProcess::new().member("one"));
        Store::<Jobs>::new(member.bootstrap()?).map(|store| store.close())
    };
    start().unwrap();
    for left in 0..16 {
        let (sender, ended) = mpsc::channel();
        descriptors.take_all_but(left);
        thread::scope(|scope| {
            scope.spawn(|| sender.send(start()));
            let has_ended = ended.recv_timeout(PATIENCE).is_ok();
            descriptors.free();
            assert!(has_ended, "it hangs with {left} free descriptors");
        });
    }
    start().unwrap();
}
