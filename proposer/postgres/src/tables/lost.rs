//! The statement that appends rows again after a failover has lost them.

use std::iter;

use crate::connection::{Statement, statement};
use crate::tables::row::{Cursor, Head, PART_BYTES, StoredRow, signed};
use crate::tables::sql;

/// Committed rows that the server lacks.
pub(crate) struct LostRows {
    /// The head that has shown the loss.
    pub(crate) seen: Head,
    /// The newest term that this instance knows of, and its leader.
    pub(crate) newest: (i64, i64),
    /// The row before them, which is the server's last one.
    pub(crate) base: Cursor,
    pub(crate) rows: Vec<StoredRow>,
}

impl LostRows {
    /// Returns the versions before and after each leap in these rows.
    pub(crate) fn leaps(&self) -> impl Iterator<Item = (i64, i64)> {
        let versions = || self.rows.iter().map(|row| row.cursor.version);
        let steps = iter::once(self.base.version)
            .chain(versions())
            .zip(versions());
        // A row has fewer transactions than bytes.
        steps.filter(|(before, after)| after - before > signed(PART_BYTES))
    }

    pub(crate) fn statement(&self) -> Statement {
        let column = |of: fn(&StoredRow) -> i64| self.rows.iter().map(of).collect::<Vec<_>>();
        let data: Vec<_> = self.rows.iter().map(|row| row.data.to_vec()).collect();
        statement!(
            sql::REPAIR,
            self.seen.term,
            self.newest.0,
            self.newest.1,
            self.base.seq,
            self.base.stamp,
            column(|row| row.cursor.seq),
            column(|row| row.cursor.stamp),
            column(|row| row.cursor.version),
            column(|row| row.cursor.total),
            column(|row| row.part),
            column(|row| row.is_last.into()),
            data,
            self.seen.server
        )
    }
}
