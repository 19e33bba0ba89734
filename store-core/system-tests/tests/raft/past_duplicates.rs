//! A member rebuilds a unique index at the first past duplicate, and again when it has caught up. Both delayed its heartbeats.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread;

use proposer_raft::{MemberId, Raft, Storage};
use serde::{Deserialize, Serialize};
use store_core::{Index, Meta, Object, Read as _, Store, schema};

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

/// The steps of "Changing a table" for a duplicate that arrives when only the leader has the previous release.
#[test]
fn a_duplicate_that_stops_a_majority_is_repaired_with_the_previous_release() {
    #[derive(Debug, Serialize, Deserialize, Object)]
    #[object(table = "user")]
    struct Old {
        #[key]
        id: u32,
        meta: Meta,
        name: String,
    }
    schema! { struct Before { Old } }
    #[derive(Debug, Serialize, Deserialize, Object)]
    struct User {
        #[key]
        id: u32,
        meta: Meta,
        #[unique]
        name: String,
    }
    schema! { struct After { User } }

    let storages = [(); 4].map(|()| Storage::in_memory().unwrap());
    let storage = move |id: MemberId| storages[usize::try_from(id.get()).unwrap()].clone();
    let of_old = storage.clone();
    let cluster =
        Cluster::<Before>::start_with(3, move |id, it| it.storage(of_old(id)), Store::new);
    let upgrade = |old: &Node<Before>| {
        cluster.stop(old.id);
        let member = Raft::builder(old.id).storage(storage(old.id));
        let member = member.transport(cluster.network().member(&old.address));
        Store::<After>::new(member.join().unwrap()).unwrap()
    };
    let put = |id, name: &str| {
        let (meta, name) = (Meta::default(), name.to_owned());
        let user = || Old {
            id,
            meta,
            name: name.clone(),
        };
        until("a write", || {
            cluster.leader().store.update(|tx| tx.upsert(user())).ok()
        });
    };
    let (leader, mut followers) = (cluster.leader().id, cluster.members());
    followers.retain(|member| member.id != leader);
    let upgraded: Vec<_> = followers
        .iter()
        .map(|old| {
            let store = upgrade(old);
            store.view_latest().wait().unwrap();
            store
        })
        .collect();
    put(1, "same");
    put(2, "same");
    for store in upgraded {
        until("a stop", || store.failure());
        store.close();
    }

    for follower in &followers {
        cluster.restart(follower.id);
    }
    put(2, "other");
    for follower in &followers {
        cluster
            .member(follower.id)
            .store
            .view_latest()
            .wait()
            .unwrap();
    }
    let view = upgrade(&followers[0]).view_latest().wait().unwrap();
    assert_eq!(view.len::<User>(), 2);
}
