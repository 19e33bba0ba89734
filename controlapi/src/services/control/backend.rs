//! What all handlers use: the store, ids for new objects, and threads for long work.
//!
//! It returns stored objects only in their public form.

use std::future::poll_fn;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::Arc;
use std::task::Context;

use control_rpc::aside;
use control_rules::Steps;
use control_rules::{Invalid, request};
use orchestrator::OBJECT_BYTES_MAX;
use proposer::AbortReason;
use prost::Message;
use store_core::{CreateError, DeleteError, Kind, Object, Read as _, Snapshot, Store, WriteTx};
use store_objects::wire::{self, Network, Node, Service};
use store_objects::{Annotated, Id, IdSource, Orchestration};

use super::list::{Found, Listing};
use super::long_work::LongWork;
use crate::manager::cluster::Cluster;
use crate::refusal::Refusal;
use crate::services::clients::Call;
use crate::services::public::Public;

/// The store behind the API, and what else handlers need.
pub(super) struct Backend {
    store: Store<Orchestration>,
    pub(super) ids: IdSource,
    pub(super) cluster: Cluster,
    /// The socket of the engine beside this manager.
    pub(super) engine: Option<PathBuf>,
    pub(super) long_work: LongWork,
}

/// Maximum number of custom index entries of an object.
const INDICES_MAX: usize = 1_024;

/// The kinds to which the server adds statuses, addresses or keys.
const CHANGED_BY_SERVER: [&str; 4] = [
    wire::Cluster::KIND,
    Network::KIND,
    Node::KIND,
    Service::KIND,
];

/// Bytes of filters that can be read in one step.
const FILTER_BYTES_PER_STEP: usize = 32;

impl Backend {
    pub(super) fn new(
        store: Store<Orchestration>,
        cluster: Cluster,
        engine: Option<PathBuf>,
    ) -> Self {
        Self {
            store,
            ids: IdSource::new(),
            cluster,
            engine,
            long_work: LongWork::new(),
        }
    }

    pub(super) const fn store(&self) -> &Store<Orchestration> {
        &self.store
    }

    /// Returns the committed state.
    pub(super) fn view(&self) -> Snapshot<Orchestration> {
        self.store.view()
    }

