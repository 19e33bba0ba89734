//! Changes single objects in a transaction, within the limits that apply to clients.

use std::sync::Arc;

use controlapi_rules::{Code, Invalid};
use store_core::{CreateError, DeleteError, Kind, Object, Read as _, WriteTx};
use store_objects::limits::OBJECT_BYTES_MAX;
use store_objects::wire::{self, Network, Node, Service};
use store_objects::{Annotated, Id, Orchestration};

use crate::refusal::{Refusal, TOO_LARGE};

/// Maximum number of custom index entries of an object.
const INDICES_MAX: usize = 1_024;

/// The kinds to which the server adds statuses, addresses or keys.
const CHANGED_BY_SERVER: [&str; 4] = [
    wire::Cluster::KIND,
    Network::KIND,
    Node::KIND,
    Service::KIND,
];

/// Returns an object, as the transaction sees it.
pub(crate) fn stored<'a, O>(
    tx: &'a WriteTx<'_, Orchestration>,
    id: &str,
) -> Result<&'a Arc<O>, Refusal>
where
    O: Kind<Orchestration> + Object<Key = Id<O>>,
{
    tx.get::<O>(Id::new(id))
        .ok_or_else(|| Refusal::not_found::<O>(id))
}

/// Creates an object. `text` returns SwarmKit's error text for a name that is taken.
pub(crate) fn create<O>(
    tx: &mut WriteTx<'_, Orchestration>,
    object: O,
    text: impl FnOnce() -> String,
) -> Result<Arc<O>, Refusal>
where
    O: Kind<Orchestration> + Annotated,
{
    few_indices(&object)?;
    leaves_room(tx, &object)?;
    let has_room = tx.check_quota(object.encoded_len());
    let created = tx.create(object).map_err(|error| match error {
        CreateError::Conflict { table, holder, .. } => Refusal::NameTaken {
            text: text(),
            table,
            holder,
        },
        other => other.into(),
    })?;
    // Last, so that a client that repeats a creation learns that its object exists.
    has_room.map(|()| created).map_err(Refusal::Aborted)
}

/// Replaces an object.
pub(crate) fn update<O>(tx: &mut WriteTx<'_, Orchestration>, object: O) -> Result<Arc<O>, Refusal>
where
    O: Kind<Orchestration> + Annotated,
{
    few_indices(&object)?;
    leaves_room(tx, &object)?;
    Ok(tx.update(object)?)
}

/// Returns how much of a transaction a client may fill. The rest is for what the server adds, such as statuses.
pub(crate) fn object_bytes_max(tx: &WriteTx<'_, Orchestration>) -> usize {
    tx.bytes_max()
        .map_or(OBJECT_BYTES_MAX, |bytes| bytes / 32 * 30)
}

/// Limits the size of an object, so that the server can still add to it. An object from an earlier release may stay larger.
fn leaves_room<O: Kind<Orchestration> + Annotated>(
    tx: &WriteTx<'_, Orchestration>,
    object: &O,
) -> Result<(), Refusal> {
    let max = if CHANGED_BY_SERVER.contains(&O::KIND) {
        object_bytes_max(tx)
    } else {
        tx.bytes_max().unwrap_or(usize::MAX)
    };
    let size = object.encoded_len();
    let is_growing = || {
        let stored = tx.get::<O>(object.key());
        stored.is_none_or(|stored| stored.encoded_len() < size)
    };
    if size > max && is_growing() {
        let advice = format!(
            "{} {:?} has {size} bytes, and the limit is {max}; make it smaller, for example by moving large values to configs",
            O::KIND,
            object.name()
        );
        return Err(
            Invalid::new(Code::ResourceExhausted { size, max }, TOO_LARGE)
                .advise(advice)
                .into(),
        );
    }
    Ok(())
}

/// Limits the custom index entries of an object: other writers wait while the store adds them.
fn few_indices(object: &impl Annotated) -> Result<(), Refusal> {
    let entries = object.indices().len();
    if entries > INDICES_MAX {
        let text =
            format!("the object has {entries} custom index entries, {INDICES_MAX} are the most");
        return Err(Invalid::argument(text).at("annotations.indices").into());
    }
    Ok(())
}

/// Runs a write to learn its outcome, and undoes it.
pub(crate) fn rehearse<T>(
    tx: &mut WriteTx<'_, Orchestration>,
    write: impl FnOnce(&mut WriteTx<'_, Orchestration>) -> T,
) -> T {
    let (Ok(outcome) | Err(outcome)) = tx.step(|tx| Err(write(tx)));
    outcome
}

/// Deletes an object.
pub(crate) fn delete<O>(tx: &mut WriteTx<'_, Orchestration>, id: &str) -> Result<(), Refusal>
where
    O: Kind<Orchestration> + Object<Key = Id<O>>,
{
    match tx.delete::<O>(Id::new(id)) {
        Ok(_) => Ok(()),
        Err(DeleteError::NotFound { .. }) => Err(Refusal::not_found::<O>(id)),
        Err(other) => Err(other.into()),
    }
}
