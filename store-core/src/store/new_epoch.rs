//! Continues after transactions may have been lost, with versions and fencing tokens that the lost history has not used.

use std::sync::mpsc;

use proposer::{AbortReason, Caller, Confirmation, Epoch, LogPosition, Version};

use crate::commit::write::WriteTx;
use crate::object::error::TransactionError;
use crate::saved::too_large;
use crate::schema::Schema;
use crate::store::restore_error::RestoreStateError;
use crate::store::{Core, Store};
use crate::wait::pending::Committed;

/// # Continuing after a loss
impl<S: Schema> Store<S> {
    /// Runs a closure as a transaction that begins a new epoch. Watches cannot resume from before it, and learn that from
    /// [`HistoryError::Compacted`](proposer::HistoryError::Compacted).
    ///
    /// Ignores [`transaction_changes_max`](crate::StoreOptions::transaction_changes_max).
    ///
    /// Use it if the log may have lost transactions that others have seen, for example after you went back to a copy of a journal. The
    /// version [leaps](Version::leap_above), so that their versions are not used again. A forced new cluster does both by itself.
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
        self.core
            .check_writer()
            .map_err(TransactionError::Aborted)?;
        let mut open = self.core.begin();
        open.begin_epoch(Epoch::ZERO);
        if !open.leap(Version::ZERO) {
            let what = "the version is too large to begin another epoch".to_owned();
            return Err(TransactionError::Aborted(AbortReason::Failed(what)));
        }
        open.run(Caller::Other, transaction).wait()
    }
}

impl Core {
    /// Waits until this member leads a term that the history of a backup has not reached.
    pub(super) fn raise_term(&self, saved: LogPosition) -> Result<(), RestoreStateError> {
        self.shared.refuse_in_predicate("changed");
        let passed = self.shared.options.passed_term(saved);
        let passed = passed.ok_or_else(|| too_large(saved.version))?;
        let Some(cluster) = self.proposer.cluster() else {
            // Without a cluster, the store raises the token itself.
            return Ok(());
        };
        let (sender, answer) = mpsc::channel();
        let confirmation = Confirmation::new(move |raised| drop(sender.send(raised)));
        cluster.raise_term(passed, confirmation);
        let raised = answer.recv().expect("a confirmation always answers");
        raised.map_err(TransactionError::Aborted)?;
        match cluster.leading_term() {
            Some(term) if term > passed => Ok(()),
            Some(term) => Err(RestoreStateError::TermNotRaised { term, passed }),
            None => {
                let (role, _) = self.shared.pipeline().attempt();
                let not_leader = AbortReason::NotLeader { leader: None };
                let reason = role.term().err().unwrap_or(not_leader);
                Err(TransactionError::Aborted(reason).into())
            }
        }
    }
}
