//! The rules for halts, copies and rescued states.

use super::*;
use crate::connection::Location;
use crate::tables::findings::{Home, Identity};

/// The last election was at `db:5432`, in tables whose numbers are all 0.
fn found_at(identity: Identity, host: &str, is_signed: bool) -> Findings {
    let location = Location {
        hosts: vec!["db:5432".to_owned()],
        ..Location::default()
    };
    Findings {
        home: Some(Home {
            location,
            ..Home::default()
        }),
        identity,
        host: host.to_owned(),
        is_signed,
        elected_term: 5,
        ..Findings::default()
    }
}

impl Script {
    /// It has version 2, and the server has gone back to version 1 without a promotion.
    fn ahead() -> Self {
        let mut script = Self::follower();
        (0..2).for_each(|_| script.read_row(1));
        script.findings.has_streamed = false;
        script.standby_rows = Some(1);
        script.pass(1);
        script
    }

    #[track_caller]
    fn assert_halted(&mut self) {
        self.is_other_able = false;
        self.poll_for(30);
        self.ask();
        self.poll_for(1);
        assert_eq!(self.answers(), [false]);
        assert!(self.state.is_halted() && self.problems().contains("`resume`"));
        assert!(!self.state.heartbeat(self.now).is_able);
    }
}

#[test]
fn an_instance_that_is_ahead_halts_the_log_and_then_rescues_its_state() {
    let mut script = Script::ahead();
    assert!(matches!(script.run(), Action::Halt { seen: 5, newest: 5 }));
    script.head = (6, 0);
    script.findings.lost_version = 2;
    for _ in 0..2 {
        assert!(matches!(script.run(), Action::Rescue));
        script.state.fail(
            Error::unavailable("the disk is full"),
            script.now,
            &mut script.effects,
        );
        let problems = script.problems();
        assert!(
            problems.contains("Keep this instance running") && problems.contains("disk is full")
        );
        script.pass(1);
    }
    script.findings.is_rescued = true;
    script.assert_halted();

    script.findings.is_rescued = false;
    script.pass(1);
    assert!(
        matches!(script.run(), Action::Rescue),
        "somebody has deleted it"
    );
}

#[test]
fn an_instance_raises_a_halt_to_its_own_version() {
    let mut script = Script::ahead();
    script.standby_rows = Some(0);
    script.findings.lost_version = 1;
    assert!(matches!(script.run(), Action::Halt { .. }));
}

#[test]
fn a_halt_holds_each_instance_until_the_log_has_reached_its_version() {
    let mut script = Script::follower();
    script.head = (6, 0);
    script.standby_rows = Some(0);
    script.findings.lost_version = 1;
    script.assert_halted();
    assert!(script.state.may_send_heartbeat());
    script.rows[0].version = 1;
    script.pass(1);
    script.win();
}

#[test]
fn after_a_promotion_a_state_is_rescued_only_if_nobody_repairs_the_log_in_time() {
    let mut script = Script::follower();
    script.read_row(17 << 20);
    script.standby_rows = Some(0);
    script.pass(1);
    assert!(matches!(script.run(), Action::Halt { .. }));
    script.head = (6, 0);
    script.findings.lost_version = 1;
    script.poll_for(5);
    script.pass(1);
    assert!(matches!(script.run(), Action::Rescue));
}

#[test]
fn after_a_later_term_an_instance_rescues_its_state_and_rejoins_without_a_halt() {
    let mut script = Script::ahead();
    script.head = (9, OTHER);
    script.findings.elected_term = 9;
    script.findings.checkpoint_version = 3;
    assert!(matches!(script.run(), Action::Rescue) && !script.state.is_halted());
    script.findings.is_rescued = true;
    script.findings.checkpoint_version = 2;
    assert!(
        matches!(script.run(), Action::Depose(9)),
        "no epoch has begun"
    );
    script
        .state
        .fail(Error::timeout(POLL), script.now, &mut script.effects);
    script.pass(1);
    assert!(matches!(script.run(), Action::Depose(9)));
    script.poll_for(60);
    script.findings.checkpoint_version = 3;
    script.pass(1);
    assert!(matches!(script.run(), Action::Call(Call::LoadCheckpoint)));
}

