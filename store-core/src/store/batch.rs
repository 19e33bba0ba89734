//! Batches: many small steps, committed in as few transactions as the limits allow.

use std::marker::PhantomData;

use proposer::{AbortReason, Caller, Version};

use crate::commit::draft::Draft;
use crate::commit::pipeline::Attempt;
use crate::commit::timer::Operation;
use crate::commit::transaction::OpenTransaction;
use crate::commit::write::WriteTx;
use crate::object::error::TransactionError;
use crate::schema::Schema;
use crate::store::{Core, Store};
use crate::wait::pending::Pending;

/// A batch in progress; see [`Store::batch`].
pub struct Batch<'a, S: Schema> {
    any: AnyBatch<'a>,
    schema: PhantomData<fn() -> S>,
}

/// A [`Batch`] of any schema.
struct AnyBatch<'a> {
    store: &'a Core,
    open: Option<OpenTransaction<'a>>,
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
    /// # Blocking
    /// Waits until the log has committed every transaction. Holds the writer lock between steps.
    pub fn batch<E>(
        &self,
        batch: impl FnOnce(&mut Batch<'_, S>) -> Result<(), E>,
    ) -> Result<BatchReport, BatchError<E>> {
        let _timer = self.core.shared.options.timer(Operation::Batch);
        self.core.check_writer().map_err(|reason| BatchError {
            committed: BatchReport::default(),
            cause: TransactionError::Aborted(reason),
        })?;
        let mut steps = Batch {
            any: AnyBatch::new(&self.core),
            schema: PhantomData,
        };
        let result = batch(&mut steps);
        let (committed, failure) = steps.any.finish(result.is_ok());
        let cause = match (failure, result) {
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
    /// step, the step is undone and runs again in the next transaction. So take an item from your queue before the step, and not in it.
    ///
    /// # Errors
    /// Returns the error of the step.
    pub fn step<T, E>(
        &mut self,
        step: impl Fn(&mut WriteTx<'_, S>) -> Result<T, E>,
    ) -> Result<T, E> {
        let draft = self.any.draft();
        let (limits, is_first) = (draft.setting.limits, draft.changes.is_empty());
        let result = draft.step(|draft| {
            let value = step(&mut WriteTx::of(draft)).map_err(Some)?;
            let fits = draft.bytes <= limits.batch_bytes && draft.changes.len() <= limits.changes;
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
                self.any.send();
                return self.step(step);
            }
        };
        self.any.count_step();
        Ok(value)
    }
}

impl<'a> AnyBatch<'a> {
    const fn new(store: &'a Core) -> Self {
        Self {
            store,
            open: None,
            steps: 0,
            sent: Vec::new(),
            attempt: None,
            may_have_gap: false,
        }
    }

    /// Returns the open transaction, and begins one if there is none.
    fn draft(&mut self) -> &mut Draft {
        let open = self.open.get_or_insert_with(|| {
            let open = self.store.begin();
            let attempt = self.store.shared.pipeline().attempt();
            let first = self.attempt.get_or_insert_with(|| attempt.clone());
            self.may_have_gap |= *first != attempt;
            open
        });
        &mut open.draft
    }

    /// Counts a step that has succeeded, and sends its transaction if that is full.
    fn count_step(&mut self) {
        self.steps += 1;
        let changes_max = self.store.shared.options.batch_changes_max;
        let draft = self.draft();
        if draft.changes.len() >= changes_max || draft.bytes >= draft.setting.limits.batch_bytes {
            self.send();
        }
    }

    /// Waits for all transactions. Returns those that were committed, and why the next one was not.
    fn finish(mut self, has_succeeded: bool) -> (BatchReport, Option<TransactionError<!>>) {
        if has_succeeded {
            self.send();
        }
        // After an error, release the writer lock before waiting. The batch still waits until everything that its steps read is committed.
        self.discard();
        let (mut committed, mut failure) = (BatchReport::default(), None);
        for sent in self.sent {
            match sent.pending.wait() {
                Ok(done) if failure.is_none() => {
                    committed.steps += sent.steps;
                    if sent.changed {
                        committed.add_transaction(done.version);
                    }
                }
                Ok(_) => {}
                Err(error) => {
                    failure.get_or_insert(error);
                }
            }
        }
        if self.may_have_gap {
            failure.get_or_insert(TransactionError::Aborted(AbortReason::Superseded));
        }
        (committed, failure)
    }

    fn send(&mut self) {
        if self.may_have_gap {
            self.discard();
        } else if let Some(open) = self.open.take() {
            let steps = std::mem::take(&mut self.steps);
            let changed = !open.draft.changes.is_empty();
            let pending = open.finish(Caller::Other).returning(Ok(()));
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
        if let Some(open) = self.open.take() {
            self.sent.push(Sent {
                steps: 0,
                changed: false,
                pending: open.discard().returning(Ok(())),
            });
        }
    }
}

impl<S: Schema> std::fmt::Debug for Batch<'_, S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Batch")
            .field("sent", &self.any.sent.len())
            .field("steps", &self.any.steps)
            .finish_non_exhaustive()
    }
}
