//! The work for one change does not grow with the cluster. The tests count the rows and nodes that the loops visit, at two sizes.

use store_objects::wire::update_config::UpdateOrder;
use store_objects::wire::{ServiceSpec, Task, UpdateConfig};

use crate::support::large::{Large, cases, on_web_tier, publish};
use crate::support::*;
use crate::work::STEPS;

fn steps(work: impl FnOnce()) -> usize {
    let before = STEPS.get();
    work();
    STEPS.get() - before
}

/// Work that is linear in the size would grow by a factor of 6, and work that is logarithmic by 1.4.
#[test]
fn the_successor_of_a_task_costs_the_same_in_a_larger_cluster() {
    let [few, many] = [80, 480].map(|nodes| {
        let (mut large, cases) = (Large::new(nodes), cases(nodes));
        for case in &cases {
            large.create(&case.services);
        }
        let costs = cases.iter().map(|case| {
            let tasks = large.some_tasks(case, 7).into_iter();
            let mut costs: Vec<_> = tasks.map(|it| steps(|| large.end(case, &it))).collect();
            // Some placement may build a ranking, or catch up with the creation of the other services.
            costs.sort_unstable();
            (case.name, costs[costs.len() / 2])
        });
        costs.collect::<Vec<_>>()
    });
    let mut pairs = few.iter().zip(&many);
    assert!(
        pairs.all(|((_, few), (_, many))| *many <= 2 * few),
        "{few:?}, then {many:?}"
    );
}

/// Six times the tasks would take 36 times the work if each step checked all of them.
#[test]
fn each_step_of_an_update_costs_the_same_in_a_larger_service() {
    use UpdateOrder::{StartFirst, StopFirst};
    type Change<'a> = &'a dyn Fn(&mut ServiceSpec);
    let per_node = |spec: &mut ServiceSpec| spec.mode = global("web").spec.unwrap().mode;
    // Without a number of nodes, each task has its own.
    let cases: [(_, _, _, Change<'_>, Change<'_>); 5] = [
        (
            "reservation",
            Some(4),
            StopFirst,
            &reserve_memory(1),
            &force,
        ),
        ("spread", None, StartFirst, &spread_over(&["rack"]), &force),
        ("host port", None, StopFirst, &publish(80), &force),
        ("global", None, StopFirst, &per_node, &force),
        ("constraint", None, StopFirst, &|_| {}, &on_web_tier),
    ];
    for (name, nodes, order, spec, change) in cases {
        let config = UpdateConfig {
            parallelism: 2,
            order: order.into(),
            ..UpdateConfig::default()
        };
        let [few, many] = [16, 96].map(|tasks| {
            let mut large = Large::new(nodes.unwrap_or(tasks));
            large.run(tasks, config, spec);
            steps(|| large.update(change))
        });
        assert!(many <= 10 * few, "{name}: {few} steps, then {many}");
    }
}

#[test]
fn the_last_free_address_is_found_at_once() {
    let [few, many] = [("10.0.0.0/27", 27), ("10.0.0.0/24", 251)].map(|(subnet, replicas)| {
        let mut cluster = Cluster::new(&["n1"]);
        cluster.create(overlay("full", &[subnet]));
        cluster.create(with_spec(
            replicated("web", replicas),
            set_networks(&["full"]),
        ));
        while cluster.step() {}
        // The search begins after the last address that it chose, so it must pass all others.
        let last = cluster.tasks("web").pop().unwrap();
        cluster.delete::<Task>(&last.id);
        let steps = steps(|| while cluster.step() {});
        let next = cluster.tasks("web").pop().unwrap();
        assert_eq!(next.networks[0].addresses, last.networks[0].addresses);
        steps
    });
    assert!(many <= few, "{few} steps, then {many}");
}
