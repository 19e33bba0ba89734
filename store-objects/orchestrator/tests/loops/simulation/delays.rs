//! An update or rollback keeps its delay, whatever becomes of the new tasks.
//!
//! Within one delay, it begins no more slots than its parallelism allows. A jump of the clock does not count as time.

use std::collections::BTreeMap;

use proposer::testing::{Random, for_each_seed};
use store_objects::Id;
use store_objects::wire::TaskState::{Assigned, Complete, Failed, Ready, Rejected, Running};
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Service, UpdateConfig, UpdateStatus};

use crate::support::*;

const DELAY_SECONDS: u32 = 12;

#[test]
fn the_delay_follows_each_slot() {
    let command = "cargo test --workspace --test loops simulation";
    for_each_seed(command, 40, |seed| run(&mut Random::new(seed)));
}

fn run(random: &mut Random) {
    let mut cluster = Cluster::alone(&["n1", "n2", "n3"]);
    let parallelism = 1 + random.below(2);
    let config = Some(UpdateConfig {
        parallelism: parallelism as u64,
        delay: Some((DELAY_SECONDS * SECOND).try_into().unwrap()),
        failure_action: random
            .pick(&[FailureAction::Continue, FailureAction::Pause])
            .unwrap()
            .into(),
        max_failure_ratio: 1.0,
        order: random
            .pick(&[UpdateOrder::StopFirst, UpdateOrder::StartFirst])
            .unwrap()
            .into(),
        ..UpdateConfig::default()
    });
    let is_global = random.one_in(2);
    let service = if is_global {
        global("web")
    } else {
        replicated("web", 3)
    };
    let policy = restart(
        random.pick(&[0, 1, 2]).unwrap(),
        2 * SECOND,
        random.below(2) as u64,
    );
    cluster.create(with_spec(with_restart(service, policy), |spec| {
        (spec.update, spec.rollback) = (config, config);
    }));
    cluster.obey();
    cluster.advance(100 * SECOND);
    cluster.update("web", set_image("v2"));
    if random.one_in(3) {
        let status = UpdateStatus {
            state: UpdateState::RollbackStarted.into(),
            started_at: Some(cluster.now().into()),
            ..UpdateStatus::default()
        };
        let roll_back = |service: &mut Service| service.update_status = Some(status.clone());
        cluster
            .store
            .update(|tx| tx.modify(Id::new("web"), roll_back))
            .unwrap();
    }

    // How a new task ends, and the state that it reaches before.
    let fates = [
        (Rejected, Assigned),
        (Failed, Ready),
        (Failed, Running),
        (Complete, Running),
    ];
    let (end, last) = random.pick(&fates).unwrap();
    let has_jumps = random.one_in(2);
    let mut begun = BTreeMap::new();
    for second in 0..10 * DELAY_SECONDS {
        cluster.obey_except(|task| image(task) == "v2" && state(task) >= last);
        for task in cluster
            .wanted("web")
            .iter()
            .filter(|task| image(task) == "v2")
        {
            let slot = if is_global {
                task.node_id.clone()
            } else {
                task.slot.to_string()
            };
            begun.entry(slot).or_insert(second);
            if state(task) == last {
                cluster.report(&task.id, end);
            }
        }
        let recent = begun
            .values()
            .filter(|began| second < **began + DELAY_SECONDS);
        assert!(
            recent.count() <= parallelism,
            "{begun:?} with {config:?}, {policy:?}, {end:?}"
        );
        if begun.len() == 3 {
            return;
        }
        // A new leader does not know of earlier jumps.
        if random.one_in(8) {
            if has_jumps {
                cluster.jump(SECOND * random.pick(&[2, 20, 36_000]).unwrap(), |_| ());
            } else {
                cluster.change_leader();
            }
        }
        cluster.advance(SECOND);
    }
    panic!("the update does not reach all slots: {begun:?} with {config:?}, {policy:?}, {end:?}");
}
