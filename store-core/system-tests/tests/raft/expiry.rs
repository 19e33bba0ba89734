//! Expiry on three members with different clocks. `store-service` has the seeded test, in virtual time.

use std::time::Duration;

use proposer_raft::testing::TestCluster;
use store_core::{Meta, Read as _, Store};
use store_service::{TestClock, expire};

use crate::ledger::{Ledger, Line};
use crate::support::until;

#[tokio::test(flavor = "multi_thread")]
async fn only_the_clock_of_a_leader_with_a_majority_counts() {
    let cluster = TestCluster::start(|raft| {
        let clock = TestClock::new();
        let store = Store::<Ledger>::with_options(raft, clock.store_options())?;
        tokio::spawn(expire::<Line, _>(&store));
        Ok((store, clock))
    });
    for hours in [1, 3] {
        until("the line is written", || {
            let written = cluster.leader().store.0.update(|tx| {
                tx.upsert(Line {
                    number: hours,
                    text: String::new(),
                    until: Some(tx.now() + Duration::from_hours(hours)),
                    meta: Meta::default(),
                })
            });
            written.ok()
        });
    }
    let old = cluster.leader().id;
    cluster.cut_off(old);
    for member in cluster.members() {
        let (clock, hours) = (&member.store.1, if member.id == old { 4 } else { 2 });
        clock.set(clock.now() + Duration::from_hours(hours));
    }
    let view = until("the next leader deletes the first line", || {
        let view = cluster.leader().store.0.view_latest().wait().ok()?;
        view.get::<Line>(&1).is_none().then_some(view)
    });
    assert!(view.get::<Line>(&3).is_some());
    assert!(cluster.member(old).store.0.view().get::<Line>(&3).is_some());
}