#[test]
fn an_instance_that_cannot_rejoin_ends_only_after_its_rescue() {
    let mut script = Script::ahead();
    script.is_other_able = false;
    script.findings.elected_term = 9;
    script.rows[1].version = 1_000;
    script.pass(60);
    assert!(matches!(script.run(), Action::Rescue));
    script.findings.is_rescued = true;
    script.poll_for(20);
    script.pass(1);
    assert!(matches!(script.run(), Action::GiveUp));
}

#[test]
fn a_checkpoint_replaces_no_state_whose_version_the_log_has_left_out() {
    for is_skipped in [false, true] {
        let mut script = Script::ahead();
        script.findings.elected_term = 9;
        script.findings.checkpoint_version = 1_000;
        script.findings.is_skipped = is_skipped;
        let Action::Read(cursor) = script.next() else {
            panic!("it does not read");
        };
        let mut batch = script.batch(cursor);
        (batch.head.checkpoint_seq, batch.head.last_seq) = (50, 50);
        script
            .state
            .read(batch, script.now, &mut script.effects)
            .unwrap();
        match script.run() {
            Action::Rescue => assert!(is_skipped),
            action => assert!(!is_skipped && matches!(action, Action::Call(Call::LoadCheckpoint))),
        }
    }
}

#[test]
fn a_start_writes_nothing_on_a_copy_and_needs_no_command_elsewhere() {
    let numbers = |system, database, table| Identity {
        system,
        database,
        table,
    };
    for (what, identity, host, is_signed, is_in_place, is_halted) in [
        ("a restart", numbers(0, 0, 0), "DB:5432", true, false, false),
        (
            "pg_upgrade",
            numbers(1, 1, 0),
            "db:5432",
            true,
            false,
            false,
        ),
        (
            "a new name",
            numbers(0, 0, 0),
            "new:5432",
            true,
            true,
            false,
        ),
        (
            "a physical copy",
            numbers(0, 0, 0),
            "new:5432",
            true,
            false,
            true,
        ),
        (
            "a dump in its own server",
            numbers(0, 0, 1),
            "db:5432",
            false,
            false,
            true,
        ),
        (
            "a dump with the same OID",
            numbers(1, 0, 0),
            "db:5432",
            false,
            false,
            true,
        ),
        (
            "a database from a template",
            numbers(0, 1, 0),
            "db:5432",
            true,
            true,
            true,
        ),
    ] {
        println!("{what}");
        let mut script = Script::new(&PostgresOptions::default());
        script.head = (5, 0);
        script.standby_rows = (!is_in_place).then_some(0);
        script.findings = found_at(identity, host, is_signed);
        script.state.end_start();
        if is_halted {
            script.assert_halted();
        } else {
            script.poll_for(if is_in_place { 0 } else { 5 });
            script.now += Duration::from_secs(1);
            script.win();
        }
        assert_eq!(script.state.may_send_heartbeat(), !is_halted);
    }
}

#[test]
fn a_running_instance_follows_a_failover_to_any_host_of_its_url() {
    let mut script = Script::follower();
    script.head = (5, 0);
    script.standby_rows = Some(0);
    script.findings = found_at(Identity::default(), "standby:5432", true);
    script.pass(1);
    script.win();
}

#[test]
fn an_instance_that_is_ahead_of_a_copy_only_rescues_its_state_there() {
    let mut script = Script::ahead();
    let identity = Identity {
        table: 1,
        ..Identity::default()
    };
    script.findings = found_at(identity, "db:5432", false);
    assert!(matches!(script.run(), Action::Rescue));
    script.findings.is_rescued = true;
    script.assert_halted();
}

#[test]
fn a_halted_standby_outranks_an_old_primary_that_has_booted_again() {
    let old = Findings {
        term: 5,
        last: Cursor {
            version: 9,
            ..Cursor::default()
        },
        ..found_at(Identity::default(), "db:5432", true)
    };
    let halted = Findings {
        term: 6,
        last: Cursor::default(),
        ..old.clone()
    };
    let led = Findings {
        elected_term: 6,
        ..old.clone()
    };
    assert!(old.rank() < halted.rank() && halted.rank() < led.rank());
}
