//! Subnets, addresses and ports: who gets which, who waits, and what is given back.

use std::time::Duration;

use store_core::{Encoding as _, Event, Read as _, Watch};
use store_objects::Id;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{
    Cluster as ClusterObject, Network, NetworkAttachment, Node, Service, Shared, Task, TaskState,
    TaskStatus, UpdateConfig, endpoint_spec,
};

use crate::simulation::addresses::check_one_owner;
use crate::simulation::attachments::attachment;
use crate::support::*;

const VXLAN: &str = "com.docker.network.driver.overlay.vxlanid_list";

fn attached(id: &str, replicas: u64, networks: &[&str]) -> Service {
    with_spec(replicated(id, replicas), set_networks(networks))
}

fn addresses(attachments: &[NetworkAttachment]) -> Vec<&str> {
    attachments
        .iter()
        .flat_map(|attached| &attached.addresses)
        .map(String::as_str)
        .collect()
}

fn of_node(cluster: &Cluster, id: &str) -> String {
    addresses(&cluster.view().get::<Node>(Id::new(id)).unwrap().attachments).join(" ")
}

/// Returns the subnets of a network with their gateways, and its VXLAN IDs.
fn allocated(cluster: &Cluster, id: &str) -> String {
    let network = Network::clone(cluster.view().get::<Network>(Id::new(id)).unwrap());
    let subnets = network
        .ipam
        .unwrap()
        .configs
        .into_iter()
        .map(|config| format!("{} {}", config.subnet, config.gateway));
    format!(
        "{} {}",
        subnets.collect::<Vec<_>>().join(" "),
        network.driver_state.unwrap().options[VXLAN]
    )
}

fn ports(cluster: &Cluster, id: &str) -> Vec<u32> {
    cluster
        .service(id)
        .endpoint
        .iter()
        .flat_map(|endpoint| &endpoint.ports)
        .map(|port| port.published_port)
        .collect()
}

fn reason(cluster: &Cluster, service: &str) -> String {
    err(cluster.wanted(service).last().unwrap()).to_owned()
}

#[test]
fn a_service_its_task_and_its_node_get_addresses_and_give_them_back() {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    cluster.create(overlay("back", &[]));
    cluster.create(overlay("ingress", &[]));
    cluster.create(with_spec(
        attached("web", 1, &["back"]),
        set_ports(&[(8080, 80)]),
    ));
    cluster.obey();
    assert_eq!(allocated(&cluster, "ingress"), "10.0.0.0/24 10.0.0.1 4096");
    assert_eq!(allocated(&cluster, "back"), "10.0.1.0/24 10.0.1.1 4097");
    let (task, endpoint) = (
        &cluster.wanted("web")[0],
        cluster.service("web").endpoint.clone().unwrap(),
    );
    assert_eq!(
        endpoint
            .virtual_ips
            .iter()
            .map(|ip| &ip.addr)
            .collect::<Vec<_>>(),
        ["10.0.0.4/24", "10.0.1.2/24"]
    );
    assert_eq!(task.endpoint.as_deref(), Some(&endpoint));
    assert_eq!(addresses(&task.networks), ["10.0.0.5/24", "10.0.1.3/24"]);
    assert_eq!(
        [of_node(&cluster, "n1"), of_node(&cluster, "n2")],
        ["10.0.0.2/24 10.0.1.4/24", "10.0.0.3/24"]
    );

    cluster.delete::<Service>("web");
    cluster.obey();
    assert_eq!(of_node(&cluster, "n1"), "10.0.0.2/24");
    cluster.delete::<Network>("ingress");
    cluster.settle();
    assert_eq!(of_node(&cluster, "n1"), "");
}

#[test]
fn subnets_avoid_other_networks_and_the_machines() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.node("n1", |node| {
        node.status.as_mut().unwrap().addr = "10.0.2.9".into();
    });
    cluster.create(overlay("chosen", &[]));
    let mut own = overlay("own", &["10.0.0.0/23", "fd00::/64", "10.9.0.0/24"]);
    own.spec.as_mut().unwrap().ipv6_enabled = true;
    cluster.create(own);
    cluster.create(with_spec(attached("web", 1, &["own"]), |spec| {
        spec.endpoint
            .get_or_insert_default()
            .set_mode(endpoint_spec::ResolutionMode::Dnsrr);
    }));
    cluster.settle();
    assert_eq!(allocated(&cluster, "chosen"), "10.0.3.0/24 10.0.3.1 4096");
    assert_eq!(
        allocated(&cluster, "own"),
        "10.0.0.0/23 10.0.0.1 fd00::/64 fd00::1 10.9.0.0/24 10.9.0.1 4097,4098"
    );
    assert_eq!(
        cluster.service("web").endpoint,
        None,
        "DNS round robin needs no virtual IP"
    );
    assert_eq!(
        addresses(&cluster.wanted("web")[0].networks),
        ["10.0.0.2/23", "fd00::3/64"],
        "engines take the first IPv6 address"
    );
}

