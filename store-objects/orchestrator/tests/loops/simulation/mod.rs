//! Simulation of a cluster in virtual time, with replayable random choices.
//!
//! Services, nodes and tasks come and go; tasks fail and hang; workers lose their connection, and report late or twice; leaders
//! change between any two steps of a plan. After every step, the simulation checks what must always hold ([`check::Observer`]). At the
//! end, the faults stop, and the cluster must come to the state that its users asked for, and stay there ([`check::converged`]).
//!
//! `SIMULATION_SEED` is the first seed, and `SIMULATION_SEEDS` the number of seeds.

pub(crate) mod addresses;
pub(crate) mod attachments;
mod check;
mod clocks;
mod delays;
mod endings;
mod evenness;
mod global_updates;
mod harmless;
mod healthy;
mod overlaps;
mod releases;
mod scarcity;
mod sizes;
mod stories;
mod successors;
mod summaries;
mod users;
mod workers;

use crate::support::{Cluster, SECOND, overlay};
use proposer::testing::{Random, for_each_seed};
use workers::Workers;

/// Default number of seeds: takes a few seconds.
const SEEDS: u64 = 60;

/// Number of steps with faults.
const STEPS: usize = 200;

#[test]
fn the_cluster_converges_after_all_faults() {
    converge(SEEDS / 10);
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn further_clusters_converge_after_all_faults() {
    converge(SEEDS);
}

fn converge(seeds: u64) {
    let command = "cargo test --workspace --test loops simulation";
    for_each_seed(command, seeds, |seed| run(&mut Random::new(seed)));
}

fn run(random: &mut Random) {
    let mut cluster = Cluster::alone(&["n1", "n2", "n3"]);
    for (id, subnets) in [
        ("ingress", &[][..]),
        ("back", &["10.1.0.0/26"]),
        ("front", &[]),
    ] {
        cluster.create(overlay(id, subnets));
    }
    let mut observer = check::Observer::new(&cluster);
    let mut workers = Workers::default();
    let mut attachments = attachments::Attachments::default();
    for _ in 0..STEPS {
        match random.below(12) {
            0 => users::change_service(&cluster, random),
            1 => users::change_node(&cluster, &mut workers, random),
            2 => cluster.change_leader(),
            3 => cluster.crash(random.below(5)),
            4 => cluster.advance(SECOND * u32::try_from(random.below(20)).unwrap()),
            5..8 => workers.work(&cluster, Some(random)),
            _ => _ = cluster.step(),
        }
        workers.deliver(&cluster, Some(random));
        attachments.check(&cluster);
        attachments.change(&cluster, random);
        observer.check(&cluster, &workers);
    }
    workers.connect_all(&cluster);
    let mut last = cluster.view().version();
    for _ in 0..10_000 {
        workers.work(&cluster, None);
        workers.deliver(&cluster, None);
        cluster.advance(10 * SECOND);
        observer.check(&cluster, &workers);
        attachments.check(&cluster);
        let version = cluster.view().version();
        if version == last {
            attachments.finish(&mut cluster);
            addresses::check_nothing_leaks(&mut cluster, "back", 61);
            check::converged(&mut cluster);
            return;
        }
        last = version;
    }
    panic!("the cluster does not come to rest");
}
