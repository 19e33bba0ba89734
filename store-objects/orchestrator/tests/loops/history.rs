//! The reaper: how many ended tasks stay.

use crate::support::*;
use store_objects::wire;
use store_objects::wire::TaskState::{Complete, Failed, Running, Shutdown};
use store_objects::wire::restart_policy::RestartCondition;

fn fail_often(cluster: &mut Cluster, attempts: usize) {
    for _ in 0..attempts {
        cluster.obey();
        let task = cluster.wanted("web").pop().unwrap();
        cluster.report(&task.id, Failed);
        cluster.advance(10 * SECOND);
    }
    cluster.obey();
}

#[test]
fn a_slot_keeps_a_limited_history() {
    for (retention, kept) in [(2, 2), (0, 1), (-1, 8)] {
        let mut cluster = Cluster::new(&["n1"]);
        cluster.delete::<wire::Cluster>("cluster5");
        cluster.set_retention(retention);
        cluster.create(replicated("web", 1));
        fail_often(&mut cluster, 7);
        assert_eq!(cluster.tasks("web").len(), kept, "{retention}");
        assert_eq!(cluster.states("web").last(), Some(&(Running, Running)));
    }
}

/// Otherwise the slot would look free, and the task would start again.
#[test]
fn the_last_task_of_a_slot_stays() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.delete::<wire::Cluster>("cluster5");
    let policy = restart(RestartCondition::None.into(), SECOND, 0);
    cluster.create(with_restart(replicated("web", 1), policy));
    cluster.obey();
    cluster.report(&cluster.tasks("web")[0].id, Complete);
    cluster.obey();
    cluster.change_leader();
    cluster.obey();
    assert_eq!(cluster.states("web"), [(Complete, Shutdown)]);
}

/// Regression: the reaper deleted a failed attempt in place of the task on the lost node, so the restarts never ended.
#[test]
fn a_task_that_may_still_run_takes_no_attempt_from_the_history() {
    let mut cluster = Cluster::new(&["n1"]);
    let policy = restart(RestartCondition::Any.into(), SECOND, 2);
    cluster.create(with_restart(replicated("web", 1), policy));
    cluster.obey();
    cluster.create(ready("n2"));
    cluster.node("n1", set_state(wire::node_status::State::Down));
    fail_often(&mut cluster, 3);
    assert_eq!(cluster.wanted("web"), []);
}