#[test]
fn a_network_waits_for_its_subnet_or_vxlan_id() {
    for (pool, expected) in [
        (
            "10.5.0.0/24",
            "every /24 of the cluster's pool 10.5.0.0/24 is taken",
        ),
        ("10.5.0.0/16", "VXLAN ID 328 is taken"),
    ] {
        let mut cluster = Cluster::new(&["n1"]);
        cluster
            .store
            .update(|tx| {
                tx.modify(Id::new("cluster5"), |cluster: &mut ClusterObject| {
                    cluster.default_address_pool = vec![pool.into()];
                })
            })
            .unwrap();
        for id in ["a", "b"] {
            let mut network = overlay(id, &[]);
            let driver = network
                .spec
                .as_mut()
                .unwrap()
                .driver_config
                .get_or_insert_default();
            driver.options.extend(
                expected
                    .starts_with("VXLAN")
                    .then(|| (VXLAN.into(), "328".into())),
            );
            cluster.create(network);
        }
        cluster.create(attached("web", 1, &["b"]));
        cluster.obey();
        assert!(
            reason(&cluster, "web").contains(expected),
            "{}",
            reason(&cluster, "web")
        );
        cluster.delete::<Network>("a");
        cluster.obey();
        assert_eq!(count_running(&cluster, "web"), 1);
    }
}

#[test]
fn ports_keep_their_numbers_and_have_one_owner() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(overlay("ingress", &[]));
    cluster.create(with_spec(
        replicated("a", 1),
        set_ports(&[(0, 80), (0, 80), (8080, 80)]),
    ));
    cluster.create(with_spec(
        replicated("b", 1),
        set_ports(&[(30_001, 80), (8080, 80)]),
    ));
    cluster.obey();
    assert_eq!(ports(&cluster, "a"), [30_000, 30_002, 8080]);
    assert_eq!(
        reason(&cluster, "b"),
        "port 8080 is taken by service a; publish another one"
    );
    cluster.change_leader();
    cluster.update("a", set_ports(&[(0, 443), (0, 80), (0, 80)]));
    cluster.obey();
    assert_eq!(ports(&cluster, "a"), [30_003, 30_000, 30_002]);
    assert_eq!(
        (ports(&cluster, "b"), count_running(&cluster, "b")),
        (vec![30_001, 8080], 1)
    );
}

#[test]
fn a_full_network_leaves_addresses_for_the_nodes_and_says_why_tasks_wait() {
    let mut cluster = Cluster::new(&["n1", "n2"]);
    cluster.create(overlay("small", &["10.1.0.0/28"]));
    cluster.create(attached("first", 2, &["small"]));
    cluster.create(attached("web", 10, &["small"]));
    cluster.obey();
    assert_eq!(count_running(&cluster, "web"), 13 - 2 - 2 - 2);
    assert!(
        ["n1", "n2"]
            .iter()
            .all(|node| !of_node(&cluster, node).is_empty())
    );
    assert!(reason(&cluster, "web").starts_with("network small has no free address: 13 of 13"));
    cluster.delete::<Service>("first");
    cluster.obey();
    assert_eq!(count_running(&cluster, "web"), 10);

    cluster.update("web", set_image("v2"));
    cluster.obey();
    assert!(
        cluster
            .wanted("web")
            .iter()
            .all(|task| image(task) == "v2" && state(task) == TaskState::Running),
        "each successor gets the freed address"
    );
}

