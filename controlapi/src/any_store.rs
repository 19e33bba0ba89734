//! Hides the schema of the store from the handlers, so that they are compiled once, here, for all schemas that extend [`Orchestration`].

use std::fmt;
use std::time::SystemTime;

use store_core::{BaseOf, Schema, Snapshot, Store, WriteTx};
use store_objects::Orchestration;

use crate::manager::BoxFuture;
use crate::refusal::Refusal;

type Transaction<'a> =
    &'a mut (dyn FnMut(&mut WriteTx<'_, Orchestration>) -> Result<(), Refusal> + Send);

/// The methods of [`Store`] that the handlers use.
pub(crate) trait AnyStore: fmt::Debug + Send + Sync {
    fn view(&self) -> Snapshot<Orchestration>;

    fn now(&self) -> SystemTime;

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

    fn update<'a>(&'a self, transaction: Transaction<'a>) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move {
            let write = |tx: &mut WriteTx<'_, S>| Orchestration::write(tx, &mut *transaction);
            self.update_mut_async(write).await?;
            Ok(())
        })
    }
}
