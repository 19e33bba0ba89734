//! Three members with a store each: what was acknowledged survives, and all agree.

use std::assert_matches;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use crate::support::*;
use proposer::{CompactionLimit, Proposer};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{
    Connection, InProcess, Leadership, MemberId, Raft, RaftOptions, RequestError, Storage,
    Transport, TransportFuture,
};
use store_core::{AbortReason, Event, Read, Store, TransactionError, Version, Watch};

#[test]
fn acknowledged_writes_survive_the_leader_and_watches_go_on() {
    let options = RaftOptions {
        commit_timeout: Duration::from_secs(2),
        ..RaftOptions::default()
    };
    let cluster = in_memory(3, options);
    let first = cluster.create("first");
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let mut watch = follower.store.watch(Watch::everything());

    let acknowledged = Mutex::new(BTreeSet::new());
    thread::scope(|scope| {
        for writer in 0..4 {
            let (cluster, acknowledged) = (&cluster, &acknowledged);
            scope.spawn(move || {
                for number in 0..100 {
                    let id = format!("{writer}-{number}");
                    cluster.create(&id);
                    acknowledged.lock().unwrap().insert(id);
                }
            });
        }
        until("some writes", || {
            (acknowledged.lock().unwrap().len() > 40).then_some(())
        });
        cluster.cut_off(leader.id);
    });
    cluster.stop(leader.id);

    let last = cluster.create("last");
    cluster.assert_agreement(last);
    let view = follower.store.view();
    for id in &*acknowledged.lock().unwrap() {
        assert!(view.get::<Job>(id).is_some(), "{id} was acknowledged");
    }
    let mut seen = first;
    while seen < last {
        let batch = watch.recv_timeout(PATIENCE).unwrap();
        if batch.version() > first {
            assert_eq!(batch.version(), seen.next(), "every version, once");
            assert_matches!(batch.events(), [Event::Created(_)]);
            seen = batch.version();
        }
    }
}

#[test]
fn a_leader_whose_store_is_blocked_can_hand_over() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    let leader = &cluster.leader();
    let (release, released) = mpsc::channel::<()>();
    let (begun, has_begun) = mpsc::channel();
    thread::scope(|scope| {
        // Dropped if an assertion fails, which also ends the transaction.
        let release = release;
        scope.spawn(move || {
            leader.store.submit(|tx| {
                begun.send(()).unwrap();
                let _ = released.recv();
                tx.create(Job::new("blocked"))
            })
        });
        has_begun.recv().unwrap();
        assert!(leader.raft.hand_over().wait().unwrap());
        let next = cluster.leader();
        let created = until("a commit", || {
            next.store.update(|tx| tx.create(Job::new("next"))).ok()
        });
        until("the blocked member follows", || {
            (leader.store.view().version() >= created.version).then_some(())
        });
        drop(release);
    });
}

#[test]
fn a_leader_that_was_cut_off_rejoins_with_the_same_state() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    let before = cluster.create("before");
    cluster.assert_agreement(before);
    for round in 0..3 {
        let leader = cluster.leader();
        cluster.cut_off(leader.id);
        // In the log of this member only, so it is lost when the others take its place.
        let stale = leader
            .store
            .submit(|tx| tx.create(Job::new(format!("lost-{round}"))));
        let next = cluster.leader();
        let kept = || Job::new(format!("kept-{round}"));
        until("a commit", || {
            next.store.update(|tx| tx.create(kept())).ok()
        });
        cluster.reconnect(leader.id);
        let stale = stale.wait();
        assert_matches!(stale, Err(TransactionError::Aborted(_)));
        let last = cluster.create(&format!("after-{round}"));
        cluster.assert_agreement(last);
    }
    assert!(cluster.leader().store.view().get::<Job>("lost-0").is_none());
}

#[test]
fn a_leader_without_a_quorum_says_who_is_missing() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    cluster.create("before");
    let (leader, mut others) = (cluster.leader(), cluster.members());
    others.retain(|other| other.id != leader.id);
    for other in &others {
        cluster.cut_off(other.id);
    }
    let reason = until("a refusal", || {
        let pending = leader.store.submit(|tx| tx.create(Job::new("lost")));
        // The first ones may reach the log. They end when the others are back.
        thread::sleep(Duration::from_millis(50));
        match futures_now(pending) {
            Some(Err(TransactionError::Aborted(reason @ AbortReason::NoQuorum { .. }))) => {
                Some(reason)
            }
            _ => None,
        }
    });
    let text = reason.to_string();
    assert!(
        text.contains("only 1 of 3 members answer, but 2 are needed"),
        "{text}"
    );
    let missing = format!("{}, {}", others[0].address, others[1].address);
    assert!(text.contains(&missing), "{text}");
    cluster.reconnect(others[0].id);
    let last = cluster.create("after");
    assert!(last > Version::ZERO);
}