#[test]
fn an_update_without_its_port_leaves_the_task_running_and_rolls_back_to_the_same_endpoint() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(overlay("ingress", &[]));
    cluster.create(overlay("tiny", &["10.1.0.0/30"]));
    let policy = UpdateConfig {
        failure_action: FailureAction::Rollback.into(),
        ..UpdateConfig::default()
    };
    cluster.create(with_spec(
        with_spec(replicated("web", 1), set_ports(&[(0, 80)])),
        |spec| spec.update = Some(policy),
    ));
    cluster.obey();
    let kept = |cluster: &Cluster| {
        let wanted = cluster.wanted("web").into_iter();
        let tasks = wanted.map(|task| (task.id.clone(), state(&task), task.endpoint.clone()));
        (
            tasks.collect::<Vec<_>>(),
            cluster.service("web").endpoint.clone(),
        )
    };
    let before = kept(&cluster);
    for (networks, ports, cause) in [
        (&[][..], &[(70_000, 80)][..], "port 70000 is above 65535"),
        (&["tiny"], &[], "network tiny has no free address"),
    ] {
        cluster.update("web", |spec| {
            set_networks(networks)(spec);
            set_ports(ports)(spec);
        });
        cluster.obey();
        cluster.advance(60 * SECOND);
        let status = cluster.update_status("web");
        assert_eq!(status.state(), UpdateState::RollbackCompleted);
        assert!(status.message.contains(cause), "{}", status.message);
        assert_eq!(kept(&cluster), before);
    }
}

fn task(cluster: &Cluster, id: &str) -> Task {
    Task::clone(cluster.view().get(Id::new(id)).unwrap())
}

/// Each change of a node used to remove its attachments, as if they were tasks that had lost their service.
#[test]
fn an_attachment_outlives_changes_of_its_node_and_leader() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(overlay("back", &[]));
    cluster.create(attachment("runs", "n1", "back", &[]));
    cluster.obey();
    let before = (task(&cluster, "runs"), of_node(&cluster, "n1"));
    assert_eq!(state(&before.0), TaskState::Running);
    let changes: [&dyn Fn(&mut Node); 6] = [
        &|node| node.description = Some(Shared::default()),
        &set_state(State::Unknown),
        &set_state(State::Down),
        &set_state(State::Ready),
        &set_availability(Availability::Pause),
        &set_availability(Availability::Drain),
    ];
    for change in changes {
        cluster.node("n1", change);
        cluster.obey();
        cluster.change_leader();
        cluster.obey();
        assert_eq!((task(&cluster, "runs"), of_node(&cluster, "n1")), before);
    }
}

#[test]
fn an_attachment_does_not_wait_for_a_node_that_takes_no_tasks() {
    for availability in [Availability::Pause, Availability::Drain] {
        let mut cluster = Cluster::new(&["n1"]);
        cluster.create(overlay("back", &[]));
        cluster.create(attachment("late", "n1", "back", &[]));
        cluster.node("n1", set_availability(availability));
        cluster.obey();
        let late = task(&cluster, "late");
        assert_eq!(state(&late), TaskState::Rejected);
        assert!(err(&late).contains("availability to active"));
        assert_eq!(of_node(&cluster, "n1"), "");
    }
}

#[test]
fn tasks_say_when_nodes_that_are_down_hold_their_addresses() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(overlay("small", &["10.1.0.0/28"]));
    cluster.create(attachment("old", "n1", "small", &["10.1.0.14"]));
    cluster.obey();
    cluster.create(attached("web", 12, &["small"]));
    cluster.obey();
    cluster.create(ready("n2"));
    cluster.create(attachment("new", "n2", "small", &["10.1.0.14"]));
    for (state, names_the_cure) in [(State::Ready, false), (State::Down, true)] {
        cluster.node("n1", set_state(state));
        cluster.obey();
        for text in [&reason(&cluster, "web"), err(&task(&cluster, "new"))] {
            assert!(text.contains("network small"), "{text}");
            assert_eq!(text.contains("`node rm`"), names_the_cure, "{text}");
        }
    }
    let lost = cluster
        .tasks("web")
        .into_iter()
        .map(|task| Task::clone(&task));
    for task in lost
        .chain([task(&cluster, "old")])
        .filter(|task| task.node_id == "n1")
    {
        cluster.report(&task.id, TaskState::Orphaned);
    }
    cluster.delete::<Node>("n1");
    cluster.obey();
    assert_eq!(state(&task(&cluster, "new")), TaskState::Running);
    assert_eq!(count_running(&cluster, "web"), 10);
    assert!(!reason(&cluster, "web").contains("down"));
}

