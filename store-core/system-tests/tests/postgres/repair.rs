//! A failover to a standby that lags.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use proposer_postgres::Resume;
use proposer_testing::Flow;

use crate::ledger::{Ledger, Written, large_backup, texts, try_write, write};
use crate::pod::{Pod, database_at};
use crate::support::{
    PATIENCE, STANDBYS, Site, await_halt, await_lead, await_problem, await_rescue, calm, hasty,
    latest, rescued_texts, resume, site, steady, until,
};

const WAITING: &str = "may still bring writes";
const LOSS: &str = "has gone back in time";

/// The restore takes two statements, and raises the term above the clock.
#[test]
fn a_new_instance_waits_while_the_last_leader_writes_the_lost_rows_again() {
    let site = site!(own_server);
    let leader = Pod::first(&site, calm());
    let copy = site.promoted_standby();
    write(&leader.store, "replaced");
    leader.store.restore(&*large_backup(8)).unwrap();
    write(&leader.store, "last");
    let (before, token) = (leader.store.view(), await_lead(&leader.store));
    leader.cut_off();

    let fresh = Pod::at(&site, &copy, calm());
    let read = fresh.store.view_latest();
    await_problem(&fresh.store, WAITING);
    leader.move_to(&copy);
    assert_eq!(texts(&read.wait().unwrap()), texts(&before));
    assert!(leader.await_write("new") > before.version());
    assert!(await_lead(&leader.store) > token && leader.store.view().epoch() != before.epoch());
    assert_eq!(latest(&fresh.store), latest(&leader.store));
    leader.assert_repaired(3);
    let skipped = format!(
        "select skipped @> 3::int8 from {}.statehouse_home",
        site.name
    );
    assert_eq!(
        copy.sql(&skipped),
        "t",
        "the versions before the restore's leap"
    );
    fresh.assert_repaired(0);
}

#[test]
fn a_follower_writes_the_lost_rows_again_if_the_leader_is_gone() {
    let site = site!(own_server);
    let leader = Pod::first(&site, calm());
    let follower = Pod::open(&site, hasty());
    let copy = site.promoted_standby();
    // The follower now knows that the next rows are younger than the standby.
    latest(&follower.store);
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
    let first = Pod::first(&site, hasty());
    let copy = site.promoted_standby();
    first.await_write("repaired");
    first.cut_off();
    let second = Pod::open(&site, calm());
    let (lost, token) = (second.await_write("lost"), await_lead(&second.store));
    second.cut_off();
    first.move_to(&copy);
    assert!(first.await_write("new") > lost && await_lead(&first.store) > token);
    assert_eq!(latest(&first.store), ["kept", "repaired", "new"]);
    second.move_to(&copy);
    assert_eq!(latest(&second.store), ["kept", "repaired", "new"]);
    assert_eq!(
        rescued_texts(&database_at(&site, copy.port()), lost),
        ["kept", "repaired", "lost"]
    );
}

/// Without an epoch, the leader would give that version to another write.
#[test]
fn versions_grow_although_a_follower_has_shown_a_row_that_the_leader_has_not_confirmed() {
    let site = site!(own_server);
    let leader = Pod::first(&site, steady());
    let follower = Pod::open(&site, calm());
    let copy = site.promoted_standby();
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
        let leader = Pod::first(&site, steady());
        let copy = site.promoted_standby();
        let total = || site.number("select max(total) from statehouse_log");
        let write_bytes = |len| write(&leader.store, &"x".repeat(usize::try_from(len).unwrap()));
        let base = total();
        (0..16).for_each(|_| _ = write_bytes(1_000_000));
        let overhead = (total() - base) / 16 - 1_000_000;
        let goal = base + (16 << 20) + if is_within { 0 } else { 100 } - 50;
        write_bytes(goal - total() - overhead);
        assert!(total().abs_diff(goal) < 50);
        leader.move_to(&copy);
        if !is_within {
            await_rescue(&leader.store, leader.store.view().version());
            resume(&database_at(&site, copy.port()), Resume::Rescued);
        }
        leader.await_write("new");
        assert_eq!(
            leader.store.log_stats().unwrap().repaired_versions > 0,
            is_within
        );
        assert_eq!(latest(&Pod::at(&site, &copy, calm()).store).len(), 19);
    }
}

