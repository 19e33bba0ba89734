//! The behaviour of SwarmKit's watch service, from its tests and its code, checked without a socket.
//!
//! From its tests:
//!
//! | SwarmKit | here |
//! |---|---|
//! | the first message is empty | same |
//! | creating a node sends an event with its id | same |
//! | an event is sent if it matches one of several entries, otherwise not | same |
//! | only actions in the mask are sent; a removal contains the object | same |
//! | an update contains the old object on request | same |
//! | a watch can resume from the version in an object's meta | same; here this is the version of the transaction itself, so the watch resumes *after* that object |
//!
//! From its code:
//!
//! | SwarmKit | here |
//! |---|---|
//! | a message contains the matching changes of one transaction, in order; no matching change, no message | same |
//! | a batch sends one message per transaction, without version | same, with version |
//! | each kind has its own name and field | same |
//! | only updates have an old object | same |
//! | a watch without entries starts, but receives no events, even if it resumes | same |
//! | a watch that starts after the server has stopped receives the first message and is cancelled | same, but it ends with `Unavailable` and the version to resume from |

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use controlapi_rpc::watch_server::Watch;
use proposer::Loopback;
use stated::{ShutdownTrigger, WatchService, shutdown};
use store_core::{Read, Store};
use store_objects::wire::object::Object as Kind;
use store_objects::wire::select_by::By;
use store_objects::wire::watch_message::Event as EventMessage;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{
    Annotations, Cluster, Config, Driver, Extension, IndexEntry, Network, Node, NodeDescription,
    NodeRole, NodeSpec, Resource, Secret, SelectBy, SelectByCustom, Service as WireService, Shared,
    Task, Version, Volume, VolumeSpec, WatchActionKind, WatchMessage, WatchRequest,
};
use store_objects::{Id, KINDS, Orchestration, for_kinds};
use tokio_stream::StreamExt as _;
use tonic::{Code, Request, Status};
use tonic_types::StatusExt as _;

const CREATE: i32 = 1;
const UPDATE: i32 = 2;
const REMOVE: i32 = 4;

struct Service {
    store: Store<Orchestration>,
    watches: WatchService,
    shutdown: ShutdownTrigger,
}

type IsOfKind = fn(&Kind) -> bool;
type Messages = <WatchService as Watch>::WatchStream;

impl Service {
    fn new() -> Self {
        let store = Store::new(Loopback::new()).unwrap();
        let (sender, shutdown) = shutdown();
        Self {
            watches: WatchService::new(store.clone(), shutdown),
            store,
            shutdown: sender,
        }
    }

    /// Starts a watch, and receives its first message.
    async fn watch(&self, request: WatchRequest) -> Messages {
        let response = self.watches.watch(Request::new(request)).await.unwrap();
        let mut messages = response.into_inner();
        assert_eq!(next(&mut messages).await, WatchMessage::default());
        messages
    }

    fn create(&self, node: &Node) {
        self.store.update(|tx| tx.create(node.clone())).unwrap();
    }

    fn stored(&self, id: &str) -> Node {
        let id = Id::new(id);
        (**self.store.view().get::<Node>(id).unwrap()).clone()
    }

    fn remove(&self, id: &str) {
        let id = Id::new(id);
        self.store.update(|tx| tx.delete::<Node>(id)).unwrap();
    }
}

async fn next(messages: &mut Messages) -> WatchMessage {
    let message = tokio::time::timeout(stated_testing::PATIENCE, messages.next());
    let message = message.await.expect("a message comes");
    message.expect("the stream goes on").unwrap()
}

/// Asserts that there is no message. Committed changes with matching events would already be in the stream's buffer.
async fn nothing(messages: &mut Messages) {
    let mut next = pin!(messages.next());
    let polled = poll_fn(|context| Poll::Ready(next.as_mut().poll(context))).await;
    assert!(polled.is_pending());
}

/// Returns the status that ends a stream.
async fn end(messages: &mut Messages) -> Status {
    let status = messages.next().await.expect("it ends with a status");
    assert!(messages.next().await.is_none());
    status.expect_err("it ends")
}