/// Returns a cluster in which this many services have started one after the other, each on its own network. Also returns the bytes of
/// all versions of the node.
fn start_on_own_networks(count: usize) -> (Cluster, usize) {
    let mut cluster = Cluster::new(&["n1"]);
    let watch = Watch::table::<Node>().with_capacity(1 << 20);
    let mut versions = cluster.store.watch(watch);
    for number in 0..count {
        let id = format!("{number:025}");
        cluster.create(overlay(&id, &[]));
        cluster.create(attached(&id, 1, &[&id]));
        cluster.advance(20 * MILLISECOND);
    }
    let mut bytes = 0;
    while let Ok(batch) = versions.try_recv() {
        let nodes = batch.iter().filter_map(Event::of::<Node>);
        bytes += nodes.map(|it| it.object().encoded_len()).sum::<usize>();
    }
    (cluster, bytes)
}

/// A node is written as a whole, so each new network used to write all the others again.
#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn ten_times_the_networks_on_a_node_write_at_most_twelve_times_the_bytes() {
    let ((_, few), (mut cluster, many)) = (start_on_own_networks(30), start_on_own_networks(300));
    assert!(many <= 12 * few, "{few} bytes, then {many}");
    let count = |cluster: &Cluster| of_node(cluster, "n1").split(' ').count();
    cluster.advance(SECOND);
    assert_eq!(count(&cluster), 300);
    let version = cluster.view().version();
    cluster.change_leader();
    cluster.settle();
    assert_eq!(cluster.view().version(), version);

    // A lone change is written at once. The next one waits, but no task can take the node's address meanwhile.
    for (id, expected) in [("lone", 301), ("next", 301)] {
        let subnet = format!("192.168.{}.0/29", cluster.view().len::<Network>() % 2);
        cluster.create(overlay(id, &[&subnet]));
        cluster.create(attached(id, 1, &[id]));
        cluster.settle();
        cluster.update(id, set_replicas(9));
        cluster.settle();
        assert_eq!(count(&cluster), expected);
    }
    cluster.create(attachment("run", "n1", &format!("{:025}", 0), &[]));
    cluster.settle();
    assert_eq!(count(&cluster), 302, "an attachment ends the pause");
    check_one_owner(&cluster);
}

#[test]
fn the_books_follow_a_restore() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(overlay("small", &["10.1.0.0/28"]));
    cluster.create(attached("old", 5, &["small"]));
    cluster.obey();
    let mut saved = Vec::new();
    cluster.store.save(&mut saved).unwrap();
    cluster.delete::<Service>("old");
    cluster.create(attached("new", 11, &["small"]));
    cluster.obey();
    cluster.store.restore(&saved[..]).unwrap();
    cluster.update("old", set_replicas(20));
    cluster.obey();
    assert_eq!(count_running(&cluster, "old"), 11);
    check_one_owner(&cluster);
}

/// `cargo xtask verify networks` sets `REPLACEMENTS` to 100 000.
#[test]
fn replacements_never_exhaust_a_network() {
    let replacements = std::env::var("REPLACEMENTS").map_or(1_000, |count| count.parse().unwrap());
    let mut cluster = Cluster::new(&["n1", "n2", "n3"]);
    cluster.create(overlay("back", &[]));
    // With the virtual IP and the nodes, they take every address.
    cluster.create(with_restart(
        attached("web", 249, &["back"]),
        restart(RestartCondition::Any.into(), Duration::ZERO, 0),
    ));
    for _ in (0..replacements + 249).step_by(249) {
        cluster.obey();
        assert_eq!(count_running(&cluster, "web"), 249);
        check_one_owner(&cluster);
        cluster
            .wanted("web")
            .iter()
            .for_each(|task| cluster.report(&task.id, TaskState::Failed));
    }
}

/// Release 0.2.1 allocated no overlay networks, so tasks on them waited.
#[test]
fn after_an_upgrade_waiting_tasks_run_and_running_ones_stay() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(replicated("plain", 1));
    cluster.obey();
    let before = cluster.tasks("plain");
    cluster.create(overlay("back", &[]));
    cluster.create(overlay("ingress", &[]));
    let service = attached("web", 1, &["back"]);
    cluster.create(service.clone());
    cluster.create(Task {
        id: "waiting".to_owned(),
        service_id: service.id,
        slot: 1,
        spec: service.spec.unwrap().task.clone(),
        status: Some(TaskStatus::default()),
        desired_state: TaskState::Running.into(),
        ..Task::default()
    });
    cluster.change_leader();
    cluster.obey();
    let tasks = cluster.tasks("web");
    assert_eq!(
        cluster.states("web"),
        [(TaskState::Running, TaskState::Running)]
    );
    assert_eq!(
        (&*tasks[0].id, addresses(&tasks[0].networks).len()),
        ("waiting", 1)
    );
    assert_eq!(cluster.tasks("plain"), before);
}
