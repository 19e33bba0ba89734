//! Queries and rules of services, volumes, extensions and resources.

use std::assert_matches;

use crate::support::*;
use store_core::{CreateError, DeleteError, Read as _, RuleError, UpdateError};
use store_objects::wire::{
    ConfigReference, ContainerSpec, Driver, Extension, GenericRuntimeSpec, IpamConfig, IpamOptions,
    Network, NetworkAttachmentConfig, Resource, SecretReference, Service, ServiceSpec, Shared,
    TaskSpec, Volume, task_spec::Runtime,
};
use store_objects::{Id, KINDS, RuleViolation, Subnet, network, resource, service, volume};

#[track_caller]
fn violation(error: &RuleError) -> &RuleViolation {
    error.downcast_ref().unwrap()
}

#[test]
fn networks_are_found_by_overlapping_subnets() {
    let store = store();
    let network = |id: &str, wanted: &[&str], allocated: &[&str]| {
        let ipam = |subnets: &[&str]| IpamOptions {
            configs: subnets
                .iter()
                .map(|subnet| IpamConfig {
                    subnet: (*subnet).to_owned(),
                    ..Default::default()
                })
                .collect(),
            ..Default::default()
        };
        let mut network = Network::sample(id, id);
        network.spec.get_or_insert_default().ipam = Some(ipam(wanted));
        network.ipam = Some(ipam(allocated));
        network
    };
    create(
        &store,
        [
            network("a", &["10.1.0.0/16", "none"], &[]),
            network("b", &[], &["10.1.2.0/24", "fd00::/8"]),
            network("c", &["0.0.0.0/0"], &[]),
        ],
    );
    let subnet = |text| Subnet::parse(text).unwrap();
    let inside = |text| ids(&store, network::BY_SUBNET.prefix(&subnet(text)));
    assert_eq!(inside("10.0.0.0/8"), ["a", "b"]);
    assert_eq!(inside("10.1.2.0/24"), ["b"]);
    assert_eq!(inside("10.1.2.0/25"), [""; 0]);
    assert_eq!(inside("::/0"), ["b"]);
    let around = |text| {
        let view = store.view();
        let mut found = view.find_longest_prefix(&network::BY_SUBNET, &subnet(text));
        found.next().map(|network| network.id.clone())
    };
    assert_eq!(around("10.1.2.3/32").as_deref(), Some("b"));
    assert_eq!(around("10.1.3.0/24").as_deref(), Some("a"));
    assert_eq!(around("11.0.0.0/8").as_deref(), Some("c"));
    assert_eq!(around("fe00::/8"), None);
}

#[test]
fn services_are_found_by_what_their_spec_uses() {
    let store = store();
    let target = |id: &str| NetworkAttachmentConfig {
        target: id.to_owned(),
        ..Default::default()
    };
    let service = |id: &str, runtime: Option<Runtime>, task: &[&str], own: &[&str]| {
        let mut service = Service::sample(id, id);
        let spec = service.spec.as_mut().unwrap();
        spec.networks = own.iter().copied().map(target).collect();
        spec.task = Some(Shared::new(TaskSpec {
            runtime,
            networks: task.iter().copied().map(target).collect(),
            ..Default::default()
        }));
        service
    };
    let container = ContainerSpec {
        secrets: vec![SecretReference {
            secret_id: "s1".to_owned(),
            ..Default::default()
        }],
        configs: vec![ConfigReference {
            config_id: "c1".to_owned(),
            ..Default::default()
        }],
        ..Default::default()
    };
    let generic = GenericRuntimeSpec {
        kind: "Job".to_owned(),
        payload: None,
    };
    let mut changed = service("d", None, &[], &[]);
    changed.previous_spec = service("d", None, &["n1"], &[]).spec;
    create(
        &store,
        [
            service(
                "a",
                Some(Runtime::Container(container)),
                &["n1", "n2"],
                &["n3"],
            ),
            service("b", Some(Runtime::Generic(generic)), &[], &["n2", "n3"]),
            Service {
                spec: Some(ServiceSpec::default().into()),
                ..Service::sample("c", "")
            },
            changed,
        ],
    );
    let by_network = |id: &str| ids(&store, service::BY_NETWORK.eq(Id::new(id)));
    assert_eq!(by_network("n1"), ["a"], "the previous spec is not indexed");
    assert_eq!(by_network("n2"), ["a", "b"]);
    assert_eq!(
        by_network("n3"),
        ["b"],
        "the service's own list counts only without the tasks'"
    );
    let by_runtime = |runtime: &str| ids(&store, service::BY_RUNTIME.eq(runtime));
    assert_eq!(by_runtime("container"), ["a"]);
    assert_eq!(by_runtime("job"), ["b"]);
    assert_eq!(by_runtime(""), Vec::<String>::new());
    assert_eq!(ids(&store, service::BY_SECRET.eq(Id::new("s1"))), ["a"]);
    assert_eq!(ids(&store, service::BY_CONFIG.eq(Id::new("c1"))), ["a"]);
}

