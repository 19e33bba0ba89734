//! A failover to a standby that lags, with the repair on.

use std::thread;
use std::time::Duration;

use proposer::Key;
use proposer_postgres::PostgresOptions;
use proposer_testing::{Flow, PostgresServer, Proxy};

use crate::ledger::{Ledger, Written, large_backup, texts, try_write, write};
use crate::service::get;
use crate::support::{
    PATIENCE, STANDBYS, Site, await_failure, await_lead, await_problem, calm, hasty, latest, site,
    until,
};

const WAITING: &str = "the last leader may still bring writes";
const LOSS: &str = "has gone back in time";

/// An instance that reaches the server through a proxy of its own.
struct Pod {
    store: Ledger,
    proxy: Proxy,
}

const fn repairing(mut options: PostgresOptions) -> PostgresOptions {
    options.repair_window = Some(Duration::from_hours(1));
    options
}

fn key() -> Key {
    Key::from([1; 32])
}

impl Pod {
    fn open(site: &Site, options: PostgresOptions) -> Self {
        Self::at(site, &site.server, options)
    }

    fn at(site: &Site, server: &PostgresServer, options: PostgresOptions) -> Self {
        let proxy = Proxy::new(server.port(), Duration::ZERO);
        let database = site.database_at(&site.url_at(proxy.port()));
        let store = Ledger::new(database.options(options).key(key()).open()).unwrap();
        Self { store, proxy }
    }

    /// Creates the log with the line `kept`, and leads it.
    fn first(site: &Site, options: PostgresOptions) -> Self {
        drop(Ledger::new(site.database().key(key()).create()).unwrap());
        let pod = Self::open(site, options);
        write(&pod.store, "kept");
        pod
    }

    fn cut_off(&self) {
        self.proxy.set(Flow::Refused);
        self.proxy.cut();
    }

    fn move_to(&self, server: &PostgresServer) {
        self.proxy.switch_to(server.port());
        self.proxy.set(Flow::Open);
    }

    #[track_caller]
    fn await_write(&self, text: &str) -> proposer::Version {
        until("a write", || match try_write(&self.store, text) {
            Written::At(version) => Some(version),
            _ => None,
        })
    }

    #[track_caller]
    fn assert_repaired(&self, versions: u64) {
        let metrics = get(&self.store, "/metrics").1;
        let line = format!("store_repaired_versions_total {versions}\n");
        assert!(metrics.contains(&line), "{metrics}");
    }
}

/// Returns a promoted standby, which lacks all later writes.
fn outdated_copy(site: &Site) -> PostgresServer {
    let standby = site.server.standby("outdated");
    standby.run("pg_ctl", &["promote"]);
    standby
}

/// The restore takes two statements, and raises the term above the clock.
#[test]
fn a_new_instance_waits_while_the_last_leader_writes_the_lost_rows_again() {
    let site = site!(own_server);
    let leader = Pod::first(&site, repairing(calm()));
    let copy = outdated_copy(&site);
    write(&leader.store, "replaced");
    leader.store.restore(&*large_backup(8)).unwrap();
    write(&leader.store, "last");
    let (before, token) = (leader.store.view(), await_lead(&leader.store));
    leader.cut_off();

    let fresh = Pod::at(&site, &copy, repairing(calm()));
    let read = fresh.store.view_latest();
    await_problem(&fresh.store, WAITING);
    leader.move_to(&copy);
    assert_eq!(texts(&read.wait().unwrap()), texts(&before));
    assert!(leader.await_write("new") > before.version());
    assert!(await_lead(&leader.store) > token && leader.store.view().epoch() != before.epoch());
    assert_eq!(latest(&fresh.store), latest(&leader.store));
    leader.assert_repaired(3);
    fresh.assert_repaired(0);
}

#[test]
fn a_follower_writes_the_lost_rows_again_if_the_leader_is_gone() {
    let site = site!(own_server);
    let leader = Pod::first(&site, repairing(calm()));
    let follower = Pod::open(&site, repairing(hasty()));
    let copy = outdated_copy(&site);
    write(&leader.store, "a");
    write(&leader.store, "b");
    assert_eq!(latest(&follower.store), ["kept", "a", "b"]);
    leader.cut_off();
    follower.move_to(&copy);
    follower.await_write("c");
    follower.assert_repaired(2);
    leader.move_to(&copy);
    assert_eq!(latest(&leader.store), ["kept", "a", "b", "c"]);
}

/// The first leader sees what it sees in a harmless failover. Without an epoch, it would use the versions of its successor again.
#[test]
fn versions_and_tokens_grow_although_the_standby_lacks_an_election() {
    let site = site!(own_server);
    let first = Pod::first(&site, repairing(hasty()));
    let copy = outdated_copy(&site);
    first.await_write("repaired");
    first.cut_off();
    let second = Pod::open(&site, repairing(calm()));
    let (lost, token) = (second.await_write("lost"), await_lead(&second.store));
    second.cut_off();
    first.move_to(&copy);
    assert!(first.await_write("new") > lost && await_lead(&first.store) > token);
    assert_eq!(latest(&first.store), ["kept", "repaired", "new"]);
    second.move_to(&copy);
    assert!(await_failure(&second.store).contains(LOSS));
}

