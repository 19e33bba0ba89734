//! The cost of waiting: ten times as many objects may take twelve times as many steps.

use std::time::SystemTime;

use proposer::Loopback;
use store_core::{Kind, Object, Query, Read as _, Store, Subscription, Watch};
use store_objects::wire::{
    Annotations, Cluster, EndpointSpec, IpamConfig, IpamOptions, Network, NetworkAttachmentConfig,
    NetworkSpec, PortConfig, Service, ServiceSpec, Shared, Task, TaskSpec,
};
use store_objects::{Id, Orchestration};

use super::Allocator;
use crate::work::STEPS;
use crate::{ControlLoop as _, Plan, commit};

/// A store with only the allocator, which works after each change.
struct Setup {
    store: Store<Orchestration>,
    events: Subscription<Orchestration>,
    allocator: Allocator,
}

impl Setup {
    fn create<O: Kind<Orchestration> + Clone>(&mut self, object: &O) {
        self.store.update(|tx| tx.create(object.clone())).unwrap();
        self.settle();
    }

    fn delete<O: Kind<Orchestration> + Object<Key = Id<O>>>(&mut self, id: &str) {
        self.store.update(|tx| tx.delete::<O>(Id::new(id))).unwrap();
        self.settle();
    }

    fn settle(&mut self) {
        while let Ok(batch) = self.events.try_recv() {
            batch.iter().for_each(|event| self.allocator.observe(event));
            let mut plan = Plan::new(SystemTime::UNIX_EPOCH);
            self.allocator.plan(&self.store.view(), &mut plan);
            commit(&self.store, &plan).unwrap();
        }
    }

    /// Creates `count` objects, then deletes the allocated ones in turn. Each deletion must let another object proceed.
    fn queue<O: Kind<Orchestration> + Object<Key = Id<O>> + Clone>(
        &mut self,
        count: usize,
        new: impl Fn(String) -> O,
        is_allocated: impl Fn(&O) -> bool,
    ) {
        (0..count).for_each(|number| self.create(&new(format!("{number:04}"))));
        let view = self.store.view();
        assert!(!view.find(Query::<O>::all()).all(|it| is_allocated(it)));
        for _ in 0..count {
            let view = self.store.view();
            let done = view.find(Query::<O>::all()).find(|it| is_allocated(it));
            self.delete::<O>(done.expect("one is allocated").key().as_str());
        }
    }
}

#[track_caller]
fn assert_linear(work: impl Fn(&mut Setup, usize)) {
    let [few, many] = [16, 160].map(|count| {
        let store = Store::new(Loopback::new()).unwrap();
        let mut setup = Setup {
            events: store.watch(Watch::everything()),
            store,
            allocator: Allocator::default(),
        };
        STEPS.set(0);
        work(&mut setup, count);
        STEPS.get()
    });
    assert!(many <= 12 * few, "{few} steps, then {many}");
}

fn named(name: &str) -> Annotations {
    Annotations {
        name: name.to_owned(),
        ..Annotations::default()
    }
}

fn network(id: &str, subnet: &str) -> Network {
    let config = (!subnet.is_empty()).then(|| IpamConfig {
        subnet: subnet.to_owned(),
        ..IpamConfig::default()
    });
    Network {
        id: id.to_owned(),
        spec: Some(NetworkSpec {
            annotations: Some(named(id)),
            ipam: Some(IpamOptions {
                driver: None,
                configs: config.into_iter().collect(),
            }),
            ingress: id == "ingress",
            ..NetworkSpec::default()
        }),
        ..Network::default()
    }
}

fn on_tiny() -> Shared<TaskSpec> {
    let tiny = NetworkAttachmentConfig {
        target: "tiny".to_owned(),
        ..NetworkAttachmentConfig::default()
    };
    Shared::new(TaskSpec {
        networks: vec![tiny],
        ..TaskSpec::default()
    })
}

fn service(id: String, task: Option<Shared<TaskSpec>>, ports: &[u32]) -> Service {
    let port = |port: &u32| PortConfig {
        published_port: *port,
        ..PortConfig::default()
    };
    let endpoint = EndpointSpec {
        ports: ports.iter().map(port).collect(),
        ..EndpointSpec::default()
    };
    Service {
        spec: Some(Shared::new(ServiceSpec {
            annotations: Some(named(&id)),
            task,
            endpoint: Some(endpoint),
            ..ServiceSpec::default()
        })),
        id,
        ..Service::default()
    }
}

#[test]
fn networks_wait_for_a_full_pool() {
    assert_linear(|setup, count| {
        let pools = (0..count / 2).map(|number| format!("10.0.{number}.0/24"));
        setup.create(&Cluster {
            id: "cluster".to_owned(),
            default_address_pool: pools.collect(),
            ..Cluster::default()
        });
        setup.queue(count, |id| network(&id, ""), |it| it.ipam.is_some());
    });
}

/// The search used to try each of the 65 536 parts, for each waiting network at each change.
#[test]
fn a_pool_that_one_network_covers_is_passed_at_once() {
    assert_linear(|setup, count| {
        setup.create(&network("all", "10.0.0.0/8"));
        (0..count).for_each(|number| setup.create(&network(&number.to_string(), "")));
        assert!(STEPS.get() <= 2 * count, "{}", STEPS.get());
    });
}

#[test]
fn tasks_wait_for_a_full_subnet() {
    assert_linear(|setup, count| {
        setup.create(&network("tiny", "10.1.0.0/30"));
        let task = |id| Task {
            id,
            spec: Some(on_tiny()),
            ..Task::default()
        };
        setup.queue(count, task, |task| !task.networks.is_empty());
    });
}

#[test]
fn services_wait_for_a_virtual_ip() {
    assert_linear(|setup, count| {
        setup.create(&network("tiny", "10.1.0.0/30"));
        let new = |id| service(id, Some(on_tiny()), &[]);
        setup.queue(count, new, |service| service.endpoint.is_some());
    });
}

#[test]
fn services_wait_for_a_named_or_a_dynamic_port() {
    assert_linear(|setup, count| {
        setup.create(&network("ingress", "10.0.0.0/16"));
        let all: Vec<_> = (30_000..32_768).collect();
        setup.create(&service("all".to_owned(), None, &all));
        for number in (30_000..).take(count) {
            setup.create(&service(format!("named{number}"), None, &[number]));
            setup.create(&service(format!("dynamic{number}"), None, &[0]));
        }
        setup.delete::<Service>("all");
        let view = setup.store.view();
        let mut services = view.find(Query::<Service>::all());
        assert!(services.all(|service| service.endpoint.is_some()));
    });
}