/// Returns the result of a future if it is ready.
fn futures_now<F: Future + Unpin>(mut future: F) -> Option<F::Output> {
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    match std::pin::Pin::new(&mut future).poll(&mut context) {
        std::task::Poll::Ready(output) => Some(output),
        std::task::Poll::Pending => None,
    }
}

#[test]
fn members_come_back_with_their_directories() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = on_disk(3, dir.path(), RaftOptions::default());
    let mut last = cluster.create("before");
    cluster.assert_agreement(last);
    for round in 0..2 {
        cluster.stop_all();
        for id in [ONE, TWO, THREE] {
            cluster.restart(id);
        }
        let next = cluster.create(&format!("after-{round}"));
        assert!(next > last);
        last = next;
        cluster.assert_agreement(last);
    }
}

#[test]
fn a_follower_that_is_far_behind_gets_a_checkpoint() {
    let mut options = RaftOptions::default();
    (options.compact_after_bytes, options.entries_kept) = (CompactionLimit::Fixed(2_000), 2);
    let cluster = in_memory(2, options);
    for number in 0..200 {
        cluster.create(&format!("early-{number}"));
    }
    let node = cluster.join(THREE);
    let late = cluster.create("late");
    cluster.assert_agreement(late);
    let history = |after, through| node.raft.history(after, through, usize::MAX);
    history(Version::ZERO, late).expect_err("it got no log");
    // It comes back after the log has moved on.
    cluster.cut_off(THREE);
    for number in 0..200 {
        cluster.create(&format!("missed-{number}"));
    }
    cluster.reconnect(THREE);
    let last = cluster.create("last");
    cluster.assert_agreement(last);
    history(late, last).expect_err("it got a state instead of the log");
}

#[test]
fn every_member_serves_linearizable_reads() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    for round in 0..20 {
        let id = format!("job-{round}");
        cluster.create(&id);
        for node in cluster.members() {
            assert!(
                node.store
                    .view_latest()
                    .wait()
                    .unwrap()
                    .get::<Job>(&id)
                    .is_some(),
                "{id} on {}",
                node.address
            );
        }
    }
}

/// A member that connects to nobody.
struct Mute<T>(T);

impl<T: Transport> Transport for Mute<T> {
    fn address(&self) -> String {
        self.0.address()
    }

    fn connect<'a>(&'a self, _: &'a str) -> TransportFuture<'a, Connection> {
        Box::pin(std::future::pending())
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        self.0.accept()
    }
}

/// Regression: readers waited one after the other, each for a timeout of the network.
#[test]
fn reads_end_in_time_if_the_leader_does_not_answer() {
    let options = RaftOptions {
        commit_timeout: Duration::from_millis(500),
        ..RaftOptions::default()
    };
    let cluster = in_memory(1, options);
    let node = cluster.restart_with(TWO, |member| {
        member
            .transport(Mute(cluster.network().member("mute")))
            .join()
    });
    let node = node.unwrap();
    cluster.leader().raft.add(TWO, "mute").wait().unwrap();
    let last = cluster.create("first");
    cluster.assert_agreement(last);
    let began = Instant::now();
    let reads: Vec<_> = (0..3).map(|_| node.raft.catch_up()).collect();
    for read in reads {
        let error = read.wait().unwrap_err().to_string();
        assert!(error.contains("the leader does not answer"), "{error}");
    }
    proposer_testing::assert_within(began.elapsed(), Duration::from_secs(5));
}

#[test]
fn changes_of_the_membership_keep_the_quorum() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    let mut members = cluster.members();
    let first = cluster.leader().id;
    members.sort_by_key(|member| member.id != first);
    let [one, two, three] = [0, 1, 2].map(|place| members[place].id);
    let leader = &members[0].raft;
    assert_eq!(leader.demote(one).wait(), Err(RequestError::Leads(one)));
    let stranger = MemberId::new(9);
    assert_eq!(
        leader.remove(stranger).wait(),
        Err(RequestError::UnknownMember(stranger))
    );
    let elsewhere = members[1].raft.remove(three).wait();
    assert_matches!(elsewhere, Err(RequestError::NotLeader { leader: Some(_) }));

    cluster.cut_off(three);
    let refused = leader.remove(two).wait().unwrap_err();
    let text = refused.to_string();
    assert!(
        text.contains("only 1 of 2 voting members reachable, but 2 are needed"),
        "{text}"
    );
    assert!(text.contains(&members[2].address), "{text}");
    leader.remove(three).wait().unwrap();
    leader.demote(two).wait().unwrap();
    let voters = |member: &proposer_raft::MemberStatus| member.is_voter.then_some(member.id);
    assert_eq!(
        leader
            .members()
            .iter()
            .filter_map(voters)
            .collect::<Vec<_>>(),
        [one]
    );
    assert_eq!(leader.demote(one).wait(), Err(RequestError::LastVoter(one)));

    cluster.stop(three);
    cluster.create("alone");
    leader.promote(two).wait().unwrap();
    assert_eq!(leader.hand_over().wait(), Ok(true));
    let last = cluster.create("handed over");
    cluster.assert_agreement(last);
    assert_eq!(cluster.leader().id, two);
    cluster.join(FOUR);
    cluster.assert_agreement(last);
}

