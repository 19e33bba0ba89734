//! The calls of the replica.

use proposer::{Applied, Change, Incarnation, LogPosition, Proposal, ProposalId, Term, Version};

use super::Driver;
use crate::error::{Error, Result};
use crate::shared::{lock, tail};
use crate::state::{Call, State};
use crate::tables::entry::Encoded;
use crate::tables::row::proposals_after;

const UPGRADE: &str =
    "If the leader runs a later release, install that release here, too. Nothing is damaged";

impl Driver {
    pub(super) fn call(&mut self, call: Call) -> Result {
        match call {
            Call::ApplyEntries(entries) => {
                // A checkpoint may already have the first of them.
                let encoded = proposals_after(&entries, self.replica.log_position().version)?;
                let group = self.decode(&encoded)?;
                drop(encoded);
                drop(entries);
                self.apply(group)?;
            }
            Call::ApplyGroup(group, _) => {
                self.apply(group)?;
                self.compactor.poll(&self.shared, &self.replica);
            }
            Call::LoadCheckpoint => self.load_checkpoint()?,
            Call::BeginEpoch(term) => self.begin_epoch(term)?,
            Call::Lead(term) => {
                self.replica.lead(term);
                tracing::info!("this instance leads term {term}");
            }
            Call::Follow(leader) => self.replica.follow(leader),
            Call::Settle(outcomes, dropped) => {
                for outcome in outcomes {
                    self.replica.settle(outcome);
                }
                drop(dropped);
            }
        }
        Ok(())
    }

    /// Lets the versions leap over all that a lost history can have used. Nobody can tell whether there is one.
    fn begin_epoch(&self, term: Term) -> Result {
        let rescued = self.shared.look(State::rescued_version);
        let first = self.leap(term, rescued.unwrap_or(0))?.map(|first| {
            tracing::warn!(
                "the database has restarted or was replaced, so epoch {} begins after version {}",
                first.epoch,
                self.replica.log_position().version
            );
            let size = first.payload.encoded_len();
            (first, size)
        });
        self.shared.decide(|state, _, _| state.begin_epoch(first));
        Ok(())
    }

    /// Returns the first transaction of an epoch, with a version above `used`, if the replica has epochs. Records the versions that it
    /// leaves out.
    pub(super) fn leap(&self, term: Term, used: i64) -> Result<Option<Proposal>> {
        let last = self.replica.log_position();
        let Some(Change {
            mut version,
            epoch,
            payload,
        }) = self.replica.new_epoch_after(last)
        else {
            return Ok(None);
        };
        let used = Version::new(used.cast_unsigned());
        if version <= used {
            version = last.version.leap_above(used).unwrap_or(version);
        }
        let [after, before] = [last.version, version].map(|it| it.get().cast_signed());
        self.skip_versions(after, before)?;
        let id = ProposalId {
            term,
            incarnation: Incarnation::ZERO,
            version,
        };
        Ok(Some(Proposal { id, epoch, payload }))
    }

    /// Returns the proposals that are left to apply. A start lets the replica apply as many as it can without them.
    fn decode(&self, encoded: &[Encoded<'_>]) -> Result<Vec<Proposal>> {
        let mut position = self.replica.log_position();
        for proposal in encoded {
            if !position.is_continued_by(proposal.id) {
                let found = proposal.id.version;
                let last = position.version;
                return Err(Error::damaged(format_args!(
                    "version {found} follows version {last} in the log"
                )));
            }
            position = LogPosition::of(proposal);
        }
        let replayed = if self.is_starting {
            self.replica.replay(encoded)
        } else {
            0
        };
        let decode = |&Encoded { id, epoch, payload }| match self.replica.decode(payload) {
            Ok(payload) => Ok(Proposal { id, epoch, payload }),
            Err(error) => Err(Error::incompatible(format!(
                "this instance cannot read version {} of the log: {error}. {UPGRADE}",
                id.version
            ))),
        };
        encoded[replayed..].iter().map(decode).collect()
    }

    /// The proposals continue the replica's position.
    pub(super) fn apply(&self, group: Vec<Proposal>) -> Result {
        let mut evicted = Vec::new();
        if !self.is_starting {
            let mut history = lock(&self.shared.history);
            for proposal in &group {
                evicted.push(history.push(Change::of(proposal), proposal.payload.kept_len()));
            }
        }
        if group.is_empty() {
            return Ok(());
        }
        match self.replica.apply_group(&mut group.into_iter()) {
            Applied::Accepted => Ok(()),
            Applied::Skipped => Err(Error::incompatible(
                "the replica has skipped a committed transaction",
            )),
            Applied::Diverged(what) => Err(Error::incompatible(format!(
                "this instance refuses a committed transaction: {what}"
            ))),
        }
    }

    pub(super) fn load_checkpoint(&self) -> Result {
        let shared = &self.shared;
        let checkpoint = self.checkpoint()?;
        // The replica also frees its state.
        let held = if self.is_starting {
            None
        } else {
            self.replica.state_bytes()
        };
        shared.decide(|state, _, _| state.extend_call(checkpoint.bytes + held.unwrap_or(0)));
        let position = checkpoint.load(shared, &*self.replica)?;
        let replaced = std::mem::replace(&mut *lock(&shared.history), tail(position));
        drop(replaced);
        shared.decide(|state, now, _| state.load(checkpoint.cursor, now));
        Ok(())
    }
}
