//! Moves stored times back to the present after the clock was set back, or when the previous leader's clock was ahead.
//!
//! The loops count delays from stored times, and order the tasks of a slot by their creation. A time in the future would make a task wait
//! for as long as the clock went back, and would make an old task look newer than its successors. A manager likewise compares
//! the age of a node with that of other nodes and of the ingress network.

use std::time::{Duration, SystemTime};

use store_core::{BaseOf, Query, Read as _, Schema, Store, TransactionError, UpdateError, WriteTx};
use store_objects::wire::{Node, Service, Task};
use store_objects::{Id, Orchestration, task};

use crate::completion::modify_service;
use crate::control_loop::View;
use crate::steps::write_what_applies;
use crate::tasks::{created, reached, updated};
use crate::update_note::UpdateNote;

/// Corrects the times of tasks, updates and nodes that are later than `now`, and keeps their order. Call it before the loops are resumed,
/// and resume them whenever the clock goes back. [`start`](crate::start) does both.
///
/// # Errors
/// If a transaction is not committed.
///
/// # Blocking
/// Until everything is committed.
pub fn rewind(store: &Store<Orchestration>, now: SystemTime) -> Result<(), TransactionError<!>> {
    rewind_in(store, now)
}

/// Like [`rewind`], also for an extension.
pub(crate) fn rewind_in<S: Schema>(
    store: &Store<S>,
    now: SystemTime,
) -> Result<(), TransactionError<!>>
where
    Orchestration: BaseOf<S>,
{
    let view = Orchestration::view(store.partial_view());
    let stamps = stamps(&view, now);
    // No later than any corrected time, so that a task still ends before its successor is created.
    let first = now - Duration::from_nanos(stamps.len() as u64);
    let notes = notes(&view, &stamps);
    if !notes.is_empty() {
        write_what_applies(store, &notes, |tx, (task, note)| {
            Orchestration::write(tx, |tx| {
                tx.modify::<Task>(Id::new(task), |it| note.write(it))
                    .map(drop)
            })
        })?;
    }
    if !stamps.is_empty() {
        write_what_applies(store, &stamps, |tx, (time, stamped)| {
            Orchestration::write(tx, |tx| stamped.set(tx, *time, first))
        })?;
    }
    Ok(())
}

/// Returns what began after `now`, each with its corrected time.
fn stamps(view: &View, now: SystemTime) -> Vec<(SystemTime, Stamped<'_>)> {
    let tasks = view
        .find(Query::<Task>::all())
        .filter(|task| created(task).max(updated(task)).max(reached(task)) > now)
        .map(|task| (created(task), Stamped::Task(&task.id)));
    let updates = view.find(Query::<Service>::all()).filter_map(|service| {
        let started_at = service.update_status.as_ref()?.started_at?;
        let started_at = SystemTime::try_from(started_at).ok()?;
        (started_at > now).then_some((started_at, Stamped::Update(&service.id, started_at)))
    });
    let nodes = view.find(Query::<Node>::all()).filter_map(|node| {
        let created_at = SystemTime::try_from(node.meta?.created_at?).ok()?;
        (created_at > now).then_some((created_at, Stamped::Node(&node.id)))
    });
    let mut stamps: Vec<_> = tasks.chain(updates).chain(nodes).collect();
    // The oldest are written first, so the order also holds if the leader fails in between.
    stamps.sort_unstable();
    for ((time, _), later) in stamps.iter_mut().rev().zip(1..) {
        *time = (*time).min(now - Duration::from_nanos(later));
    }
    stamps
}

/// Returns the notes of the updates among `stamps`, each with the ID of its task, and with the corrected time.
///
/// The notes that complete a record come first. So if the leader fails in between, the next one finds no complete record, and writes it anew.
fn notes<'a>(view: &'a View, stamps: &[(SystemTime, Stamped<'_>)]) -> Vec<(&'a str, UpdateNote)> {
    let mut notes = Vec::new();
    for (started_at, stamped) in stamps {
        let Stamped::Update(id, before) = stamped else {
            continue;
        };
        for task in view.find(task::BY_SERVICE.eq(Id::new(id))) {
            let note = UpdateNote::of(task, *before);
            notes.extend(note.map(|note| {
                (
                    &*task.id,
                    UpdateNote {
                        started_at: *started_at,
                        ..note
                    },
                )
            }));
        }
    }
    notes.sort_by_key(|(_, note)| note.slots.is_none());
    notes
}

/// What began at a stored time. An update sorts before the tasks that it creates at the same time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Stamped<'a> {
    /// The update of the service with this ID, and its stored time.
    Update(&'a str, SystemTime),
    Task(&'a str),
    Node(&'a str),
}

impl Stamped<'_> {
    fn set(
        &self,
        tx: &mut WriteTx<'_, Orchestration>,
        began: SystemTime,
        now: SystemTime,
    ) -> Result<(), UpdateError> {
        match *self {
            Self::Update(id, _) => {
                modify_service(tx, id, now, |service| {
                    if let Some(status) = &mut service.update_status {
                        status.started_at = Some(began.into());
                    }
                })?;
            }
            Self::Task(id) => {
                let Some(task) = tx.get::<Task>(Id::new(id)) else {
                    return Ok(());
                };
                let mut task = Task::clone(task);
                if reached(&task) > now
                    && let Some(status) = &mut task.status
                {
                    status.applied_at = Some(now.into());
                }
                tx.update_created_at(task, began)?;
            }
            Self::Node(id) => {
                if let Some(node) = tx.get::<Node>(Id::new(id)) {
                    tx.update_created_at(Node::clone(node), began)?;
                }
            }
        }
        Ok(())
    }
}
