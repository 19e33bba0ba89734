//! A leader's proposals, from their acceptance to their commit. The next row is sent before the last one is confirmed, because the server
//! refuses it if that one fails.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use proposer::kit::Admission;
use proposer::{LogPosition, Proposal, ProposalId, Rejected};

use super::Action;
use super::reads::Mark;
use crate::tables::entry::HEADER_BYTES;
use crate::tables::row::{Cursor, NewRow, PART_BYTES};

/// As in a journal: eight times as many as a store has in flight by default. The store also limits their bytes.
const QUEUED_MAX: usize = 8_192;
/// The rows in flight. With more, a near server gets smaller groups, and a distant one gains little.
const DEPTH: usize = 3;

/// The proposals of one entry. They have one incarnation, so one outcome covers them.
#[derive(Default)]
pub(super) struct Group {
    pub(super) proposals: Vec<Proposal>,
    /// The size of the entry.
    pub(super) bytes: usize,
}

pub(super) struct Unconfirmed {
    cursor: Cursor,
    pub(super) made: Instant,
    /// The proposals that this row commits, if it ends an entry that has any.
    pub(super) group: Option<Group>,
    /// The reads that its success answers.
    pub(super) mark: Mark,
}

pub(super) struct Pipeline {
    /// The last row that has committed a transaction.
    pub(super) anchor: Cursor,
    /// The last row that is known to be committed. It may lie within an entry.
    pub(super) confirmed: Cursor,
    /// The position after the newest proposal.
    pub(super) tip: LogPosition,
    queue: VecDeque<Group>,
    queued: usize,
    /// An entry of which not all parts have a row yet, and the number of its next part.
    splitting: Option<(Group, usize)>,
    rows: VecDeque<Unconfirmed>,
    /// The number of first rows that an earlier attempt may have committed.
    in_doubt: usize,
    /// The server's time begins when there is a row to wait for. Encoding and applying a large entry do not count.
    waits_since: Option<Instant>,
    encodes_since: Option<Instant>,
    /// The pause after the last failure of the oldest row, and the time of its next attempt.
    pub(super) pause: Option<Duration>,
    repeats_at: Option<Instant>,
}

impl Pipeline {
    pub(super) const fn new(confirmed: Cursor, anchor: Cursor, tip: LogPosition) -> Self {
        Self {
            anchor,
            confirmed,
            tip,
            queue: VecDeque::new(),
            queued: 0,
            splitting: None,
            rows: VecDeque::new(),
            in_doubt: 0,
            waits_since: None,
            encodes_since: None,
            pause: None,
            repeats_at: None,
        }
    }

    /// Returns whether the proposal begins a group.
    pub(super) fn accept(
        &mut self,
        proposal: Proposal,
        payload_bytes_max: usize,
    ) -> Result<bool, Rejected> {
        let admission = Admission {
            queued_max: QUEUED_MAX,
            ..Admission::new(payload_bytes_max)
        };
        match admission.check(&proposal, self.tip, self.queued) {
            Ok(size) => Ok(self.push(proposal, size)),
            Err(reason) => Err(Rejected { proposal, reason }),
        }
    }

    /// Adds a proposal with a payload of this size, without checks. Returns whether it begins a group.
    pub(super) fn push(&mut self, proposal: Proposal, size: usize) -> bool {
        let bytes = HEADER_BYTES + size;
        let is_same = self.tip.incarnation == proposal.id.incarnation;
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

    /// Adds an entry without proposals.
    pub(super) fn push_empty(&mut self) {
        self.queue.push_back(Group::default());
    }

    pub(super) fn joins_previous(&self, id: ProposalId) -> bool {
        let newest = self.queue.back().map(|group| &group.proposals[..]);
        matches!(newest, Some([_, .., last]) if last.id == id)
    }

    /// Returns `None` if everything is committed.
    pub(super) fn next(&mut self, term: i64, mark: Mark, now: Instant) -> Option<Action> {
        if let Some(began) = self.encodes_since.take()
            && let Some(since) = &mut self.waits_since
        {
            *since += now - began;
        }
        let takes_more = self.rows.len() < DEPTH && self.pause.is_none();
        if takes_more && let Some(action) = self.add_row(term, mark, now) {
            self.encodes_since = Some(now);
            return Some(action);
        }
        if self.rows.is_empty() {
            return None;
        }
        Some(match self.repeats_at {
            Some(time) if now < time => Action::Wait(time),
            _ => Action::Append {
                // Behind a repetition that fails, a refused row would leave a further process waiting for the standby.
                rows: if self.in_doubt > 0 {
                    1
                } else {
                    self.rows.len()
                },
                since: self.waits_since(now),
                takes_more,
            },
        })
    }

    pub(super) fn waits_since(&mut self, now: Instant) -> Instant {
        *self.waits_since.get_or_insert(now)
    }

    fn add_row(&mut self, term: i64, mark: Mark, now: Instant) -> Option<Action> {
        let (group, part) = match self.splitting.take() {
            Some(splitting) => splitting,
            None => (self.queue.pop_front()?, 0),
        };
        let mut entry = None;
        if part == 0 {
            self.queued -= group.proposals.len();
            entry = Some((group.proposals.clone(), group.bytes));
        }
        let previous = self.rows.back().map_or(self.confirmed, |it| it.cursor);
        let version = group.proposals.last().map(|it| it.id.version);
        let row = NewRow::after(previous, term, (part, group.bytes), version);
        let mut committed = None;
        if !row.is_last {
            self.splitting = Some((group, part + 1));
        } else if version.is_some() {
            committed = Some(group);
        }
        self.rows.push_back(Unconfirmed {
            cursor: row.cursor,
            made: now,
            group: committed,
            mark,
        });
        Some(Action::Encode(row, entry))
    }

    /// Whether all proposals before this one are committed, and it has no row yet.
    pub(super) fn is_next(&self, id: ProposalId) -> bool {
        let oldest = self.queue.front().and_then(|it| it.proposals.first());
        self.rows.is_empty() && self.splitting.is_none() && oldest.is_some_and(|it| it.id == id)
    }

    /// Removes the oldest row, which is committed.
    pub(super) fn confirm(&mut self) -> Unconfirmed {
        let row = self.rows.pop_front().expect("an answer has a row");
        self.confirmed = row.cursor;
        if row.group.is_some() {
            self.anchor = row.cursor;
        }
        self.in_doubt = self.in_doubt.saturating_sub(1);
        self.waits_since = None;
        self.pause = None;
        self.repeats_at = None;
        row
    }

    /// Sends the rows again at this time. The first `sent` ones may have reached the server.
    pub(super) fn repeat(&mut self, sent: usize, time: Instant) {
        self.in_doubt = self.in_doubt.max(sent);
        self.repeats_at = Some(time);
    }

    /// Whether the server may have a row that commits a proposal.
    pub(super) fn is_in_doubt(&self) -> bool {
        self.rows
            .iter()
            .take(self.in_doubt)
            .any(|row| row.group.is_some())
    }

    pub(super) fn into_proposals(self) -> Vec<Proposal> {
        let sent = self.rows.into_iter().filter_map(|row| row.group);
        let groups = sent
            .chain(self.splitting.map(|(group, _)| group))
            .chain(self.queue);
        groups.flat_map(|group| group.proposals).collect()
    }
}
