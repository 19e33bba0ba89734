//! [`Control`], and the ways in which its handlers read and write the store. These return stored objects only in their public form.

use std::fmt;
use std::future::poll_fn;
use std::iter;
use std::sync::Arc;
use std::task::Context;
use std::time::SystemTime;

use controlapi_rules::{Steps, request};
use proposer::AbortReason;
use prost::Message;
use store_core::{BaseOf, Kind, Object, Read as _, Schema, Snapshot, Store, WriteTx};
use store_objects::wire::{Service, Version};
use store_objects::{Id, IdSource, Orchestration};

use crate::any_store::AnyStore;
use crate::list::{Found, Listing};
use crate::manager::{Manager, NoManager};
use crate::public::Public;
use crate::refusal::Refusal;
use crate::runtime::{Inline, Runtime, Work};
use crate::write::delete;

/// The manager writes a service only a few times between two requests.
const PAST_VERSIONS_MAX: usize = 8;

/// The control API of a store: an async method for each RPC of SwarmKit's `Control` service. Clones are cheap, and share the store.
///
/// Each method lists its own errors. Every method that writes can also fail with [the errors of the log](crate#errors), and every
/// method that reads fails with `Unavailable` on a replica that has no state yet. Every removal fails with `FailedPrecondition` while
/// an object of your own tables refers to its target without `cascade`.
///
/// # Cancel safety
/// Dropping the future of a write does not cancel a transaction that has begun; only the result is lost.
#[derive(Clone)]
pub struct Control {
    store: Arc<dyn AnyStore>,
    pub(crate) ids: IdSource,
    pub(crate) manager: Arc<dyn Manager>,
    runtime: Arc<dyn Runtime>,
}

/// Bytes of filters that can be read in one step.
const FILTER_BYTES_PER_STEP: usize = 32;

impl fmt::Debug for Control {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Control")
            .field("store", &self.store)
            .finish_non_exhaustive()
    }
}

impl Control {
    /// Returns the API of a store. The store may have any proposer. Its schema is [`Orchestration`], or extends it.
    #[must_use]
    pub fn new<S: Schema>(store: Store<S>) -> Self
    where
        Orchestration: BaseOf<S>,
    {
        Self {
            store: Arc::new(store),
            ids: IdSource::new(),
            manager: Arc::new(NoManager),
            runtime: Arc::new(Inline),
        }
    }

    /// Lets the handlers ask the manager that runs this API for what the store does not say.
    #[must_use]
    pub fn with_manager(mut self, manager: impl Manager) -> Self {
        self.manager = Arc::new(manager);
        self
    }

    /// Lets a server decide where long work runs.
    #[doc(hidden)]
    #[must_use]
    pub fn with_runtime(mut self, runtime: impl Runtime) -> Self {
        self.runtime = Arc::new(runtime);
        self
    }

    /// Returns the time of the store's clock.
    pub(crate) fn now(&self) -> SystemTime {
        self.store.now()
    }

    /// Returns the committed state.
    pub(crate) fn view(&self) -> Snapshot<Orchestration> {
        self.store.view()
    }

    /// Returns an earlier version of a service, if it is among the last ones in the recent history.
    pub(crate) async fn past_service(
        &self,
        id: &str,
        version: Version,
    ) -> Result<Option<Arc<Service>>, Refusal> {
        // A member without a state refuses the write that follows.
        let view = self.state().ok();
        let stored = view.and_then(|view| view.get::<Service>(Id::new(id)).cloned());
        let Some(stored) = stored.filter(|it| it.meta().version.get() > version.index) else {
            return Ok(None);
        };
        let store = Arc::clone(&self.store);
        self.run_long(move |steps| {
            // A step may block, which the first attempt on the caller's thread must not.
            let earlier =
                |it: &Arc<Service>| steps.spend(usize::MAX / 4).then(|| store.earlier(it))?;
            iter::successors(Some(Arc::clone(&stored)), earlier)
                .take(PAST_VERSIONS_MAX)
                .find(|it| it.meta().version.get() == version.index)
        })
        .await
    }

    /// Returns the committed state for the answer to a read.
    pub(crate) fn state(&self) -> Result<Snapshot<Orchestration>, Refusal> {
        let view = self.view();
        require_state(&view)?;
        Ok(view)
    }

