//! The proposals that wait for their rows, and whether more are taken. It only decides, and calls nothing.

use std::collections::VecDeque;

use proposer::erased::{Proposal, Rejected};
use proposer::{AbortReason, Confirmation, LogPosition, ProposalId, Term};

use crate::options::STATE_BYTES_MAX;
use crate::tables::entry::HEADER_BYTES;
use crate::tables::row::PART_BYTES;

/// As in a journal: eight times as many as a store has in flight by default. The store also limits their bytes.
const QUEUED_MAX: usize = 8_192;

pub(crate) const NO_LEADER: AbortReason = AbortReason::NotLeader { leader: None };

/// The proposals of one entry. They have one incarnation, so one outcome covers them.
pub(crate) struct Group {
    pub(crate) proposals: Vec<Proposal>,
    /// The size of the entry.
    pub(crate) bytes: usize,
}

/// Why a leader has closed its intake, if it did so by choice.
pub(crate) enum Errand {
    HandOver,
    /// It wants to lead a term above this one.
    Raise(Term, Confirmation),
}

pub(crate) struct Intake {
    /// A term is never opened twice. So no proposal follows one whose outcome is unknown.
    role: Result<Term, AbortReason>,
    ended: Option<AbortReason>,
    /// The position after the newest proposal.
    tip: LogPosition,
    queue: VecDeque<Group>,
    queued: usize,
    pub(crate) errand: Option<Errand>,
}

impl Default for Intake {
    fn default() -> Self {
        Self {
            role: Err(NO_LEADER),
            ended: None,
            tip: LogPosition::default(),
            queue: VecDeque::new(),
            queued: 0,
            errand: None,
        }
    }
}

impl Intake {
    /// Returns the term whose proposals are taken, or why none are.
    pub(crate) fn term(&self) -> Result<Term, AbortReason> {
        self.ended.clone().map_or_else(|| self.role.clone(), Err)
    }

    pub(crate) const fn ended(&self) -> Option<&AbortReason> {
        self.ended.as_ref()
    }

    pub(crate) fn open(&mut self, term: Term, tip: LogPosition) {
        (self.role, self.tip) = (Ok(term), tip);
    }

    pub(crate) fn close(&mut self, reason: AbortReason) {
        self.role = Err(reason);
    }

    /// Closes an open intake for an errand, which the driver runs once the queue is empty.
    pub(crate) fn close_for(&mut self, errand: Errand) {
        (self.role, self.errand) = (Err(NO_LEADER), Some(errand));
    }

    pub(super) fn end(&mut self, reason: AbortReason) {
        if self.ended.is_none() || matches!(reason, AbortReason::Failed(_)) {
            self.ended = Some(reason);
        }
    }

    /// Returns whether the proposal begins a group.
    pub(crate) fn accept(
        &mut self,
        proposal: Proposal,
        payload_bytes_max: usize,
    ) -> Result<bool, Rejected> {
        let (id, size) = (proposal.id, proposal.payload.encoded_len());
        let is_restore = proposal.is_restore_over(self.tip.epoch);
        let max = if is_restore {
            STATE_BYTES_MAX
        } else {
            payload_bytes_max
        };
        let is_too_large = || size > STATE_BYTES_MAX || size - proposal.payload.exempt_len() > max;
        let reason = match self.term() {
            Err(reason) => reason,
            Ok(term) if term != id.term => NO_LEADER,
            Ok(_) if !self.tip.is_continued_by(id) => AbortReason::Superseded,
            Ok(_) if size > max && is_too_large() => AbortReason::TooLarge { size, max },
            Ok(_) if self.queued >= QUEUED_MAX => AbortReason::Overloaded {
                queued: self.queued,
            },
            Ok(_) => return Ok(self.push(proposal, size)),
        };
        Err(Rejected { proposal, reason })
    }

    /// Adds a proposal with a payload of this size, without checks. Returns whether it begins a group.
    pub(crate) fn push(&mut self, proposal: Proposal, size: usize) -> bool {
        let (bytes, is_same) = (
            HEADER_BYTES + size,
            self.tip.incarnation == proposal.id.incarnation,
        );
        self.tip = LogPosition::of(&proposal);
        self.queued += 1;
        match self.queue.back_mut() {
            Some(group) if is_same && group.bytes + bytes <= PART_BYTES => {
                group.proposals.push(proposal);
                group.bytes += bytes;
                false
            }
            _ => {
                let proposals = vec![proposal];
                self.queue.push_back(Group { proposals, bytes });
                true
            }
        }
    }

    pub(crate) fn joins_previous(&self, id: ProposalId) -> bool {
        let newest = self.queue.back().map(|group| &group.proposals[..]);
        matches!(newest, Some([_, .., last]) if last.id == id)
    }

    pub(crate) fn take(&mut self) -> Option<Group> {
        let group = self.queue.pop_front()?;
        self.queued -= group.proposals.len();
        Some(group)
    }

    pub(crate) fn take_all(&mut self) -> Vec<Proposal> {
        self.queued = 0;
        self.queue.drain(..).flat_map(|it| it.proposals).collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }
}
