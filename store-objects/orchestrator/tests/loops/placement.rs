//! Scheduler, allocator and enforcer: where tasks go, and why they wait.

use crate::support::*;
use store_objects::internal::notes::Note;
use store_objects::pairing;
use store_objects::phrases::MANAGER_ABSENT;
use store_objects::wire::TaskState::{Assigned, New, Pending, Rejected, Running, Shutdown};
use store_objects::wire::generic_resource::Resource;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::placement_preference::Preference;
use store_objects::wire::port_config::PublishMode;
use store_objects::wire::{
    Annotations, DiscreteGenericResource, Driver, GenericResource, Mount, NamedGenericResource,
    Network, NetworkAttachmentConfig, NetworkSpec, Node, NodeDescription, Placement,
    PlacementPreference, Platform, PortConfig, Resources, Service, SpreadOver, TaskSpec,
};

/// Returns the number of wanted tasks on each node.
fn counts(cluster: &Cluster, service: &str, nodes: &[&str]) -> Vec<usize> {
    let tasks = cluster.wanted(service);
    let on = |node: &&str| tasks.iter().filter(|task| task.node_id == **node).count();
    nodes.iter().map(on).collect()
}

fn errors(cluster: &Cluster, service: &str) -> Vec<String> {
    let waiting = cluster
        .tasks(service)
        .into_iter()
        .filter(|task| state(task) < Assigned);
    waiting.map(|task| err(&task).to_owned()).collect()
}

fn with_label(id: &str, labels: &[(&str, &str)]) -> Node {
    let mut node = ready(id);
    node.spec.as_mut().unwrap().annotations = Some(Annotations {
        labels: labels
            .iter()
            .map(|(key, value)| ((*key).into(), (*value).into()))
            .collect(),
        ..Annotations::default()
    });
    node
}

fn with_resources(id: &str, resources: Resources) -> Node {
    let mut node = ready(id);
    node.description = Some(
        NodeDescription {
            resources: Some(resources),
            ..NodeDescription::default()
        }
        .into(),
    );
    node
}

fn units(kind: &str, value: i64) -> GenericResource {
    let kind = kind.to_owned();
    GenericResource {
        resource: Some(Resource::DiscreteResourceSpec(DiscreteGenericResource {
            kind,
            value,
        })),
    }
}

fn item(kind: &str, value: &str) -> GenericResource {
    let (kind, value) = (kind.to_owned(), value.to_owned());
    GenericResource {
        resource: Some(Resource::NamedResourceSpec(NamedGenericResource {
            kind,
            value,
        })),
    }
}

fn reserve(resources: Resources) -> impl Fn(&mut TaskSpec) {
    move |spec| {
        spec.resources.get_or_insert_default().reservations = Some(resources.clone());
    }
}

fn memory(bytes: i64) -> Resources {
    Resources {
        memory_bytes: bytes,
        ..Resources::default()
    }
}

/// Regression: SwarmKit compares only neighbouring nodes, and fills the first one.
#[test]
fn tasks_are_level_even_if_a_node_is_full() {
    let mut cluster = Cluster::new(&["n3"]);
    cluster.create(replicated("web", 5));
    cluster.settle();
    cluster.create(ready("n1"));
    cluster.create(ready("n2"));
    cluster.settle();
    cluster.update("web", set_replicas(12));
    cluster.settle();
    let mut counts = counts(&cluster, "web", &["n1", "n2", "n3"]);
    counts.sort_unstable();
    assert_eq!(counts, [3, 4, 5]);
}

#[test]
fn preferences_spread_over_labels_first() {
    let mut cluster = Cluster::new(&[]);
    cluster.create(with_label("n1", &[("az", "a")]));
    for node in ["n2", "n3", "n4", "n5"] {
        cluster.create(with_label(node, &[("az", "b")]));
    }
    let over = SpreadOver {
        spread_descriptor: "node.labels.az".to_owned(),
    };
    let placement = Placement {
        preferences: vec![PlacementPreference {
            preference: Some(Preference::Spread(over)),
        }],
        ..Placement::default()
    };
    cluster.create(with_placement(replicated("web", 8), &placement));
    cluster.settle();
    assert_eq!(
        counts(&cluster, "web", &["n1", "n2", "n3", "n4", "n5"]),
        [4, 1, 1, 1, 1]
    );
}

