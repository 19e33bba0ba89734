//! A database that is away, silent, or waits for its standby.

use std::assert_matches;
use std::thread;
use std::time::Duration;

use proposer::AbortReason::DatabaseUnavailable;
use proposer_testing::Flow;
use statehouse::prelude::*;

use crate::ledger::{Ledger, Written, texts, try_write, write};
use crate::service::get;
use crate::support::{PATIENCE, STANDBYS, await_lead, hasty, latest, problems, site, until};

const AWAITS_STANDBY: &str = "wait_event = 'SyncRep'";

fn write_somewhere(stores: &[&Ledger], text: &str) {
    let is_written = |store: &&Ledger| matches!(try_write(store, text), Written::At(_));
    until("a write", || stores.iter().any(is_written).then_some(()));
}

#[test]
fn instances_serve_local_reads_during_an_outage_and_recover_by_themselves() {
    let site = site!(own_server);
    let database = site.database().options(hasty());
    let leader = Ledger::new(database.create()).unwrap();
    let (before, term) = (write(&leader, "a"), await_lead(&leader));
    let follower = Ledger::new(database.open()).unwrap();
    let mut follow = follower.follow(Watch::everything());
    assert_matches!(follow.recv(), Ok(Followed::Snapshot(_)));

    site.server.crash();
    until("the end of the lease", || {
        leader.leading_term().is_none().then_some(())
    });
    for store in [&leader, &follower] {
        assert_matches!(try_write(store, "lost"), Written::Aborted(_));
        let error = store.view_latest().wait().unwrap_err().to_string();
        assert!(error.contains("the database is unavailable"), "{error}");
        assert_eq!(
            (texts(&store.view()), store.failure()),
            (vec!["a".to_owned()], None)
        );
        assert_eq!(
            (get(store, "/healthz").0, get(store, "/readyz").0),
            (200, 503)
        );
        assert!(
            store
                .cluster()
                .unwrap()
                .stats()
                .members
                .iter()
                .all(|it| !it.is_leader && !it.is_in_contact)
        );
    }

    site.server.resume();
    write_somewhere(&[&leader, &follower], "b");
    assert_eq!([latest(&leader), latest(&follower)], [["a", "b"]; 2]);
    assert!(
        until("a leader", || leader
            .leading_term()
            .or(follower.leading_term()))
            > term
    );
    assert!(
        leader.view().version().get() > before.get() + 1_000_000_000,
        "the server may have gone back"
    );
    while follow.recv().unwrap().position().version < follower.view().version() {}
    until("readiness", || {
        (get(&follower, "/readyz").0 == 200).then_some(())
    });
}

#[test]
fn a_write_into_silence_ends_as_unknown_and_later_ones_are_refused() {
    let site = site!();
    let (proxy, database) = site.proxied();
    let store = Ledger::new(database.options(hasty()).create()).unwrap();
    write(&store, "first");
    proxy.set(Flow::NoAnswers);
    assert_eq!(try_write(&store, "a"), Written::Unknown);
    assert_matches!(
        try_write(&store, "b"),
        Written::Aborted(DatabaseUnavailable(_))
    );
    proxy.set(Flow::Open);
    assert_eq!(latest(&store), ["first", "a"]);
    write_somewhere(&[&store], "c");

    // A stop does not wait for a read, even with a long timeout.
    let ((proxy, database), mut options) = (site.proxied(), hasty());
    options.timeout = Duration::from_hours(1);
    let follower = Ledger::new(database.options(options).open()).unwrap();
    proxy.set(Flow::Silent);
    let read = follower.view_latest();
    follower.close();
    assert!(read.wait().unwrap_err().to_string().contains("stopped"));
}

