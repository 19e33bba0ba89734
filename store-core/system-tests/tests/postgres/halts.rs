//! A loss that no repair may undo: the instances rescue their state, and the log waits for one command.

use std::sync::Arc;
use std::time::Duration;
use std::{env, fs, thread};

use proposer::DatabaseProblem::Settings;
use proposer::{CompactionLimit, Version};
use proposer_postgres::{Resume, probe};
use statehouse::prelude::*;

use crate::ledger::{Ledger, large_backup, texts, write};
use crate::pod::{Pod, database_at};
use crate::service::get;
use crate::setup::{fixture, record_fixture};
use crate::support::{
    assert_refused, await_halt, await_problem, await_rescue, calm, hasty, latest, problems,
    rescued_texts, resume, site, until,
};

const LOSS: &str = "has gone back in time";

#[test]
fn the_only_copy_outlives_its_instances_and_nobody_serves_the_older_state() {
    let site = site!(own_server);
    let leader = Pod::first(&site, calm());
    let follower = Pod::open(&site, calm());
    let copy = site.recovered_copy();
    leader.store.restore(&*large_backup(6)).unwrap();
    write(&leader.store, "classified");
    latest(&follower.store);
    follower.cut_off();
    let last = write(&leader.store, "last");
    let before = leader.store.view();

    let database = database_at(&site, copy.port());
    for pod in [&follower, &leader] {
        pod.move_to(&copy);
        await_rescue(&pod.store, pod.store.view().version());
        await_halt(&pod.store, LOSS);
    }
    let stored = format!(
        "select count(distinct id), count(*) filter (where position('classified' in data) > 0) from {}.statehouse_rescue_part",
        site.name
    );
    assert_eq!(
        copy.sql(&stored),
        "1|0",
        "one encrypted state for each epoch"
    );
    drop((leader, follower));

    let fresh = Pod::at(&site, &copy, hasty());
    await_halt(&fresh.store, LOSS);
    await_rescue(&fresh.store, last);
    let (_, metrics) = get(&fresh.store, "/metrics");
    assert!(
        metrics.contains("store_log_halted 1\n") && metrics.contains("store_rescued_states 1\n")
    );
    assert_eq!(
        (
            get(&fresh.store, "/healthz").0,
            get(&fresh.store, "/readyz").0
        ),
        (200, 503)
    );

    resume(&database, Resume::Rescued);
    assert_eq!(latest(&fresh.store), texts(&before));
    assert!(fresh.await_write("new") > last);
    assert_refused(
        Ledger::new(database.resume(Resume::Database)),
        Settings,
        "not halted",
    );

    // Checkpoints leave it alone.
    drop(fresh);
    let log = Arc::new(database.open());
    let store = Ledger::new(Arc::clone(&log)).unwrap();
    (0..2).for_each(|_| log.compact_now().unwrap());
    assert_eq!(rescued_texts(&database, last), texts(&before));
    // The restore has begun another epoch, so the command has kept the database's state, too.
    assert_eq!(rescued_texts(&database, Version::new(1)), ["kept"]);
    for version in [Version::new(1), last] {
        probe::delete_rescued(&database, version).unwrap();
    }
    until("the end of the alert", || {
        store
            .log_stats()
            .unwrap()
            .rescued_versions
            .is_empty()
            .then_some(())
    });
    assert_eq!(copy.sql(&stored), "0|0");
    assert_refused(
        probe::delete_rescued(&database, last),
        Settings,
        "no rescued state",
    );
}

#[test]
fn a_deliberate_recovery_stays_and_the_watchers_see_the_writes_go() {
    let site = site!(own_server);
    let pod = Pod::first(&site, calm());
    let copy = site.recovered_copy();
    let unwanted = write(&pod.store, "unwanted");
    let mut follow = pod.store.follow(Watch::everything());
    follow.recv().unwrap();
    pod.move_to(&copy);
    await_halt(&pod.store, LOSS);

    let database = database_at(&site, copy.port());
    resume(&database, Resume::Database);
    assert_eq!(latest(&pod.store), ["kept"]);
    assert!(follow.recv().unwrap().position().version > unwanted);
    assert!(pod.await_write("new") > unwanted && problems(&pod.store).is_empty());
    assert_eq!(rescued_texts(&database, unwanted), ["kept", "unwanted"]);
}

#[test]
fn resume_waits_for_the_instance_with_the_newest_state() {
    let site = site!(own_server);
    let pod = Pod::first(&site, calm());
    let copy = site.recovered_copy();
    let change = |how| {
        copy.sql(&format!(
            "alter table {}.statehouse_rescue_part {how}",
            site.name
        ))
    };
    change("add constraint full_disk check (false)");
    let lost = write(&pod.store, "lost");
    pod.move_to(&copy);
    await_problem(&pod.store, "full_disk");
    let is_listed = format!("select count(*) from {}.statehouse_instance", site.name);
    until("a heartbeat", || {
        (copy.sql(&is_listed) == "1").then_some(())
    });
    let database = database_at(&site, copy.port());
    let mut impatient = hasty();
    impatient.timeout = Duration::from_secs(2);
    thread::scope(|scope| {
        for choice in [Resume::Rescued, Resume::Database] {
            let log = database.clone().options(impatient.clone()).resume(choice);
            scope.spawn(|| {
                assert_refused(Ledger::new(log), Settings, "check constraint \"full_disk\"");
            });
        }
    });
    let rescue = probe::doubts(&database)
        .unwrap()
        .0
        .unwrap()
        .unfinished
        .unwrap();
    assert!(
        rescue.contains(&format!("is still rescuing version {lost}")),
        "{rescue}"
    );

    change("drop constraint full_disk");
    resume(&database, Resume::Rescued);
    assert_eq!(latest(&pod.store), ["kept", "lost"]);
}

