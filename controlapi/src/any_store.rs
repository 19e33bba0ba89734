//! Hides the schema of the store from the handlers, so that they are compiled once, here, for all schemas that extend [`Orchestration`].

use std::fmt;
use std::sync::Arc;
use std::time::SystemTime;

use store_core::{BaseOf, Change, Object as _, Schema, Snapshot, Store, Watch, WriteTx};
use store_objects::Orchestration;
use store_objects::wire::Service;

use crate::manager::BoxFuture;
use crate::refusal::Refusal;

type Transaction<'a> =
    &'a mut (dyn FnMut(&mut WriteTx<'_, Orchestration>) -> Result<(), Refusal> + Send);

/// The methods of [`Store`] that the handlers use.
pub(crate) trait AnyStore: fmt::Debug + Send + Sync {
    fn view(&self) -> Snapshot<Orchestration>;

    fn now(&self) -> SystemTime;

    /// Returns a service as it was before its last write, if the recent history has that. It may read from disk.
    fn earlier(&self, service: &Service) -> Option<Arc<Service>>;

    fn update<'a>(&'a self, transaction: Transaction<'a>) -> BoxFuture<'a, Result<(), Refusal>>;
}

impl<S: Schema> AnyStore for Store<S>
where
    Orchestration: BaseOf<S>,
{
    fn view(&self) -> Snapshot<Orchestration> {
        Orchestration::view(self.view())
    }

    fn now(&self) -> SystemTime {
        self.now()
    }

    fn earlier(&self, service: &Service) -> Option<Arc<Service>> {
        let written = service.meta().version;
        let changes = self.watch_from(written.previous()?, Watch::everything());
        let first = changes.ok()?.try_recv().ok()?;
        first.iter().find_map(|event| match event.of::<Service>()? {
            Change::Updated { old, new }
                if new.id == service.id && new.meta().version == written =>
            {
                old.cloned()
            }
            _ => None,
        })
    }

    fn update<'a>(&'a self, transaction: Transaction<'a>) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move {
            let write = |tx: &mut WriteTx<'_, S>| Orchestration::write(tx, &mut *transaction);
            self.update_mut_async(write).await?;
            Ok(())
        })
    }
}
