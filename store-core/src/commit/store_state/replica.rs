//! The calls of the log.

use std::iter;
use std::sync::Arc;

use proposer::{
    AbortReason, Applied, Change, DecodeError, FirstState, LogPosition, MemberProgram, Outcome,
    Payload, Peer, Proposal, Replica, RestoreError, Term, Version,
};

use super::StoreState;
use super::applying::Incoming;
use crate::saved;
use crate::schema::builds::Build;
use crate::schema::logged::{self, Logged};
use crate::wait::sync::atomic::Ordering;

impl StoreState {
    /// Returns the tables whose first write this member refuses because it is a canary.
    pub(crate) fn tables_refused_as_canary(&self) -> Vec<&'static str> {
        if !self.program.is_canary {
            return Vec::new();
        }
        let tables = &self.whole_state().tables;
        let refused = tables.kinds().iter().filter(|it| tables.is_unwritten(it));
        refused.map(|it| it.table()).collect()
    }
}

impl Replica for StoreState {
    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        Ok(Arc::new(Logged::decode(self.schema, bytes)?))
    }

    fn formats(&self) -> Vec<u8> {
        self.schema.formats()
    }

    fn check_formats(&self, formats: &[u8]) -> Result<(), DecodeError> {
        self.schema.check_formats(formats)
    }

    fn build(&self) -> u64 {
        self.program.build().0
            + if self.program.is_canary {
                Build::CANARY
            } else {
                0
            }
    }

    fn has_unwritten_formats_for(&self, formats: &[u8]) -> bool {
        !self.whole_state().tables.new_to(formats).is_empty()
    }

    fn refuses_more_than(&self, other: &MemberProgram) -> bool {
        other.build.is_some_and(|it| it & Build::CANARY == 0)
            && !self.tables_refused_as_canary().is_empty()
            && *other.formats == self.formats()
    }

    fn apply(&self, proposal: Proposal) -> Applied {
        self.apply_group(&mut iter::once(proposal))
    }

    fn apply_group(&self, group: &mut dyn Iterator<Item = Proposal>) -> Applied {
        self.apply_incoming(&mut group.map(|it| Incoming::of(it, Incoming::Payload)))
    }

    fn replay(&self, encoded: &[Proposal<&[u8]>]) -> usize {
        self.replay_encoded(encoded)
    }

    fn begin_catch_up(&self) {
        self.is_catching_up.store(true, Ordering::Relaxed);
    }

    fn end_catch_up(&self) -> Result<(), String> {
        self.end_phases(&[&self.is_opening, &self.is_catching_up])
    }

    fn settle(&self, outcome: Outcome) {
        self.run(&|pipeline, effects| pipeline.settle(&outcome, effects));
    }

    fn lead(&self, term: Term) {
        self.run(&|pipeline, effects| pipeline.lead(term, effects));
    }

    fn follow(&self, leader: Option<Peer>) {
        let led = self.pipeline().fencing_token();
        self.run(&|pipeline, effects| pipeline.follow(leader.clone(), effects));
        if let Some(term) = led {
            tracing::info!(term = term.get(), "this process no longer leads");
        }
    }

    fn end(&self, reason: AbortReason) {
        self.run(&|pipeline, effects| pipeline.end(reason.clone(), effects));
    }

    fn log_position(&self) -> LogPosition {
        self.committed.load_shared().position
    }

    fn save(&self, out: &mut dyn std::io::Write) -> std::io::Result<LogPosition> {
        saved::save(&self.whole_state(), out, &mut |_| {})
    }

    fn state_bytes(&self) -> Option<u64> {
        self.size.bytes().or_else(|| {
            self.count_size();
            self.size.bytes()
        })
    }

    fn restore(&self, from: &mut dyn std::io::Read) -> Result<LogPosition, RestoreError> {
        self.install(from)
    }

    fn new_epoch_after(&self, last: LogPosition) -> Option<Change> {
        Some(Change {
            version: self.options.leap(last.version, Version::ZERO)?,
            epoch: self.options.epoch_after(last.epoch),
            payload: logged::payload(Vec::new()),
        })
    }

    fn read_backup(&self, from: &mut dyn std::io::Read) -> Result<FirstState, RestoreError> {
        self.first_state(from)
    }
}