#[test]
fn unions_of_service_prefixes() {
    let store = populated();
    let both = service::BY_NAME
        .prefix("NAME1")
        .or(service::BY_NAME.prefix("name3"));
    assert_eq!(ids(&store, both), ["id1", "id3"]);
    let one = service::BY_NAME
        .prefix("name2")
        .or(service::BY_NAME.prefix("absent"));
    assert_eq!(ids(&store, one), ["id2"]);
    assert_eq!(ids(&store, service::BY_ID.prefix("id")).len(), 3);
}

#[test]
fn volumes_are_found_by_group_and_driver() {
    let store = store();
    let volume = |id: &str, group: &str, driver: &str| {
        let mut volume = Volume::sample(id, id);
        let spec = volume.spec.as_mut().unwrap();
        spec.group = group.to_owned();
        spec.driver = Some(Driver {
            name: driver.to_owned(),
            ..Default::default()
        });
        volume
    };
    create(
        &store,
        [
            volume("a", "g", "d"),
            volume("b", "", "D"),
            volume("c", "g", ""),
        ],
    );
    let by_group = |group: &str| ids(&store, volume::BY_GROUP.eq(group));
    assert_eq!(by_group("g"), ["a", "c"]);
    assert_eq!(by_group(""), ["b"]);
    let by_driver = |driver: &str| ids(&store, volume::BY_DRIVER.eq(driver));
    assert_eq!(by_driver("d"), ["a"]);
    assert_eq!(by_driver("D"), ["b"]);
    assert_eq!(by_driver(""), ["c"]);
}

#[test]
fn a_volume_needs_a_driver() {
    let store = store();
    create(
        &store,
        [
            Volume::sample("id1", "name1"),
            Volume::sample("id2", "name2"),
        ],
    );
    let without = |id: &str, name: &str| {
        let mut volume = Volume::sample(id, name);
        volume.spec.as_mut().unwrap().driver = None;
        volume
    };
    let error = refusal(&store, &without("id3", "name3"));
    assert_eq!(
        error.to_string(),
        "missing value for index 'driver'; volume id3 names no driver"
    );
    let CreateError::Rule(rule) = &error else {
        panic!("{error:?}")
    };
    assert_eq!(
        violation(rule),
        &RuleViolation::DriverMissing {
            volume: "id3".to_owned()
        }
    );
    // All other errors come first.
    assert_matches!(
        refusal(&store, &without("id3", "NAME1")),
        CreateError::Conflict { .. }
    );
    assert_matches!(
        refusal(&store, &without("id1", "free")),
        CreateError::Exists { .. }
    );

    let drop_driver = |volume: &mut Volume| volume.spec.as_mut().unwrap().driver = None;
    let error = change(&store, "id1", drop_driver).unwrap_err();
    assert_matches!(error, UpdateError::Rule(_));
    let error = change(&store, "id1", |volume| *volume = without("id1", "name2")).unwrap_err();
    assert_matches!(error, UpdateError::Conflict { .. });
    let error = rejection(
        store
            .update(|tx| tx.update(without("absent", "free")))
            .unwrap_err(),
    );
    assert_matches!(error, UpdateError::NotFound { .. });
    store
        .update(|tx| tx.delete::<Volume>(Id::new("id1")))
        .unwrap();
}