/// Without an epoch, the leader would give that version to another write.
#[test]
fn versions_grow_although_a_follower_has_shown_a_row_that_the_leader_has_not_confirmed() {
    let site = site!(own_server);
    let leader = Pod::first(&site, repairing(calm()));
    let follower = Pod::open(&site, repairing(calm()));
    let copy = outdated_copy(&site);
    let shown = write(&leader.store, "repaired").next();
    leader.proxy.set(Flow::NoAnswers);
    thread::scope(|scope| {
        let unconfirmed = scope.spawn(|| try_write(&leader.store, "unconfirmed"));
        follower.store.wait_for(shown).wait().unwrap();
        follower.cut_off();
        leader.move_to(&copy);
        assert_eq!(unconfirmed.join().unwrap(), Written::Unknown);
    });
    assert!(leader.await_write("new") > shown);
    assert_eq!(latest(&leader.store), ["kept", "repaired", "new"]);
}

#[test]
fn a_loss_is_repaired_up_to_the_limit_in_bytes() {
    for is_within in [true, false] {
        let site = site!(own_server);
        let leader = Pod::first(&site, repairing(calm()));
        let copy = outdated_copy(&site);
        let total = || site.number("select max(total) from statehouse_log");
        let write_bytes = |len| write(&leader.store, &"x".repeat(usize::try_from(len).unwrap()));
        let base = total();
        (0..16).for_each(|_| _ = write_bytes(1_000_000));
        let overhead = (total() - base) / 16 - 1_000_000;
        let goal = base + (16 << 20) + if is_within { 0 } else { 100 } - 50;
        write_bytes(goal - total() - overhead);
        assert!(total().abs_diff(goal) < 50);
        leader.move_to(&copy);
        if is_within {
            leader.await_write("new");
        } else {
            assert!(await_failure(&leader.store).contains(LOSS));
        }
        let lines = latest(&Pod::at(&site, &copy, calm()).store).len();
        assert_eq!(lines, if is_within { 19 } else { 1 });
    }
}

/// One follower has been away, and another one has just started. So both have read the unwanted row only now.
#[test]
fn a_recovery_to_a_time_before_the_window_stays_in_force() {
    let site = site!(own_server);
    let mut options = calm();
    options.repair_window = Some(Duration::from_secs(1));
    let leader = Pod::first(&site, options.clone());
    let away = Pod::open(&site, options.clone());
    let copy = outdated_copy(&site);
    away.cut_off();
    write(&leader.store, "unwanted");
    // An instance sends a heartbeat only after the answer to the last one.
    let written = site.sql("select now()");
    let is_old = format!(
        "select max(seen_at) > timestamptz '{written}' + interval '3 s' from statehouse_instance"
    );
    until("the end of the window", || {
        (site.sql(&is_old) == "t").then_some(())
    });
    away.move_to(&site.server);
    let pods = [away, Pod::open(&site, options), leader];
    for pod in &pods {
        assert_eq!(latest(&pod.store), ["kept", "unwanted"]);
        pod.move_to(&copy);
    }
    for pod in &pods {
        assert!(await_failure(&pod.store).contains(LOSS));
    }
    assert_eq!(latest(&Pod::at(&site, &copy, calm()).store), ["kept"]);
}

#[test]
fn the_rows_of_two_primaries_are_not_mixed() {
    let site = site!(own_server);
    let leader = Pod::first(&site, repairing(calm()));
    let copy = outdated_copy(&site);
    write(&Pod::at(&site, &copy, calm()).store, "other");
    (0..5).for_each(|_| _ = write(&leader.store, "lost"));
    copy.crash();
    copy.resume();
    leader.move_to(&copy);
    assert!(await_failure(&leader.store).contains(LOSS));
    assert_eq!(
        latest(&Pod::at(&site, &copy, calm()).store),
        ["kept", "other"]
    );
}

/// The other transaction takes the head out of place, as a failover between the candidate's read and its election does.
#[test]
fn an_election_that_was_meant_for_the_former_server_fails() {
    let site = site!();
    let leader = Pod::first(&site, repairing(calm()));
    let follower = Pod::open(&site, repairing(calm()));
    leader.cut_off();
    let failover = site.begin("update statehouse_head set term = term");
    until("an election", || {
        site.sql("delete from statehouse_instance");
        (site.connections("wait_event_type = 'Lock'") == 1).then_some(())
    });
    drop(failover);
    await_problem(&follower.store, WAITING);
}

/// The others would not wait for the timeout of that append.
#[test]
fn a_leader_gives_up_a_stalled_append_once_it_has_found_another_server() {
    let site = site!(own_server);
    drop(site.create());
    let copy = outdated_copy(&site);
    let mut options = repairing(calm());
    options.timeout = 10 * PATIENCE;
    let database = site.database_at(&site.url_of([site.server.port(), copy.port()]));
    let leader = Ledger::new(database.options(options).open()).unwrap();
    write(&leader, "repaired");
    site.set(STANDBYS, "gone");
    let writer = leader.clone();
    thread::spawn(move || while matches!(try_write(&writer, "more"), Written::At(_)) {});
    until("a stall", || {
        (site.connections("wait_event = 'SyncRep'") > 0).then_some(())
    });
    site.set("default_transaction_read_only", "on");
    let rows = format!("select count(*) > 1 from {}.statehouse_log", site.name);
    until("the repair", || (copy.sql(&rows) == "t").then_some(()));
    assert_eq!(latest(&leader)[0], "repaired");
}