/// One follower has been away, and another one has just started. So both have read the unwanted row only now.
#[test]
fn a_recovery_to_a_time_before_the_window_stays_in_force() {
    let site = site!(own_server);
    let mut options = steady();
    options.repair_window = Some(Duration::from_secs(1));
    let leader = Pod::first(&site, options.clone());
    let away = Pod::open(&site, options.clone());
    let copy = site.promoted_standby();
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
        await_halt(&pod.store, LOSS);
    }
    resume(&database_at(&site, copy.port()), Resume::Database);
    for pod in &pods {
        assert_eq!(latest(&pod.store), ["kept"]);
    }
}

/// The standby has had the writes of another leader, and its head has arrived physically in a further standby.
#[test]
fn the_rows_of_two_primaries_are_not_mixed() {
    let site = site!(own_server);
    let leader = Pod::first(&site, calm());
    let copy = site.promoted_standby();
    Pod::at(&site, &copy, hasty()).await_write("other");
    let next = copy.standby("next");
    next.promote();
    (0..5).for_each(|_| _ = write(&leader.store, "lost"));
    let lost = leader.store.view().version();
    leader.move_to(&next);
    await_rescue(&leader.store, lost);
    let other = Pod::at(&site, &next, hasty());
    assert_eq!(
        [latest(&other.store), latest(&leader.store)],
        [["kept", "other"]; 2]
    );
}

/// The server is old enough, and has been a standby, as in a failover.
#[test]
fn a_dump_of_the_data_is_not_undone_on_a_server_that_was_promoted_earlier() {
    let first = site!(own_server);
    let pod = Pod::first(&first, calm());
    let site = Site {
        server: Arc::new(first.promoted_standby()),
        name: first.name,
    };
    pod.move_to(&site.server);
    pod.await_write("wanted");
    let dump = ["--data-only", "--schema", &site.name, "--file=data.sql"];
    site.server.run("pg_dump", &dump);
    write(&pod.store, "unwanted");
    pod.cut_off();
    site.sql(
        "truncate statehouse_head, statehouse_log, statehouse_home, statehouse_instance, statehouse_checkpoint, statehouse_mail",
    );
    site.server
        .run("psql", &["-Xq", "--set=ON_ERROR_STOP=1", "--file=data.sql"]);
    pod.move_to(&site.server);
    await_halt(&pod.store, LOSS);
}

/// The standby has streamed, and has run since before the lost row.
#[test]
fn a_recovery_to_a_target_is_not_undone() {
    let site = site!(own_server);
    let pod = Pod::first(&site, calm());
    let standby = site.server.standby("with_target");
    standby.configure("recovery_target_name = 'good'");
    standby.run("pg_ctl", &["restart", "--log=server.log"]);
    site.sql("select pg_create_restore_point('good')");
    write(&pod.store, "unwanted");
    let is_paused = || standby.sql("select pg_get_wal_replay_pause_state()") == "paused";
    until("the target", || is_paused().then_some(()));
    standby.promote();
    pod.move_to(&standby);
    await_halt(&pod.store, LOSS);
}

/// The old primary's machine dies without a word, and its name moves while a login hangs.
#[test]
fn a_login_that_hangs_does_not_delay_the_next_attempt() {
    let site = site!(own_server);
    let mut options = calm();
    options.timeout = 10 * PATIENCE;
    let leader = Pod::first(&site, options);
    let copy = site.promoted_standby();
    write(&leader.store, "repaired");
    leader.proxy.set(Flow::Silent);
    leader.proxy.cut();
    // The proxy connects to the server, but forwards nothing.
    until("two logins", || {
        (leader.proxy.connections() >= 2).then_some(())
    });
    leader.proxy.forget();
    leader.proxy.lead_to(copy.port());
    leader.proxy.set(Flow::Open);
    leader.await_write("new");
    assert_eq!(latest(&leader.store), ["kept", "repaired", "new"]);
}

/// The other transaction takes the head out of place, as a failover between the candidate's read and its election does.
#[test]
fn an_election_that_was_meant_for_the_former_server_fails() {
    let site = site!();
    let leader = Pod::first(&site, calm());
    let follower = Pod::open(&site, calm());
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
    let copy = site.promoted_standby();
    let mut options = calm();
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
