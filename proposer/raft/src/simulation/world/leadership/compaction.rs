//! A compaction on request removes each entry that the member has applied before the request, on a leader and on a follower.

use super::{Timeouts, check};
use crate::simulation::clients::Outcome;
use crate::simulation::node::Process;
use crate::simulation::world::{World, within};

#[test]
fn a_cluster_survives_a_compaction_after_a_write() {
    check(
        "a_compaction_after_a_write",
        &[1, 3],
        Timeouts::Any,
        World::compact_after_write,
    );
}

impl World {
    /// The store acknowledges a write before openraft counts it as applied.
    async fn compact_after_write(&mut self) {
        let (leader, shared) = (self.settle().await, self.shared.clone());
        // A task runs as soon as it is woken, and so before openraft's task.
        let client = tokio::spawn(async move {
            let outcome = shared.write(&leader).await;
            let Outcome::Committed(version) = outcome else {
                panic!("{outcome:?}");
            };
            compact(&leader).await;
            version
        });
        let version = within("the leader compacts", client).await.unwrap();
        within("all members get the write", self.members_with(version)).await;
        for process in self.processes() {
            within("each member compacts", compact(process)).await;
        }
    }
}

async fn compact(Process { member, .. }: &Process) {
    member.compact_now().await.unwrap();
    let log = &member.dialer.log;
    assert_eq!(log.purged(), log.last(), "the write is still in the log");
}
