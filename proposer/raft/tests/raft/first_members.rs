//! Members that start from a list.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use proposer_raft::{
    Connection, InProcess, MemberId, Raft, RaftOptions, Storage, Transport, TransportFuture,
};
use store_core::{Changes, Store};

use crate::ledger::*;
use crate::support::until;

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
fn assert_founds_nothing(network: &InProcess, list: &[(MemberId, &str)]) -> Store<Ledger> {
    let (storage, attempts) = (empty(), Arc::new(AtomicUsize::new(0)));
    let transport = Counting(network.member("a"), Arc::clone(&attempts));
    let raft = Raft::from_list(
        FIRST[0].0,
        list,
        transport,
        storage.clone(),
        RaftOptions::default(),
    );
    let store = Store::new(raft.unwrap()).unwrap();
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
    let network = InProcess::new();
    let [a, b, c] = Member::three(&network);
    let line = || Line {
        number: 0,
        text: String::new(),
        meta: store_core::Meta::default(),
    };
    until("a commit", || {
        [&a, &b, &c]
            .iter()
            .find_map(|member| member.store.update(|tx| tx.upsert(line())).ok())
    });
    // Once it sees a lag, the third member knows what the others have stored.
    drop(b);
    until("what each member has stored", || {
        let _ = [&a, &c].map(|member| member.store.update(|tx| tx.upsert(line())));
        let members = c.store.cluster()?.stats().members;
        (members.first()?.lag < members[1].lag).then_some(())
    });
    network.isolate("c");
    drop(a);

    // Two empty members are a majority.
    let _b = Member::start(&network, 1, empty());
    let a = assert_founds_nothing(&network, &FIRST);
    network.reconnect("c");
    let failure = until("the end of the member", || a.failure()).to_string();
    assert!(failure.contains("Its directory was lost"), "{failure}");
}

#[test]
fn a_removal_lasts() {
    let network = InProcess::new();
    let disks = [empty(), empty(), empty()];
    let start = |place: usize| Member::start(&network, place, disks[place].clone());
    let members = [0, 1, 2].map(start);
    until("the removal", || {
        match leader(&members) {
            0 => drop(members[0].raft.hand_over().wait()),
            other => drop(members[other].raft.remove(FIRST[0].0).wait()),
        }
        members[1..]
            .iter()
            .all(|member| member.raft.members().len() == 2)
            .then_some(())
    });
    drop(members);

    let [removed, rest @ ..] = [0, 1, 2].map(start);
    assert_eq!(rest[leader(&rest)].raft.members().len(), 2);
    drop(removed);
    assert_founds_nothing(&network, &FIRST);
    assert_eq!(rest[leader(&rest)].raft.members().len(), 2);
}

#[test]
fn members_with_different_lists_found_nothing() {
    let network = InProcess::new();
    let _b = Member::start(&network, 1, empty());
    assert_founds_nothing(&network, &FIRST[..2]);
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
        let error = Raft::<Changes<Ledger>>::open(MemberId::new(1), &list, &dir).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}
