//! Batches: many small steps, committed in as few transactions as the limits allow.

use proposer::{AbortReason, Version};

use crate::commit::pipeline::Attempt;
use crate::commit::timer::Operation;
use crate::commit::transaction::OpenTransaction;
use crate::commit::write::WriteTx;
use crate::object::error::TransactionError;
use crate::schema::Schema;
use crate::store::Store;
use crate::wait::pending::Pending;

/// A batch in progress; see [`Store::batch`].
pub struct Batch<'a, S: Schema> {
    store: &'a Store<S>,
    open: Option<OpenTransaction<'a, S>>,
    /// Number of steps in the open transaction.
    steps: usize,
    /// Submitted transactions.
    sent: Vec<Sent>,
    /// The leadership attempt of the first transaction. If it has ended, the log may have dropped some of them.
    attempt: Option<Attempt>,
    /// Whether a transaction may have been dropped. Then nothing more is submitted.
    may_have_gap: bool,
}

struct Sent {
    steps: usize,
    /// Whether it changed anything. If not, the batch only waits until what it read is committed.
    changed: bool,
    pending: Pending<(), !>,
}

/// What a batch committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchReport {
    /// Number of committed steps. These are always the first ones.
    pub steps: usize,
    /// Number of transactions that contain them.
    pub transactions: usize,
    /// The versions of the first and the last of these transactions.
    pub versions: Option<(Version, Version)>,
}

impl BatchReport {
    pub(super) fn add_transaction(&mut self, version: Version) {
        self.transactions += 1;
        let first = self.versions.map_or(version, |(first, _)| first);
        self.versions = Some((first, version));
    }
}

/// Why a batch failed, and how much of it was committed.
#[derive(Debug, thiserror::Error)]
#[error("the batch committed {} steps in {} transactions, then failed: {cause}", committed.steps, committed.transactions)]
pub struct BatchError<E> {
    /// What was committed before the failure, and stays committed.
    pub committed: BatchReport,
    /// The failure.
    pub cause: TransactionError<E>,
}

/// # Large changes
impl<S: Schema> Store<S> {
    /// Runs a closure that makes many atomic steps. Returns when all of them are committed.
    ///
    /// The batch collects steps in one transaction until it has
    /// [`batch_changes_max`](crate::StoreOptions::batch_changes_max) changes, or the next step would exceed
    /// [`batch_bytes_max`](crate::StoreOptions::batch_bytes_max) bytes or three quarters of [the log's limit](WriteTx::bytes_max). Then it
    /// submits the transaction and continues without waiting. A step is never split: one that is larger gets a transaction of its own.
    /// Other writers may commit between two transactions, so each step must read again what it needs.
    ///
    /// # Errors
    /// If the closure returns an error, or a transaction is not committed. Earlier transactions stay committed; the error
    /// says how many.
    ///
    /// # Panics
    /// If called inside a transaction of the same store.
    ///
    /// # Blocking
    /// Waits until the log has committed every transaction. Holds the writer lock between steps.
    pub fn batch<E>(
        &self,
        batch: impl FnOnce(&mut Batch<'_, S>) -> Result<(), E>,
    ) -> Result<BatchReport, BatchError<E>> {
        let _timer = self.shared().options.timer(Operation::Batch);
        self.check_process().map_err(|reason| BatchError {
            committed: BatchReport::default(),
            cause: TransactionError::Aborted(reason),
        })?;
        let mut steps = Batch {
            store: self,
            open: None,
            steps: 0,
            sent: Vec::new(),
            attempt: None,
            may_have_gap: false,
        };
        let result = batch(&mut steps);
        if result.is_ok() {
            steps.send();
        }
        // On error, first discard the open transaction and release the writer lock, then wait. The batch still waits
        // until everything that its steps read is committed.
        steps.discard();
        let Batch {
            sent, may_have_gap, ..
        } = steps;
        let mut committed = BatchReport::default();
        let mut failed = None;
        for Sent {
            steps,
            changed,
            pending,
        } in sent
        {
            match pending.wait() {
                Ok(done) if failed.is_none() => {
                    committed.steps += steps;
                    if changed {
                        committed.add_transaction(done.version);
                    }
                }
                Ok(_) => {}
                Err(error) => {
                    failed.get_or_insert(error);
                }
            }
        }
        if may_have_gap {
            failed.get_or_insert(TransactionError::Aborted(AbortReason::Superseded));
        }
        let cause = match (failed, result) {
            (None, Ok(())) => return Ok(committed),
            (None, Err(error)) => TransactionError::Rejected(error),
            (Some(TransactionError::Aborted(reason)), _) => TransactionError::Aborted(reason),
            (Some(TransactionError::Unknown { version, reason }), _) => {
                TransactionError::Unknown { version, reason }
            }
            (Some(TransactionError::Rejected(never)), _) => match never {},
        };
        Err(BatchError { committed, cause })
    }
}

impl<S: Schema> Batch<'_, S> {
    /// Runs one atomic step. If it returns an error, its changes are undone and the batch continues.
    ///
    /// The returned value is available at once, but it is committed only with the batch. If the open transaction has no room for the
    /// step, the step is undone and runs again in the next transaction.
    ///
    /// # Errors
    /// Returns the error of the step.
    pub fn step<T, E>(
        &mut self,
        mut step: impl FnMut(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<T, E> {
        let store = self.store;
        let open = match &mut self.open {
            Some(open) => open,
            none => {
                let open = store.begin();
                let attempt = store.shared().pipeline().attempt();
                let first = self.attempt.get_or_insert_with(|| attempt.clone());
                self.may_have_gap |= *first != attempt;
                none.insert(open)
            }
        };
        let options = &store.shared().options;
        let (limits, is_first) = (open.tx.limits(), open.tx.changes().is_empty());
        let result = open.tx.step(|tx| {
            let value = step(tx).map_err(Some)?;
            let fits = tx.bytes() <= limits.batch_bytes && tx.changes().len() <= limits.changes;
            if fits || is_first {
                Ok(value)
            } else {
                Err(None)
            }
        });
        let value = match result {
            Ok(value) => value,
            Err(Some(error)) => return Err(error),
            Err(None) => {
                self.send();
                return self.step(step);
            }
        };
        self.steps += 1;
        if open.tx.changes().len() >= options.batch_changes_max
            || open.tx.bytes() >= limits.batch_bytes
        {
            self.send();
        }
        Ok(value)
    }

    #[inline(never)]
    fn send(&mut self) {
        if self.may_have_gap {
            self.discard();
        } else if let Some(open) = self.open.take() {
            let steps = std::mem::take(&mut self.steps);
            let changed = !open.tx.changes().is_empty();
            let pending = open.finish(Ok(()));
            // If this transaction was aborted before it was submitted, later ones must not follow, even in the same
            // attempt.
            self.may_have_gap |= pending.is_aborted();
            self.sent.push(Sent {
                steps,
                changed,
                pending,
            });
        }
    }

    fn discard(&mut self) {
        if let Some(mut open) = self.open.take() {
            open.tx.discard();
            self.sent.push(Sent {
                steps: 0,
                changed: false,
                pending: open.finish(Ok(())),
            });
        }
    }
}

impl<S: Schema> std::fmt::Debug for Batch<'_, S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Batch")
            .field("sent", &self.sent.len())
            .field("steps", &self.steps)
            .finish_non_exhaustive()
    }
}