fn entry(action: i32, filters: Vec<By>) -> WatchEntry {
    let filters = filters.into_iter().map(|by| SelectBy { by: Some(by) });
    WatchEntry {
        kind: "node".to_owned(),
        action,
        filters: filters.collect(),
    }
}

fn request(entries: Vec<WatchEntry>) -> WatchRequest {
    WatchRequest {
        entries,
        ..WatchRequest::default()
    }
}

fn node(id: &str, hostname: Option<&str>, role: NodeRole, indexed: bool) -> Node {
    let indices = if indexed {
        vec![IndexEntry {
            key: "myindex".to_owned(),
            val: "myval".to_owned(),
        }]
    } else {
        Vec::new()
    };
    Node {
        id: id.to_owned(),
        description: hostname.map(|hostname| {
            Shared::new(NodeDescription {
                hostname: hostname.to_owned(),
                ..NodeDescription::default()
            })
        }),
        spec: Some(NodeSpec {
            annotations: Some(Annotations {
                indices,
                ..Annotations::default()
            }),
            ..NodeSpec::default()
        }),
        role: role as i32,
        ..Node::default()
    }
}

fn worker(id: &str) -> Node {
    node(id, None, NodeRole::Worker, false)
}

/// Returns the only event of a message.
fn only(message: &WatchMessage) -> (WatchActionKind, Node, Option<Node>) {
    let [event] = &message.events[..] else {
        panic!("{message:?}")
    };
    parts(event)
}

/// Returns the action of an event, its node, and the old node.
fn parts(event: &EventMessage) -> (WatchActionKind, Node, Option<Node>) {
    let node = |object: &store_objects::wire::Object| match object.object.clone() {
        Some(Kind::Node(node)) => node,
        other => panic!("{other:?}"),
    };
    let object = event.object.as_ref().expect("every event has its object");
    let action = WatchActionKind::try_from(event.action).unwrap();
    (action, node(object), event.old_object.as_ref().map(node))
}

#[tokio::test]
async fn the_first_message_is_empty_then_a_created_node_arrives() {
    let service = Service::new();
    let mut messages = service.watch(request(vec![entry(CREATE, vec![])])).await;
    service.create(&worker("id1"));
    let (action, node, _) = only(&next(&mut messages).await);
    assert_eq!(action, WatchActionKind::WatchActionCreate);
    assert_eq!(node.id, "id1");
}

#[tokio::test]
async fn an_event_must_match_one_of_the_entries() {
    let service = Service::new();
    let custom = SelectByCustom {
        kind: "node".to_owned(),
        index: "myindex".to_owned(),
        value: "myval".to_owned(),
    };
    let entries = vec![
        entry(
            CREATE,
            vec![By::NamePrefix("east".to_owned()), By::Custom(custom)],
        ),
        entry(CREATE, vec![By::Role(NodeRole::Manager as i32)]),
    ];
    let mut messages = service.watch(request(entries)).await;
    service.create(&node("manager", None, NodeRole::Manager, false));
    assert_eq!(only(&next(&mut messages).await).1.id, "manager");
    service.create(&worker("plain"));
    service.create(&node("no-host", None, NodeRole::Worker, true));
    service.create(&node("west", Some("west-40"), NodeRole::Worker, true));
    nothing(&mut messages).await;
    service.create(&node("east", Some("east-95"), NodeRole::Worker, true));
    assert_eq!(only(&next(&mut messages).await).1.id, "east");
}

#[tokio::test]
async fn the_mask_selects_actions_and_a_removal_contains_the_object() {
    let service = Service::new();
    let entries = vec![entry(CREATE | REMOVE, vec![])];
    let mut messages = service.watch(request(entries)).await;
    service.create(&worker("id1"));
    let created = only(&next(&mut messages).await);
    assert_eq!(created.0, WatchActionKind::WatchActionCreate);
    let mut changed = service.stored("id1");
    changed.role = NodeRole::Manager as i32;
    service
        .store
        .update(|tx| tx.update(changed.clone()))
        .unwrap();
    nothing(&mut messages).await;
    service.remove("id1");
    let (action, node, _) = only(&next(&mut messages).await);
    assert_eq!(action, WatchActionKind::WatchActionRemove);
    assert_eq!((&node.id[..], node.role), ("id1", changed.role));
}

