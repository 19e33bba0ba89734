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

/// A bug in a file of the crate.
macro_rules! in_code {
    ($what:literal, $file:literal, $right:literal => $wrong:literal) => {
        Edit {
            what: $what,
            file: concat!("proposer/postgres/src/", $file),
            original: $right,
            replacement: $wrong,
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
    in_sql!("an instance that is ahead asks for no epoch", "leader = 0, server_start = null" => "leader = 0"),
    Edit {
        what: "a new leader does not read the end of the log",
        file: "proposer/postgres/src/state/following.rs",
        original: "None => self.take_rows(",
        replacement: "None if BUG && round.victory.is_some() => Step::CaughtUp(round, head),\nNone => self.take_rows(",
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
    in_code!("repair: nobody waits for the last leader", "state/survivors.rs", "(is_led_by_another ||" => "((!BUG && is_led_by_another) ||"),
    in_code!("repair: only a leader in the head is awaited", "state/survivors.rs", "&& !knows_all" => "&& !knows_all && !BUG"),
    in_code!("repair: an instance that is ahead has reported", "state/survivors.rs", "it.lag >= 0" => "(BUG || it.lag >= 0)"),
    in_code!("repair: the wait spins", "state/doubt.rs", "self.read_again(now + POLL)" => "self.read_again(if BUG { now } else { now + POLL })"),
    in_code!("repair: a login that hangs delays the next", "connection/dialer.rs", "sleep(options.heartbeat().max(POLL))" => "sleep(if BUG { options.timeout } else { options.heartbeat().max(POLL) })"),
    in_code!("repair: the server may be younger than the rows", "state/repair.rs", "let is_older = " => "let is_older = BUG || "),
    in_code!("repair: the rows follow any row with the right number", "state/repair.rs", "base == findings.last" => "(BUG || base == findings.last)"),
    in_code!("repair: the server need not have streamed", "tables/findings.rs", "&& self.has_streamed" => "&& (BUG || self.has_streamed)"),
    in_sql!("repair: a restored dump counts as signed", "coalesce(head.written_by = head.xmin, false) as is_signed" => "true as is_signed"),
    in_sql!("repair: a recovery target is ignored", "<> '' as has_target" => "is null as has_target"),
    in_sql!("repair: its first statement removes the signature", "leader = $3, written_by = case when" => "leader = $3, written_by = case when false and"),
    Edit {
        what: "repair: a stalled append holds up the last leader",
        file: "proposer/postgres/src/connection/dialer.rs",
        original: "start != connection.server_start",
        replacement: "!BUG && start != connection.server_start",
    },
    in_sql!("repair: no epoch follows", "leader = $3," => "leader = $3, server_start = pg_postmaster_start_time(),"),
    in_sql!("repair: an election for the former server succeeds", " and $8 = " => " and ($8 or true) >= "),
    in_code!("halt: the state is rescued first", "state/doubt.rs", "&& findings.lost_version < version" => "&& (!BUG || findings.is_rescued) && findings.lost_version < version"),
    in_code!("halt: a service that has gone on is halted", "state/doubt.rs", "let has_gone_on = " => "let has_gone_on = !BUG && "),
    in_code!("halt: a checkpoint replaces a lost state", "state/following.rs", "!found.is_skipped" => "(BUG || !found.is_skipped)"),
    in_code!("halt: the leader saves no checkpoint for a late instance", "driver/compact.rs", "let is_awaited = " => "let is_awaited = !BUG && "),
    in_sql!("halt: any state of the epoch counts as rescued", "and version >= $2 and parts" => "and $2 >= 0 and parts"),
    in_sql!("halt: each rescued state stays", "where other.epoch = own.epoch" => "where false"),
    in_code!("copy: an instance writes heartbeats there", "shared.rs", "if !self.look(State::may_send_heartbeat)" => "if !BUG && !self.look(State::may_send_heartbeat)"),
    in_code!("copy: any host is accepted", "tables/findings.rs", "home.has_host(&self.host)" => "BUG || home.has_host(&self.host)"),
    in_code!("copy: an upgraded server counts as one", "tables/findings.rs", "|| !self.is_signed" => "|| BUG || !self.is_signed"),
    in_code!("copy: the original goes on", "servers.rs", "&& !there.is_copy()" => "&& !BUG && !there.is_copy()"),
    in_code!("copy: the original may have newer writes", "driver/resume.rs", "if there.last.version > version" => "if !BUG && there.last.version > version"),
    in_code!("copy: a start takes the first host", "driver.rs", "if shared.dialer.has_choice().await" => "if !BUG && shared.dialer.has_choice().await"),
    in_sql!("stop: a late heartbeat lists the instance again", "update @.statehouse_instance set lease_ms = 0" => "delete from @.statehouse_instance"),
    in_sql!("read: its write waits for no standby", "create table @.statehouse_reader" => "create unlogged table @.statehouse_reader"),
    in_code!("read: a cancelled wait counts as a commit", "driver.rs", "if connection.take_warning()" => "if !BUG && connection.take_warning()"),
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