    /// Returns the public form of a committed object. `field` is the request's field that contains the id.
    pub(super) fn find<O>(&self, id: &str, field: &'static str) -> Result<O, Refusal>
    where
        O: Kind<Orchestration> + Object<Key = Id<O>> + Public,
    {
        request::id(id, field)?;
        self.get(id)
    }

    /// Returns the public form of a committed object.
    pub(super) fn get<O>(&self, id: &str) -> Result<O, Refusal>
    where
        O: Kind<Orchestration> + Object<Key = Id<O>> + Public,
    {
        let view = self.view();
        let object = view.get::<O>(Id::new(id));
        let object = object.ok_or_else(|| Refusal::not_found::<O>(id))?;
        Ok(object.read())
    }

    /// Returns the public form of the committed objects that match the filters of a request.
    pub(super) async fn list<F, O>(
        &self,
        filters: Option<F>,
        listing: fn(&F) -> Listing<'_, O>,
    ) -> Result<Vec<O>, Refusal>
    where
        F: Message + Default + 'static,
        O: Kind<Orchestration> + Public + Default,
    {
        let (view, filters) = (self.view(), filters.unwrap_or_default());
        let list = move |steps: &Steps| {
            if steps.spend(filters.encoded_len() / FILTER_BYTES_PER_STEP) {
                listing(&filters).run(&view, steps)
            } else {
                Found::default()
            }
        };
        let found = self.long_work.run(list).await?;
        if let Some(call) = Call::current() {
            call.reserve(found.response_bytes).await;
        }
        self.long_work.run(move |steps| found.read(steps)).await
    }

    /// Deletes an object. `field` is the request's field that contains the id.
    pub(super) async fn remove<O>(&self, id: &str, field: &'static str) -> Result<(), Refusal>
    where
        O: Kind<Orchestration> + Object<Key = Id<O>>,
    {
        request::id(id, field)?;
        self.transact(id.len(), |tx| delete::<O>(tx, id)).await
    }

    /// Runs a transaction that writes an object, and returns the object's public form; see [`Backend::transact`].
    pub(super) async fn write<O: Public + Send + Sync>(
        &self,
        bytes: usize,
        transaction: impl FnMut(&mut WriteTx<'_, Orchestration>) -> Result<Arc<O>, Refusal>,
    ) -> Result<O, Refusal> {
        let object = self.commit(bytes, transaction).await?;
        Ok(object.public())
    }

    /// Runs a closure as a transaction of about this many bytes, and returns once it is committed.
    ///
    /// The store retries the closure if it drops an earlier transaction.
    ///
    /// # Cancel safety
    /// Once the closure has run, dropping the future does not cancel the transaction; only the result is lost.
    pub(super) async fn transact(
        &self,
        bytes: usize,
        transaction: impl FnMut(&mut WriteTx<'_, Orchestration>) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        self.commit(bytes, transaction).await
    }

    async fn commit<T: Send>(
        &self,
        bytes: usize,
        transaction: impl FnMut(&mut WriteTx<'_, Orchestration>) -> Result<T, Refusal>,
    ) -> Result<T, Refusal> {
        // The closure runs inside a poll.
        let mut update = pin!(self.store.update_async(transaction));
        let poll = |context: &mut Context<'_>| aside(bytes, || update.as_mut().poll(context));
        let committed = poll_fn(poll).await?;
        Ok(committed.value)
    }
}

/// Returns an object, as the transaction sees it.
pub(super) fn stored<'a, O>(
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
pub(super) fn create<O>(
    tx: &mut WriteTx<'_, Orchestration>,
    object: O,
    text: impl FnOnce() -> String,
) -> Result<Arc<O>, Refusal>
where
    O: Kind<Orchestration> + Annotated,
{
    few_indices(&object)?;
    leaves_room(tx, &object)?;
    tx.create(object).map_err(|error| match error {
        CreateError::Conflict { table, holder, .. } => Refusal::NameTaken {
            text: text(),
            table,
            holder,
        },
        other => other.into(),
    })
}

/// Replaces an object.
pub(super) fn update<O>(tx: &mut WriteTx<'_, Orchestration>, object: O) -> Result<Arc<O>, Refusal>
where
    O: Kind<Orchestration> + Annotated,
{
    few_indices(&object)?;
    leaves_room(tx, &object)?;
    Ok(tx.update(object)?)
}

/// Limits the size of an object, so that the server can still add to it. An object from an earlier release may stay larger.
fn leaves_room<O: Kind<Orchestration> + Annotated>(
    tx: &WriteTx<'_, Orchestration>,
    object: &O,
) -> Result<(), Refusal> {
    let (size, max) = (object.encoded_len(), OBJECT_BYTES_MAX);
    let is_growing = || {
        let stored = tx.get::<O>(object.key());
        stored.is_none_or(|stored| stored.encoded_len() < size)
    };
    if size > max && CHANGED_BY_SERVER.contains(&O::KIND) && is_growing() {
        return Err(Refusal::Aborted(AbortReason::TooLarge { size, max }));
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

/// Deletes an object.
pub(super) fn delete<O>(tx: &mut WriteTx<'_, Orchestration>, id: &str) -> Result<(), Refusal>
where
    O: Kind<Orchestration> + Object<Key = Id<O>>,
{
    match tx.delete::<O>(Id::new(id)) {
        Ok(_) => Ok(()),
        Err(DeleteError::NotFound { .. }) => Err(Refusal::not_found::<O>(id)),
        Err(other) => Err(other.into()),
    }
}