#[test]
fn a_stop_does_not_wait_for_a_repair_but_rescues_the_state() {
    let site = site!(own_server);
    let mut options = calm();
    options.repair_window = None;
    let pod = Pod::first(&site, options);
    let standby = site.promoted_standby();
    let lost = write(&pod.store, "lost");
    pod.move_to(&standby);
    await_problem(&pod.store, "may still bring writes");
    pod.store.close();
    assert_eq!(
        rescued_texts(&database_at(&site, standby.port()), lost),
        ["kept", "lost"]
    );
}

/// With checkpoints, the log no longer has the place at which the two histories part.
#[test]
fn a_late_instance_rescues_its_state_and_rejoins_without_a_halt() {
    for compaction in [CompactionLimit::Adaptive, CompactionLimit::Fixed(1)] {
        let site = site!(own_server);
        let late = Pod::first(&site, calm());
        let copy = site.recovered_copy();
        let lost = write(&late.store, "lost");
        late.cut_off();
        let mut options = hasty();
        options.compaction = compaction;
        let fresh = Pod::at(&site, &copy, options);
        let first_row = format!("select min(seq) > 2 from {}.statehouse_log", site.name);
        until("the other history", || {
            fresh.await_write("new");
            (compaction == CompactionLimit::Adaptive || copy.sql(&first_row) == "t").then_some(())
        });
        let epoch = fresh.store.view().epoch();

        late.move_to(&copy);
        assert_eq!(latest(&late.store), latest(&fresh.store));
        assert_eq!(
            (late.store.failure(), late.store.view().epoch()),
            (None, epoch)
        );
        await_rescue(&fresh.store, lost);
        assert_eq!(
            rescued_texts(&database_at(&site, copy.port()), lost),
            ["kept", "lost"]
        );
    }
}

/// The head stays in place, as after the snapshot of a running machine. So the next leader has used the lost versions again.
#[test]
fn a_late_instance_brings_about_an_epoch_above_its_version() {
    let site = site!();
    let late = Pod::first(&site, calm());
    let lost = (0..3).map(|_| write(&late.store, "lost")).max().unwrap();
    late.cut_off();
    site.sql("delete from statehouse_log where seq > 1; delete from statehouse_instance");
    let fresh = Pod::open(&site, calm());
    assert!(fresh.await_write("new") < lost);
    late.move_to(&site.server);
    assert_eq!(latest(&late.store), ["kept", "new"]);
    assert!(late.store.view().version() > lost);
}

/// `WRITE_FIXTURES=1` records the fixture of a new format. Never record that of a released one again.
#[test]
fn a_halted_log_with_the_additions_of_format_1_opens() {
    const NAME: &str = "additions-1-encrypted";
    let site = site!();
    let database = database_at(&site, site.server.port());
    if env::var_os("WRITE_FIXTURES").is_some() {
        let pod = Pod::first(&site, calm());
        let lost = write(&pod.store, "rescued");
        site.sql("delete from statehouse_log where seq > 1");
        await_rescue(&pod.store, lost);
        drop(pod);
        // No test may reach for the port that has served this one.
        site.sql("update statehouse_home set hosts = '{/nowhere:5432}'");
        return record_fixture(&site, NAME);
    }
    site.sql(&format!(
        "set role {}; {}",
        site.name,
        fs::read_to_string(fixture(NAME)).unwrap()
    ));
    let store = Ledger::new(database.open()).unwrap();
    await_halt(&store, "at /nowhere:5432");
    assert_eq!(
        rescued_texts(&database, Version::new(2)),
        ["kept", "rescued"]
    );
    resume(&database, Resume::Rescued);
    assert_eq!(latest(&store), ["kept", "rescued"]);
}

#[test]
fn a_server_that_refuses_the_facts_for_the_repair_serves_and_halts_at_a_loss() {
    let site = site!(own_server);
    site.server
        .sql("revoke execute on function pg_last_wal_receive_lsn() from public");
    let pod = Pod::first(&site, hasty());
    assert!(
        pod.store
            .log_stats()
            .unwrap()
            .why_no_repair
            .unwrap()
            .contains("permission denied")
    );
    let standby = site.promoted_standby();
    let lost = write(&pod.store, "lost");
    pod.move_to(&standby);
    await_rescue(&pod.store, lost);
    resume(&database_at(&site, standby.port()), Resume::Rescued);
    assert_eq!(latest(&pod.store), ["kept", "lost"]);
}
