//! Changes one object, with most of the work outside of the writer lock.

use std::sync::Arc;

use crate::commit::prepared::Prepared;
use crate::commit::write::WriteTx;
use crate::object::error::{TransactionError, UpdateError};
use crate::object::meta::Meta;
use crate::schema::Schema;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind::Kind;
use crate::store::Store;
use crate::wait::pending::Committed;

/// # Changing one object
impl<S: Schema> Store<S> {
    /// Changes a copy of the object with this primary key, and commits it. Returns the new object as stored.
    ///
    /// The result is that of [`WriteTx::modify`] in a transaction of its own. But the object is copied, changed and checked before the writer
    /// lock, so several threads can work on large objects at once. The object's `meta.updated` is the time at which that work began.
    ///
    /// If the object has changed meanwhile, the closure runs again, under the lock. So a contended key makes progress. To learn what the
    /// closure has done, such as whether it has claimed a job, return that from the closure of [`Store::try_modify`].
    ///
    /// ```
    /// # use store_core::{Meta, Object, Store, schema};
    /// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
    /// # struct Job { #[key] id: u64, meta: Meta, attempts: u32 }
    /// # schema! { struct Tables { Job } }
    /// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
    /// # store.update(|tx| tx.create(Job { id: 7, ..Job::default() }))?;
    /// let retried = store.modify::<Job>(&7, |job| job.attempts += 1)?;
    /// assert_eq!((retried.value.attempts, retried.value.meta.version), (1, retried.version));
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Those of [`WriteTx::modify`] and of [`Store::update`].
    ///
    /// # Blocking
    /// Like [`Store::update`].
    pub fn modify<O: Kind<S> + Clone>(
        &self,
        key: &O::Key,
        change: impl Fn(&mut O),
    ) -> Result<Committed<Arc<O>>, TransactionError<UpdateError>> {
        self.try_modify(key, infallible(change)).map(without_value)
    }

    /// Async version of [`Store::modify`]. It waits and is cancelled like [`Store::update_async`].
    ///
    /// # Errors
    /// Like [`Store::modify`].
    pub async fn modify_async<O: Kind<S> + Clone>(
        &self,
        key: &O::Key,
        change: impl Fn(&mut O),
    ) -> Result<Committed<Arc<O>>, TransactionError<UpdateError>> {
        self.try_modify_async(key, infallible(change))
            .await
            .map(without_value)
    }

    /// Like [`Store::modify`], but the closure may fail, and returns a value. Returns the new object as stored, and the value of the run that
    /// has made it. An error counts only under the lock, so a closure that fails runs twice.
    ///
    /// # Errors
    /// The error of the closure, or those of [`Store::modify`].
    pub fn try_modify<O: Kind<S> + Clone, T, E: From<UpdateError>>(
        &self,
        key: &O::Key,
        change: impl Fn(&mut O) -> Result<T, E>,
    ) -> Result<Committed<(Arc<O>, T)>, TransactionError<E>> {
        self.update_mut(self.modification(key, change))
    }

    /// Async version of [`Store::try_modify`].
    ///
    /// # Errors
    /// Like [`Store::try_modify`].
    pub async fn try_modify_async<O: Kind<S> + Clone, T, E: From<UpdateError>>(
        &self,
        key: &O::Key,
        change: impl Fn(&mut O) -> Result<T, E>,
    ) -> Result<Committed<(Arc<O>, T)>, TransactionError<E>> {
        self.update_mut_async(self.modification(key, change)).await
    }

    /// Prepares an update, and returns its transaction.
    fn modification<O: Kind<S> + Clone, T, E: From<UpdateError>>(
        &self,
        key: &O::Key,
        change: impl Fn(&mut O) -> Result<T, E>,
    ) -> impl FnMut(&mut WriteTx<'_, S>) -> Result<(Arc<O>, T), E> {
        let mut value = None;
        let prepared = self.prepare(key, &mut |object| {
            value = change(object).ok();
            value.is_some()
        });
        let mut prepared = prepared.zip(value);
        move |tx| {
            if let Some((prepared, value)) = prepared.take()
                && let Some(stored) = tx.draft.apply_prepared(prepared)
            {
                return Ok((Arc::clone(stored?.typed()), value));
            }
            tx.try_modify(key, &change)
        }
    }

    /// Returns `None` for each kind of failure. The committed state may be outdated, so only a transaction can report one.
    fn prepare<O: Kind<S> + Clone>(
        &self,
        key: &O::Key,
        change: &mut dyn FnMut(&mut O) -> bool,
    ) -> Option<Prepared> {
        self.check_process().ok()?;
        let shared = &self.core.shared;
        let view = shared.snapshot();
        let table = view.tables().get::<O>(O::ORDINAL);
        let old = Arc::clone(table.row_to_replace(table.slot_of(key)?));
        let version = view.position().version.next();
        drop(view);
        let mut new = O::clone(&old);
        if old.meta().is_expiring() || !change(&mut new) || new.key() != key {
            return None;
        }
        let updated = Some(self.now());
        new.set_meta(Meta {
            version,
            updated,
            ..old.meta()
        });
        let [old, new] = [old, Arc::new(new)].map(DynObject::new::<S, O>);
        Prepared::new(old, new, shared.size.bytes().is_some())
    }
}

fn without_value<O>(done: Committed<(Arc<O>, ())>) -> Committed<Arc<O>> {
    let Committed {
        value: (value, ()),
        version,
        epoch,
    } = done;
    Committed {
        value,
        version,
        epoch,
    }
}

fn infallible<O>(change: impl Fn(&mut O)) -> impl Fn(&mut O) -> Result<(), UpdateError> {
    move |object| {
        change(object);
        Ok(())
    }
}
