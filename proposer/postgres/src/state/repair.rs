//! The newest committed rows, which an instance appends again if another server has taken over without them.
//!
//! That happens before any election, and leaves the head out of place. So it only makes the server look like a standby with less lag, and the next
//! leader still begins an epoch. It must, because another leader may have used versions that neither this server nor this instance knows.
//! The times here only decide how much is saved.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::options::PostgresOptions;
use crate::tables::findings::Findings;
use crate::tables::listing::Listing;
use crate::tables::lost::LostRows;
use crate::tables::row::{Cursor, Head, READ_BYTES, StoredRow};

/// The limit for the kept rows, as [`Cursor::total`] counts them.
const KEPT_BYTES_MAX: i64 = 16 << 20;

pub(super) struct Repair {
    window: Duration,
    /// The row before the kept ones.
    base: Cursor,
    /// They have no gap. Each was committed after its time.
    kept: VecDeque<(Instant, StoredRow)>,
    /// This instance has each row that was committed before then. A start cannot tell the age of its rows.
    complete_at: Option<Instant>,
}

impl Repair {
    /// Returns `None` if the repair is off.
    pub(super) fn new(options: &PostgresOptions) -> Option<Self> {
        Some(Self {
            window: options.repair_window?,
            base: Cursor::default(),
            kept: VecDeque::new(),
            complete_at: None,
        })
    }

    pub(super) fn note_complete(&mut self, time: Instant) {
        self.complete_at = self.complete_at.max(Some(time));
    }

    /// Takes the answer to a heartbeat that was sent at this time.
    pub(super) fn note_listing(&mut self, listing: &Listing, sent: Instant) {
        if listing.is_at_end {
            self.note_complete(sent);
        }
        if listing.is_in_place {
            self.expire(sent);
        }
    }

    /// Keeps the rows after `previous` that a follower has read. They may be as old as its last complete round.
    pub(super) fn keep_read(&mut self, previous: Cursor, rows: Vec<StoredRow>) {
        if let Some(time) = self.complete_at.filter(|_| !rows.is_empty()) {
            self.keep(previous, rows, time);
        }
    }

    /// Keeps the row after `previous` that this instance has made at this time, and then committed.
    pub(super) fn keep_own(&mut self, previous: Cursor, row: StoredRow, made: Instant) {
        self.note_complete(made);
        self.keep(previous, [row], made);
    }

    fn keep(&mut self, previous: Cursor, rows: impl IntoIterator<Item = StoredRow>, time: Instant) {
        // A reader goes back to the last row with a transaction.
        while self.last().seq > previous.seq && self.kept.pop_back().is_some() {}
        if self.last() != previous {
            self.kept.clear();
            self.base = previous;
        }
        self.kept.extend(rows.into_iter().map(|row| (time, row)));
        self.expire(time);
    }

    fn last(&self) -> Cursor {
        self.kept.back().map_or(self.base, |(_, row)| row.cursor)
    }

    /// Drops the rows beyond the limits, given a time at which the server still had them. So an outage does not count, however long it is.
    pub(super) fn expire(&mut self, time: Instant) {
        let total = self.last().total;
        while let Some((since, row)) = self.kept.front()
            && (*since + self.window < time || total - self.base.total > KEPT_BYTES_MAX)
        {
            self.base = row.cursor;
            self.kept.pop_front();
        }
    }

    /// Drops all rows, after a checkpoint has replaced their history.
    pub(super) fn clear(&mut self) {
        self.kept.clear();
    }

    /// Returns the next rows for a promoted standby that lacks some, if the kept ones continue its last row.
    pub(super) fn lost_rows(
        &self,
        head: Head,
        findings: &Findings,
        newest: (i64, i64),
        now: Instant,
    ) -> Option<LostRows> {
        let present = usize::try_from(findings.last.seq - self.base.seq).ok()?;
        let (first_lost, _) = self.kept.get(present)?;
        let last_present = present.checked_sub(1);
        let base = last_present.map_or(self.base, |at| self.kept[at].1.cursor);
        // A server that has started later comes from a backup. Durations need no agreement between the two clocks.
        let is_older = findings.uptime > now - *first_lost;
        if !(findings.is_promoted() && is_older && base == findings.last) {
            return None;
        }
        let rows = self.kept.range(present..).map(|(_, row)| row);
        let rows = rows.take_while(|row| row.cursor.total <= base.total + READ_BYTES);
        Some(LostRows {
            seen: head,
            newest,
            base,
            rows: rows.cloned().collect(),
        })
    }
}
