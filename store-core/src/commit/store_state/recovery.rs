//! Recovers a state: from a checkpoint, from a backup, or by replaying the log.

use std::sync::Arc;

use proposer::{Applied, FirstState, LogPosition, Proposal, RestoreError, StartError, Term};

use super::StoreState;
use super::applying::{Incoming, Source};
use crate::commit::encoded;
use crate::saved;
use crate::saved::loaded::Reader;
use crate::schema::kind_def::Indexing;
use crate::schema::program::Occasion;
use crate::schema::read_back::only_reorders;
use crate::schema::tables::Tables;
use crate::view::snapshot::Root;
use crate::wait::panics::catch;
use crate::wait::sync::atomic::{AtomicBool, Ordering};
use crate::wait::sync::lock;

impl StoreState {
    /// Whether the log delivers past states, which may violate a unique index that a later release has added. Such an index is then
    /// *relaxed*: it accepts duplicates.
    pub(super) fn is_recovering(&self) -> bool {
        self.is_opening.load(Ordering::Relaxed) || self.is_catching_up.load(Ordering::Relaxed)
    }

    /// Returns the committed state to a thread of the log, which may ask while a replay has the tables.
    pub(super) fn whole_state(&self) -> Arc<Root> {
        let is_opening = self.is_opening.load(Ordering::Acquire);
        let _serial = is_opening.then(|| lock(&self.committing));
        self.committed.load_shared()
    }

    /// Records that the log has started. It may still have to catch up.
    pub(crate) fn end_opening(&self) -> Result<(), StartError> {
        self.end_phases(&[&self.is_opening])
            .map_err(StartError::Refused)
    }

    /// Ends phases of the recovery, during which nothing is in flight. After the last one, a duplicate or a misfit is an error.
    pub(super) fn end_phases(&self, phases: &[&AtomicBool]) -> Result<(), String> {
        let mut after = self.after_step();
        let serial = lock(&self.committing);
        if !self.is_recovering() {
            return Ok(());
        }
        let Root { position, tables } = &*self.committed.load_shared();
        let mut tables = tables.clone();
        if self.is_opening.load(Ordering::Relaxed) {
            // An error leaves the store opening, so that nobody gets it without its indexes.
            tables.build_indexes(position.version)?;
        }
        for phase in phases {
            phase.store(false, Ordering::Release);
        }
        let admitted = if self.is_recovering() {
            Ok(())
        } else {
            self.admit(&mut tables)
        };
        // Even if no index has changed, so that a run that is under way begins again.
        self.step(&serial, &mut after, |pipeline, effects| {
            pipeline.alter_tables(tables, effects);
        });
        admitted
    }

    /// Checks the state with which a recovery ends.
    fn admit(&self, tables: &mut Tables) -> Result<(), String> {
        self.program.admit(tables, Occasion::Start)?;
        tables.enforce_unique()
    }

    /// Does the work of [`Replica::replay`](proposer::Replica::replay).
    pub(super) fn replay_encoded(&self, encoded: &[Proposal<&[u8]>]) -> usize {
        // A table that has an older version cannot be changed in place.
        catch(|| self.collect());
        let take_evicted = || {
            self.pipeline()
                .history
                .evicted
                .replace(Vec::new())
                .unwrap_or_default()
        };
        encoded::decode(self.schema, encoded, take_evicted, |decoded| {
            let mut decoded = decoded.into_iter();
            while let len @ 1.. = decoded.len().min(encoded::READ_AHEAD) {
                let next = &decoded.as_slice()[..len];
                encoded::read_ahead(&self.committed.load_shared().tables, next);
                let next = decoded.by_ref().take(len);
                let group = &mut next.map(|it| Incoming::of(it, Incoming::Decoded));
                if self.apply_all(group, Source::Replay, &mut self.after_step())
                    != Applied::Accepted
                {
                    return false;
                }
            }
            true
        });
        let evicted = self.pipeline().history.evicted.take();
        catch(|| drop(evicted));
        let reached = self.committed_version();
        encoded.partition_point(|proposal| proposal.id.version <= reached)
    }

    /// Does the work of [`Replica::restore`](proposer::Replica::restore).
    pub(super) fn install(
        &self,
        from: &mut dyn std::io::Read,
    ) -> Result<LogPosition, RestoreError> {
        let mode = if self.is_opening.load(Ordering::Relaxed) {
            Indexing::Deferred
        } else if self.is_recovering() {
            Indexing::Relaxed
        } else {
            Indexing::Enforced
        };
        let before = self.committed.load_shared();
        let reader = Reader {
            base: Some(&before.tables),
            ..Reader::new(self.schema)
        };
        let Root {
            position,
            mut tables,
        } = saved::load(reader, from, mode)?;
        drop(before);
        let mut after = self.after_step();
        let serial = lock(&self.committing);
        let committed = self.committed.load_shared();
        // The opening and the recovery may have ended during the load.
        if !self.is_opening.load(Ordering::Relaxed) {
            let built = tables.build_indexes(position.version);
            let adopted = built.and_then(|()| tables.adopt_indexes(&committed.tables));
            adopted.map_err(RestoreError::Object)?;
        }
        if !self.is_recovering() {
            let admitted = self.program.admit(&mut tables, Occasion::Running);
            admitted.map_err(RestoreError::Refused)?;
            tables.enforce_unique().map_err(RestoreError::Object)?;
        }
        let (saved, current) = (position.version, committed.position.version);
        // A store that opens has no watchers. `end_opening` takes the lock before there can be any.
        let is_unobserved = self.is_opening.load(Ordering::Relaxed) && self.size.bytes().is_none();
        let difference = if is_unobserved && saved != current {
            Vec::new()
        } else {
            committed.tables.difference_to(&tables)
        };
        if saved < current || (saved == current && !difference.iter().all(only_reorders)) {
            return Err(RestoreError::Older {
                saved,
                committed: current,
            });
        }
        let (growth, bytes) = self.size.measure_difference(&difference).unzip();
        let root = Arc::new(Root { position, tables });
        self.step(&serial, &mut after, |pipeline, effects| {
            pipeline.restore(root, difference, bytes.unwrap_or(0), effects);
            self.size.count(growth);
        });
        Ok(position)
    }

    /// Does the work of [`Replica::read_backup`](proposer::Replica::read_backup).
    pub(super) fn first_state(
        &self,
        from: &mut dyn std::io::Read,
    ) -> Result<FirstState, RestoreError> {
        let mut backup = saved::load(Reader::new(self.schema), from, Indexing::Enforced)?;
        let admitted = self.program.admit(&mut backup.tables, Occasion::Start);
        admitted.map_err(RestoreError::Refused)?;
        let origin = backup.position;
        let version = self.options.first_version(origin);
        let version = version.ok_or_else(|| saved::too_large(origin.version))?;
        let position = LogPosition {
            // The position has no term yet, so the version carries it into a backup of this state.
            version,
            epoch: self.options.epoch_after(origin.epoch),
            ..LogPosition::default()
        };
        let state = Root { position, ..backup };
        let first = FirstState::new(origin, move |out| {
            saved::save(&state, out, &mut |_| {}).map(drop)
        });
        Ok(first.after_term(Term::new(version.get())))
    }
}
