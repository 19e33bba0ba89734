//! After most members were lost, one continues alone.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::sync::Arc;

use crate::support::*;
use proposer::CompactionLimit;
use proposer_raft::{
    Connection, InProcess, MemberId, Raft, RaftBuilder, RaftOptions, Storage, Transport,
    TransportFuture,
};
use store_core::{Read, Store, Watch};
use tokio::io::AsyncReadExt as _;

#[test]
fn one_member_continues_alone_and_others_join_it() {
    let dir = tempfile::tempdir().unwrap();
    // Each state is saved, so the second time, the members are in the checkpoint only.
    let options = RaftOptions {
        compact_after_bytes: CompactionLimit::Fixed(1),
        entries_kept: 0,
        ..RaftOptions::default()
    };
    let cluster = on_disk(3, dir.path(), options);
    let mut expected = Vec::new();
    for round in 0..3 {
        let id = format!("job of round {round}");
        let version = cluster.create(&id);
        expected.push(id);
        cluster.assert_agreement(version);
        let seen = cluster.member(THREE).store.view().position();

        // The others never come back. Member 3 is the oldest that is left, first as a follower, then as the leader.
        cluster.stop_all();
        let store = &cluster.force(THREE).unwrap().store;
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

        for other in [10, 11] {
            cluster.join(MemberId::new(other + round * 2));
        }
        let version = cluster.create(&format!("together in round {round}"));
        cluster.assert_agreement(version);
    }
}

/// The epoch began only if the program made a change with `update_in_new_epoch`. Otherwise, a watch resumed from a lost version.
#[test]
fn no_position_of_the_lost_history_resumes() {
    for (kept, is_compacted) in [(0, false), (2, false), (2, true)] {
        let cluster = in_memory(3, RaftOptions::default());
        let survivor = cluster.follower();
        let ended = survivor.raft.cluster_id().unwrap();
        (0..kept).for_each(|job| cluster.assert_agreement(cluster.create(&job.to_string())));
        if is_compacted {
            survivor.raft.compact_now().wait().unwrap();
        }
        cluster.stop(survivor.id);
        cluster.create("lost");
        let lost = cluster
            .leader()
            .store
            .view_latest()
            .wait()
            .unwrap()
            .position();
        cluster.stop_all();

        let force = || {
            let start = |it: RaftBuilder| it.force_new_cluster_from(survivor.id, ended).join();
            cluster.restart_with(survivor.id, start).unwrap()
        };
        let first = force().store.view();
        assert!(first.epoch() != lost.epoch && first.version() > lost.version);
        assert_eq!(first.len::<Job>(), kept);
        assert_eq!(force().store.view().position(), first.position());
        cluster.join(FOUR);
        cluster.assert_agreement(cluster.create("new"));
        for member in cluster.members() {
            for position in [lost, lost.version.into()] {
                member
                    .store
                    .watch_from(position, Watch::everything())
                    .unwrap_err();
            }
        }
    }
}

#[test]
fn a_cluster_with_a_quorum_is_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = on_disk(3, dir.path(), RaftOptions::default());
    let error = cluster.force(THREE).unwrap_err();
    let error = error.to_string();
    let answers = "3 of 3 members can continue, including this one; member 1 at member-1 runs; member 2 at member-2 runs";
    assert!(error.contains(answers), "{error}");
    let version = cluster.create("job");
    cluster.restart(THREE);
    cluster.assert_agreement(version);
}

/// A member stops after it has saved the state that it received, but before it has removed the log that the state replaces.
#[test]
fn a_member_continues_after_an_interrupted_installation() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = RaftOptions::default();
    (options.compact_after_bytes, options.entries_kept) = (CompactionLimit::Fixed(1), 0);
    let cluster = on_disk(3, dir.path(), options);
    let version = cluster.create("early");
    cluster.assert_agreement(version);
    cluster.stop(THREE);
    cluster.create("late");
    let saved = dir.path().join("1/states/state");
    // The second state from now on certainly contains the job.
    for round in 0..2 {
        let before = std::fs::metadata(&saved).unwrap().ino();
        let mut number = 0;
        until("another checkpoint", || {
            number += 1;
            cluster.create(&format!("{round}-{number}"));
            (std::fs::metadata(&saved).unwrap().ino() != before).then_some(())
        });
    }
    cluster.stop_all();
    std::fs::copy(&saved, dir.path().join("3/states/state")).unwrap();

    let store = &cluster.force(THREE).unwrap().store;
    store.update(|tx| tx.create(Job::new("last"))).unwrap();
    for id in ["early", "late", "last"] {
        assert!(store.view().get::<Job>(id).is_some(), "{id}");
    }
}

/// Openraft panicked on the other members, because one of them had forgotten its vote.
#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_member_that_lost_its_storage_cannot_disturb_the_others() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    cluster.create("before");
    cluster.stop(ONE);
    // It begins another cluster, and wants the others to join that.
    let wiped = Raft::builder(ONE).transport(cluster.network().member("member-1"));
    let wiped = Arc::new(
        wiped
            .storage(Storage::in_memory().unwrap())
            .bootstrap()
            .unwrap(),
    );
    let store = Store::<Jobs>::new(Arc::clone(&wiped)).unwrap();
    store.update(|tx| tx.create(Job::new("other"))).unwrap();
    for node in cluster.members() {
        wiped.add(node.id, &*node.address).wait().unwrap();
        assert!(wiped.promote(node.id).wait().is_err());
    }
    let version = cluster.create("after");
    cluster.assert_agreement(version);
    assert!(
        cluster
            .member(TWO)
            .store
            .view()
            .get::<Job>("other")
            .is_none()
    );
}