#[tokio::test]
async fn an_update_contains_the_old_object_on_request() {
    let service = Service::new();
    service.create(&node("id1", None, NodeRole::Manager, false));
    let mut messages = service
        .watch(WatchRequest {
            include_old_object: true,
            ..request(vec![entry(UPDATE, vec![])])
        })
        .await;
    let mut changed = service.stored("id1");
    changed.role = NodeRole::Worker as i32;
    service
        .store
        .update(|tx| tx.update(changed.clone()))
        .unwrap();
    let (action, new, old) = only(&next(&mut messages).await);
    assert_eq!(action, WatchActionKind::WatchActionUpdate);
    assert_eq!(new.role, NodeRole::Worker as i32);
    assert_eq!(old.unwrap().role, NodeRole::Manager as i32);
}

#[tokio::test]
async fn a_resumed_watch_continues_with_live_events() {
    let service = Service::new();
    for id in ["id1", "id2"] {
        service.create(&worker(id));
    }
    let version_of = |id: &str| service.stored(id).meta.unwrap().version.unwrap().index;
    let index = version_of("id2") - 1;
    let mut messages = service
        .watch(WatchRequest {
            resume_from: Some(Version { index }),
            ..request(vec![entry(CREATE, vec![])])
        })
        .await;
    for id in ["id2", "id3"] {
        if id == "id3" {
            service.create(&worker(id));
        }
        let message = next(&mut messages).await;
        assert_eq!(message.version.unwrap().index, version_of(id));
        assert_eq!(only(&message).1.id, id);
    }
    nothing(&mut messages).await;
}

#[tokio::test]
async fn a_message_contains_the_changes_of_one_transaction_in_order() {
    let service = Service::new();
    for id in ["a", "b", "c"] {
        service.create(&worker(id));
    }
    let mut messages = service
        .watch(WatchRequest {
            include_old_object: true,
            ..request(vec![
                entry(CREATE | REMOVE, vec![]),
                entry(UPDATE, vec![By::Role(NodeRole::Manager as i32)]),
            ])
        })
        .await;
    let b = Node {
        role: NodeRole::Manager as i32,
        ..service.stored("b")
    };
    let c = service.stored("c");
    let made = service.store.update(|tx| {
        tx.delete::<Node>(Id::new("a")).unwrap();
        tx.update(c.clone()).unwrap();
        tx.update(b.clone()).unwrap();
        tx.create(worker("d"))
    });
    let message = next(&mut messages).await;
    let seen: Vec<_> = message.events.iter().map(parts).collect();
    assert_eq!(
        seen.iter()
            .map(|(action, node, old)| (*action, &node.id[..], old.is_some()))
            .collect::<Vec<_>>(),
        [
            (WatchActionKind::WatchActionRemove, "a", false),
            (WatchActionKind::WatchActionUpdate, "b", true),
            (WatchActionKind::WatchActionCreate, "d", false),
        ]
    );
    let version = made.unwrap().version.get();
    assert_eq!(message.version.unwrap().index, version);
    let again = service.stored("c");
    service.store.update(|tx| tx.update(again.clone())).unwrap();
    nothing(&mut messages).await;
}

#[tokio::test]
async fn a_batch_sends_one_message_per_transaction_with_its_version() {
    let service = Service::new();
    let mut messages = service.watch(request(vec![entry(CREATE, vec![])])).await;
    let report = service.store.batch(|batch| {
        (0..201).try_for_each(|number| {
            batch.step(|tx| tx.create(worker(&format!("{number:03}"))).map(drop))
        })
    });
    report.unwrap();
    for (version, events) in [(1, 200), (2, 1)] {
        let message = next(&mut messages).await;
        assert_eq!(message.version, Some(Version { index: version }));
        assert_eq!(message.events.len(), events);
    }
    nothing(&mut messages).await;
}

