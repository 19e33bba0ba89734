//! The rule that every transaction of the loops fits into the log, with large specs and a small limit.
//!
//! The cluster must still come to the state that its users asked for, so skipping a change does not satisfy the rule.

use proposer::testing::{Random, for_each_seed};
use store_core::{Event, Query, Read as _, Subscription, Watch};
use store_objects::wire::{Node, Service, Task, TaskState};
use store_objects::{Id, Orchestration};

use super::workers::Workers;
use super::{STEPS, check, users};
use crate::support::*;

const LIMIT: usize = 64 << 10;
/// Default number of seeds: takes about a second.
const SEEDS: u64 = 3;

/// Sees every transaction.
struct Log(Subscription<Orchestration>);

impl Log {
    fn new(cluster: &Cluster) -> Self {
        let watch = Watch::everything().with_capacity(1 << 20);
        Self(cluster.store.watch(watch))
    }

    fn check(&mut self) {
        while let Ok(batch) = self.0.try_recv() {
            let bytes: usize = batch.iter().map(Event::encoded_len).sum();
            assert!(bytes <= LIMIT, "a transaction has {bytes} bytes");
        }
    }
}

#[test]
fn every_transaction_of_the_loops_fits_into_the_log() {
    let command = "cargo test --workspace --test loops simulation::sizes";
    for_each_seed(command, SEEDS, |seed| run(&mut Random::new(seed)));
}

/// Regression: a task found no node after its service was removed, and the scheduler kept the census of that task.
#[test]
fn a_removed_service_leaves_no_census() {
    run(&mut Random::new(386_683_849));
}

fn run(random: &mut Random) {
    let mut cluster = with_networks();
    let (mut log, mut workers) = (Log::new(&cluster), Workers::default());
    for _ in 0..STEPS {
        match random.below(12) {
            0 => {
                users::change_service(&cluster, random);
                enlarge_services(&cluster, random);
                // The control API limits what users write.
                log = Log::new(&cluster);
            }
            1 if random.one_in(3) => delete_node(&cluster, &mut workers, random),
            1 => users::change_node(&cluster, &mut workers, random),
            2 => cluster.change_leader(),
            3 => cluster.crash(random.below(5)),
            4 => cluster.advance(SECOND * u32::try_from(random.below(20)).unwrap()),
            5..8 => workers.work(&cluster, Some(random)),
            _ => _ = cluster.step(),
        }
        workers.deliver(&cluster, Some(random));
        log.check();
    }
    workers.connect_all(&cluster);
    let is_at_rest = (0..10_000).any(|_| {
        let before = cluster.view().version();
        workers.work(&cluster, None);
        workers.deliver(&cluster, None);
        cluster.advance(10 * SECOND);
        log.check();
        cluster.view().version() == before
    });
    assert!(is_at_rest, "the cluster does not come to rest");
    let view = cluster.view();
    for task in view.find(Query::<Task>::all()) {
        let has_node = view.get::<Node>(Id::new(&task.node_id)).is_some();
        assert!(
            has_node || task.node_id.is_empty() || state(task) >= TaskState::Complete,
            "task {} outlives its node",
            task.id
        );
    }
    check::converged(&mut cluster);
}

/// Regression: a task that nearly filled a transaction was created, but could then neither start nor be removed.
#[test]
fn a_service_near_the_limit_runs_or_says_why_not_and_can_be_removed() {
    let mut outcomes = Vec::new();
    for bytes in (LIMIT * 15 / 16..LIMIT - 400).step_by(97) {
        let mut cluster = with_networks();
        let mut log = Log::new(&cluster);
        let service = with_spec(replicated("web", 1), set_networks(&["back", "front"]));
        cluster.create(with_task(service, |spec| {
            container(spec).env = vec!["x".repeat(bytes)];
        }));
        // The allocator tries a task that is too large in every plan, so the plans never become empty.
        let mut workers = Workers::default();
        for _ in 0..10 {
            cluster.step();
            workers.work(&cluster, None);
            workers.deliver(&cluster, None);
        }
        let runs = count_running(&cluster, "web") == 1;
        let status = cluster.service("web").update_status.clone();
        let is_explained = status.is_some_and(|status| status.message.contains("too large"));
        assert_ne!(runs, is_explained, "with {bytes} bytes");
        outcomes.push(runs);
        for task in cluster.tasks("web").iter().filter(|_| runs) {
            let report = |task: &mut Task| task.status.as_mut().unwrap().err = "x".repeat(1_000);
            let id = Id::new(&task.id);
            cluster.store.update(|tx| tx.modify(id, report)).unwrap();
        }

        cluster.delete::<Service>("web");
        cluster.obey();
        log.check();
        assert_eq!(cluster.view().len::<Task>(), 0, "with {bytes} bytes");
    }
    outcomes.dedup();
    assert_eq!(outcomes, [true, false]);
}

fn with_networks() -> Cluster {
    let cluster = Cluster::with_log_limit(&["n1", "n2", "n3"], LIMIT);
    // The log tells its limit only in a refusal. Without it, the loops would leave no room for statuses in their first tasks.
    let too_large = with_task(replicated("large", 1), |spec| {
        container(spec).env = vec!["x".repeat(LIMIT)];
    });
    cluster
        .store
        .update(|tx| tx.create(too_large.clone()))
        .unwrap_err();
    for id in ["ingress", "back", "front"] {
        cluster.create(overlay(id, &[]));
    }
    cluster
}

/// Gives new services a large spec. Like the control API, drops a previous spec for which there is no room.
fn enlarge_services(cluster: &Cluster, random: &mut Random) {
    for service in cluster.view().find(Query::<Service>::all()) {
        let bytes = LIMIT * random.pick(&[20, 45, 55, 90]).unwrap() / 100;
        let enlarge = |service: &mut Service| {
            let env = &mut container(service.spec.as_mut().unwrap().task.as_mut().unwrap()).env;
            if env.is_empty() {
                env.push("x".repeat(bytes));
            }
            if env[0].len() > LIMIT / 2 {
                (service.previous_spec, service.previous_spec_version) = (None, None);
            }
        };
        let id = Id::new(&service.id);
        cluster.store.update(|tx| tx.modify(id, enlarge)).unwrap();
    }
}

/// Removes a node like the control API, if the transaction has no room for its tasks.
fn delete_node(cluster: &Cluster, workers: &mut Workers, random: &mut Random) {
    let view = cluster.view();
    let nodes = view.find(Query::<Node>::all());
    let nodes: Vec<_> = nodes.map(|node| &*node.id).collect();
    if let Some(id) = random.pick(&nodes).filter(|_| nodes.len() > 1) {
        workers.containers.retain(|_, running| running.node != id);
        cluster.delete::<Node>(id);
    }
}