/// The setting forced again when all members restarted, and both halves acknowledged writes.
#[test]
fn a_force_works_once_and_only_on_the_named_member_and_cluster() {
    for first in [1, 3] {
        let cluster = in_memory(first, RaftOptions::default());
        cluster.assert_agreement(cluster.create("before"));
        let ended = cluster.member(ONE).raft.cluster_id().unwrap();
        cluster.stop_all();
        let start =
            |id, named| cluster.restart_with(id, |it| it.force_new_cluster_from(ONE, named).join());
        let size = |member: &Node| member.raft.members().len() as u64;

        let text = ended.to_string();
        let digits = "0123456789abcdef"
            .chars()
            .filter(|digit| !text.ends_with(*digit));
        for digit in digits {
            let member = start(ONE, format!("{}{digit}", &text[..15]).parse().unwrap()).unwrap();
            assert_eq!(
                (member.raft.cluster_id(), size(&member)),
                (Some(ended), first)
            );
        }

        let new = start(ONE, ended).unwrap().raft.cluster_id();
        assert_ne!(new, Some(ended));
        let added = start(FOUR, ended).unwrap();
        cluster
            .leader()
            .raft
            .add_member(FOUR, &*added.address)
            .wait()
            .unwrap();
        cluster.stop_all();
        let member = start(ONE, ended).unwrap();
        assert_eq!((member.raft.cluster_id(), size(&member)), (new, 2));
        if first > 1 {
            let error = start(TWO, ended).unwrap_err().to_string();
            assert!(error.contains("with member 1 as the survivor"), "{error}");
        }
    }
}

/// Opens a connection to a member that is not there.
type Connect = fn() -> io::Result<Connection>;

struct Scripted<T>(T, Connect);

impl<T: Transport> Transport for Scripted<T> {
    fn address(&self) -> String {
        self.0.address()
    }

    fn connect<'a>(&'a self, _: &'a str) -> TransportFuture<'a, Connection> {
        Box::pin(async { self.1() })
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        self.0.accept()
    }
}

/// Returns a connection whose other end gives an empty answer, and then stays silent.
fn with_an_invalid_answer() -> Connection {
    const EMPTY_ANSWER: &[u8] = &[1, 0, 0, 0, 128];
    // The connection keeps both ends of this pipe, so a read of it never ends.
    let (silence, unused) = tokio::io::duplex(1);
    let answers = EMPTY_ANSWER.chain(silence).chain(unused);
    Connection::new(tokio::io::join(answers, tokio::io::sink()))
}

/// Members whose names did not resolve counted as answering.
#[test]
fn only_an_answer_or_a_refused_handshake_counts_for_the_quorum() {
    let cases: [(Connect, _); 5] = [
        (
            || Err(io::Error::other("failed to lookup address information")),
            None,
        ),
        (|| Err(rustix::io::Errno::PERM.into()), None),
        (|| Err(io::ErrorKind::ConnectionReset.into()), None),
        (
            || {
                Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    "certificate expired",
                ))
            },
            Some("member 2 at member-2 may run (certificate expired)"),
        ),
        (
            || Ok(with_an_invalid_answer()),
            Some("member 2 at member-2 may run (the answer to a roll call is cut off)"),
        ),
    ];
    for (case, (connect, answer)) in cases.into_iter().enumerate() {
        let cluster = in_memory(3, RaftOptions::default());
        let ended = cluster.member(ONE).raft.cluster_id().unwrap();
        cluster.stop_all();
        let transport = Scripted(cluster.network().member("member-1"), connect);
        let forced = cluster.restart_with(ONE, |it| {
            it.transport(transport)
                .force_new_cluster_from(ONE, ended)
                .join()
        });
        match (forced.err().map(|it| it.to_string()), answer) {
            (None, None) => {}
            (Some(refusal), Some(answer)) if refusal.contains(answer) => {}
            (refusal, _) => panic!("case {case}: {refusal:?}"),
        }
    }
}

/// They counted as answering, and the attempt made them stop.
#[test]
fn empty_members_do_not_count_for_the_quorum() {
    let cluster = in_memory(3, RaftOptions::default());
    cluster.assert_agreement(cluster.create("before"));
    let empty = |id| {
        let storage = Storage::in_memory().unwrap();
        cluster
            .restart_with(id, |it| it.storage(storage).join())
            .unwrap()
    };
    cluster.stop_all();
    let others = [TWO, THREE].map(empty);
    let survivor = cluster.force(ONE).unwrap();
    assert!(survivor.store.view().get::<Job>("before").is_some());
    for other in others {
        assert_eq!(
            (other.raft.cluster_id(), other.store.failure()),
            (None, None)
        );
    }
}

#[test]
fn only_a_member_can_continue() {
    let dir = tempfile::tempdir().unwrap();
    let member = |id| {
        Raft::builder(id)
            .transport(InProcess::new().member("here"))
            .storage(Storage::open(&dir).unwrap())
    };
    let raft = Arc::new(member(ONE).bootstrap().unwrap());
    let store = Store::<Jobs>::new(Arc::clone(&raft)).unwrap();
    let ended = raft.cluster_id().unwrap();
    store.close();
    drop((store, raft));
    // Without this file, only the log says whose directory it is.
    std::fs::remove_file(dir.path().join("states/member-1")).unwrap();
    let stranger = member(TWO).force_new_cluster_from(TWO, ended).join();
    let error = Store::<Jobs>::new(stranger.unwrap()).unwrap_err();
    assert!(
        error.to_string().contains("does not list member 2"),
        "{error}"
    );
}
