//! A database that has lost acknowledged writes.

use proposer::{HistoryError, Term};
use statehouse::prelude::*;
use statehouse::store::Position;

use crate::ledger::{Ledger, texts, write};
use crate::support::{Site, await_failure, await_lead, latest, site};

/// Writes what is going to be lost, in several terms. Returns its position and its greatest token.
fn go_on(site: &Site) -> (Ledger, Position, Term) {
    for _ in 0..3 {
        write(&site.open(), "lost");
    }
    let store = site.open();
    let (position, term) = (store.view().position(), await_lead(&store));
    (store, position, term)
}

fn assert_begins_anew(store: &Ledger, lost: Position, token: Term) {
    assert!(await_lead(store) > token);
    let version = write(store, "new");
    assert!(version > lost.version && store.view().epoch() != lost.epoch);
    assert!(!texts(&store.view()).contains(&"lost".to_owned()));
    let resumed = store.watch_from(lost, Watch::everything()).map(drop);
    assert!(
        matches!(resumed, Err(HistoryError::Compacted { .. })),
        "{resumed:?}"
    );
}

#[test]
fn an_outdated_standby_begins_an_epoch_even_without_a_witness() {
    for kept in [None, Some("kept")] {
        let site = site!(own_server);
        let first = site.create();
        kept.inspect(|text| _ = write(&first, text));
        drop(first);
        let standby = site.server.standby("outdated");
        standby.run("pg_ctl", &["promote"]);
        let (_, lost, token) = go_on(&site);
        let store = Ledger::new(site.database_at(&site.url_at(standby.port())).open()).unwrap();
        assert_eq!(latest(&store), Vec::from_iter(kept));
        assert_begins_anew(&store, lost, token);
    }
}

#[test]
fn an_old_dump_in_the_same_server_begins_an_epoch_above_a_raised_term() {
    let site = site!();
    let (source, first) = (Ledger::new(Loopback::new()).unwrap(), site.create());
    write(&source, "kept");
    // The terms are now ahead of the clock.
    first.restore(&*crate::ledger::backup(&source)).unwrap();
    drop(first);
    let dump = format!("--file={}.sql", site.name);
    site.server
        .run("pg_dump", &["--clean", "--schema", &site.name, &dump]);
    let (_, lost, token) = go_on(&site);
    site.server
        .run("psql", &["-Xq", "--set=ON_ERROR_STOP=1", &dump]);
    assert_begins_anew(&site.open(), lost, token);
}

/// The head stays in place, as after the snapshot of a running machine.
#[test]
fn an_instance_that_is_ahead_reports_the_loss_and_keeps_its_state_to_itself() {
    let site = site!();
    write(&site.create(), "kept");
    let (leader, lost, token) = go_on(&site);
    let follower = site.open();
    site.sql("delete from statehouse_log where seq > 1");
    assert!(await_failure(&follower).contains(
        "has gone back in time, and lacks writes that this instance has up to version 4"
    ));
    assert!(leader.view_latest().wait().is_err());
    assert!(await_failure(&leader).contains("--allow-stale"));
    let (saved, _) = leader
        .backup()
        .allow_stale()
        .to_writer(Vec::new())
        .wait()
        .unwrap();

    let store = site.open();
    assert_eq!(latest(&store), ["kept"]);
    assert_begins_anew(&store, lost, token);
    store.restore(&*saved).unwrap();
    assert_eq!(store.view().digest(), follower.view().digest());
}
