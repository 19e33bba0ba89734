//! The threads of a journal and of a member: they have room for deep objects, and every `stop` waits for their end.

use std::fs::File;
use std::hint::black_box;
use std::sync::{Arc, Barrier, Mutex};
use std::thread::{self, ThreadId};

use proposer_journal::{Journal, JournalOptions};
use proposer_raft::RaftOptions;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use store_core::{Meta, Object, Read as _, Store, schema};

use crate::support::*;

#[test]
fn the_directory_is_free_after_any_close() {
    for round in 0..10 {
        let base = tempfile::tempdir().unwrap();
        let dir = base.path().join("1");
        let cluster = on_disk(round % 2, base.path(), RaftOptions::default());
        let journal = || {
            Store::new(Journal::open_or_create(&dir, JournalOptions::default()).unwrap()).unwrap()
        };
        let store = cluster
            .members()
            .pop()
            .map_or_else(journal, |member| member.store.clone());
        let submit = |job: u32| store.submit(|tx| tx.create(Job::new(job.to_string())));
        let (_in_flight, together) = ((0..100).map(submit).collect::<Vec<_>>(), Barrier::new(3));
        thread::scope(|scope| {
            for _ in 0..3 {
                scope.spawn(|| {
                    together.wait();
                    store.close();
                    File::open(dir.join("lock"))
                        .unwrap()
                        .try_lock_shared()
                        .unwrap();
                    assert_eq!(store.view().len::<Job>(), 100);
                });
            }
        });
    }
}

#[derive(Debug, Default, Serialize, Deserialize, Object)]
struct Row {
    #[key]
    id: u32,
    meta: Meta,
    #[serde(serialize_with = "encode", deserialize_with = "decode")]
    text: String,
}
schema! { struct Rows { Row } }

/// Takes more stack than a thread has by default, like 50 levels of a wide struct.
#[expect(clippy::large_stack_arrays, reason = "that is its purpose")]
fn use_stack() {
    black_box(&mut [0_u8; 3 << 20]);
}

fn encode<S: Serializer>(text: &str, out: S) -> Result<S::Ok, S::Error> {
    use_stack();
    text.serialize(out)
}

fn decode<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    use_stack();
    String::deserialize(from)
}

/// A start overflowed its stack once the log was long enough for further threads.
#[test]
fn what_a_main_thread_can_write_is_replayed_saved_and_loaded() {
    let work = || {
        let base = tempfile::tempdir().unwrap();
        let dir = base.path().join("1");
        for start in 0..3 {
            let journal =
                Arc::new(Journal::open_or_create(&dir, JournalOptions::default()).unwrap());
            let store = Store::<Rows>::new(Arc::clone(&journal)).unwrap();
            for id in (0..6).filter(|_| start == 0) {
                store
                    .update(|tx| {
                        tx.create(Row {
                            id,
                            text: "x".repeat(1 << 20),
                            ..Row::default()
                        })
                    })
                    .unwrap();
            }
            if start == 1 {
                journal.compact_now().unwrap();
                store.backup().to_writer(std::io::sink()).wait().unwrap();
            }
        }
        let cluster = Cluster::<Rows>::start_with(
            2,
            move |id, member| {
                if id == ONE {
                    member.dir(&dir).take_over_from(ONE)
                } else {
                    member
                }
            },
            Store::new,
        );
        assert_eq!(cluster.member(TWO).store.view().len::<Row>(), 6);
    };
    proposer::internal::threads::builder("main")
        .stack_size(8 << 20)
        .spawn(work)
        .unwrap()
        .join()
        .unwrap();
}

static DECODERS: Mutex<Vec<ThreadId>> = Mutex::new(Vec::new());

#[derive(Debug, Default, Serialize, Deserialize, Object)]
struct Noted {
    #[key]
    #[serde(deserialize_with = "note_thread")]
    id: u32,
    meta: Meta,
}
schema! { struct Notes { Noted } }

fn note_thread<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    DECODERS.lock().unwrap().push(thread::current().id());
    u32::deserialize(from)
}

#[test]
fn a_leader_does_not_decode_the_backlog_of_a_follower() {
    let cluster = Cluster::<Notes>::start(Store::new);
    let away = cluster.follower().id;
    cluster.stop(away);
    let created = cluster
        .leader()
        .store
        .update(|tx| tx.create(Noted::default()));
    created.unwrap();
    for member in cluster.members() {
        member.store.view_latest().wait().unwrap();
        cluster
            .restart(member.id)
            .store
            .view_latest()
            .wait()
            .unwrap();
    }
    DECODERS.lock().unwrap().clear();
    cluster.restart(away).store.view_latest().wait().unwrap();
    let mut threads = DECODERS.lock().unwrap();
    threads.dedup();
    assert_eq!(threads.len(), 1);
}
