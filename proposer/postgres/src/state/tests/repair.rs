//! The rules of the repair after a failover.

use super::*;
use crate::tables::row::StoredRow;

const WINDOW: u64 = 60;

impl Script {
    /// Another instance leads, and this one has just started.
    fn repairing() -> Self {
        Self::start(&PostgresOptions {
            repair_window: Some(Duration::from_secs(WINDOW)),
            ..PostgresOptions::default()
        })
    }

    /// Lets the next read find one further row, of this size.
    fn read_row(&mut self, bytes: i64) {
        self.state.hear_news(&mut self.effects);
        let Action::Read(last) = self.next() else {
            panic!("it does not read");
        };
        let cursor = Cursor {
            seq: last.seq + 1,
            total: last.total + bytes,
            ..last
        };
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
        assert!(matches!(self.run(), Action::Wait(_)));
    }

    /// The heartbeats and the reads go on.
    fn poll_for(&mut self, seconds: u64) {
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
            _ => Vec::new(),
        }
    }
}

#[test]
fn only_the_rows_of_the_window_are_written_again() {
    for (last_seq, repaired) in [(0, vec![]), (1, vec![2])] {
        let mut script = Script::repairing();
        script.read_row(1);
        script.poll_for(2);
        script.read_row(1);
        script.poll_for(WINDOW - 1);
        assert_eq!(script.fail_over(last_seq), repaired);
    }
}

#[test]
fn a_row_is_as_old_as_the_last_complete_read() {
    let mut script = Script::repairing();
    script.now += Duration::from_secs(WINDOW + 1);
    script.read_row(1);
    assert_eq!(script.fail_over(0), [0; 0]);
}

#[test]
fn the_outage_does_not_count_in_the_window() {
    let mut script = Script::repairing();
    script.read_row(1);
    script.now += Duration::from_hours(24);
    assert_eq!(script.fail_over(0), [1]);
}

#[test]
fn a_statement_carries_five_mebibytes_and_a_failed_one_is_repeated_after_a_pause() {
    let mut script = Script::repairing();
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
fn the_others_wait_a_lease_for_the_last_leader_without_spinning() {
    for lacks_rows in [false, true] {
        let mut script = Script::repairing();
        if lacks_rows {
            script.read_row(17 << 20);
        }
        script.is_other_able = false;
        script.standby_rows = Some(0);
        let read = Confirmation::new(drop);
        let effects = &mut script.effects;
        script.state.ask(None, read, script.now, effects);
        script.poll_for(4);
        // Another instance has repaired, and later a read fails.
        script.head.0 += 1;
        script.poll_for(4);
        let error = Error::stopped();
        script.state.fail(error, script.now, &mut script.effects);
        script.poll_for(5);
        assert!(script.effects.answers.is_empty() && script.problems().contains("last leader"));
        script.pass(1);
        match script.run() {
            Action::Elect { .. } => assert!(!lacks_rows && script.effects.answers.len() == 1),
            action => assert!(lacks_rows && matches!(action, Action::Depose(_))),
        }
    }
}

#[test]
fn nobody_waits_for_itself_or_for_a_leader_that_has_given_up_or_without_a_window() {
    for (mut script, leader) in [
        (Script::repairing(), OWN),
        (Script::repairing(), 0),
        (Script::follower(), OTHER),
    ] {
        script.head = (6, leader);
        script.is_other_able = false;
        script.standby_rows = Some(0);
        script.pass(1);
        script.win();
    }
}
