//! What a write costs three members. The test counts the work instead of timing it.

use std::sync::atomic::{AtomicUsize, Ordering};

use proposer_raft::testing::TestCluster;
use serde::{Deserialize, Serialize, Serializer};
use store_core::{Meta, Object, Store, schema};

/// How often each value has been serialized.
static CALLS: [AtomicUsize; 20] = [const { AtomicUsize::new(0) }; 20];

#[derive(Clone, Debug, Deserialize)]
struct Counted(usize);

impl Serialize for Counted {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        CALLS[self.0].fetch_add(1, Ordering::Relaxed);
        self.0.serialize(to)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Row {
    #[key]
    id: u64,
    meta: Meta,
    value: Counted,
}

schema! { struct Tables { Row } }

#[test]
fn the_leader_serializes_an_object_twice_and_each_follower_once() {
    let cluster = TestCluster::start(|raft| {
        Store::<Tables>::new(raft).inspect(|store| store.set_quota(Some(1 << 20)))
    });
    // Returns the serializations of a value when it is written, and when it is replaced.
    let count = |value: usize| {
        [value, value + 1].map(|written| {
            let row = Row {
                id: 0,
                meta: Meta::default(),
                value: Counted(written),
            };
            let version = cluster
                .leader()
                .store
                .update(|tx| tx.upsert(row.clone()))
                .ok()?
                .version;
            for member in cluster.members() {
                member.store.wait_for(version).wait().ok()?;
            }
            Some(CALLS[value].swap(0, Ordering::Relaxed))
        })
    };
    // An election may repeat some work, so one of several attempts is enough.
    let counts: Vec<_> = (0..CALLS.len()).step_by(2).map(count).collect();
    assert!(counts.contains(&[Some(2 + 1 + 1), Some(3)]), "{counts:?}");
}
