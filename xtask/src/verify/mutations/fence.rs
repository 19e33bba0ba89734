//! The bugs in the log in `PostgreSQL` that its tests must detect. They have the form of those in [`bugs`](super::bugs).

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
        file: "proposer/postgres/src/state/following.rs",
        original: "Some(stamp) if stamp == cursor.stamp => {",
        replacement: "Some(_) if BUG && round.victory.is_some() => Step::CaughtUp(round, head),\nSome(stamp) if stamp == cursor.stamp => {",
    },
    Edit {
        what: "one server: a read-only server answers reads",
        file: "proposer/postgres/src/tables/row.rs",
        original: "if row.try_get(\"is_read_only\")? {",
        replacement: "if !BUG && row.try_get(\"is_read_only\")? {",
    },
    Edit {
        what: "one server: the server that was left is tried first",
        file: "proposer/postgres/src/connection/dialer.rs",
        original: "last + usize::from(choice.is_left)",
        replacement: "last + usize::from(choice.is_left && !BUG)",
    },
    Edit {
        what: "progress: a leader with a blocked callback counts as able",
        file: "proposer/postgres/src/state/health.rs",
        original: "&& self.blockage(now).is_none()",
        replacement: "&& (BUG || self.blockage(now).is_none())",
    },
    Edit {
        what: "progress: an attempt leaves no time for another",
        file: "proposer/postgres/src/options.rs",
        original: "self.timeout / 3",
        replacement: "self.timeout / if BUG { 1 } else { 3 }",
    },
    Edit {
        what: "truth: a read ends a problem with writes",
        file: "proposer/postgres/src/state/health.rs",
        original: "self.election.take_if(|_| has_working_leader);",
        replacement: "if BUG { self.append = None; self.election = None; }\nself.election.take_if(|_| has_working_leader);",
    },
    Edit {
        what: "no false alarm: a former leader reads on within an entry",
        file: "proposer/postgres/src/state/leading.rs",
        original: "Following::after(self.anchor(),",
        replacement: "Following::after(if BUG { self.cursor() } else { self.anchor() },",
    },
    Edit {
        what: "repair: a row is as young as its reading",
        file: "proposer/postgres/src/state/repair.rs",
        original: "self.keep(previous, rows, time);",
        replacement: "self.keep(previous, rows, if BUG { Instant::now() } else { time });",
    },
    Edit {
        what: "repair: a start keeps its rows",
        file: "proposer/postgres/src/state/repair.rs",
        original: "complete_at: None,",
        replacement: "complete_at: BUG.then(Instant::now),",
    },
    Edit {
        what: "repair: the outage counts in the window",
        file: "proposer/postgres/src/state/repair.rs",
        original: "if listing.is_in_place {",
        replacement: "if BUG || listing.is_in_place {",
    },
    Edit {
        what: "repair: nobody waits for the last leader",
        file: "proposer/postgres/src/state/following.rs",
        original: "let waits = is_open &&",
        replacement: "let waits = !BUG && is_open &&",
    },
    Edit {
        what: "repair: the wait spins",
        file: "proposer/postgres/src/state/following.rs",
        original: "Error::unavailable(what), now + POLL",
        replacement: "Error::unavailable(what), if BUG { now } else { now + POLL }",
    },
    Edit {
        what: "repair: a stalled append holds up the last leader",
        file: "proposer/postgres/src/connection/dialer.rs",
        original: "start != connection.server_start",
        replacement: "!BUG && start != connection.server_start",
    },
    in_sql!("repair: no epoch follows", "leader = $3" => "leader = $3, server_start = pg_postmaster_start_time(), written_by = pg_current_xact_id()::xid"),
    in_sql!("repair: the rows follow any row with the right number", "stamp = $5 as is_same" => "$5 <> 0 as is_same"),
    in_sql!("repair: an election for the former server succeeds", " and $6 = " => " and ($6 or true) >= "),
    Edit {
        what: "a prepared statement passes for another one",
        file: "proposer/postgres/src/connection/prepared.rs",
        original: "(hash >> (2 * at)) & 3",
        replacement: "if BUG { 0 } else { (hash >> (2 * at)) & 3 }",
    },
    Edit {
        what: "an idle follower ignores the news in a heartbeat",
        file: "proposer/postgres/src/state.rs",
        original: "!following.is_listing() &&",
        replacement: "!BUG && !following.is_listing() &&",
    },
];
