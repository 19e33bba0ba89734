//! The bugs in the fence of the log in `PostgreSQL` that its tests must detect. They have the form of those in [`bugs`](super::bugs).

use crate::verify::copy::Edit;

/// A bug that changes the text of each statement, just before it is sent.
macro_rules! in_sql {
    ($what:literal, $right:literal => $wrong:literal) => {
        Edit {
            what: $what,
            file: "proposer/postgres/src/connection/link.rs",
            original: "sql.replace('@', &self.quoted_schema)",
            replacement: concat!(
                "let sql = &if BUG { sql.replace(\"",
                $right,
                "\", \"",
                $wrong,
                "\") } else { sql.to_owned() };\nsql.replace('@', &self.quoted_schema)"
            ),
        }
    };
}

pub(super) const BUGS: &[Edit] = &[
    in_sql!("an append succeeds in any term", " and term = own_term" => ""),
    in_sql!("an append does not lock the head", " for share" => ""),
    in_sql!("an append follows any row with the right number", " and stamp = last_stamp" => ""),
    in_sql!("any row passes for a repeated append", " and stamp = new_stamp" => ""),
    in_sql!("a repeated append is refused", "return exists" => "return false and exists"),
    in_sql!("a head that was written by others is in place", " and head.written_by = head.xmin" => ""),
    in_sql!("the head of another server is in place", "head.server_start = pg_postmaster_start_time() and " => ""),
    in_sql!("terms do not grow with the time", "greatest(1, micros - elected_at)" => "1"),
    in_sql!("an instance that is ahead asks for no epoch", "+ 1, leader = 0" => "+ 1, leader = 0, written_by = pg_current_xact_id()::xid"),
    Edit {
        what: "a new leader does not read the end of the log",
        file: "proposer/postgres/src/driver/elect.rs",
        original: "let head = self.pull()?;",
        replacement: "let head = if BUG { Head { term, is_in_place: true, ..*seen } } else { self.pull()? };",
    },
];