/// Regression: the reason named a node that is not available, although clients showed only one node, which was ready.
#[test]
fn a_reason_counts_a_manager_and_its_engine_as_one_node() {
    let mut cluster = Cluster::new(&["engine", "manager"]);
    cluster.node("manager", |node| {
        set_availability(Availability::Drain)(node);
        let description = node.description.get_or_insert_default();
        description.engine.get_or_insert_default().engine_version = pairing::PROGRAM.to_owned();
    });
    cluster.create(with_task(replicated("db", 1), reserve(memory(1))));
    cluster.settle();
    assert!(errors(&cluster, "db")[0].contains("1 node not available"));
    cluster.node("manager", |node| {
        let description = node.description.get_or_insert_default();
        let labels = &mut description.engine.get_or_insert_default().labels;
        labels.insert(pairing::ENGINE_LABEL.to_owned(), "engine".to_owned());
    });
    cluster.settle();
    let expected = "no suitable node (insufficient resources on 1 node)";
    assert_eq!(errors(&cluster, "db"), [expected]);
}

#[test]
fn a_task_that_fits_nowhere_says_why_and_is_placed_later() {
    let mut cluster = Cluster::new(&[]);
    cluster.create(with_resources("small", memory(1_000)));
    for node in ["u1", "u2"] {
        cluster.create(ready(node));
        cluster.node(node, set_state(State::Unknown));
    }
    cluster.create(with_task(replicated("db", 1), reserve(memory(2_000))));
    cluster.settle();
    let expected =
        "no suitable node (2 nodes not available for new tasks; insufficient resources on 1 node)";
    assert_eq!(errors(&cluster, "db"), [expected]);
    let version = cluster.view().version();
    cluster.node("small", |_| {});
    cluster.settle();
    assert_eq!(
        cluster.view().version().get(),
        version.get() + 1,
        "the same reason is not written again"
    );
    cluster.create(with_resources("big", memory(3_000)));
    cluster.settle();
    assert_eq!(counts(&cluster, "db", &["big"]), [1]);
}

#[test]
fn reservations_of_ended_tasks_are_free_again() {
    let mut cluster = Cluster::new(&[]);
    cluster.create(with_resources("n1", memory(1_000)));
    cluster.create(with_task(replicated("a", 1), reserve(memory(800))));
    cluster.settle();
    cluster.create(with_task(replicated("b", 1), reserve(memory(800))));
    cluster.settle();
    assert_eq!(
        errors(&cluster, "b"),
        ["no suitable node (insufficient resources on 1 node)"]
    );
    cluster.update("a", set_replicas(0));
    cluster.settle();
    assert_eq!(errors(&cluster, "b").len(), 1, "the task still runs");
    cluster.obey();
    assert_eq!(counts(&cluster, "b", &["n1"]), [1]);
}

/// Regression: after a change of leader, SwarmKit gives an item in use to a second task.
#[test]
fn items_are_given_to_one_task_each() {
    let mut cluster = Cluster::new(&[]);
    let generic = vec![
        item("gpu", "a"),
        item("gpu", "b"),
        item("gpu", "c"),
        units("apple", 3),
    ];
    cluster.create(with_resources(
        "n1",
        Resources {
            generic,
            ..Resources::default()
        },
    ));
    let wanted = Resources {
        generic: vec![units("gpu", 1), units("apple", 1)],
        ..Resources::default()
    };
    cluster.create(with_task(replicated("ml", 2), reserve(wanted)));
    cluster.obey();
    cluster.change_leader();
    cluster.update("ml", set_replicas(4));
    cluster.settle();
    let tasks = cluster.tasks("ml");
    let gpus = tasks
        .iter()
        .filter_map(|task| task.assigned_generic_resources.first().cloned());
    let mut gpus: Vec<_> = gpus.map(|gpu| format!("{gpu:?}")).collect();
    gpus.sort_unstable();
    gpus.dedup();
    assert_eq!(gpus.len(), 3);
    assert_eq!(
        errors(&cluster, "ml"),
        ["no suitable node (insufficient resources on 1 node)"]
    );
}

/// Regression: the reservation was added to what the node offers.
#[test]
fn a_negative_reservation_makes_no_room() {
    let generic = |units| Resources {
        generic: vec![units],
        ..Resources::default()
    };
    let mut cluster = Cluster::new(&[]);
    cluster.create(with_resources("n1", generic(units("gpu", 1))));
    let service = |id, gpus| with_task(replicated(id, 1), reserve(generic(units("gpu", gpus))));
    cluster.create(service("a", -5));
    cluster.settle();
    cluster.create(service("b", 2));
    cluster.settle();
    let expected = "no suitable node (insufficient resources on 1 node)";
    assert_eq!(errors(&cluster, "a"), [expected]);
    assert_eq!(errors(&cluster, "b"), [expected]);
}

