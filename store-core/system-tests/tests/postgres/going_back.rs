//! A database that has lost acknowledged writes.

use std::assert_matches;

use proposer::{HistoryError, Term};
use proposer_postgres::Resume;
use statehouse::prelude::*;
use statehouse::store::Position;

use crate::ledger::{Ledger, texts, write};
use crate::support::{
    Site, await_halt, await_lead, await_rescue, give_up, hasty, latest, resume, site, until,
};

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
    assert_matches!(resumed, Err(HistoryError::Compacted { .. }));
}

#[test]
fn an_outdated_standby_begins_an_epoch_even_without_a_witness() {
    for kept in [None, Some("kept")] {
        let site = site!(own_server);
        let (proxy, database) = site.proxied();
        let first = Ledger::new(database.create()).unwrap();
        kept.inspect(|text| _ = write(&first, text));
        drop(first);
        let standby = site.promoted_standby();
        let (_, lost, token) = go_on(&site);
        proxy.switch_to(standby.port());
        let store = Ledger::new(database.options(hasty()).open()).unwrap();
        assert_eq!(latest(&store), Vec::from_iter(kept));
        assert_begins_anew(&store, lost, token);
        until("the alert", || {
            store.log_stats().unwrap().last_unwitnessed_epoch
        });
    }
}

#[test]
fn an_old_dump_in_the_same_server_needs_one_command_and_begins_an_epoch_above_a_raised_term() {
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
    let store = site.open();
    await_halt(&store, "a restored dump");
    give_up(&site.database(), Resume::Database);
    assert_begins_anew(&store, lost, token);
}

/// The head stays in place, as after the snapshot of a running machine.
#[test]
fn instances_that_are_ahead_halt_a_log_whose_head_is_in_place() {
    let site = site!();
    write(&site.create(), "kept");
    let (leader, lost, token) = go_on(&site);
    let follower = site.open();
    site.sql("delete from statehouse_log where seq > 1");
    for store in [&follower, &leader] {
        await_halt(store, "it ends at version 1, and an instance had version 4");
    }
    await_rescue(&leader, lost.version);
    resume(&site.database(), Resume::Database);
    assert_eq!([latest(&leader), latest(&follower)], [["kept"]; 2]);
    drop(follower);
    assert_begins_anew(&leader, lost, token);
}
