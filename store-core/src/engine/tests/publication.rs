//! Loom model: readers load and drop snapshots while a writer commits, in every interleaving. `cargo xtask verify loom`
//! runs it.
//!
//! A lock replaces `Published` here, which has models of its own in `tests/loom.rs`. What matters is the order between dropping the last
//! handle of a version, on any thread, and the next change of the table, which may free its memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use loom::sync::Mutex;
use loom::thread;
use proposer::DecodeError;

use crate::object::encoding::Encoding;
use crate::engine::Table;
use crate::object::Object;
use crate::object::index::Indexes;
use crate::object::meta::Meta;
use crate::object::query::Query;

#[derive(Debug)]
struct Half {
    id: u8,
    value: i8,
    alive: Arc<AtomicUsize>,
}

impl Object for Half {
    type Key = u8;
    const TABLE: &'static str = "half";

    fn key(&self) -> &u8 {
        &self.id
    }
    fn meta(&self) -> Meta {
        Meta::default()
    }
    fn set_meta(&mut self, _: Meta) {}
    fn indexes(_: &mut Indexes<Self>) {}
}

impl Encoding for Half {
    fn encode(&self, _: &mut Vec<u8>) {}
    fn decode(_: &[u8]) -> Result<Self, DecodeError> {
        unreachable!("nothing is encoded here")
    }
}

impl Drop for Half {
    fn drop(&mut self) {
        self.alive.fetch_sub(1, Ordering::Relaxed);
    }
}

fn half(id: u8, value: i8, alive: &Arc<AtomicUsize>) -> Arc<Half> {
    alive.fetch_add(1, Ordering::Relaxed);
    let alive = Arc::clone(alive);
    Arc::new(Half { id, value, alive })
}

/// Reads both values, which add up to 0 in every committed state.
fn read(table: &Table<Half>) -> i8 {
    let values: Vec<i8> = table.find(Query::all()).map(|half| half.value).collect();
    assert_eq!(values.len(), 2);
    assert_eq!(values[0] + values[1], 0, "a reader sees whole transactions");
    values[0]
}

fn first(alive: &Arc<AtomicUsize>) -> Table<Half> {
    let mut table = Table::new();
    for id in 0..2 {
        table.create(half(id, 0, alive)).unwrap();
    }
    table
}

fn change(table: &mut Table<Half>, value: i8, alive: &Arc<AtomicUsize>) {
    table.update(half(0, value, alive)).unwrap();
    table.update(half(1, -value, alive)).unwrap();
}

#[test]
fn a_held_version_is_freed_once_and_only_after_its_last_reader() {
    loom::model(|| {
        let alive = Arc::new(AtomicUsize::new(0));
        let published = loom::sync::Arc::new(Mutex::new(Arc::new(first(&alive))));
        let reader = {
            let published = loom::sync::Arc::clone(&published);
            thread::spawn(move || {
                let view = Arc::clone(&published.lock().unwrap());
                let value = read(&view);
                assert_eq!(read(&view), value, "a held version does not change");
            })
        };
        for value in 1..=2 {
            let base = Arc::clone(&published.lock().unwrap());
            let mut next = Table::clone(&base);
            drop(base);
            change(&mut next, value, &alive);
            *published.lock().unwrap() = Arc::new(next);
        }
        reader.join().unwrap();
        let last = Arc::clone(&published.lock().unwrap());
        assert_eq!(read(&last), 2);
        last.collect();
        assert_eq!(
            alive.load(Ordering::Relaxed),
            2,
            "nothing is left of earlier versions"
        );
    });
}

#[test]
fn a_transaction_dropped_on_another_thread_does_not_affect_its_base() {
    loom::model(|| {
        let alive = Arc::new(AtomicUsize::new(0));
        let mut table = first(&alive);
        let mut dropped = table.clone();
        change(&mut dropped, 1, &alive);
        let elsewhere = thread::spawn(move || drop(dropped));
        change(&mut table, 2, &alive);
        assert_eq!(read(&table), 2);
        elsewhere.join().unwrap();
        table.collect();
        assert_eq!(read(&table), 2);
        assert_eq!(alive.load(Ordering::Relaxed), 2);
    });
}
