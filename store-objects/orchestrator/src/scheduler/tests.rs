//! The search chooses the node that a plain ranking of all nodes chooses, and its memory does not grow with services times nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::SystemTime;

use proposer::testing::{Random, for_each_seed};
use store_objects::placement::{NodeLabel, spread_labels};
use store_objects::wire::node_status::State;
use store_objects::wire::{Endpoint, Node, ServiceSpec, Shared, Task, TaskState};

use super::host::Host;
use super::hosts::Hosts;
use super::rankings::ENTRIES_PER_NODE_MAX;
use super::request::Request;
use crate::apply::status;
use crate::support::large::publish;
use crate::support::*;
use crate::tasks::group;

/// Failures, tasks of the service, evenness, tasks nearby, and load.
type Rank = (usize, usize, bool, usize, usize);

/// Ranks all members of a group. Returns the group's tasks, the tasks of its fullest member, and its best member's rank and best node.
fn rank_all<'a>(
    hosts: &[&'a Host],
    labels: &[NodeLabel<'_>],
    rank: &dyn Fn(&Host) -> (usize, Option<Rank>),
) -> (usize, usize, Option<(Rank, &'a str)>) {
    let mut members = Vec::new();
    if let Some((label, labels)) = labels.split_first() {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for host in hosts {
            groups
                .entry(label.value(&host.node))
                .or_default()
                .push(*host);
        }
        for group in groups.values() {
            let (tasks, most, best) = rank_all(group, labels, rank);
            let best = best.map(|((failures, own, is_even, nearby, load), node)| {
                let is_even = is_even && own + 1 >= most;
                ((failures, tasks, is_even, own + nearby, load), node)
            });
            members.push((tasks, best));
        }
    } else {
        for host in hosts {
            let (tasks, rank) = rank(host);
            members.push((tasks, rank.map(|rank| (rank, &*host.id))));
        }
    }
    let tasks = members.iter().map(|(tasks, _)| *tasks);
    let best = members.iter().filter_map(|(_, best)| *best);
    let most = tasks.clone().max().unwrap_or_default();
    (tasks.sum(), most, best.min_by_key(|(rank, _)| *rank))
}

/// Two sets of hosts with the same changes. One places tasks by its search, and the other by ranking all nodes.
struct Twins {
    searching: Hosts,
    plain: Hosts,
    placed: Vec<Task>,
    now: SystemTime,
}

impl Twins {
    fn new(nodes: impl Iterator<Item = Node>) -> Self {
        let mut twins = Self {
            searching: Hosts::default(),
            plain: Hosts::default(),
            placed: Vec::new(),
            now: SystemTime::UNIX_EPOCH,
        };
        for node in nodes.map(Arc::new) {
            twins.both(|hosts| hosts.set_node(&node));
        }
        twins
    }

    fn both(&mut self, change: impl Fn(&mut Hosts)) {
        change(&mut self.searching);
        change(&mut self.plain);
    }

    fn change(&mut self, task: &Task, change: impl Fn(&mut Host)) {
        self.both(|hosts| hosts.change(&task.node_id, &task.service_id, &change));
    }

    fn place(&mut self, task: &Task, count: usize) {
        let (request, service, now) = (Request::of(task), &*task.service_id, self.now);
        let labels = spread_labels(task.spec.as_ref().unwrap());
        let rank = |host: &Host| {
            let (failures, _) = host.failures_of(service, task.spec_version, now);
            let tasks = host.replicas_of(service);
            let rank = (failures, tasks, true, 0, host.load_for(service));
            (tasks, request.unmet(host).next().is_none().then_some(rank))
        };
        let mut expected = Vec::new();
        while expected.len() < count
            && let (.., Some((_, node))) = rank_all(&self.plain.all(), &labels, &rank)
        {
            let node_id = node.to_owned();
            self.plain.change(&node_id, service, |host| host.add(task));
            expected.push(node_id.clone());
            self.placed.push(Task {
                node_id,
                ..task.clone()
            });
        }
        let chosen = self
            .searching
            .place(&group(task), &request, task, count, now);
        let chosen: Vec<_> = chosen.iter().map(|(node, _)| &**node).collect();
        assert_eq!(chosen, expected, "{request:?}");
        if expected.len() < count {
            // From now on, a census follows the changes.
            self.searching.reason(&group(task), &request);
        }
    }
}

fn task(service: &str, change: impl FnOnce(&mut ServiceSpec)) -> Task {
    let mut spec = ServiceSpec::clone(replicated(service, 1).spec.as_ref().unwrap());
    change(&mut spec);
    let endpoint = spec.endpoint.map(|spec| Endpoint {
        ports: spec.ports,
        ..Endpoint::default()
    });
    Task {
        id: service.to_owned(),
        service_id: service.to_owned(),
        spec: spec.task,
        endpoint: endpoint.map(Shared::new),
        ..Task::default()
    }
}

fn random_node(number: usize, random: &mut Random) -> Node {
    let mut node = ready(&format!("n{number}"));
    for (label, values) in [("zone", 3), ("rack", 6), ("tier", 4)] {
        if !random.one_in(10) {
            set_label(label, &random.below(values).to_string())(&mut node);
        }
    }
    set_memory(random.pick(&[0, 0, 5, 20]).unwrap())(&mut node);
    if random.one_in(10) {
        set_state(State::Down)(&mut node);
    }
    node
}

fn random_task(service: usize, random: &mut Random) -> Task {
    task(&format!("s{service}"), |spec| {
        spread_over(&["zone", "rack"][..random.below(3)])(spec);
        let constraints = ["node.labels.tier==1", "node.labels.zone!=0", "node.id!=n1"];
        let constraints = constraints.into_iter().filter(|_| random.one_in(4));
        placement(spec).constraints = constraints.map(str::to_owned).collect();
        placement(spec).max_replicas = random.pick(&[0, 0, 1, 2]).unwrap();
        if random.one_in(3) {
            reserve_memory(random.pick(&[1, 3, 7]).unwrap())(spec);
        }
        if random.one_in(4) {
            publish(80)(spec);
        }
    })
}

#[test]
fn the_search_agrees_with_a_ranking_of_all_nodes() {
    let command = "cargo test --workspace --lib scheduler";
    for_each_seed(command, 12, |seed| run(&mut Random::new(seed)));
}

fn run(random: &mut Random) {
    let nodes = random.pick(&[4, 30, 140]).unwrap();
    let mut twins = Twins::new((0..nodes).map(|number| random_node(number, random)));
    let mut tasks: Vec<_> = (0..3).map(|it| random_task(it, random)).collect();
    for _ in 0..200 {
        let (service, number) = (random.below(tasks.len()), random.below(nodes));
        let old = random.below(twins.placed.len().max(1));
        let old = (old < twins.placed.len()).then_some(old);
        match (random.below(40), old) {
            (0, _) => tasks[service] = random_task(service, random),
            (1, _) => {
                let id = format!("n{number}");
                twins.both(|hosts| _ = hosts.remove_node(&id));
                twins.placed.retain(|task| task.node_id != id);
            }
            (2..6, _) => {
                let node = Arc::new(random_node(number, random));
                twins.both(|hosts| hosts.set_node(&node));
            }
            (6..9, _) => twins.now += 100 * SECOND,
            (9..12, Some(old)) => {
                let (old, by) = (twins.placed[old].clone(), random.pick(&[-1, 1]).unwrap());
                twins.change(&old, |host| host.correct(&old.service_id, by));
            }
            (12..24, Some(old)) => {
                let mut old = twins.placed.swap_remove(old);
                old.status = Some(status(TaskState::Failed, "", "", twins.now));
                twins.change(&old, |host| host.remove(&old));
                for _ in 0..random.below(8) {
                    twins.change(&old, |host| host.note_failure(&old));
                }
            }
            (24, _) => twins.place(&tasks[service], nodes / 2),
            _ => twins.place(&tasks[service], 1 + random.below(2)),
        }
    }
    twins.searching.refresh();
    twins.searching.check(&twins.plain);
}

/// Such a node is in no ranking, but its tasks count for its zone.
#[test]
fn the_search_notices_that_a_node_which_is_down_loses_its_tasks() {
    let node = |number: usize| {
        let mut node = ready(&format!("n{number}"));
        set_label("zone", &(number % 4).to_string())(&mut node);
        node
    };
    let mut twins = Twins::new((0..80).map(node));
    let task = task("web", spread_over(&["zone"]));
    twins.place(&task, 240);
    for mut down in (0..8).map(node) {
        set_state(State::Down)(&mut down);
        let down = Arc::new(down);
        twins.both(|hosts| hosts.set_node(&down));
    }
    for id in (0..8).rev().map(|number| format!("n{number}")) {
        twins.place(&task, 4);
        let lost = twins.placed.extract_if(.., |task| task.node_id == id);
        for task in lost.collect::<Vec<_>>() {
            twins.change(&task, |host| host.remove(&task));
        }
    }
    twins.place(&task, 4);
}

/// Each service prefers a label of its own, so none can share a ranking.
#[test]
fn memory_does_not_grow_with_services_times_nodes() {
    const NODES: usize = 40;
    let mut twins = Twins::new((0..NODES).map(|number| ready(&number.to_string())));
    let names = (0..2 * ENTRIES_PER_NODE_MAX).map(|number| number.to_string());
    let tasks: Vec<_> = names.map(|it| task(&it, spread_over(&[&it]))).collect();
    for task in tasks.iter().chain(&tasks[..3]) {
        twins.place(task, 2);
        assert!(twins.searching.rankings.entries() <= ENTRIES_PER_NODE_MAX * NODES);
    }
    assert_eq!(twins.searching.memos(), 0);
}

#[test]
fn services_share_a_ranking_for_the_condition_that_excludes_most_nodes() {
    const NODES: usize = 160;
    let mut twins = Twins::new((0..NODES).map(|number| {
        let mut node = ready(&format!("n{number}"));
        set_label("tier", &(number % 8).to_string())(&mut node);
        set_memory(1 << 20)(&mut node);
        node
    }));
    for number in 0..30 {
        let own = task(&number.to_string(), |spec| {
            let constraints = [
                "node.labels.tier==0".to_owned(),
                format!("node.id!=n{number}"),
            ];
            placement(spec).constraints = constraints.into();
            reserve_memory((1 + number).into())(spec);
            publish(1 + number)(spec);
        });
        twins.place(&own, 2);
    }
    assert_eq!(twins.searching.rankings.entries(), NODES + NODES / 8);
}
