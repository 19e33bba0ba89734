//! A server that still answers, although a standby has taken over.

use std::thread;

use proposer::DatabaseProblem::Settings;
use proposer_postgres::Resume;
use proposer_testing::Flow;

use crate::ledger::{Ledger, Written, texts, try_write, write};
use crate::pod::Pod;
use crate::support::{STANDBYS, assert_refused, await_problem, calm, hasty, latest, site, until};

#[test]
fn idle_instances_answer_no_stale_read_on_a_primary_that_cannot_commit() {
    let site = site!(own_server);
    let standby = site.synchronous_standby();
    let pods = [Pod::first(&site, hasty()), Pod::open(&site, hasty())];
    standby.promote();
    let new = Pod::at(&site, &standby, hasty());
    new.await_write("new");
    for pod in &pods {
        assert!(pod.store.view_latest().wait().is_err());
        await_problem(&pod.store, "synchronous standby");
    }
    assert!(
        site.connections("wait_event = 'SyncRep'") <= 3,
        "one for each reader, and an election"
    );
    for pod in &pods {
        pod.proxy.lead_to(standby.port());
        let view = until("a read", || pod.store.view_latest().wait().ok());
        assert_eq!(texts(&view), ["kept", "new"]);
    }
}

#[test]
fn a_read_writes_nothing_without_synchronous_standbys() {
    let site = site!();
    let stores = [site.create(), site.open()];
    write(&stores[0], "a");
    assert_eq!(stores.each_ref().map(latest), [["a"]; 2]);
    assert_eq!(site.number("select count(*) from statehouse_reader"), 0);
}

#[test]
fn a_read_whose_wait_for_the_standby_is_cancelled_is_not_answered() {
    let site = site!(own_server);
    site.sql(&format!(
        "alter role {} set client_min_messages = error",
        site.name
    ));
    let store = site.create();
    site.set(STANDBYS, "absent");
    let waiting = "from pg_stat_activity where wait_event = 'SyncRep'";
    thread::scope(|scope| {
        // The setting takes a moment.
        let reader = until("a read that waits", || {
            let reader = scope.spawn(|| latest(&store));
            let waits = || site.number(&format!("select count(*) {waiting}")) > 0;
            until("a wait or the answer", || {
                (waits() || reader.is_finished()).then_some(())
            });
            (!reader.is_finished()).then_some(reader)
        });
        site.sql(&format!("select pg_cancel_backend(pid) {waiting}"));
        await_problem(&store, "cancelled");
        assert!(!reader.is_finished());
        site.set(STANDBYS, "");
    });
}

#[test]
fn an_old_primary_that_boots_again_gets_no_leader() {
    let site = site!(own_server);
    let standby = site.server.standby("next");
    let (proxy, _) = site.proxied();
    proxy.switch_to(standby.port());
    let database = site.database_at(&site.url_of([site.server.port(), proxy.port()]));
    let first = Ledger::new(database.clone().options(hasty()).create()).unwrap();
    site.server.run("pg_ctl", &["stop"]);
    standby.promote();
    until("a write", || {
        matches!(try_write(&first, "new"), Written::At(_)).then_some(())
    });
    site.server.resume();

    let restarted = Ledger::new(database.options(calm()).open()).unwrap();
    assert_eq!(latest(&restarted), ["new"]);
    drop(restarted);

    // While the new primary is away, a running instance reaches the old one. It halts the log there, and later leaves it.
    proxy.set(Flow::Refused);
    proxy.cut();
    await_problem(&first, "the log is halted");
    proxy.set(Flow::Open);
    assert_eq!(latest(&first), ["new"]);
}

/// The service started on the old primary, which its administrator would rewind.
#[test]
fn two_primaries_that_nothing_tells_apart_halt_the_log_until_one_stops() {
    let site = site!(own_server);
    let standby = site.server.standby("next");
    let database = site
        .database_at(&site.url_of([site.server.port(), standby.port()]))
        .options(hasty());
    write(&Ledger::new(database.create()).unwrap(), "a");
    site.server.run("pg_ctl", &["stop"]);
    standby.promote();
    site.server.resume();

    let store = Ledger::new(database.open()).unwrap();
    await_problem(&store, "both take writes");
    assert!(store.view_latest().wait().is_err());
    assert_refused(
        Ledger::new(database.resume_giving_up(Resume::Database)),
        Settings,
        "Stop the one that is not the primary",
    );
    site.server.run("pg_ctl", &["stop"]);
    assert_eq!(latest(&store), ["a"]);
}