#[test]
fn a_commit_that_waits_for_a_standby_is_neither_shown_nor_multiplied() {
    let site = site!(own_server);
    let mut options = hasty();
    options.lease /= 4;
    let database = site.database().options(options);
    let leader = Ledger::new(database.create()).unwrap();
    site.set(STANDBYS, "absent");
    let mut written = Vec::new();
    // The setting takes a moment.
    let failed = until("a commit that waits", || match try_write(&leader, "a") {
        Written::At(_) => {
            written.push("a");
            None
        }
        failed => Some(failed),
    });
    assert_eq!(failed, Written::Unknown);
    let follower = Ledger::new(database.open()).unwrap();
    let attempts = || {
        std::fs::read_to_string(site.server.dir().join("server.log"))
            .unwrap()
            .matches("lock timeout")
            .count()
    };
    until("several elections", || (attempts() >= 4).then_some(()));
    assert_eq!(site.connections(AWAITS_STANDBY), 1);
    assert_eq!(texts(&follower.view()), written);

    site.set(STANDBYS, "");
    write_somewhere(&[&leader, &follower], "b");
    written.extend(["a", "b"]);
    assert_eq!(latest(&follower), written);
}

#[test]
fn a_commit_whose_wait_is_cancelled_is_not_acknowledged() {
    let site = site!(own_server);
    site.sql(&format!(
        "alter role {} set client_min_messages = error",
        site.name
    ));
    let store = site.create();
    site.set(STANDBYS, "absent");
    let waiting = format!(
        "from pg_stat_activity where usename = '{}' and {AWAITS_STANDBY}",
        site.name
    );
    thread::scope(|scope| {
        // Returns when the next wait has begun, or nothing if the write is acknowledged.
        let next_wait = |writer: &thread::ScopedJoinHandle<'_, _>, last: &str| {
            let query = format!("select query_start {waiting} and query_start > '{last}'");
            until("a wait", || {
                Some(site.sql(&query)).filter(|it| !it.is_empty() || writer.is_finished())
            })
        };
        let (writer, mut since) = until("a commit that waits", || {
            let writer = scope.spawn(|| write(&store, "a"));
            let since = next_wait(&writer, "epoch");
            (!since.is_empty()).then_some((writer, since))
        });
        for _ in 0..3 {
            site.sql(&format!("select pg_cancel_backend(pid) {waiting}"));
            since = next_wait(&writer, &since);
            assert!(!since.is_empty(), "the write was acknowledged");
        }
        site.set(STANDBYS, "");
    });
}

#[test]
fn a_leader_forgets_the_failure_of_a_read() {
    let (site, mut options) = (site!(), hasty());
    options.lease = PATIENCE;
    let (proxy, database) = site.proxied();
    let store = Ledger::new(database.options(options).create()).unwrap();
    proxy.set(Flow::Refused);
    proxy.cut();
    assert!(store.view_latest().wait().is_err() && !problems(&store).is_empty());
    proxy.set(Flow::Open);
    until("the end of the problem", || {
        problems(&store).is_empty().then_some(())
    });
}

#[test]
fn a_lock_on_the_tables_does_not_pile_up_connections() {
    let (site, mut options) = (site!(), hasty());
    options.timeout = Duration::from_millis(500);
    drop(site.create());
    let database = site.database().options(options);
    let store = until("a start", || Ledger::new(database.open()).ok());
    let lock = site.begin("lock statehouse_instance");
    let waiting = format!(
        "select pid from pg_stat_activity where usename = '{}' and wait_event_type = 'Lock' limit 1",
        site.name
    );
    let first = until("a heartbeat that waits", || {
        Some(site.sql(&waiting)).filter(|it| !it.is_empty())
    });
    until("the end of its process", || {
        (site.connections(&format!("pid = {first}")) == 0).then_some(())
    });
    drop(lock);
    write_somewhere(&[&store], "a");
}

#[test]
fn a_statement_without_its_last_bytes_does_not_block_elections() {
    let site = site!();
    let (proxy, database) = site.proxied();
    let old = Ledger::new(database.options(hasty()).create()).unwrap();
    let new = Ledger::new(site.database().options(hasty()).open()).unwrap();
    // They are the message that makes the server commit.
    proxy.set(Flow::Clipping("half-sent", 5));
    assert!(!matches!(try_write(&old, "half-sent"), Written::At(_)));
    write_somewhere(&[&new], "b");
    assert_eq!(latest(&new), ["b"]);
}
