//! A copy of the database is no second service, and everything else needs no command.

use std::sync::Arc;

use proposer::DatabaseProblem::Settings;
use proposer_postgres::{Resume, probe};
use proposer_testing::PostgresServer;

use crate::ledger::{Ledger, Written, try_write, write};
use crate::support::{
    PASSWORD, Site, assert_refused, await_halt, await_lead, give_up, hasty, latest, resume, site,
    until,
};

fn content(site: &Site, server: &PostgresServer) -> Vec<String> {
    let dump = server.run("pg_dump", &["--data-only", "--schema", &site.name]);
    // Newer servers put a random key into each dump.
    dump.lines()
        .filter(|it| !it.starts_with('\\'))
        .map(str::to_owned)
        .collect()
}

#[test]
fn a_rollout_to_a_copy_stalls_and_a_move_needs_one_command() {
    let dump = |site: &Site| site.restored_dump("--inserts");
    for copy_of in [dump, Site::promoted_standby] {
        let site = site!(own_server);
        let old = site.create();
        write(&old, "a");
        let outdated = copy_of(&site);
        let before = content(&site, &outdated);
        let database = site.database_at(&site.url_at(outdated.port()));
        let new = Ledger::new(database.clone().options(hasty()).open()).unwrap();
        await_halt(&new, &format!("at 127.0.0.1:{}", site.server.port()));
        write(&old, "b");
        assert_refused(
            Ledger::new(database.resume(Resume::Database)),
            Settings,
            "it has version 2",
        );
        write(&old, "c");
        assert_eq!(content(&site, &outdated), before);
        drop(new);

        let current = copy_of(&site);
        let database = site.database_at(&site.url_at(current.port()));
        let new = Ledger::new(database.open()).unwrap();
        resume(&database, Resume::Database);
        assert!(!matches!(try_write(&old, "lost"), Written::At(_)));
        await_halt(&old, &format!("at 127.0.0.1:{}", current.port()));
        await_lead(&new);
        write(&new, "d");
        assert_eq!(latest(&new), ["a", "b", "c", "d"]);
        assert_refused(
            Ledger::new(site.database().resume(Resume::Database)),
            Settings,
            "it has version",
        );
    }
}

#[test]
fn a_subscription_goes_on_beside_a_waiting_instance_and_must_end_before_the_move() {
    let Some(server) = PostgresServer::start("wal_level = logical") else {
        return;
    };
    let site = Site::on(Arc::new(server));
    let old = site.create();
    let copy = site.restored_dump("--schema-only");
    site.sql("create publication everything for all tables");
    let (dir, port) = (site.server.dir().display(), site.server.port());
    copy.sql(&format!("create subscription everything connection 'host={dir} port={port} user=postgres' publication everything"));
    let await_rows = |count: &str| {
        let rows = format!(
            "select count(*) from {}.statehouse_log where not exists (select from pg_subscription_rel where srsubstate not in ('r', 's'))",
            site.name
        );
        until("the subscriber", || {
            (copy.sql(&rows) == count).then_some(())
        });
    };
    await_rows("1");
    let database = site.database_at(&site.url_at(copy.port()));
    let new = Ledger::new(database.open()).unwrap();
    await_halt(&new, "a copy");
    write(&old, "a");
    await_rows("2");
    assert_refused(
        Ledger::new(database.resume(Resume::Database)),
        Settings,
        "DROP SUBSCRIPTION",
    );

    copy.sql("drop subscription everything");
    // The original refuses this login, so the operator must learn that it may still run.
    site.sql(&format!("alter role {} password 'other'", site.name));
    let halted = probe::doubts(&database).unwrap().0.unwrap();
    assert!(
        halted.originals.is_empty() && halted.unknown[0].contains("password authentication failed")
    );
    give_up(&database, Resume::Database);
    assert_eq!(latest(&new), ["a"]);
}

/// `pg_createsubscriber` keeps the head's table and its signature. The service moved to such a server while its primary restarted.
#[test]
fn a_standby_that_has_become_a_subscriber_is_a_copy() {
    let Some(server) = PostgresServer::start("wal_level = logical") else {
        return;
    };
    let site = Site::on(Arc::new(server));
    write(&site.create(), "a");
    site.sql("create publication everything for all tables");
    let copy = site.promoted_standby();
    site.add_host(&copy, copy.port());
    let database = site.database_at(&site.url_at(copy.port()));
    assert!(probe::doubts(&database).unwrap().0.is_none());

    let (dir, port) = (site.server.dir().display(), site.server.port());
    copy.sql(&format!(
        "create subscription everything connection 'host={dir} port={port} user=postgres' publication everything with (copy_data = false)"
    ));
    await_halt(&Ledger::new(database.open()).unwrap(), "a copy");
}

