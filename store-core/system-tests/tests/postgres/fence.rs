//! Each condition of the fence alone. The other conditions hide a missing one from most random faults.

use std::assert_matches;
use std::thread;

use proposer::AbortReason;
use proposer_testing::Flow;

use crate::ledger::{Ledger, Written, try_write, write};
use crate::support::{await_lead, await_rescue, latest, site, until};

/// An election by an instance that runs, of which the leader is not told.
const ELECTION: &str =
    "insert into statehouse_instance values (1, 'other', '', '{}', true, 0, 3600000, now(), now());
    update statehouse_head set term = term + 1, leader = 1, written_by = pg_current_xact_id()::xid";
const WAITS: &str = "wait_event_type = 'Lock'";

#[track_caller]
fn assert_refused(written: &Written) {
    assert_matches!(written, Written::Aborted(AbortReason::NotLeader { .. }));
}

#[test]
fn an_append_needs_the_term() {
    let site = site!();
    let store = site.create();
    write(&store, "a");
    site.sql(ELECTION);
    assert_refused(&try_write(&store, "b"));
    assert_eq!(latest(&site.open()), ["a"]);
}

#[test]
fn an_append_waits_for_an_election_that_has_begun() {
    let site = site!();
    let store = site.create();
    let election = site.begin(ELECTION);
    thread::scope(|scope| {
        let writer = scope.spawn(|| try_write(&store, "a"));
        until("the append", || {
            (writer.is_finished() || site.connections(WAITS) > 0).then_some(())
        });
        drop(election);
        assert!(!matches!(writer.join().unwrap(), Written::At(_)));
    });
    assert_eq!(latest(&site.open()), [""; 0]);
}

#[test]
fn an_append_needs_the_writers_last_row() {
    for damage in [
        "delete from statehouse_log where seq = 2",
        "update statehouse_log set stamp = 7 where seq = 2",
    ] {
        let site = site!();
        let store = site.create();
        write(&store, "a");
        let last = write(&store, "b");
        site.sql(damage);
        assert_matches!(try_write(&store, "c"), Written::Aborted(_));
        await_rescue(&store, last);
        assert_eq!(
            site.number("select count(*) from statehouse_log where seq > 2"),
            0
        );
    }
}

#[test]
fn another_row_does_not_pass_for_a_repetition() {
    let site = site!();
    let store = site.create();
    site.sql("insert into statehouse_log values (1, 7, 1, 100, 0, true, '')");
    assert_refused(&try_write(&store, "a"));
}

#[test]
fn an_append_needs_the_head_that_the_election_has_written() {
    let site = site!();
    let store = site.create();
    let (before, epoch) = (write(&store, "a"), store.view().epoch());
    site.sql("update statehouse_head set one = true");
    let after = until("a write", || match try_write(&store, "b") {
        Written::At(version) => Some(version),
        _ => None,
    });
    assert!(after.get() > before.get() + 1_000_000_000 && store.view().epoch() != epoch);
}

#[test]
fn an_append_whose_answer_is_lost_is_repeated_without_harm() {
    let site = site!();
    let (proxy, database) = site.proxied();
    let store = Ledger::new(database.create()).unwrap();
    let term = await_lead(&store);
    write(&store, "first");
    proxy.set(Flow::NoAnswers);
    thread::scope(|scope| {
        let writer = scope.spawn(|| write(&store, "a"));
        until("the commit", || {
            (site.number("select max(seq) from statehouse_log") == 2).then_some(())
        });
        proxy.cut();
        proxy.set(Flow::Open);
        writer.join().unwrap();
    });
    assert_eq!(latest(&site.open()), ["first", "a"]);
    assert_eq!(store.leading_term(), Some(term));
}

#[test]
fn a_new_leader_has_the_append_that_its_election_has_waited_for() {
    let site = site!();
    let old = site.create();
    let term = await_lead(&old);
    // The append now holds its lock on the head, and waits for this row.
    let obstacle = site.begin("insert into statehouse_log values (1, 7, 1, 100, 0, true, '')");
    let new = site.open();
    let id = site.number("select leader from statehouse_head");
    let end_lease = || site.sql(&format!("delete from statehouse_instance where id = {id}"));
    thread::scope(|scope| {
        let writer = scope.spawn(|| try_write(&old, "a"));
        until("the append", || (site.connections(WAITS) > 0).then_some(()));
        until("the election", || {
            end_lease();
            (site.connections(WAITS) > 1 || new.leading_term().is_some()).then_some(())
        });
        obstacle.roll_back();
        let is_written = matches!(writer.join().unwrap(), Written::At(_));
        // The election may have given up its wait.
        let next = until("the leadership", || {
            end_lease();
            new.leading_term()
        });
        assert!(next > term);
        assert!(
            !is_written || new.view().version().get() == 1,
            "the new leader lacks an acknowledged write"
        );
    });
}
