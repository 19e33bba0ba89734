//! Writes go on while both followers apply a restore. openraft's queue filled up, so the followers answered no heartbeat.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Mutex, PoisonError, RwLock};
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use store_core::{Index, Meta, Object, Store, schema};

use crate::support::*;

#[derive(Debug, Default, Serialize, Deserialize, Object)]
#[object(index = BY_ID)]
struct Row {
    #[key]
    id: u32,
    meta: Meta,
    text: String,
}
schema! { struct Rows { Row } }

/// The ID of the object that a follower applies only once it gets this lock. It stands for the million objects of a restore.
const GATED: u32 = 0;
static GATE: RwLock<()> = RwLock::new(());
static AT_GATE: AtomicUsize = AtomicUsize::new(0);
/// Held by the test that uses the gate.
static GATE_USER: Mutex<()> = Mutex::new(());

const BY_ID: Index<Row, u32> = Index::non_unique("id", |row, keys| {
    if row.id == GATED && thread::current().name() != Some("client") && GATE.try_read().is_err() {
        AT_GATE.fetch_add(1, SeqCst);
        drop(GATE.read());
    }
    keys.push(&row.id);
});

fn put(store: &Store<Rows>, id: u32, bytes: usize) {
    let row = || Row {
        id,
        text: "x".repeat(bytes),
        ..Row::default()
    };
    store.update(|tx| tx.upsert(row())).unwrap();
}

/// Writes objects of a size behind a restore that the followers cannot finish. Lets them finish once `commits` writes are committed and
/// `wait` has passed. Returns how many were committed by then.
fn write_behind_a_restore(
    cluster: &Cluster<Rows>,
    writes: usize,
    bytes: usize,
    commits: usize,
    wait: Duration,
) -> usize {
    let followers = cluster.members().len() - 1;
    let (store, mut saved) = (cluster.leader().store.clone(), Vec::new());
    put(&store, GATED, 0);
    store.save(&mut saved).unwrap();
    store.update(|tx| tx.delete::<Row>(&GATED)).unwrap();
    for member in cluster.members() {
        member.store.view_latest().wait().unwrap();
    }
    let (term, done) = (store.leading_term(), AtomicUsize::new(0));
    AT_GATE.store(0, SeqCst);
    let early = thread::scope(|scope| {
        let _gate = GATE.write().unwrap_or_else(PoisonError::into_inner);
        let client = proposer::internal::threads::builder("client");
        let client = client.spawn_scoped(scope, || {
            store.restore(&*saved).unwrap();
            until("the followers", || {
                (AT_GATE.load(SeqCst) == followers).then_some(())
            });
            for _ in 0..writes {
                put(&store, 1, bytes);
                done.fetch_add(1, SeqCst);
            }
        });
        let client = client.unwrap();
        until("the writes", || {
            (done.load(SeqCst) >= commits || client.is_finished()).then_some(())
        });
        thread::sleep(wait);
        store.view_latest().wait().unwrap();
        done.load(SeqCst)
    });
    assert_eq!(store.leading_term(), term);
    for member in cluster.members() {
        let view = member.store.view_latest().wait().unwrap();
        assert_eq!(view.digest(), store.view().digest());
    }
    early
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn small_writes_go_on() {
    let _user = GATE_USER.lock().unwrap_or_else(PoisonError::into_inner);
    let cluster = Cluster::start(Store::new);
    assert_eq!(
        write_behind_a_restore(&cluster, 3_000, 1, 3_000, Duration::ZERO),
        3_000
    );
}

#[test]
#[ignore = "outlasts timeouts: cargo xtask ci ignored"]
fn writes_wait_at_the_limit_and_heartbeats_do_not() {
    let _user = GATE_USER.lock().unwrap_or_else(PoisonError::into_inner);
    let cluster = Cluster::start(Store::new);
    // A follower counts an append once it has stored it, so it also takes the appends that are already in flight. With one follower left,
    // each write waits for that follower's answer, and the count is exact.
    cluster.stop(cluster.follower().id);
    // Longer than an election, and than the timeout for an answer.
    let early = write_behind_a_restore(&cluster, 80, 1 << 20, 64, Duration::from_secs(6));
    assert_eq!(early, 64, "64 MiB");
}
