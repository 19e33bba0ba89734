//! Builds the message for one transaction.
//!
//! Updates that change only secret parts are sent, too: the object has a new version, and the client's next update would
//! fail without it.

use controlapi::internal::public_object;
use orchestrator::fill_in_networks;
use store_core::{Event, EventBatch, Store};
use store_objects::wire::object::Object as Kind;
use store_objects::wire::watch_message::Event as EventMessage;
use store_objects::wire::{Version, WatchActionKind, WatchMessage};
use store_objects::{Orchestration, StoreObject};

/// Returns the message for one transaction: its version and its changes, in order.
pub(super) fn message(
    store: &Store<Orchestration>,
    batch: &EventBatch<Orchestration>,
    include_old: bool,
) -> WatchMessage {
    let public = |stored| {
        let stored = StoreObject::of(stored).expect("the store has only these tables");
        let mut object = public_object(&stored);
        if let Some(Kind::Node(node)) = &mut object.object {
            fill_in_networks(&store.partial_view(), [node]);
        }
        object
    };
    let events = batch.iter().map(|event| EventMessage {
        action: action(event).into(),
        object: Some(public(event.object())),
        old_object: event.old().filter(|_| include_old).map(public),
    });
    WatchMessage {
        events: events.collect(),
        version: Some(Version {
            index: batch.version().get(),
        }),
    }
}

/// Returns the kind of change.
pub(super) const fn action(event: &Event) -> WatchActionKind {
    match event {
        Event::Created(_) => WatchActionKind::WatchActionCreate,
        Event::Updated { .. } => WatchActionKind::WatchActionUpdate,
        Event::Deleted(_) => WatchActionKind::WatchActionRemove,
    }
}
