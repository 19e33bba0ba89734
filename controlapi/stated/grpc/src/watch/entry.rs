//! The entries of a watch request: which changes a client wants to receive (SwarmKit `api/watch.proto`,
//! `manager/watchapi`).
//!
//! A change must match one of the entries, and all filters of that entry. Filters look at the object after the change; for
//! a deletion, before it. Names are compared case-sensitively. For tasks, watches compare the stored name, lists the
//! computed one; SwarmKit does the same.
//!
//! As in SwarmKit, filters that do not apply to the kind are ignored, and a kind that is not a table name is a kind of
//! resources.

mod indexed;

use std::collections::HashSet;
use std::sync::Arc;

use controlapi::Refusal;
use store_core::Watch;
use store_objects::wire::select_by::By;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{IndexEntry, Node, SelectBy, Task, WatchActionKind};
use store_objects::{Annotated as _, KINDS, Orchestration, StoreObject};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::message::action;

/// Maximum entries per watch.
pub(super) const ENTRIES_MAX: usize = 1_000;

/// Entries that every watch may have, whatever others have: one for each kind.
const ENTRIES_FREE: usize = KINDS.len();

/// Maximum entries of all watches together, not counting [`ENTRIES_FREE`] of each. If a change matches one entry of a watch, the
/// committing thread may compare it with all others while writers wait. That takes up to a microsecond each.
const ENTRIES_TOTAL_MAX: usize = 8_192;

/// Counts the entries of all watches.
#[derive(Clone, Debug)]
pub(super) struct EntryLimit(Arc<Semaphore>);

impl EntryLimit {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(ENTRIES_TOTAL_MAX)))
    }

    /// Counts the entries of a watch until the returned permit is dropped.
    ///
    /// # Errors
    /// If all watches together would have too many.
    pub(super) fn count(&self, entries: usize) -> Result<OwnedSemaphorePermit, Refusal> {
        let counted = entries.saturating_sub(ENTRIES_FREE);
        let counted = u32::try_from(counted).map_err(|_| Refusal::WatchEntriesFull)?;
        let permit = Arc::clone(&self.0).try_acquire_many_owned(counted);
        permit.map_err(|_| Refusal::WatchEntriesFull)
    }
}

/// Returns the watch for these entries.
///
/// # Errors
/// If there are too many entries; otherwise for the first invalid one. Its kind is checked first, then filters, then
/// actions.
pub(super) fn watch(entries: Vec<WatchEntry>) -> Result<Watch<Orchestration>, Refusal> {
    if entries.len() > ENTRIES_MAX {
        return Err(Refusal::WatchEntry {
            text: "too many entries",
            entry: ENTRIES_MAX,
            advice: "a watch has at most 1000; give a kind without filters, or open several watches",
        });
    }
    let watches: Result<Vec<_>, _> = entries
        .into_iter()
        .enumerate()
        .map(|(index, entry)| {
            parse(entry).map_err(|(text, advice)| Refusal::WatchEntry {
                text,
                entry: index,
                advice,
            })
        })
        .collect();
    Ok(Watch::any_of(watches?))
}

/// SwarmKit's text for an invalid entry, and what to do instead.
type Invalid = (&'static str, &'static str);

fn parse(entry: WatchEntry) -> Result<Watch<Orchestration>, Invalid> {
    let WatchEntry {
        kind,
        action: mask,
        filters,
    } = entry;
    if kind.is_empty() {
        return Err((
            "no kind of object specified",
            "kind must be given, such as `service`",
        ));
    }
    let filters = applicable(&kind, filters)?;
    let every = i32::from(WatchActionKind::WatchActionCreate)
        | i32::from(WatchActionKind::WatchActionUpdate)
        | i32::from(WatchActionKind::WatchActionRemove);
    if mask & every == 0 {
        return Err((
            "unrecognized action",
            "action must be a union of create 1, update 2, remove 4",
        ));
    }
    Ok(
        indexed::watch(kind, &filters).filter_ignoring_old(move |event| {
            i32::from(action(event)) & mask != 0
                && StoreObject::of(event.object())
                    .is_some_and(|object| filters.iter().all(|by| holds(by, &object)))
        }),
    )
}