#[test]
fn an_extension_cannot_have_the_name_of_a_table() {
    let store = store();
    for table in KINDS {
        let error = refusal(&store, &Extension::sample("id", table));
        assert_eq!(
            error.to_string(),
            format!("name conflicts with an existing object; {table} is the name of a table")
        );
    }
    create(&store, [Extension::sample("id", "Task")]);
    // With a taken id, the error is the same; so it is with a taken name.
    let error = refusal(&store, &Extension::sample("id", "task"));
    assert!(
        error
            .to_string()
            .starts_with("name conflicts with an existing object; "),
        "{error}"
    );
}

#[test]
fn an_extension_cannot_be_updated() {
    let store = store();
    create(&store, [Extension::sample("id1", "name1")]);
    for id in ["id1", "absent"] {
        let error = rejection(
            store
                .update(|tx| tx.update(Extension::sample(id, "x")))
                .unwrap_err(),
        );
        assert!(
            error.to_string().starts_with("extensions are immutable; "),
            "{error}"
        );
        let UpdateError::Rule(rule) = &error else {
            panic!("{error:?}")
        };
        assert_eq!(
            violation(rule),
            &RuleViolation::ExtensionImmutable {
                extension: id.to_owned()
            }
        );
    }
}

#[test]
fn an_extension_with_resources_cannot_be_deleted() {
    let store = store();
    create(
        &store,
        [
            Extension::sample("e", "kind"),
            Extension::sample("f", "other"),
        ],
    );
    create(&store, [Resource::sample("r", "name")]);
    let delete = |id: &str| {
        store
            .update(|tx| tx.delete::<Extension>(Id::new(id)).map(drop))
            .map(drop)
            .map_err(rejection)
    };
    assert_matches!(delete("absent").unwrap_err(), DeleteError::NotFound { .. });
    let error = delete("e").unwrap_err();
    assert_eq!(
        error.to_string(),
        "cannot delete extension because objects of this type exist in the data store; resource r is of kind kind"
    );
    delete("f").unwrap();
    store
        .update(|tx| tx.delete::<Resource>(Id::new("r")))
        .unwrap();
    delete("e").unwrap();
}

#[test]
fn the_kind_of_a_resource_must_be_registered() {
    let store = store();
    let error = refusal(&store, &Resource::sample("r", "name"));
    assert_eq!(
        error.to_string(),
        "object kind is unregistered; resource r is of kind \"kind\", which no extension is named"
    );
    create(
        &store,
        [
            Extension::sample("e", "Kind"),
            Extension::sample("f", "other"),
        ],
    );
    create(&store, [Resource::sample("r", "name")]);
    // The kind is checked before the name.
    let stranger = Resource {
        kind: "absent".to_owned(),
        ..Resource::sample("r", "name")
    };
    assert_matches!(refusal(&store, &stranger), CreateError::Rule(_));
    let error = rejection(store.update(|tx| tx.update(stranger.clone())).unwrap_err());
    assert_matches!(error, UpdateError::Rule(_));
    // The kind can change. Queries for it are case-sensitive.
    change::<Resource>(&store, "r", |resource| resource.kind = "OTHER".to_owned()).unwrap();
    assert_eq!(ids(&store, resource::BY_KIND.eq("OTHER")), ["r"]);
    assert_eq!(
        ids(&store, resource::BY_KIND.eq("other")),
        Vec::<String>::new()
    );
    assert_eq!(
        ids(&store, resource::BY_KIND.eq("kind")),
        Vec::<String>::new()
    );
}

#[test]
fn names_of_resources_are_unique_across_kinds() {
    let store = store();
    create(
        &store,
        [
            Extension::sample("e", "kind"),
            Extension::sample("f", "other"),
        ],
    );
    create(&store, [Resource::sample("r", "name")]);
    let other = Resource {
        kind: "other".to_owned(),
        ..Resource::sample("s", "NAME")
    };
    assert_matches!(refusal(&store, &other), CreateError::Conflict { .. });
    // In SwarmKit, an update can take the name of another resource, which then cannot be found by name.
    create(&store, [Resource::sample("s", "free")]);
    let error = change::<Resource>(&store, "s", |resource| {
        resource.rename("name");
    });
    assert_matches!(error.unwrap_err(), UpdateError::Conflict { .. });
}