#[test]
fn host_ports_are_used_once_per_node() {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    let port = PortConfig {
        target_port: 80,
        published_port: 8_080,
        publish_mode: PublishMode::Host.into(),
        ..PortConfig::default()
    };
    cluster.create(with_spec(replicated("web", 3), |spec| {
        spec.endpoint.get_or_insert_default().ports = vec![port.clone()];
    }));
    cluster.settle();
    assert_eq!(counts(&cluster, "web", &["n1", "n2"]), [1, 1]);
    assert_eq!(
        errors(&cluster, "web"),
        ["no suitable node (host-mode port already in use on 2 nodes)"]
    );
    let service = cluster.service("web");
    let task = cluster.tasks("web")[0].clone();
    assert_eq!(service.endpoint.as_ref(), task.endpoint.as_deref());
    assert_eq!(task.endpoint.as_ref().unwrap().ports, [port]);
}

#[test]
fn platforms_constraints_and_replicas_per_node_limit_the_choice() {
    let platform = |architecture: &str, os: &str| Platform {
        architecture: architecture.to_owned(),
        os: os.to_owned(),
    };
    let mut cluster = Cluster::new(&["silent"]);
    for (id, own) in [
        ("l", platform("x86_64", "linux")),
        ("w", platform("amd64", "windows")),
    ] {
        cluster.create(ready(id));
        cluster.node(id, |node| {
            node.description.get_or_insert_default().platform = Some(own.clone());
        });
    }
    let place =
        |placement: Placement| move |spec: &mut TaskSpec| spec.placement = Some(placement.clone());
    let linux = Placement {
        platforms: vec![platform("amd64", "linux")],
        ..Placement::default()
    };
    cluster.create(with_task(replicated("linux", 2), place(linux)));
    let arm = Placement {
        platforms: vec![platform("arm", "linux")],
        ..Placement::default()
    };
    cluster.create(with_task(replicated("arm", 1), place(arm)));
    let nowhere = Placement {
        constraints: vec!["node.hostname == none".to_owned()],
        ..Placement::default()
    };
    cluster.create(with_task(replicated("nowhere", 1), place(nowhere)));
    let few = Placement {
        max_replicas: 1,
        ..Placement::default()
    };
    cluster.create(with_task(replicated("few", 4), place(few)));
    cluster.settle();
    assert_eq!(counts(&cluster, "linux", &["l"]), [2]);
    assert_eq!(
        errors(&cluster, "arm"),
        ["no suitable node (unsupported platform on 3 nodes)"]
    );
    let expected = "no suitable node (scheduling constraints not satisfied on 3 nodes)";
    assert_eq!(errors(&cluster, "nowhere"), [expected]);
    assert_eq!(counts(&cluster, "few", &["silent", "l", "w"]), [1, 1, 1]);
    assert_eq!(
        errors(&cluster, "few"),
        ["no suitable node (max replicas per node limit exceed)"]
    );
}

/// A node on which the tasks of a service keep failing gets no more of them for a while.
#[test]
fn nodes_on_which_tasks_fail_are_avoided() {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    let policy = restart(2, SECOND, 0);
    cluster.create(with_restart(replicated("web", 3), policy));
    for _ in 0..8 {
        cluster.obey();
        for task in cluster
            .wanted("web")
            .iter()
            .filter(|task| task.node_id == "n1")
        {
            cluster.report(&task.id, store_objects::wire::TaskState::Failed);
        }
        cluster.advance(SECOND);
    }
    cluster.obey();
    assert_eq!(counts(&cluster, "web", &["n1", "n2"]), [0, 3]);
}

/// Regression: SwarmKit assigns a task that was told to stop before it had a node.
#[test]
fn a_task_that_is_stopped_before_it_has_a_node_ends() {
    let mut cluster = Cluster::new(&[]);
    cluster.create(replicated("web", 1));
    cluster.settle();
    cluster.update("web", set_image("v2"));
    cluster.settle();
    assert_eq!(cluster.states("web")[0], (Shutdown, Shutdown));
    cluster.create(ready("n1"));
    cluster.settle();
    assert_eq!(cluster.states("web")[1].0, Assigned);
}

fn network(id: &str, driver: &str) -> Network {
    Network {
        id: id.to_owned(),
        spec: Some(NetworkSpec {
            annotations: Some(Annotations {
                name: id.to_owned(),
                ..Annotations::default()
            }),
            driver_config: Some(Driver {
                name: driver.to_owned(),
                ..Driver::default()
            }),
            ..NetworkSpec::default()
        }),
        ..Network::default()
    }
}

