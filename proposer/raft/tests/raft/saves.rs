//! When a store on a log saves its state, and that nothing waits for a save.

use std::path::Path;
use std::sync::RwLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use proposer::{Journal, JournalOptions};
use proposer_raft::{InProcess, Raft, RaftOptions, Storage};
use proposer_testing::on_a_disk_of;
use serde::{Deserialize, Serialize, Serializer};
use store_core::{Meta, Object, Read as _, Store, Version, schema};

use crate::support::{Cluster, ONE, until};

const MB: usize = 1_000_000;

/// Counts how often the page 0 of one test is encoded. After its creation, only saves encode it.
struct Probe {
    saves: AtomicUsize,
    /// Saves wait while this is locked.
    gate: RwLock<()>,
}

static PROBES: [Probe; 3] = [const {
    Probe {
        saves: AtomicUsize::new(0),
        gate: RwLock::new(()),
    }
}; _];

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Page {
    #[key]
    number: u64,
    #[serde(serialize_with = "pass_probe")]
    probe: Option<usize>,
    text: String,
    meta: Meta,
}

schema! { struct Book { Page } }

#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
fn pass_probe<S: Serializer>(place: &Option<usize>, out: S) -> Result<S::Ok, S::Error> {
    if let Some(place) = place {
        PROBES[*place].saves.fetch_add(1, Ordering::Relaxed);
        drop(PROBES[*place].gate.read());
    }
    place.serialize(out)
}

fn set(store: &Store<Book>, number: u64, probe: Option<usize>, bytes: usize) -> Option<Version> {
    let page = Page {
        number,
        probe,
        text: "x".repeat(bytes),
        meta: Meta::default(),
    };
    Some(store.update(|tx| tx.upsert(page.clone())).ok()?.version)
}

#[test]
fn a_cluster_commits_and_reads_while_all_its_saves_hang() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().to_owned();
    let cluster = Cluster::<Book>::start_with(
        3,
        move |id, member| {
            let storage = Storage::open(path.join(id.to_string())).unwrap();
            member.storage(storage).options(RaftOptions {
                compact_after_bytes: 10_000,
                ..RaftOptions::default()
            })
        },
        Store::new,
    );
    let commit = |number, probe, bytes| {
        let version = until("a commit", || {
            set(&cluster.leader().store, number, probe, bytes)
        });
        for member in cluster.members() {
            let has_it = || (member.store.view().version() >= version).then_some(());
            until("each member to apply it", has_it);
        }
    };
    commit(0, Some(0), 0);
    let Probe { saves, gate } = &PROBES[0];
    let _closed = gate.write().unwrap();
    saves.store(0, Ordering::Relaxed);
    commit(1, None, 10_000);
    let all_hang = || (saves.load(Ordering::Relaxed) == 3).then_some(());
    until("all members to save", all_hang);
    for number in 2..10 {
        // Each of them makes another save due.
        commit(number, None, 10_000);
        // A transaction without changes needs heartbeats to confirm the leader.
        let read = until("a read", || {
            let store = &cluster.leader().store;
            let read = store.update(|tx| Ok::<_, ()>(tx.get::<Page>(&number).is_some()));
            read.ok()
        });
        assert!(read.value);
    }
}

fn on_a_journal(dir: &Path) -> Store<Book> {
    Store::new(Journal::open(dir, JournalOptions::default()).unwrap()).unwrap()
}

fn on_a_member(dir: &Path) -> Store<Book> {
    let member = Raft::builder(ONE).transport(InProcess::new().member("one"));
    let member = member.storage(Storage::open(dir).unwrap());
    Store::new(member.bootstrap().unwrap()).unwrap()
}

/// Both logs saved a state of any size after 64 MB.
#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn a_large_state_is_saved_after_seven_eighths_of_its_size() {
    for (place, open) in (1..).zip([on_a_journal, on_a_member]) {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path());
        set(&store, 0, Some(place), 0).unwrap();
        let saves = &PROBES[place].saves;
        saves.store(0, Ordering::Relaxed);
        let write = |megabytes: u64| {
            for number in 1..=megabytes {
                set(&store, number, None, MB).unwrap();
            }
        };
        let await_saves = |count| {
            until("a save", || {
                (saves.load(Ordering::Relaxed) == count).then_some(())
            });
        };
        write(64);
        await_saves(1);
        // The state grows to 120 MB, and allows 105 MB of log.
        for number in 65..=120 {
            set(&store, number, None, MB).unwrap();
        }
        write(45);
        assert_eq!(saves.load(Ordering::Relaxed), 1);
        write(5);
        await_saves(2);
    }
}

/// The disk has room for the state, its reserve and one more saved state, but not for a log of seven eighths of it, too.
#[test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
fn the_log_of_a_large_state_leaves_room_for_the_next_save() {
    let test = "saves::the_log_of_a_large_state_leaves_room_for_the_next_save";
    let Some(disk) = on_a_disk_of(360, test) else {
        return;
    };
    for open in [on_a_journal, on_a_member] {
        let dir = tempfile::tempdir_in(&disk).unwrap();
        let store = open(dir.path());
        for number in 0..300 {
            // A member rejects growth while a save takes the free space.
            until("room", || set(&store, number % 100, None, MB));
        }
        let digest = store.view().digest();
        store.close();
        drop(store);
        assert_eq!(open(dir.path()).view().digest(), digest);
    }
}