/// The property that a filter checks. An entry can have only one filter per property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Property {
    Id,
    Name,
    Custom,
    Service,
    Node,
    DesiredState,
    Role,
    Membership,
}

/// Returns the filters that apply to the kind.
fn applicable(kind: &str, filters: Vec<SelectBy>) -> Result<Vec<By>, Invalid> {
    let mut seen = HashSet::new();
    let mut applicable = Vec::new();
    for by in filters.into_iter().filter_map(|filter| filter.by) {
        let Some(property) = property(kind, &by) else {
            continue;
        };
        if !seen.insert(property) {
            return Err((
                "conflicting filters specified",
                "two filters apply to the same field; put them into separate entries",
            ));
        }
        applicable.push(by);
    }
    Ok(applicable)
}

fn property(kind: &str, by: &By) -> Option<Property> {
    match by {
        By::Id(_) | By::IdPrefix(_) => Some(Property::Id),
        By::Name(_) | By::NamePrefix(_) => Some(Property::Name),
        By::Custom(_) | By::CustomPrefix(_) => Some(Property::Custom),
        By::ServiceId(_) | By::Slot(_) => (kind == Task::KIND).then_some(Property::Service),
        By::NodeId(_) => (kind == Task::KIND).then_some(Property::Node),
        By::DesiredState(_) => (kind == Task::KIND).then_some(Property::DesiredState),
        By::Role(_) => (kind == Node::KIND).then_some(Property::Role),
        By::Membership(_) => (kind == Node::KIND).then_some(Property::Membership),
        By::ReferencedNetworkId(_)
        | By::ReferencedSecretId(_)
        | By::ReferencedConfigId(_)
        | By::Kind(_) => None,
    }
}

fn holds(by: &By, object: &StoreObject) -> bool {
    match by {
        By::Id(id) => object.id() == id,
        By::IdPrefix(prefix) => object.id().starts_with(prefix),
        By::Name(name) => self::name(object) == Some(name),
        By::NamePrefix(prefix) => self::name(object).is_some_and(|name| name.starts_with(prefix)),
        By::Custom(custom) => {
            indices(object).any(|entry| entry.key == custom.index && entry.val == custom.value)
        }
        By::CustomPrefix(custom) => indices(object)
            .any(|entry| entry.key == custom.index && entry.val.starts_with(&custom.value)),
        By::ServiceId(id) => task(object).is_some_and(|task| task.service_id == *id),
        By::Slot(slot) => task(object)
            .is_some_and(|task| (&task.service_id, task.slot) == (&slot.service_id, slot.slot)),
        By::NodeId(id) => task(object).is_some_and(|task| task.node_id == *id),
        By::DesiredState(state) => task(object).is_some_and(|task| task.desired_state == *state),
        By::Role(role) => node(object).is_some_and(|node| node.role == *role),
        By::Membership(membership) => node(object).is_some_and(|node| {
            node.spec.as_ref().map_or(0, |spec| spec.membership) == *membership
        }),
        By::ReferencedNetworkId(_)
        | By::ReferencedSecretId(_)
        | By::ReferencedConfigId(_)
        | By::Kind(_) => true,
    }
}

fn task(object: &StoreObject) -> Option<&Task> {
    if let StoreObject::Task(task) = object {
        Some(task)
    } else {
        None
    }
}

fn node(object: &StoreObject) -> Option<&Node> {
    if let StoreObject::Node(node) = object {
        Some(node)
    } else {
        None
    }
}

/// Returns the name that a watch compares: the reported hostname of a node, for other objects the name in the annotations.
fn name(object: &StoreObject) -> Option<&String> {
    match object {
        StoreObject::Node(node) => Some(&node.description.as_ref()?.hostname),
        other => Some(&other.annotations()?.name),
    }
}

fn indices(object: &StoreObject) -> impl Iterator<Item = &IndexEntry> {
    object
        .annotations()
        .into_iter()
        .flat_map(|annotations| &annotations.indices)
}

#[cfg(test)]
mod tests;
