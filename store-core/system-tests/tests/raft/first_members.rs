//! Members that start from a list.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use proposer_raft::{
    Connection, InProcess, Key, MemberId, Raft, RaftBuilder, RaftOptions, Storage, Transport,
    TransportFuture,
};
use store_core::Store;

use crate::support::*;

const FIRST: [(MemberId, &str); 3] = [(ONE, "member-1"), (TWO, "member-2"), (THREE, "member-3")];

/// Counts attempts to connect.
struct Counting<T>(T, Arc<AtomicUsize>);

impl<T: Transport> Transport for Counting<T> {
    fn address(&self) -> String {
        self.0.address()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        self.1.fetch_add(1, Ordering::SeqCst);
        self.0.connect(address)
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        self.0.accept()
    }
}

fn empty() -> Storage {
    Storage::in_memory().unwrap()
}

/// Starts the first member with an empty disk, and checks that it has no log after several attempts to found a cluster.
fn assert_founds_nothing(cluster: &Cluster, list: &[(MemberId, &str)]) -> Store<Jobs> {
    let (storage, attempts) = (empty(), Arc::new(AtomicUsize::new(0)));
    let first = cluster.restart_with(ONE, |member| {
        let transport = Counting(cluster.network().member(list[0].1), Arc::clone(&attempts));
        member
            .members(list)
            .transport(transport)
            .storage(storage.clone())
            .open_or_create()
    });
    let store = first.unwrap().store.clone();
    until("several attempts", || {
        // It stops early if another member remembers what it had stored.
        let has_stopped = store.failure().is_some();
        (has_stopped || attempts.load(Ordering::SeqCst) > 4 || !storage.is_empty()).then_some(())
    });
    assert!(storage.is_empty());
    store
}

#[test]
fn a_lost_disk_founds_no_second_cluster() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    cluster.assert_agreement(cluster.create("first"));
    // Once it sees a lag, the third member knows what the others have stored.
    cluster.stop(TWO);
    let mut jobs = 0..;
    until("what each member has stored", || {
        cluster.create(&jobs.next()?.to_string());
        let members = cluster.member(THREE).store.cluster()?.stats().members;
        (members.first()?.lag < members[1].lag).then_some(())
    });
    cluster.cut_off(THREE);
    cluster.stop(ONE);

    // Two empty members are a majority.
    let second = cluster.restart_with(TWO, |member| {
        member.members(&FIRST).storage(empty()).open_or_create()
    });
    second.unwrap();
    let first = assert_founds_nothing(&cluster, &FIRST);
    cluster.reconnect(THREE);
    let failure = until("the end of the member", || first.failure()).to_string();
    assert!(failure.contains("the wrong one, was lost"), "{failure}");
}

#[test]
fn a_removal_lasts() {
    let cluster = Cluster::start(Store::<Jobs>::new);
    cluster.member(TWO).raft.remove_member(ONE).wait().unwrap();
    cluster.stop_all();

    for id in [ONE, TWO, THREE] {
        cluster.restart(id);
    }
    assert_eq!(cluster.leader().raft.members().len(), 2);
    assert_founds_nothing(&cluster, &FIRST);
    assert_eq!(cluster.leader().raft.members().len(), 2);
}

#[test]
fn members_with_different_lists_found_nothing() {
    let cluster = in_memory(0, RaftOptions::default());
    cluster
        .restart_with(TWO, |member| member.members(&FIRST).open_or_create())
        .unwrap();
    assert_founds_nothing(&cluster, &FIRST[..2]);
}

#[test]
fn settings_that_are_missing_or_would_have_no_effect_are_refused() {
    let (dir, key) = (tempfile::tempdir().unwrap(), Key::from([1; 32]));
    let bare = || -> RaftBuilder { Raft::builder(ONE) };
    let whole = || {
        bare()
            .transport(InProcess::new().member("a"))
            .storage(empty())
    };
    for (built, expected) in [
        (whole().open_or_create(), "`open` needs `members`"),
        (bare().members(&FIRST).open_or_create(), "needs `dir`"),
        (bare().dir(&dir).join(), "needs its address"),
        (whole().dir(&dir).join(), "`dir` has no use"),
        (whole().key(&key).join(), "`key` does not apply"),
        (whole().backup_key(&key).bootstrap(), "needs `backup`"),
        (whole().backup("file").join(), "only `open` and `bootstrap`"),
        (whole().members(&FIRST).bootstrap(), "a cluster of one"),
    ] {
        let error = built.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert!(files_in(dir.path()).is_empty());
}

#[test]
fn a_wrong_list_or_directory_is_explained() {
    let dir = tempfile::tempdir().unwrap();
    for (list, expected) in [
        (
            [(2, "127.0.0.1:1"), (3, "127.0.0.1:2")],
            "this member, 1, is missing",
        ),
        (
            [(1, "127.0.0.1:1"), (1, "127.0.0.1:2")],
            "two members have the ID 1",
        ),
        (
            [(1, "127.0.0.1:1"), (2, "127.0.0.1:1")],
            "two members have the address",
        ),
        ([(1, "127.0.0.1:1"), (2, "127.0.0.1")], "write HOST:PORT"),
        (
            [(1, "127.0.0.1:1"), (2, "127.0.0.1:2")],
            "cannot read member.key",
        ),
    ] {
        let list = list.map(|(id, address)| (MemberId::new(id), address));
        let error = Raft::builder(ONE)
            .members(&list)
            .dir(&dir)
            .open_or_create()
            .unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}
