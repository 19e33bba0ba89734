//! The rules of the repair after a failover.

use super::*;
use crate::tables::row::StoredRow;

const WINDOW: u64 = 60;

impl Script {
    /// Lets the next read find one further row, of this size.
    pub(super) fn read_row(&mut self, bytes: i64) {
        self.state.hear_news(&mut self.effects);
        let Action::Read(last) = self.next() else {
            panic!("it does not read");
        };
        let cursor = Cursor {
            seq: last.seq + 1,
            version: last.version + 1,
            total: last.total + bytes,
            ..last
        };
        self.rows.push(cursor);
        let mut batch = self.batch(last);
        batch.head.last_seq = cursor.seq;
        batch.rows.push(LogRow {
            cursor,
            part: 0,
            is_last: true,
            content: vec![1],
        });
        batch.stored.push(StoredRow {
            cursor,
            part: 0,
            is_last: true,
            data: [1].into(),
        });
        self.state.read(batch, self.now, &mut self.effects).unwrap();
        self.applied.version = self.applied.version.next();
        self.applied.term = Term::new(5);
        assert!(matches!(self.run(), Action::Wait(_)));
    }

    /// The heartbeats and the reads go on.
    pub(super) fn poll_for(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.pass(1);
            assert!(matches!(self.run(), Action::Wait(_)));
        }
    }

    /// Fails over to a server with these rows. Returns the rows that the instance writes with its first statement.
    fn fail_over(&mut self, last_seq: i64) -> Vec<i64> {
        self.standby_rows = Some(last_seq);
        self.pass(1);
        match self.run() {
            Action::Repair(lost) => lost.rows.iter().map(|it| it.cursor.seq).collect(),
            Action::Halt { .. } => Vec::new(),
            _ => panic!("it neither repairs nor halts"),
        }
    }
}

#[test]
fn only_the_rows_of_the_window_are_written_again() {
    for (last_seq, repaired) in [(0, vec![]), (1, vec![2])] {
        let mut script = Script::follower();
        script.read_row(1);
        script.poll_for(2);
        script.read_row(1);
        script.poll_for(WINDOW - 1);
        assert_eq!(script.fail_over(last_seq), repaired);
    }
}

#[test]
fn a_row_is_as_old_as_the_last_complete_read() {
    let mut script = Script::follower();
    script.now += Duration::from_secs(WINDOW + 1);
    script.read_row(1);
    assert_eq!(script.fail_over(0), [0; 0]);
}

#[test]
fn the_outage_does_not_count_in_the_window() {
    let mut script = Script::follower();
    script.read_row(1);
    script.now += Duration::from_hours(24);
    assert_eq!(script.fail_over(0), [1]);
}

#[test]
fn a_statement_carries_five_mebibytes_and_a_failed_one_is_repeated_after_a_pause() {
    let mut script = Script::follower();
    (0..7).for_each(|_| script.read_row(1 << 20));
    assert_eq!(script.fail_over(0), [1, 2, 3, 4, 5]);
    assert_eq!(script.fail_over(5), [6, 7]);
    let error = Error::unavailable("the disk is full");
    script.state.fail(error, script.now, &mut script.effects);
    assert!(matches!(script.next(), Action::Wait(time) if time > script.now));
    assert!(script.problems().contains("the disk is full"));
    assert_eq!(script.fail_over(5), [6, 7]);
}

#[test]
fn each_condition_alone_turns_a_repair_into_a_halt() {
    let changes: [fn(&mut Findings); 4] = [
        |it| it.has_streamed = false,
        |it| it.uptime = Duration::from_secs(10),
        |it| it.is_signed = false,
        |it| it.has_recovery_target = true,
    ];
    for change in changes {
        let mut script = Script::follower();
        script.read_row(1);
        script.poll_for(10);
        assert_eq!(script.fail_over(0), [1]);
        change(&mut script.findings);
        assert_eq!(script.fail_over(0), [0; 0]);
    }
}

#[test]
fn the_rows_must_continue_the_servers_last_one() {
    let mut script = Script::follower();
    (0..3).for_each(|_| script.read_row(1));
    script.rows[1].stamp = 7;
    assert_eq!(script.fail_over(1), [0; 0]);
}

#[test]
fn the_others_wait_a_lease_for_the_last_leader_without_spinning() {
    let mut script = Script::follower();
    script.is_other_able = false;
    script.standby_rows = Some(0);
    script.ask();
    script.poll_for(4);
    // Another instance has repaired, and later a read fails.
    script.head.0 += 1;
    script.poll_for(4);
    script
        .state
        .fail(Error::stopped(), script.now, &mut script.effects);
    script.poll_for(5);
    assert!(script.answers().is_empty() && script.problems().contains("may still bring"));
    script.pass(1);
    assert!(matches!(
        script.run(),
        Action::Elect {
            is_unwitnessed: false,
            ..
        }
    ));
    assert_eq!(script.answers(), [true]);
}

/// The standby may lack an election, so its head may name the wrong leader, or none.
#[test]
fn after_a_promotion_everybody_waits_unless_all_that_can_have_led_have_reported() {
    for leader in [OWN, 0] {
        for (outage, other_lag, has_streamed, wait) in [
            (0, 0, true, 2),
            (0, -1, true, 6),
            (5, 0, true, 6),
            (5, -1, false, 1),
        ] {
            let mut script = Script::follower();
            script.head = (6, leader);
            script.findings.has_streamed = has_streamed;
            script.other_lag = other_lag;
            script.now += Duration::from_secs(outage);
            script.standby_rows = Some(0);
            script.poll_for(wait - 1);
            script.pass(1);
            script.win();
        }
    }
}

#[test]
fn a_fresh_instance_waits_a_lease_and_cannot_vouch_for_the_log() {
    let mut script = Script::new(&PostgresOptions::default());
    // Its provider has restarted the standby.
    script.findings.has_streamed = false;
    script.head = (5, 0);
    script.standby_rows = Some(0);
    script.state.end_start();
    script.poll_for(5);
    script.pass(1);
    assert!(matches!(
        script.run(),
        Action::Elect {
            is_unwitnessed: true,
            ..
        }
    ));
}

/// It led after a lease, while the pooler of the last leader still paused for 15 s.
#[test]
fn after_a_promotion_a_fresh_instance_waits_six_leases() {
    let mut script = Script::new(&PostgresOptions::default());
    script.head = (5, 0);
    script.standby_rows = Some(0);
    script.state.end_start();
    script.poll_for(30);
    script.pass(1);
    assert!(matches!(script.run(), Action::Elect { .. }));
}
