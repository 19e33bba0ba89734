//! The calls of the log.

use std::iter;

use proposer::{
    AbortReason, Applied, Change, FirstState, LogPosition, Outcome, Peer, Proposal, Replica,
    RestoreError, Term, Version,
};

use super::StoreState;
use super::applying::{Group, Source};
use crate::saved;
use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::wait::sync::atomic::Ordering;

impl<S: Schema> Replica<Changes<S>> for StoreState<S> {
    fn apply(&self, proposal: Proposal<Changes<S>>) -> Applied {
        self.apply_group(&mut iter::once(proposal))
    }

    fn apply_group(&self, group: &mut Group<'_, S>) -> Applied {
        self.apply_all(group, Source::Log, &mut self.after_step())
    }

    fn replay(&self, encoded: &[Proposal<&[u8]>]) -> usize {
        self.replay_encoded(encoded)
    }

    fn begin_catch_up(&self) {
        self.is_catching_up.store(true, Ordering::Relaxed);
    }

    fn end_catch_up(&self) -> Result<(), String> {
        self.end_phase(&self.is_catching_up)
    }

    fn settle(&self, outcome: Outcome) {
        self.run(&|pipeline, effects| pipeline.settle(&outcome, effects));
    }

    fn lead(&self, term: Term) {
        self.run(&|pipeline, effects| pipeline.lead(term, effects));
    }

    fn follow(&self, leader: Option<Peer>) {
        self.run(&|pipeline, effects| pipeline.follow(leader.clone(), effects));
    }

    fn end(&self, reason: AbortReason) {
        self.run(&|pipeline, effects| pipeline.end(reason.clone(), effects));
    }

    fn log_position(&self) -> LogPosition {
        self.committed.load_shared().position
    }

    fn save(&self, out: &mut dyn std::io::Write) -> std::io::Result<LogPosition> {
        saved::save(&self.whole_snapshot(), &self.unchecked, out, &mut |_| {})
    }

    fn state_bytes(&self) -> Option<u64> {
        self.size.bytes().or_else(|| {
            self.count_size();
            self.size.bytes()
        })
    }

    fn restore(&self, from: &mut dyn std::io::Read) -> Result<LogPosition, RestoreError> {
        self.restore_inspected(from, &|_, _| {})
    }

    fn new_epoch_after(&self, last: LogPosition) -> Option<Change<Changes<S>>> {
        Some(Change {
            version: self.options.leap(last.version, Version::ZERO)?,
            epoch: self.options.epoch_after(last.epoch),
            payload: Vec::new().into(),
        })
    }

    fn read_backup(&self, from: &mut dyn std::io::Read) -> Result<FirstState, RestoreError> {
        self.first_state(from)
    }
}
