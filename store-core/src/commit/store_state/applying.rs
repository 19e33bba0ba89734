//! Applies committed proposals: this replica's own by publishing their state, and all others by repeating their changes.

use std::iter::{Fuse, Peekable};
use std::sync::Arc;

use proposer::{Applied, Payload, Proposal};

use super::StoreState;
use crate::commit::applied_run::AppliedRun;
use crate::commit::effects::AfterStep;
use crate::commit::pipeline::Decision;
use crate::schema::growth::Growth;
use crate::schema::logged::Content;
use crate::view::snapshot::Root;
use crate::wait::panics::catch;
use crate::wait::sync::atomic::Ordering;
use crate::wait::sync::{MutexGuard, lock};

/// Waiters are notified once per this many commits, because that is cheaper. A commit is a transaction, or a run of them. Committing
/// 64 single transactions of this replica takes less time than the flush before.
const NOTIFY_EVERY: usize = 64;

/// Committed proposals, in order.
pub(super) type Group<'a> = dyn Iterator<Item = Proposal<Incoming>> + 'a;

/// The payload of a committed proposal. For one of its own, the replica reads only the ID.
pub(super) enum Incoming {
    Payload(Arc<dyn Payload>),
    Decoded(Content),
}

impl Incoming {
    /// Wraps the payload of a proposal.
    pub(super) fn of<T>(proposal: Proposal<T>, wrap: fn(T) -> Self) -> Proposal<Self> {
        Proposal {
            id: proposal.id,
            epoch: proposal.epoch,
            payload: wrap(proposal.payload),
        }
    }
}

/// Where a group comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// An iterator of the log, which may wait or call the replica.
    Log,
    /// A list that a start has decoded.
    Replay,
}

impl StoreState {
    /// Does the work of [`Replica::apply_group`](proposer::Replica::apply_group).
    pub(super) fn apply_incoming(&self, group: &mut Group<'_>) -> Applied {
        let applied = self.apply_all(group, Source::Log, &mut self.after_step());
        self.pack_if_due();
        applied
    }

    /// Applies proposals until one is not accepted. Leaves the last notifications in `after`.
    pub(super) fn apply_all<'a>(
        &'a self,
        group: &mut Group<'_>,
        source: Source,
        after: &mut AfterStep<'a>,
    ) -> Applied {
        let mut group = group.fuse().peekable();
        let (mut steps, mut joined) = (0, 0);
        while let Some(id) = group.peek().map(|next| next.id) {
            let decision = self.step(&lock(&self.committing), after, |pipeline, effects| {
                pipeline.apply(id, joined, effects)
            });
            let applied = match decision {
                Decision::Accepted => {
                    joined = 0;
                    group.next();
                    Applied::Accepted
                }
                Decision::Joined => {
                    joined += 1;
                    group.next();
                    continue;
                }
                Decision::ApplyTo(_) if joined > 0 => break,
                Decision::Skipped => Applied::Skipped,
                Decision::ApplyTo(base) => self.apply_run(base, &mut group, source, after),
            };
            // Wake watchers now. Otherwise, applying the next transaction could wait for a reader that has not been woken yet.
            after.run_all_but_tickets();
            if applied != Applied::Accepted {
                return applied;
            }
            steps += 1;
            if steps % NOTIFY_EVERY == 0 {
                *after = self.after_step();
            }
        }
        if joined > 0 {
            return Applied::Diverged(
                "the log has separated proposals that it had joined".to_owned(),
            );
        }
        Applied::Accepted
    }

    /// Applies the next proposals of a group to one copy of the tables, and commits them.
    fn apply_run<'a>(
        &'a self,
        base: Arc<Root>,
        group: &mut Peekable<Fuse<&mut Group<'_>>>,
        source: Source,
        after: &mut AfterStep<'a>,
    ) -> Applied {
        let recovering = self.is_recovering();
        let (mut run, mut result) = (AppliedRun::on(base), Applied::Accepted);
        let serial = match source {
            Source::Log => None,
            Source::Replay => self.lend_tables(&mut run, after),
        };
        while result == Applied::Accepted
            && !run.is_full()
            && let Some(next) = group.next_if(|next| run.is_continued_by(next))
        {
            if let Err(what) = self.add_to(&mut run, next, recovering) {
                result = Applied::Diverged(what);
            }
        }
        let serial = serial.unwrap_or_else(|| lock(&self.committing));
        let (mut is_large, mut growth) = (false, None::<Growth>);
        for Proposal { payload, .. } in &mut run.transactions {
            is_large |= payload.changes.are_large();
            if let Some(more) = self.size.measure(&mut payload.changes, payload.added) {
                growth = Some(growth.unwrap_or_default() + more);
            }
        }
        let outdated = self.step(&serial, after, |pipeline, effects| {
            let outdated = pipeline.commit_run(run, effects);
            self.size.count(growth.filter(|_| outdated.is_none()));
            outdated
        });
        drop(serial);
        if let Some(run) = outdated {
            // An index was added or removed meanwhile.
            let proposals = run.transactions.into_iter();
            let group = &mut proposals.map(|it| Incoming::of(it, Incoming::Decoded));
            let again = self.apply_all(group, source, after);
            if again != Applied::Accepted {
                return again;
            }
        } else if is_large {
            // Later transactions would free the replaced objects only a few at a time.
            after.run_all_but_tickets();
            catch(|| self.collect());
        }
        result
    }

    fn add_to(
        &self,
        run: &mut AppliedRun,
        Proposal { id, epoch, payload }: Proposal<Incoming>,
        recovering: bool,
    ) -> Result<(), String> {
        let mut payload = match payload {
            Incoming::Decoded(content) => content,
            Incoming::Payload(payload) => Content::of(self.schema, &*payload)
                .map_err(|error| format!("it cannot be decoded: {error}"))?,
        };
        let builds = run.tables.builds.as_deref();
        if !recovering {
            self.program.admit_entry(builds, &mut payload)?;
        } else if self
            .program
            .misreads(payload.builds.as_deref().or(builds), &payload)
        {
            self.program.note_misread(id.version);
        }
        run.add(Proposal { id, epoch, payload }, recovering)
    }

    /// Lets a run change the tables in place, if the store is opening. Until the run is committed under the returned lock, the committed
    /// state then has no tables. Only the log can read such a store, and [`StoreState::whole_state`] waits for that lock.
    ///
    /// User code cannot reach the store, so it may run under the lock.
    fn lend_tables<'a>(
        &'a self,
        run: &mut AppliedRun,
        after: &mut AfterStep<'a>,
    ) -> Option<MutexGuard<'a, ()>> {
        let serial = lock(&self.committing);
        if !self.is_opening.load(Ordering::Relaxed) {
            return None;
        }
        self.step(&serial, after, |pipeline, effects| {
            pipeline.give_up_base(run, effects);
        });
        after.run_all_but_tickets();
        Some(serial)
    }
}
