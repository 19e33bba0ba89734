//! A member rebuilds a unique index at the first past duplicate, and again when it has caught up. Both delayed its heartbeats.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread;

use serde::{Deserialize, Serialize};
use store_core::{Index, Meta, Object, Store, schema};

use crate::support::*;

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(index = BY_PARITY)]
struct Row {
    #[key]
    id: u32,
    meta: Meta,
}
schema! { struct Rows { Row } }

/// Stands for the release that adds the index.
static HAS_INDEX: AtomicBool = AtomicBool::new(false);
/// For each key that was computed, whether a member's own thread has done that.
static ON_OWN_THREAD: Mutex<Vec<bool>> = Mutex::new(Vec::new());

const BY_PARITY: Index<Row, u32> = Index::unique("parity", |row, keys| {
    if HAS_INDEX.load(SeqCst) {
        ON_OWN_THREAD
            .lock()
            .unwrap()
            .push(thread::current().name() == Some("raft"));
        keys.push(&(row.id % 2));
    }
});

#[test]
fn neither_a_follower_nor_a_leader_rebuilds_an_index_on_its_own_thread() {
    let cluster = Cluster::<Rows>::start(Store::new);
    let away = cluster.follower().id;
    cluster.stop(away);
    let leader = cluster.leader();
    for id in 0..3 {
        leader
            .store
            .update(|tx| {
                tx.create(Row {
                    id,
                    meta: Meta::default(),
                })
            })
            .unwrap();
    }
    leader.store.update(|tx| tx.delete::<Row>(&2)).unwrap();
    cluster.stop(cluster.follower().id);
    cluster.stop(leader.id);

    HAS_INDEX.store(true, SeqCst);
    let leader = cluster.restart(leader.id);
    // A member replays its own log before it answers anybody.
    ON_OWN_THREAD.lock().unwrap().clear();
    for member in [cluster.restart(away), leader] {
        member.store.view_latest().wait().unwrap();
    }
    let seen = ON_OWN_THREAD.lock().unwrap();
    assert_eq!(seen.iter().max(), Some(&false), "{seen:?}");
}