fn attached(id: &str, network: &str) -> Service {
    with_task(replicated(id, 1), |spec| {
        spec.networks = vec![NetworkAttachmentConfig {
            target: network.to_owned(),
            ..NetworkAttachmentConfig::default()
        }];
    })
}

#[test]
fn tasks_join_networks_of_the_node_and_wait_for_others() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(network("host", "host"));
    cluster.create(network("overlay", "weave"));
    cluster.create(attached("a", "host"));
    cluster.create(attached("b", "overlay"));
    cluster.create(with_spec(replicated("c", 1), |spec| {
        spec.endpoint.get_or_insert_default().ports = vec![PortConfig {
            target_port: 80,
            ..PortConfig::default()
        }];
    }));
    cluster.settle();
    let task = cluster.tasks("a")[0].clone();
    assert_eq!(state(&task), Assigned);
    let network = task.networks[0].network.as_ref().unwrap();
    assert_eq!(network.driver_state.as_ref().unwrap().name, "host");
    assert!(network.ipam.as_ref().unwrap().driver.is_some());
    for (service, reason) in [
        (
            "b",
            "network overlay cannot be allocated: there is no driver weave",
        ),
        ("c", "port 80 is published"),
    ] {
        assert_eq!(cluster.states(service)[0].0, New);
        assert!(
            errors(&cluster, service)[0].starts_with(reason),
            "{:?}",
            errors(&cluster, service)
        );
    }
}

#[test]
fn tasks_that_no_longer_suit_their_node_are_stopped() {
    let mut cluster = Cluster::new(&[]);
    cluster.create(with_resources("n1", memory(1_000)));
    cluster.create(with_task(replicated("a", 2), reserve(memory(400))));
    cluster.obey();
    cluster.node("n1", |node| {
        node.description.as_mut().unwrap().resources = Some(memory(500));
    });
    cluster.settle();
    let tasks = cluster.tasks("a");
    let evicted = tasks.iter().filter(|task| Note::Evicted.of(task).is_some());
    let states: Vec<_> = evicted.map(|task| (state(task), desired(task))).collect();
    assert_eq!(states, [(Running, Shutdown)]);
    let waiting = cluster
        .wanted("a")
        .into_iter()
        .find(|task| state(task) == Pending);
    assert!(
        waiting.is_some(),
        "it is replaced at once, and waits for room"
    );
}

/// Creates nodes, each with a region and a zone.
fn in_zones(nodes: &[(&str, &str, &str)]) -> Cluster {
    let cluster = Cluster::new(&[]);
    for (id, region, zone) in nodes {
        cluster.create(with_label(id, &[("region", region), ("zone", zone)]));
    }
    cluster
}

/// Regression: the first zone by name won every tie.
#[test]
fn among_equal_groups_the_one_with_the_best_node_wins() {
    let nodes = [
        ("n1", "eu", "a"),
        ("n2", "eu", "b"),
        ("n3", "us", "c"),
        ("n4", "us", "d"),
        ("n5", "us", "e"),
    ];
    let ids = nodes.map(|(id, ..)| id);
    let mut cluster = in_zones(&nodes);
    for id in ids {
        cluster.create(with_spec(replicated(id, 1), spread_over(&["zone"])));
        cluster.settle();
        assert_eq!(counts(&cluster, id, &[id]), [1]);
    }
    cluster.create(with_spec(
        replicated("web", 5),
        spread_over(&["region", "zone"]),
    ));
    cluster.settle();
    assert_eq!(counts(&cluster, "web", &ids), [1; 5]);
}

#[test]
fn a_successor_fills_the_gap_within_a_group() {
    let mut cluster = in_zones(&[
        ("n1", "eu", "a"),
        ("n2", "eu", "b"),
        ("n3", "us", "c"),
        ("n4", "us", "d"),
    ]);
    cluster.create(with_spec(
        replicated("web", 5),
        spread_over(&["region", "zone"]),
    ));
    cluster.create(global("agent"));
    cluster.obey();
    cluster.create(with_label("n5", &[("region", "us"), ("zone", "e")]));
    cluster.create(with_spec(replicated("db", 1), |spec| {
        placement(spec).constraints = vec!["node.id==n2".to_owned()];
    }));
    cluster.obey();
    let nodes = ["n1", "n2", "n3", "n4", "n5"];
    assert_eq!(counts(&cluster, "web", &nodes), [2, 1, 1, 1, 0]);
    cluster.report(
        &cluster
            .wanted("web")
            .iter()
            .find(|task| task.node_id == "n2")
            .unwrap()
            .id,
        Rejected,
    );
    cluster.obey();
    assert_eq!(counts(&cluster, "web", &nodes), [2, 1, 1, 1, 0]);
}

