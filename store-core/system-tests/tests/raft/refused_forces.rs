//! A force is refused if any answer shows a newer log, another force, or a successor. Each test then follows the advice.

use std::sync::{Arc, Barrier, Once};
use std::{fs, thread};

use proposer_raft::{
    ClusterId, Connection, MemberId, Raft, RaftBuilder, RaftOptions, StartError, Storage,
    Transport, TransportFuture,
};
use store_core::{Read as _, Store};

use crate::support::*;

const FIVE: MemberId = MemberId::new(5);

fn ended(cluster: &Cluster) -> ClusterId {
    cluster.assert_agreement(cluster.create("first"));
    cluster.leader().raft.cluster_id().unwrap()
}

#[track_caller]
fn assert_refused(start: Result<Node, StartError>, why: &str) {
    let error = start.expect_err("the force is not refused").to_string();
    assert!(error.contains(why), "{error}");
}

/// Returns five members of which only the first runs. The fifth lacks the job `late`.
fn with_a_stale_member() -> Cluster {
    let cluster = in_memory(5, RaftOptions::default());
    cluster.assert_agreement(cluster.create("first"));
    cluster.stop(FIVE);
    cluster.assert_agreement(cluster.create("late"));
    for id in [TWO, THREE, FOUR] {
        cluster.stop(id);
    }
    cluster
}

/// The stale member was forced, and fifty acknowledged writes vanished. The newer one was then forced, too.
#[test]
fn the_member_with_the_newest_log_survives_and_no_other_one_after_it() {
    let cluster = with_a_stale_member();
    assert_refused(cluster.force(FIVE), "member 1 at member-1 has a newer log");
    let survivor = cluster.force(ONE).unwrap();
    assert!(survivor.store.view().get::<Job>("late").is_some());

    let successor = survivor.raft.cluster_id().unwrap();
    let why = format!("member 1 at member-1 belongs to cluster {successor}");
    assert_refused(cluster.force(TWO), &why);
    cluster.stop(ONE);
    cluster.force(TWO).unwrap();
}

/// Waits for the other force before the first connection of a roll call.
struct Meeting<T>(T, Arc<Barrier>, Once);

impl<T: Transport> Transport for Meeting<T> {
    fn address(&self) -> String {
        self.0.address()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        self.2.call_once(|| _ = self.1.wait());
        self.0.connect(address)
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        self.0.accept()
    }
}

/// A member answered nobody until its force was over, so both took the other for lost.
#[test]
fn of_two_forces_at_once_at_most_one_succeeds() {
    let cluster = in_memory(5, RaftOptions::default());
    let (ended, met) = (ended(&cluster), Arc::new(Barrier::new(2)));
    cluster.stop_all();
    let force = |id| {
        cluster.restart_with(id, |it| {
            let transport = cluster.network().member(&format!("member-{id}"));
            let transport = Meeting(transport, Arc::clone(&met), Once::new());
            it.transport(transport)
                .force_new_cluster_from(id, ended)
                .join()
        })
    };
    let starts = thread::scope(|scope| {
        [ONE, TWO]
            .map(|id| scope.spawn(move || force(id)))
            .map(|it| it.join().unwrap())
    });
    let errors: Vec<_> = starts.into_iter().filter_map(Result::err).collect();
    assert!(
        (errors.iter()).any(|it| it.to_string().contains("is forcing a new cluster, too")),
        "{errors:?}"
    );
}

/// The force asked only the members in its log.
#[test]
fn an_old_copy_of_the_survivor_finds_its_successor() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = on_disk(3, dir.path(), RaftOptions::default());
    let ended = ended(&cluster);
    cluster.stop_all();
    let [own, old] = ["1", "old"].map(|name| dir.path().join(name));
    copy(&own, &old);
    cluster.force(ONE).unwrap();
    cluster.join(FOUR);
    // This member has the address of a lost one.
    let transport = cluster.network().member("member-2");
    cluster
        .restart_with(FIVE, |it| it.transport(transport).join())
        .unwrap();
    let added = cluster.leader().raft.add_member(FIVE, "member-2");
    added.wait().unwrap();
    cluster.assert_agreement(cluster.create("second"));
    cluster.stop(ONE);
    fs::remove_dir_all(&own).unwrap();
    fs::rename(old, own).unwrap();

    let force = |list: &[(MemberId, &str)]| {
        cluster.restart_with(ONE, |it| {
            it.members(list).force_new_cluster_from(ONE, ended).open()
        })
    };
    assert_refused(
        force(&[(ONE, "member-1")]),
        "member 5 at member-2 belongs to cluster",
    );
    cluster.stop(FIVE);
    assert_refused(
        force(&[(ONE, "member-1"), (FOUR, "member-4")]),
        "member 4 at member-4 belongs to cluster",
    );
}

/// A force never asked at its own address.
#[test]
fn an_old_copy_on_another_machine_finds_its_original() {
    let [dir, elsewhere] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let cluster = on_disk(3, dir.path(), RaftOptions::default());
    let ended = ended(&cluster);
    cluster.stop_all();
    let old = elsewhere.path().join("1");
    copy(&dir.path().join("1"), &old);
    cluster.force(ONE).unwrap();

    let copy = Raft::builder(ONE).storage(Storage::open(old).unwrap());
    let copy = copy.transport(cluster.network().member("elsewhere"));
    let raft = copy.force_new_cluster_from(ONE, ended).join().unwrap();
    let error = Store::<Jobs>::new(Arc::new(raft)).unwrap_err().to_string();
    assert!(
        error.contains("member 1 at member-1 belongs to cluster"),
        "{error}"
    );
}

#[test]
fn a_survivor_does_not_take_itself_or_an_empty_stranger_for_a_lost_member() {
    let cluster = in_memory(3, RaftOptions::default());
    let ended = ended(&cluster);
    cluster.stop_all();
    let at = |address| cluster.network().member(address);
    cluster
        .restart_with(FOUR, |it| it.transport(at("member-3")).join())
        .unwrap();
    let force = |it: RaftBuilder| {
        it.transport(at("member-2"))
            .force_new_cluster_from(ONE, ended)
            .join()
    };
    cluster.restart_with(ONE, force).unwrap();
}