    /// Returns the public form of a committed object. `field` is the request's field that contains the id.
    pub(crate) fn find<O>(&self, id: &str, field: &'static str) -> Result<O, Refusal>
    where
        O: Kind<Orchestration> + Object<Key = Id<O>> + Public,
    {
        request::id(id, field)?;
        self.get(id)
    }

    /// Returns the public form of a committed object.
    pub(crate) fn get<O>(&self, id: &str) -> Result<O, Refusal>
    where
        O: Kind<Orchestration> + Object<Key = Id<O>> + Public,
    {
        let view = self.state()?;
        let object = view.get::<O>(Id::new(id));
        let object = object.ok_or_else(|| Refusal::not_found::<O>(id))?;
        Ok(object.read())
    }

    /// Returns the public form of the committed objects that match the filters of a request.
    pub(crate) async fn list<F, O>(
        &self,
        filters: Option<F>,
        listing: fn(&F) -> Listing<'_, O>,
    ) -> Result<Vec<O>, Refusal>
    where
        F: Message + Default + 'static,
        O: Kind<Orchestration> + Public + Default,
    {
        let (view, filters) = (self.state()?, filters.unwrap_or_default());
        let list = move |steps: &Steps| {
            if steps.spend(filters.encoded_len() / FILTER_BYTES_PER_STEP) {
                listing(&filters).run(&view, steps)
            } else {
                Found::default()
            }
        };
        let found = self.run_long(list).await?;
        self.runtime.reserve(found.response_bytes).await;
        self.run_long(move |steps| found.read(steps)).await
    }

    /// Deletes an object. `field` is the request's field that contains the id.
    pub(crate) async fn remove<O>(&self, id: &str, field: &'static str) -> Result<(), Refusal>
    where
        O: Kind<Orchestration> + Object<Key = Id<O>>,
    {
        request::id(id, field)?;
        self.transact(id.len(), |tx| delete::<O>(tx, id)).await
    }

    /// Runs a transaction that writes an object, and returns the object's public form; see [`Control::transact`].
    pub(crate) async fn write<O: Public + Send + Sync>(
        &self,
        bytes: usize,
        mut transaction: impl FnMut(&mut WriteTx<'_, Orchestration>) -> Result<Arc<O>, Refusal> + Send,
    ) -> Result<O, Refusal> {
        let mut written = None;
        let write = |tx: &mut WriteTx<'_, Orchestration>| {
            written = Some(transaction(tx)?);
            Ok(())
        };
        self.transact(bytes, write).await?;
        Ok(written.expect("a committed transaction has run").public())
    }

    /// Runs a closure as a transaction of about this many bytes, and returns once it is committed.
    ///
    /// The store retries the closure if it drops an earlier transaction.
    ///
    /// # Cancel safety
    /// Once the closure has run, dropping the future does not cancel the transaction; only the result is lost.
    pub(crate) async fn transact(
        &self,
        bytes: usize,
        mut transaction: impl FnMut(&mut WriteTx<'_, Orchestration>) -> Result<(), Refusal> + Send,
    ) -> Result<(), Refusal> {
        let mut checked = |tx: &mut WriteTx<'_, Orchestration>| {
            self.runtime.check_write()?;
            transaction(tx)
        };
        // The closure runs inside a poll.
        let mut update = self.store.update(&mut checked);
        let poll = |context: &mut Context<'_>| self.aside(bytes, || update.as_mut().poll(context));
        poll_fn(poll).await
    }

    /// Runs work whose length depends on the request or on the stored objects, and returns its value. The work may run twice.
    pub(crate) async fn run_long<T: Send + 'static>(
        &self,
        work: impl Fn(&Steps) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let work: Work = Box::new(move |steps| Box::new(work(steps)));
        let value = self.runtime.run(work).await?;
        Ok(*value.downcast().expect("the value is that of the work"))
    }

    /// Runs work on a message of this size, on this thread.
    pub(crate) fn aside<T>(&self, bytes: usize, work: impl FnOnce() -> T) -> T {
        let (mut work, mut value) = (Some(work), None);
        let mut run = || value = work.take().map(|work| work());
        self.runtime.aside(bytes, &mut run);
        value.expect("the runtime has run the work")
    }
}

/// Checks that a snapshot may answer a read.
///
/// # Errors
/// On a replica that has no state yet. Its empty tables would deny every object.
pub fn require_state(view: &Snapshot<Orchestration>) -> Result<(), Refusal> {
    if view.has_state() {
        return Ok(());
    }
    let why = "this member has not received the state yet".to_owned();
    Err(Refusal::Aborted(AbortReason::NotCaughtUp(why)))
}

#[cfg(test)]
mod tests;
