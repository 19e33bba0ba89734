//! Decoded tasks share equal parts, and equal the tasks that prost decodes.

use crate::support::*;
use proptest::prelude::*;
use prost::Message as _;
use store_core::Encoding;
use store_core::{Event, Object, Schema};
use store_objects::wire::{
    Certificate, ContainerSpec, Network, NetworkAttachment, Node, Service, ServiceSpec, Shared,
    Task, TaskSpec, task_spec::Runtime,
};
use store_objects::{Orchestration, StoreObject};

fn task(id: &str, image: &str) -> Task {
    let container = ContainerSpec {
        image: image.to_owned(),
        ..ContainerSpec::default()
    };
    let spec = TaskSpec {
        runtime: Some(Runtime::Container(container)),
        ..TaskSpec::default()
    };
    let attachment = NetworkAttachment {
        network: Some(Network::sample("n", image).into()),
        ..NetworkAttachment::default()
    };
    Task {
        spec: Some(spec.into()),
        service_annotations: Some(annotations(image).into()),
        networks: vec![attachment],
        ..Task::sample(id, id)
    }
}

fn same<M>(a: Option<&Shared<M>>, b: Option<&Shared<M>>) -> bool {
    Shared::is_same(a.unwrap(), b.unwrap())
}

fn share(a: &Task, b: &Task) -> bool {
    let network = |task: &Task| task.networks[0].network.clone();
    let shared = [
        same(a.spec.as_ref(), b.spec.as_ref()),
        same(
            a.service_annotations.as_ref(),
            b.service_annotations.as_ref(),
        ),
        same(network(a).as_ref(), network(b).as_ref()),
    ];
    assert!(shared.iter().all(|same| *same == shared[0]), "{shared:?}");
    shared[0]
}

#[test]
fn tasks_from_the_log_share_what_is_equal() {
    let tasks = [task("a", "web"), task("b", "web"), task("c", "db")];
    let events = tasks
        .clone()
        .map(|task| Event::Created(StoreObject::Task(task.into()).into()));
    let mut log = Vec::new();
    Orchestration::def().encode_changes(&events, &mut log);
    let read: Vec<_> = Orchestration::def()
        .decode_changes(&log)
        .unwrap()
        .iter()
        .map(|event| Task::clone(event.object().of::<Task>().unwrap()))
        .collect();
    assert_eq!(read, tasks);
    assert!(share(&read[0], &read[1]));
    assert!(!share(&read[0], &read[2]));
}

#[test]
fn tasks_from_a_checkpoint_share_what_is_equal() {
    let store = store();
    create(
        &store,
        [task("a", "web"), task("b", "web"), task("c", "db")],
    );
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    let restored = crate::support::store();
    restored.restore(saved.as_slice()).unwrap();
    let [a, b, c] = ["a", "b", "c"].map(|id| get::<Task>(&restored, id).unwrap());
    assert!(share(&a, &b));
    assert!(!share(&a, &c));
    assert_eq!(restored.view().digest(), store.view().digest());
}

/// Changing a task changes no other task with the same spec.
#[test]
fn changing_a_task_changes_no_other() {
    let store = store();
    let first = task("a", "web");
    let second = Task {
        id: "b".to_owned(),
        ..first.clone()
    };
    assert!(share(&first, &second));
    create(&store, [first, second]);
    change::<Task>(&store, "a", |task| {
        task.spec.as_mut().unwrap().force_update = 7;
    })
    .unwrap();
    let [a, b] = ["a", "b"].map(|id| get::<Task>(&store, id).unwrap().spec.unwrap());
    assert_eq!((a.force_update, b.force_update), (7, 0));
}

/// A heartbeat changes only a small part of a node, and copies only that.
#[test]
fn an_update_copies_neither_description_nor_certificate_of_a_node() {
    let store = store();
    let node = Node {
        certificate: Some(Certificate::default().into()),
        ..Node::sample("a", "ant")
    };
    create(&store, [node]);
    let before = get::<Node>(&store, "a").unwrap();
    change::<Node>(&store, "a", |node| node.role = 1).unwrap();
    let after = get::<Node>(&store, "a").unwrap();
    assert!(same(
        before.description.as_ref(),
        after.description.as_ref()
    ));
    assert!(same(
        before.certificate.as_ref(),
        after.certificate.as_ref()
    ));
    assert!(size_of::<Node>() <= 400);
}

/// Replacing the spec keeps the old one as the previous spec, without copying either.
#[test]
fn an_update_moves_the_spec_of_a_service_to_the_previous_one() {
    let store = store();
    create(&store, [Service::sample("a", "web")]);
    let before = get::<Service>(&store, "a").unwrap();
    change::<Service>(&store, "a", |service| {
        let spec = ServiceSpec::clone(service.spec.as_ref().unwrap());
        service.previous_spec = service.spec.replace(spec.into());
    })
    .unwrap();
    let after = get::<Service>(&store, "a").unwrap();
    assert!(same(before.spec.as_ref(), after.previous_spec.as_ref()));
    assert!(size_of::<Service>() <= 344);
}

/// Tasks that an orchestrator creates share the service's own spec.
#[test]
fn tasks_created_from_a_service_share_its_spec() {
    let mut service = Service::sample("a", "web");
    service.spec.as_mut().unwrap().task = task("", "web").spec;
    let made = ["b", "c"].map(|id| Task {
        id: id.to_owned(),
        spec: service.spec.as_ref().unwrap().task.clone(),
        ..Task::default()
    });
    let store = store();
    create(&store, [service]);
    create(&store, made);
    let spec = get::<Service>(&store, "a").unwrap().spec.unwrap();
    for id in ["b", "c"] {
        let task = get::<Task>(&store, id).unwrap();
        assert!(same(task.spec.as_ref(), spec.task.as_ref()));
    }
}

#[test]
fn golden_tasks_decode_like_with_prost() {
    let path = format!("{}/tests/golden/task.bin", env!("CARGO_MANIFEST_DIR"));
    let bytes = std::fs::read(path).unwrap();
    for _ in 0..2 {
        let task = <Task as Encoding>::decode(&bytes).unwrap();
        assert_eq!(task, <Task as prost::Message>::decode(&*bytes).unwrap());
    }
}

proptest! {
    /// Even for damaged bytes and repeated fields: both decoders return the same task, or both fail.
    #[test]
    fn any_bytes_decode_like_with_prost(
        images in prop::collection::vec("[ab]{0,3}", 1..4),
        cut in any::<prop::sample::Index>(),
        flip in prop::option::of((any::<prop::sample::Index>(), 1..=255_u8)),
    ) {
        let mut bytes: Vec<u8> = images.iter().flat_map(|image| task("id", image).encode_to_vec()).collect();
        if let Some((at, bits)) = flip {
            let at = at.index(bytes.len());
            bytes[at] ^= bits;
            bytes.truncate(at + cut.index(bytes.len() - at) + 1);
        }
        let ours = <Task as Encoding>::decode(&bytes).ok();
        let theirs = <Task as prost::Message>::decode(&*bytes).ok();
        prop_assert_eq!(ours, theirs);
    }
}