/// Regression: a task returned to the only node of its zone for ever, although it always failed there.
#[test]
fn a_group_in_which_tasks_fail_is_avoided() {
    let mut cluster = in_zones(&[("n1", "eu", "a"), ("n2", "eu", "b")]);
    cluster.create(with_spec(
        replicated("web", 2),
        spread_over(&["region", "zone"]),
    ));
    for _ in 0..6 {
        cluster.obey();
        for task in cluster
            .wanted("web")
            .iter()
            .filter(|task| task.node_id == "n1")
        {
            cluster.report(&task.id, Rejected);
        }
        cluster.advance(5 * SECOND);
    }
    assert_eq!(counts(&cluster, "web", &["n1", "n2"]), [0, 2]);
}

#[test]
fn the_reason_names_an_impossible_constraint_or_a_missing_plugin() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.node("n1", |node| {
        node.description
            .get_or_insert_default()
            .engine
            .get_or_insert_default();
    });
    cluster.create(with_spec(replicated("db", 1), |spec| {
        placement(spec).constraints = vec!["node.label.disk==ssd".to_owned()];
    }));
    cluster.create(network("host", "host"));
    cluster.create(attached("web", "host"));
    cluster.settle();
    assert!(
        errors(&cluster, "db")[0]
            .contains("1 node); no node can meet the constraint `node.label.disk==ssd`")
    );
    assert_eq!(
        errors(&cluster, "web"),
        ["no suitable node (missing plugin on 1 node); the task needs the network plugin `host`"]
    );
}

/// Regression: the enforcer counted the reservation of a waiting task, and so rejected a running one at the next change of the node.
#[test]
fn a_task_that_waits_for_its_node_takes_no_room_there() {
    let mut cluster = Cluster::new(&[]);
    cluster.create(with_resources("n1", memory(3)));
    cluster.create(with_spec(replicated("db", 1), reserve_memory(2)));
    cluster.obey();
    cluster.create(with_spec(global("agent"), reserve_memory(2)));
    cluster.obey();
    cluster.create(with_spec(replicated("web", 1), reserve_memory(1)));
    cluster.obey();
    let states = |cluster: &Cluster| ["db", "agent", "web"].map(|id| cluster.states(id));
    let before = states(&cluster);
    cluster.node("n1", set_label("a", "b"));
    cluster.obey();
    assert_eq!(states(&cluster), before);
}

/// The scheduler descends one level for each preference, so an unlimited number would overflow its stack.
#[test]
fn only_the_first_preferences_count() {
    let mut cluster = Cluster::with_log_limit(&["n1"], orchestrator::TRANSACTION_BYTES_MAX);
    cluster.create(with_spec(
        replicated("web", 1),
        spread_over(&vec!["zone"; 20_000]),
    ));
    cluster.settle();
    assert_eq!(counts(&cluster, "web", &["n1"]), [1]);
    let warnings =
        store_objects::placement::warnings(cluster.tasks("web")[0].spec.as_ref().unwrap());
    assert!(warnings[0].starts_with("only the first 16 "));
}

/// Regression: such a task counted as running beside a dead manager, although its socket never answered.
#[test]
fn no_new_task_gets_the_socket_of_an_absent_manager() {
    let mut cluster = Cluster::new(&["n1"]);
    let set_absent = |cluster: &mut Cluster, absent| {
        cluster.node("n1", |node| {
            let spec = node.spec.get_or_insert_default();
            pairing::set(spec, Some("m1"), Some("/m1.sock"), None);
            pairing::set_absent(spec, absent);
        });
        cluster.obey();
    };
    let with_socket = |service| {
        with_task(service, |spec| {
            let source = "/var/run/docker.sock".to_owned();
            container(spec).mounts.push(Mount {
                source,
                ..Mount::default()
            });
        })
    };
    cluster.create::<Service>(with_socket(replicated("old", 1)));
    set_absent(&mut cluster, None);
    set_absent(&mut cluster, Some("m1"));
    cluster.create::<Service>(with_socket(replicated("proxy", 1)));
    cluster.create::<Service>(with_socket(global("agent")));
    cluster.create::<Service>(replicated("web", 1));
    cluster.obey();
    let running =
        |cluster: &Cluster| ["old", "proxy", "agent", "web"].map(|id| count_running(cluster, id));
    assert_eq!(running(&cluster), [1, 0, 0, 1]);
    assert!(errors(&cluster, "proxy")[0].contains(MANAGER_ABSENT));
    set_absent(&mut cluster, None);
    assert_eq!(running(&cluster), [1; 4]);
}
