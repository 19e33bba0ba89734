//! The newest committed rows, which an instance appends again if another server has taken over without them.
//!
//! That happens before any election, and never signs the head. So it only makes the server look like a standby with less lag, and the next
//! leader still begins an epoch. It must, because another leader may have used versions that neither this server nor this instance knows.
//! The times here only decide how much is saved.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use crate::options::PostgresOptions;
use crate::tables::listing::Listing;
use crate::tables::lost::LostRows;
use crate::tables::row::{Cursor, Head, READ_BYTES, StoredRow};

/// The limit for the kept rows, as [`Cursor::total`] counts them.
const KEPT_BYTES_MAX: i64 = 16 << 20;

pub(super) struct Repair {
    window: Duration,
    lease: Duration,
    /// The row before the kept ones.
    base: Cursor,
    /// They have no gap. Each was committed after its time.
    kept: VecDeque<(Instant, StoredRow)>,
    /// This instance has each row that was committed before then. A start cannot tell the age of its rows.
    complete_at: Option<Instant>,
    /// The term of a head that is out of place, and since when each read has shown that.
    displaced: Option<(i64, Instant)>,
}

impl Repair {
    /// Returns `None` if the repair is off.
    pub(super) fn new(options: &PostgresOptions) -> Option<Self> {
        Some(Self {
            window: options.repair_window?,
            lease: options.lease,
            base: Cursor::default(),
            kept: VecDeque::new(),
            complete_at: None,
            displaced: None,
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
    fn expire(&mut self, time: Instant) {
        let total = self.last().total;
        while let Some((since, row)) = self.kept.front()
            && (*since + self.window < time || total - self.base.total > KEPT_BYTES_MAX)
        {
            self.base = row.cursor;
            self.kept.pop_front();
        }
    }

    /// Returns the next rows for a server that lacks some, if the kept ones continue its last row.
    pub(super) fn lost_rows(&self, head: &Head, newest: (i64, i64)) -> Option<LostRows> {
        let present = usize::try_from(head.last_seq - self.base.seq).ok()?;
        if head.is_in_place || present >= self.kept.len() {
            return None;
        }
        let last_present = present.checked_sub(1);
        let base = last_present.map_or(self.base, |at| self.kept[at].1.cursor);
        let rows = self.kept.range(present..).map(|(_, row)| row);
        let rows = rows.take_while(|row| row.cursor.total <= base.total + READ_BYTES);
        Some(LostRows {
            seen: head.term,
            newest,
            base,
            rows: rows.cloned().collect(),
        })
    }

    /// Takes the head of a follower's read. A new term shows that another instance is repairing, and restarts the wait.
    pub(super) fn note_head(&mut self, head: &Head, now: Instant) {
        let same = self.displaced.filter(|(term, _)| *term == head.term);
        self.displaced = (!head.is_in_place).then(|| same.unwrap_or((head.term, now)));
        if head.is_in_place {
            self.expire(now);
        }
    }

    /// The last leader may not have reached the server either, so the wait restarts.
    pub(super) const fn note_failure(&mut self) {
        self.displaced = None;
    }

    /// Whether the last leader still has time to bring its rows.
    pub(super) fn is_open(&self, now: Instant) -> bool {
        self.displaced
            .is_some_and(|(_, since)| now < since + self.lease)
    }
}