#[tokio::test]
async fn each_kind_has_its_name_and_field() {
    let service = Service::new();
    macro_rules! kinds {
        ($($kind:ident $name:ident $details:tt)+) => {
            [$((stringify!($name), |object| matches!(object, Kind::$kind(_)))),+]
        };
    }
    let kinds: [(&str, IsOfKind); KINDS.len()] = for_kinds!(kinds);
    // Resources are watched by their own kinds.
    let kinds = kinds.map(|(kind, is)| (if kind == "resource" { "backup" } else { kind }, is));
    let mut watches = Vec::new();
    for (kind, is_of_kind) in kinds {
        for by in [None, Some(By::Id("x".to_owned()))] {
            let of_kind = WatchEntry {
                kind: kind.to_owned(),
                ..entry(CREATE, by.into_iter().collect())
            };
            let messages = service.watch(request(vec![of_kind])).await;
            watches.push((kind, is_of_kind, messages));
        }
    }
    let id = || "x".to_owned();
    macro_rules! object {
        ($kind:ident $(, $field:ident: $value:expr)*) => {
            $kind { id: id(), $($field: $value,)* ..$kind::default() }
        };
    }
    let annotations = Some(Annotations {
        name: "backup".to_owned(),
        ..Annotations::default()
    });
    let spec = Some(VolumeSpec {
        driver: Some(Driver {
            name: "csi".to_owned(),
            ..Driver::default()
        }),
        ..VolumeSpec::default()
    });
    let made = service.store.update(|tx| {
        tx.create(object!(Node))?;
        tx.create(object!(WireService))?;
        tx.create(object!(Network))?;
        tx.create(object!(Task))?;
        tx.create(object!(Cluster))?;
        tx.create(object!(Secret))?;
        tx.create(object!(Extension, annotations: annotations.clone()))?;
        tx.create(object!(Resource, kind: "backup".to_owned()))?;
        tx.create(object!(Config))?;
        tx.create(object!(Volume, spec: spec.clone())).map(drop)
    });
    made.unwrap();
    for (kind, is_of_kind, messages) in &mut watches {
        let message = next(messages).await;
        let [event] = &message.events[..] else {
            panic!("{kind}: {message:?}")
        };
        let object = event.object.clone().unwrap().object.unwrap();
        assert!(is_of_kind(&object), "{kind}: {object:?}");
    }
}

#[tokio::test]
async fn a_watch_without_entries_receives_nothing_even_if_it_resumes() {
    let service = Service::new();
    service.create(&worker("id1"));
    let resumed = WatchRequest {
        resume_from: Some(Version { index: 0 }),
        ..WatchRequest::default()
    };
    for request in [WatchRequest::default(), resumed] {
        let mut messages = service.watch(request).await;
        let id = format!("id{}", service.store.view().version().get() + 1);
        service.create(&worker(&id));
        nothing(&mut messages).await;
    }
}

#[tokio::test]
async fn version_0_is_before_all_changes() {
    let service = Service::new();
    service.create(&worker("id1"));
    let mut messages = service
        .watch(WatchRequest {
            resume_from: Some(Version { index: 0 }),
            ..request(vec![entry(CREATE, vec![])])
        })
        .await;
    assert_eq!(only(&next(&mut messages).await).1.id, "id1");
}

/// The version at the end includes changes that did not match. Otherwise, a quiet watch might have to list again although it
/// missed nothing.
#[tokio::test]
async fn the_end_of_a_watch_tells_the_version_to_resume_from() {
    let service = Service::new();
    let mut quiet = service.watch(request(vec![entry(REMOVE, vec![])])).await;
    let mut behind = service.watch(request(vec![entry(CREATE, vec![])])).await;
    for id in ["id1", "id2", "id3"] {
        service.create(&worker(id));
    }
    assert_eq!(only(&next(&mut behind).await).1.id, "id1");
    service.shutdown.begin();
    let mut late = service.watch(request(vec![entry(CREATE, vec![])])).await;
    for (messages, expected) in [(&mut quiet, "3"), (&mut behind, "1"), (&mut late, "3")] {
        let status = end(messages).await;
        assert_eq!(status.code(), Code::Unavailable);
        let info = status.get_details_error_info().unwrap();
        assert_eq!(info.reason, "SHUTTING_DOWN");
        assert_eq!(info.metadata["resume_from"], expected);
    }
}
