//! Saving the state of a store, restoring it, and continuing after transactions were lost.

use std::io::{self, Read, Write};

use proposer::{AbortReason, Epoch, LogPosition, Proposer, RestoreError, Version};

use crate::commit::write::WriteTx;
use crate::object::error::TransactionError;
use crate::saved::progress::Progress;
use crate::saved::{load, save};
use crate::schema::changes::Changes;
use crate::schema::tables::Tables;
use crate::schema::{AnyObject as _, Schema, read_back};
use crate::store::Store;
use crate::wait::pending::Committed;

impl<S: Schema, P: Proposer<Changes<S>>> Store<S, P> {
    /// Writes the committed state, and returns its position. Commits continue meanwhile.
    ///
    /// # Errors
    /// If writing to `out` fails, or this program could not read an object back. Only objects of an earlier release can cause that.
    pub fn save(&self, out: impl Write) -> io::Result<LogPosition> {
        self.save_with(out, |_| {})
    }

    /// Like [`Store::save`], and reports its progress to `tell`.
    ///
    /// # Errors
    /// Like [`Store::save`].
    pub fn save_with(
        &self,
        mut out: impl Write,
        mut tell: impl FnMut(Progress),
    ) -> io::Result<LogPosition> {
        save(&self.view(), &mut out, &mut tell)
    }

    /// Replaces the whole state with a saved one, in one transaction. Watchers receive the difference. A new epoch begins.
    ///
    /// If the saved state is from this store's own history, the transaction has the next version. Otherwise its version
    /// [leaps](Version::leap_above): the other store may have gone on after it was saved, and its clients may still hold those versions.
    /// They then get a conflict or [`HistoryError::Compacted`](proposer::HistoryError::Compacted), instead of another state.
    ///
    /// Restores the objects unchanged, including their versions and times. Does not check rules, because they were checked when
    /// the objects were written.
    ///
    /// # Errors
    /// If the saved state cannot be read, or the transaction is not committed.
    pub fn restore(&self, from: impl Read) -> Result<Version, RestoreStateError> {
        self.restore_with(from, |_| {})
    }

    /// Like [`Store::restore`], and reports the progress of reading to `tell`. The transaction follows after that.
    ///
    /// # Errors
    /// Like [`Store::restore`].
    pub fn restore_with(
        &self,
        mut from: impl Read,
        mut tell: impl FnMut(Progress),
    ) -> Result<Version, RestoreStateError> {
        let (saved, tables): (LogPosition, Tables<S>) =
            load::<S>(&mut from, &mut tell, fill_for_log)?;
        self.replace(&tables, saved, self.has_passed(saved))
    }

    /// Replaces the whole state with objects from elsewhere, for example from another kind of store, like [`Store::restore`].
    ///
    /// The objects keep their versions and times. `version` is the last one of their origin; the transaction [leaps](Version::leap_above)
    /// above it.
    ///
    /// # Errors
    /// If two objects have the same key in a unique index, an object cannot be stored, or the transaction is not committed.
    pub fn restore_objects(
        &self,
        version: Version,
        objects: impl IntoIterator<Item = S::Any>,
    ) -> Result<Version, RestoreStateError> {
        let mut kinds = vec![Vec::new(); S::kinds().len()];
        for object in objects {
            kinds[object.ordinal()].push(object);
        }
        let tables = fill_for_log(&mut kinds).map_err(RestoreError::Object)?;
        let origin = LogPosition {
            version,
            ..LogPosition::default()
        };
        self.replace(&tables, origin, false)
    }

    /// Commits other tables in a new epoch. `is_own` says that their position is in this store's history.
    fn replace(
        &self,
        tables: &Tables<S>,
        saved: LogPosition,
        is_own: bool,
    ) -> Result<Version, RestoreStateError> {
        let mut open = self.begin();
        open.begin_epoch(saved.epoch);
        if !is_own && !open.leap(saved.version) {
            let what = format!(
                "its version, {}, is too large to continue from",
                saved.version
            );
            return Err(RestoreError::Incompatible(what).into());
        }
        let replaced = open.tx.replace_all(tables);
        let pending = match replaced {
            // The versions must leap even if no object differs.
            Ok(()) if !is_own => open.propose().returning(replaced),
            _ => open.finish(replaced),
        };
        let restored = pending.wait().map_err(|error| match error {
            TransactionError::Rejected(what) => {
                RestoreStateError::Saved(RestoreError::Object(what))
            }
            TransactionError::Aborted(reason) => TransactionError::Aborted(reason).into(),
            TransactionError::Unknown { version, reason } => {
                TransactionError::Unknown { version, reason }.into()
            }
        });
        Ok(restored?.version)
    }

    /// Whether a position is known to be in this store's history.
    fn has_passed(&self, LogPosition { epoch, version, .. }: LogPosition) -> bool {
        let (view, then) = (self.view(), self.shared().epochs.position(version));
        version <= view.version() && (epoch == view.epoch() || epoch == then.epoch)
    }

    /// Runs a closure as a transaction that begins a new epoch. Watches cannot resume from before it, and learn that from
    /// [`HistoryError::Compacted`](proposer::HistoryError::Compacted).
    ///
    /// Ignores [`transaction_changes_max`](crate::StoreOptions::transaction_changes_max).
    ///
    /// Use it if the log may have lost transactions that others have seen, for example after most members of a cluster were lost. The
    /// version [leaps](Version::leap_above), so that their versions are not used again.
    ///
    /// # Errors
    /// Like [`Store::update`], but without retries. A transaction without changes begins no epoch.
    ///
    /// # Panics
    /// Like [`Store::update`].
    ///
    /// # Blocking
    /// Like [`Store::update`].
    pub fn update_in_new_epoch<T, E>(
        &self,
        transaction: impl FnOnce(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<Committed<T>, TransactionError<E>> {
        let mut open = self.begin();
        open.begin_epoch(Epoch::ZERO);
        if !open.leap(Version::ZERO) {
            let what = "the version is too large to begin another epoch".to_owned();
            return Err(TransactionError::Aborted(AbortReason::Failed(what)));
        }
        open.run(transaction).wait()
    }
}

/// Builds tables from saved objects, as other replicas will decode them from the log.
fn fill_for_log<S: Schema>(kinds: &mut [Vec<S::Any>]) -> Result<Tables<S>, String> {
    for object in kinds.iter_mut().flatten() {
        *object = read_back::converted::<S>(object).map_err(|error| error.to_string())?;
    }
    Tables::filled(kinds)
}

/// Why a saved state was not restored.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RestoreStateError {
    /// The saved state cannot be read.
    #[error(transparent)]
    Saved(#[from] RestoreError),
    /// The transaction was not committed.
    #[error(transparent)]
    Transaction(#[from] TransactionError<std::convert::Infallible>),
}
