//! The rule by which a leader accepts or rejects a proposal. It only decides: the log keeps its role, its position and its queue.

use crate::{AbortReason, Epoch, LogPosition, Proposal};

/// The largest payload of a replicated log, and so the largest state that a restore can carry: 1023 MiB. The rest of a gibibyte is left
/// for the headers of its entry.
pub const STATE_BYTES_MAX: usize = 1_023 << 20;

/// The limits within which a leader accepts a proposal of its term.
///
/// ```
/// use proposer::kit::Admission;
///
/// let admission = Admission { queued_max: 8_192, ..Admission::new(1 << 20) };
/// assert_eq!(admission.payload_limit(), 1 << 20);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Admission {
    /// Maximum size of an ordinary payload in bytes, without its [exempt bytes](crate::Payload::exempt_len).
    pub payload_bytes_max: usize,
    /// Maximum size of any payload in bytes, including a [restore](Proposal::is_restore_over): what the log's format can hold.
    pub format_bytes_max: usize,
    /// Maximum number of proposals that wait for the log.
    pub queued_max: usize,
}

impl Admission {
    /// Returns a rule with this limit for ordinary payloads, [`STATE_BYTES_MAX`] for all payloads, and no limit for the queue.
    #[must_use]
    pub const fn new(payload_bytes_max: usize) -> Self {
        Self {
            payload_bytes_max,
            format_bytes_max: STATE_BYTES_MAX,
            queued_max: usize::MAX,
        }
    }

    /// Returns the limit to declare as [`Limits::payload_bytes_max`](crate::Limits::payload_bytes_max).
    #[must_use]
    pub fn payload_limit(&self) -> usize {
        self.payload_bytes_max.min(self.format_bytes_max)
    }

    /// Decides about a proposal, and returns the encoded size of its payload. `tip` is the position after all accepted proposals, and
    /// `queued` is the number of those that still wait.
    ///
    /// # Errors
    /// [`AbortReason::Superseded`] if the proposal does not continue `tip`. Otherwise like [`Admission::check_limits`].
    pub fn check(
        &self,
        proposal: &Proposal,
        tip: LogPosition,
        queued: usize,
    ) -> Result<usize, AbortReason> {
        if !tip.is_continued_by(proposal.id) {
            return Err(AbortReason::Superseded);
        }
        self.check_limits(proposal, tip.epoch, queued)
    }

    /// Like [`Admission::check`], for a log that checks the sequence itself. `epoch` is that of the last accepted proposal.
    ///
    /// # Errors
    /// [`AbortReason::TooLarge`] or [`AbortReason::Overloaded`].
    pub fn check_limits(
        &self,
        proposal: &Proposal,
        epoch: Epoch,
        queued: usize,
    ) -> Result<usize, AbortReason> {
        let size = proposal.payload.encoded_len();
        let max = if proposal.is_restore_over(epoch) {
            self.format_bytes_max
        } else {
            self.payload_limit()
        };
        // Finding the exempt bytes may visit every object, so only a payload above the limit is asked.
        let fits = size <= max
            || (size <= self.format_bytes_max
                && size.saturating_sub(proposal.payload.exempt_len()) <= max);
        // The size comes first, because a retry cures only a full queue.
        if !fits {
            return Err(AbortReason::TooLarge { size, max });
        }
        if queued >= self.queued_max {
            return Err(AbortReason::Overloaded { queued });
        }
        Ok(size)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{Incarnation, Payload, ProposalId, Term, Version};

    const RULE: Admission = Admission {
        payload_bytes_max: 100,
        format_bytes_max: 1_000,
        queued_max: 3,
    };
    const TIP: LogPosition = LogPosition {
        version: Version::new(7),
        epoch: Epoch::new(1),
        term: Term::new(2),
        incarnation: Incarnation::ZERO,
    };

    /// A payload with only a size, and a number of exempt bytes.
    struct Sizes(usize, usize);

    impl Payload for Sizes {
        fn encoded_len(&self) -> usize {
            self.0
        }

        fn encode(&self, _: &mut Vec<u8>) {}

        fn exempt_len(&self) -> usize {
            self.1
        }
    }

    fn next(size: usize, exempt: usize) -> Proposal {
        let id = ProposalId {
            term: TIP.term,
            incarnation: TIP.incarnation,
            version: TIP.version.next(),
        };
        let (epoch, payload) = (TIP.epoch, Arc::new(Sizes(size, exempt)));
        Proposal { id, epoch, payload }
    }

    fn too_large(size: usize, max: usize) -> Result<usize, AbortReason> {
        Err(AbortReason::TooLarge { size, max })
    }

    #[test]
    fn a_proposal_must_continue_the_tip() {
        let mut gap = next(101, 0);
        gap.id.version = gap.id.version.next();
        assert_eq!(RULE.check(&gap, TIP, 3), Err(AbortReason::Superseded));
    }

    #[test]
    fn exempt_bytes_count_only_towards_the_limit_of_the_format() {
        for (size, exempt, decision) in [
            (100, 0, Ok(100)),
            (101, 0, too_large(101, 100)),
            (1_000, 900, Ok(1_000)),
            (1_000, 899, too_large(1_000, 100)),
            (1_001, 1_001, too_large(1_001, 100)),
            (101, usize::MAX, Ok(101)),
        ] {
            assert_eq!(RULE.check(&next(size, exempt), TIP, 0), decision);
        }
    }

    #[test]
    fn a_restore_may_fill_the_format() {
        for (size, decision) in [(1_000, Ok(1_000)), (1_001, too_large(1_001, 1_000))] {
            let mut restore = next(size, 0);
            restore.epoch = Epoch::new(2);
            assert_eq!(RULE.check(&restore, TIP, 0), decision);
        }
    }

    #[test]
    fn no_option_exceeds_the_format() {
        let (rule, size) = (Admission::new(usize::MAX), STATE_BYTES_MAX + 1);
        let decision = rule.check(&next(size, 0), TIP, 0);
        assert_eq!(decision, too_large(size, STATE_BYTES_MAX));
    }

    #[test]
    fn a_full_queue_rejects_what_would_fit() {
        assert_eq!(RULE.check(&next(1, 0), TIP, 2), Ok(1));
        let overloaded = Err(AbortReason::Overloaded { queued: 3 });
        assert_eq!(RULE.check(&next(1, 0), TIP, 3), overloaded);
        assert_eq!(RULE.check(&next(101, 0), TIP, 3), too_large(101, 100));
    }
}