#[test]
fn a_single_node_becomes_the_first_member_in_place() {
    let dir = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        // The second time, most of the log is in the journal's checkpoint.
        let journal =
            Arc::new(Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap());
        let store = Store::<Jobs>::new(Arc::clone(&journal)).unwrap();
        for number in 0..10 {
            let id = format!("{}-{number}", store.view().version());
            store.update(|tx| tx.create(Job::new(&id))).unwrap();
        }
        journal.compact_now().unwrap();
    }
    let start = || {
        let dir = dir.path().to_owned();
        let storage =
            move |id| Storage::open(dir.join(if id == ONE { "" } else { "second" })).unwrap();
        Cluster::start_with(1, move |id, member| member.storage(storage(id)), Store::new)
    };
    let before =
        Store::<Jobs>::new(Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap())
            .unwrap()
            .view();
    for _ in 0..2 {
        let view = start().leader().store.view();
        assert_eq!(
            (view.version(), view.digest()),
            (before.version(), before.digest())
        );
    }
    let is_of_journal = |entry: std::io::Result<std::fs::DirEntry>| {
        let name = entry.unwrap().file_name();
        name.to_string_lossy().starts_with("state-")
    };
    let mut entries = dir.path().read_dir().unwrap();
    assert!(
        !entries.any(is_of_journal),
        "the journal's checkpoint is gone"
    );
    let cluster = start();
    cluster.join(TWO);
    let last = cluster.create("replicated");
    assert_eq!(last, before.version().next());
    cluster.assert_agreement(last);
    // Regression: the second member took its log for that of a journal, because it begins with the same entries.
    cluster.stop_all();
    for id in [ONE, TWO] {
        cluster.restart(id);
    }
    let last = cluster.create("after a restart");
    cluster.assert_agreement(last);
}

/// Regression: the thread of the member still had the directory locked when the start returned its error.
#[test]
fn a_failed_start_releases_the_directory() {
    let dir = tempfile::tempdir().unwrap();
    let open = || Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
    drop(Store::<Jobs>::new(open()).unwrap());
    let network = InProcess::new();
    for _ in 0..20 {
        let storage = Storage::open(dir.path()).unwrap();
        let member = Raft::builder(TWO).transport(network.member("two"));
        let member = member.storage(storage).join().unwrap();
        let error = Store::<Jobs>::new(member).unwrap_err().to_string();
        assert!(
            error.contains("a single node wrote this directory"),
            "{error}"
        );
    }
    drop(Store::<Jobs>::new(open()).unwrap());
}

/// Clients were sent to a leader that had gone long ago.
#[test]
fn a_member_without_contact_names_no_leader() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    let follower = cluster.follower();
    let leadership = || follower.raft.leadership().borrow().clone();
    until("a known leader", || {
        matches!(leadership(), Leadership::Follows(Some(_))).then_some(())
    });
    cluster.cut_off(follower.id);
    until("nobody", || {
        (leadership() == Leadership::Follows(None)).then_some(())
    });
    let members = follower.raft.members();
    assert!(members.iter().all(|member| !member.is_leader));
    cluster.reconnect(follower.id);
    until("the leader again", || {
        matches!(leadership(), Leadership::Follows(Some(_))).then_some(())
    });
}

#[test]
fn all_members_follow_a_restore_whose_versions_leap() {
    let (lost, mut backup) = (in_memory(1, RaftOptions::default()), Vec::new());
    lost.create("saved");
    lost.leader().store.save(&mut backup).unwrap();
    let cluster = in_memory(2, RaftOptions::default());
    cluster.create("replaced");
    let restored = cluster.leader().store.restore(&backup[..]).unwrap();
    assert!(restored.has_leapt());
    cluster.join(THREE);
    assert_eq!(cluster.create("after"), restored.next());
    cluster.assert_agreement(restored.next());
    for node in cluster.members() {
        node.store
            .position_of(Version::new(2))
            .and_then(|at| node.store.watch_from(at, Watch::everything()))
            .unwrap_err();
    }
}