/// Such a copy keeps the head in place.
#[test]
fn a_database_from_a_template_is_a_copy() {
    let site = site!(own_server);
    write(&site.create(), "a");
    site.server.run(
        "createdb",
        &["--maintenance-db=template1", "--template=postgres", "copy"],
    );
    let database = site.database_at(&site.url().replace("/postgres", "/copy"));
    await_halt(
        &Ledger::new(database.open()).unwrap(),
        "database \"postgres\"",
    );
    assert_eq!(latest(&site.open()), ["a"]);
}

#[test]
fn a_new_name_and_a_crash_of_everything_need_no_command() {
    let site = site!(own_server);
    write(&site.create(), "a");
    let (_proxy, renamed) = site.proxied();
    write(&Ledger::new(renamed.open()).unwrap(), "b");
    site.server.crash();
    site.server.resume();
    let store = Ledger::new(renamed.options(hasty()).open()).unwrap();
    until("a write", || {
        matches!(try_write(&store, "c"), Written::At(_)).then_some(())
    });
    assert_eq!(latest(&site.open()), ["a", "b", "c"]);
}

#[test]
fn an_upgrade_of_the_server_needs_no_command() {
    let site = site!(own_server);
    let (proxy, database) = site.proxied();
    write(&Ledger::new(database.create()).unwrap(), "a");
    let new = PostgresServer::start("").unwrap();
    for server in [&*site.server, &new] {
        server.run("pg_ctl", &["stop"]);
    }
    let programs = new.command("pg_ctl");
    let programs = std::path::Path::new(programs.get_program())
        .parent()
        .unwrap();
    let [programs, old_dir, new_dir] =
        [programs, site.server.dir(), new.dir()].map(|it| it.to_str().unwrap());
    let port = new.port().to_string();
    let mut upgrade = new.command("pg_upgrade");
    upgrade.args([
        "--no-sync",
        "-b",
        programs,
        "-d",
        old_dir,
        "-D",
        new_dir,
        "-p",
        &port,
        "-P",
        &port,
    ]);
    let output = upgrade.env_remove("PGHOST").output().unwrap();
    assert!(output.status.success(), "{output:?}");
    new.resume();
    proxy.switch_to(new.port());
    assert_eq!(
        latest(&Ledger::new(database.options(hasty()).open()).unwrap()),
        ["a"]
    );
}

#[test]
fn an_instance_adds_its_tables_to_a_restored_dump_of_the_previous_release() {
    let site = site!();
    let store = site.create();
    site.sql(
        "drop table statehouse_home, statehouse_rescue, statehouse_rescue_part, statehouse_reader",
    );
    site.sql("update statehouse_head set one = true");
    until("a write", || {
        matches!(try_write(&store, "a"), Written::At(_)).then_some(())
    });
    assert_eq!(
        site.number("select count(*) from statehouse_home where hosts is not null"),
        1
    );
}

/// Five of seven acknowledged writes were lost, although the old instances had them.
#[test]
fn the_advice_for_a_copy_without_its_original_keeps_all_writes() {
    let dump = |site: &Site| site.restored_dump("--inserts");
    for copy_of in [dump, Site::promoted_standby] {
        let site = site!(own_server);
        let old = site.create();
        write(&old, "a");
        let copy = copy_of(&site);
        write(&old, "b");
        site.server.crash();
        let database = site.database_at(&site.url_at(copy.port()));
        assert!(probe::doubts(&database).unwrap().0.unwrap().lacks_original);
        assert_refused(
            Ledger::new(database.resume(Resume::Database)),
            Settings,
            "`backup --allow-stale FILE`",
        );

        let (saved, _) = old
            .backup()
            .allow_stale()
            .to_writer(Vec::new())
            .wait()
            .unwrap();
        give_up(&database, Resume::Database);
        let new = Ledger::new(database.open()).unwrap();
        await_lead(&new);
        new.restore(&*saved).unwrap();
        assert_eq!(latest(&new), ["a", "b"]);
    }
}

#[test]
fn a_drill_leaves_the_original_alone() {
    let site = site!(own_server);
    let original = site.create();
    write(&original, "a");
    let copy = site.recovered_copy();
    let drill = Ledger::new(
        site.database_at(&site.url_at(copy.port()))
            .resume_giving_up(Resume::Database),
    )
    .unwrap();
    write(&original, "b");
    assert_eq!((latest(&drill).len(), latest(&original).len()), (1, 2));
}

#[test]
fn added_tables_get_the_owner_of_the_others() {
    let site = site!(own_server);
    drop(site.create());
    site.sql(
        "drop table statehouse_home, statehouse_rescue, statehouse_rescue_part, statehouse_reader",
    );
    for role in ["one", "other"] {
        site.server.sql(&format!(
            "create role {role} login password '{PASSWORD}' in role {}",
            site.name
        ));
        let url = site.url().replacen(&site.name, role, 1);
        write(&Ledger::new(site.database_at(&url).open()).unwrap(), role);
    }
}
