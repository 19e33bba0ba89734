//! Creating and opening the tables: schemas, keys, settings, formats and damage.

use std::io::Cursor;
use std::sync::Arc;
use std::{env, fs, thread};

use proposer::DatabaseProblem::{
    Backup, Damaged, Incompatible, Key as WrongKey, NoTables, Settings, TablesExist, Unavailable,
};
use proposer::Key;
use proposer_journal::{Journal, JournalOptions};
use proposer_postgres::Database;
use statehouse::raft::testing::TestCluster;

use crate::ledger::{Ledger, Written, backup, texts, try_write, write};
use crate::support::{
    Site, assert_refused, await_lead, await_problem, calm, latest, problems, site, until,
};

const TABLES: &str =
    "select count(*) from pg_class where relnamespace = current_schema::regnamespace";

#[test]
fn opening_never_creates_and_creating_never_opens() {
    let site = site!();
    assert_refused(
        Ledger::new(site.database().open()),
        NoTables,
        "Check the host, the database and the schema",
    );
    let elsewhere = Database::new(&site.url(), "elsewhere").unwrap();
    assert_refused(
        Ledger::new(elsewhere.open()),
        NoTables,
        "schema \"elsewhere\"",
    );
    assert_refused(
        Ledger::new(elsewhere.create()),
        Unavailable,
        "permission denied",
    );
    let url = site.url().replace("/postgres", "/other");
    assert_refused(
        Ledger::new(site.database_at(&url).open()),
        Unavailable,
        "does not exist",
    );
    assert_eq!(site.number(TABLES), 0);

    let store = site.create();
    write(&store, "a");
    assert_refused(
        Ledger::new(site.database().create()),
        TablesExist,
        "start the service",
    );
    assert_refused(
        Ledger::new(site.database().create_from(Cursor::new(backup(&store)))),
        TablesExist,
        "start the service",
    );
    assert_eq!(latest(&site.open()), ["a"]);
}

#[test]
fn of_several_creations_at_once_one_succeeds() {
    let site = site!();
    let create = || Ledger::new(site.database().create());
    let results = thread::scope(|scope| {
        [(); 4]
            .map(|()| scope.spawn(create))
            .map(|it| it.join().unwrap())
    });
    let (created, refused): (Vec<_>, Vec<_>) = results.into_iter().partition(Result::is_ok);
    assert_eq!(created.len(), 1);
    for result in refused {
        assert_refused(result, TablesExist, "exist already");
    }
}

#[test]
fn a_backup_moves_a_service_between_all_logs() {
    let (site, dir) = (site!(), tempfile::tempdir().unwrap());
    let journal = Ledger::new(
        Journal::open_or_create(dir.path().join("first"), JournalOptions::default()).unwrap(),
    )
    .unwrap();
    for text in ["a", &"b".repeat(1_200_000), &"c".repeat(1_200_000)] {
        write(&journal, text);
    }
    let (saved, digest) = (backup(&journal), journal.view().digest());
    let cut = Cursor::new(saved[..saved.len() - 1].to_vec());
    assert_refused(
        Ledger::new(site.database().create_from(cut)),
        Backup,
        "nothing was created",
    );
    assert_eq!(site.number(TABLES), 0);

    let store = Ledger::new(site.database().create_from(Cursor::new(saved))).unwrap();
    assert_eq!(
        [store.view().digest(), site.open().view().digest()],
        [digest; 2]
    );
    assert!(
        store.view().version() > journal.view().version()
            && store.view().epoch() != journal.view().epoch()
    );
    let term = await_lead(&store);
    assert!(term > await_lead(&journal));
    write(&store, "d");
    assert_eq!(latest(&site.open()).len(), 4);

    let cluster = TestCluster::start(Ledger::new);
    let member = until("a restore", || {
        let member = cluster.leader().store.clone();
        member.restore(&*backup(&store)).ok().map(|_| member)
    });
    assert_eq!(member.view().digest(), store.view().digest());
    assert!(await_lead(&member) > term);
    let back = Ledger::new(
        site.another()
            .database()
            .create_from(Cursor::new(backup(&member))),
    )
    .unwrap();
    assert_eq!(back.view().digest(), store.view().digest());
    assert!(await_lead(&back) > await_lead(&member));
}

#[test]
fn a_schema_may_have_any_name_and_may_be_renamed() {
    let site = site!();
    site.sql(&format!(
        "grant create on database postgres to {}",
        site.name
    ));
    let database = |name| Database::new(&site.url(), name).unwrap().options(calm());
    let names = ["Odd \"name\"; $$ @ ', ü", "odd \"name\"; $$ @ ', ü"];
    let stores = names.map(|name| Ledger::new(database(name).create()).unwrap());
    for (store, name) in stores.iter().zip(names) {
        write(store, name);
    }
    drop(stores);
    site.sql(&format!(
        "alter schema \"{}\" rename to renamed",
        names[0].replace('"', "\"\"")
    ));
    for (name, text) in [("renamed", names[0]), (names[1], names[1])] {
        let store = Ledger::new(database(name).open()).unwrap();
        write(&store, "more");
        assert_eq!(latest(&store), [text, "more"]);
    }
    for name in ["", &"x".repeat(64), "a\0b"] {
        assert_refused(Database::new(&site.url(), name), Settings, "1 to 63 bytes");
    }
}

#[test]
fn a_key_hides_all_rows_and_can_be_changed() {
    let (site, [first, second]) = (site!(), [1, 2].map(|byte| Key::from([byte; 32])));
    let with = |key: &Key| site.database().key(key.clone());
    let log = Arc::new(with(&first).create());
    let store = Ledger::new(Arc::clone(&log)).unwrap();
    write(&store, "classified");
    log.compact_now().unwrap();
    let plain = "select count(*), count(*) filter (where position('classified' in data) > 0)
        from (select data from statehouse_log where seq > 0 union all select data from statehouse_checkpoint) stored";
    assert_eq!(site.sql(plain), "2|0");
    assert!(
        store
            .backup()
            .to_writer(Vec::new())
            .wait()
            .unwrap()
            .1
            .is_encrypted
    );
    assert_refused(
        Ledger::new(site.database().open()),
        WrongKey,
        "open them with their key",
    );
    assert_refused(Ledger::new(with(&second).open()), WrongKey, "another key");

    let epoch = store.view().epoch();
    for _ in 0..2 {
        with(&first).change_key(&second).unwrap();
    }
    write(&store, "later");
    assert_refused(Ledger::new(with(&first).open()), WrongKey, "another key");
    assert_eq!(
        latest(&Ledger::new(with(&second).open()).unwrap()),
        ["classified", "later"]
    );
    assert_eq!(store.view().epoch(), epoch);

    let site = site.another();
    drop(site.create());
    assert_refused(
        Ledger::new(site.database().key(first).open()),
        WrongKey,
        "not encrypted",
    );
}

#[test]
fn settings_that_lose_commits_are_refused() {
    let site = site!(own_server);
    let store = site.create();
    for (setting, value, text) in [
        ("synchronous_commit", "off", "`synchronous_commit` is off"),
        ("fsync", "off", "`fsync` is off"),
    ] {
        await_lead(&store);
        site.server
            .sql(&format!("alter system set {setting} = {value}"));
        site.sql("select pg_reload_conf()");
        until("a refusal", || {
            (!matches!(try_write(&store, "a"), Written::At(_))).then_some(())
        });
        until("the reason", || {
            problems(&store)
                .iter()
                .any(|it| it.contains(text))
                .then_some(())
        });
        assert_refused(Ledger::new(site.database().open()), Settings, text);
        if setting == "fsync" {
            let mut options = calm();
            options.is_durable_without_fsync = true;
            Ledger::new(site.database().options(options).open()).unwrap();
            let url = site.url() + "?durable_without_fsync=true";
            Ledger::new(site.database_at(&url).open()).unwrap();
        }
        site.server.sql(&format!("alter system reset {setting}"));
        site.sql("select pg_reload_conf()");
        until("a write", || {
            matches!(try_write(&store, "b"), Written::At(_)).then_some(())
        });
    }
    let url = site.url() + "?options=-cdefault_transaction_isolation%3Dserializable";
    assert_refused(
        Ledger::new(site.database_at(&url).open()),
        Settings,
        "isolation level",
    );
    let mut options = calm();
    options.lease = std::time::Duration::ZERO;
    assert_refused(
        Ledger::new(site.database().options(options).open()),
        Settings,
        "`lease`",
    );
    site.sql("alter table statehouse_log set unlogged");
    assert_refused(Ledger::new(site.database().open()), Settings, "SET LOGGED");
}

/// Returns a site with a checkpoint of two parts, and three rows after it.
fn filled(site: &Site, database: &Database) -> Ledger {
    let log = Arc::new(database.create());
    let store = Ledger::new(Arc::clone(&log)).unwrap();
    write(&store, &"a".repeat(1_200_000));
    log.compact_now().unwrap();
    for text in ["b", "c", "d"] {
        write(&store, text);
    }
    assert_eq!(
        site.sql("select checkpoint_parts, checkpoint_seq from statehouse_head"),
        "2|2"
    );
    store
}

#[test]
fn damage_is_named_and_changes_nothing() {
    let flip = "set data = set_bit(data, 99, 1 - get_bit(data, 99))";
    for (damage, problem, text) in [
        (
            format!("update statehouse_log {flip} where seq = 4"),
            Damaged,
            "row 4 of the log is damaged",
        ),
        (
            "update statehouse_log set version = 9 where seq = 5".into(),
            Damaged,
            "row 5 of the log is damaged",
        ),
        (
            "delete from statehouse_log where seq = 4".into(),
            Damaged,
            "row 4 of the log is missing",
        ),
        (
            "delete from statehouse_log where seq = 2".into(),
            Damaged,
            "row 2 of the log is missing",
        ),
        (
            format!("update statehouse_checkpoint {flip} where part = 1"),
            Damaged,
            "part 1 of the checkpoint is damaged",
        ),
        (
            "delete from statehouse_checkpoint where part = 0".into(),
            Damaged,
            "a part of the checkpoint is missing",
        ),
        (
            "update statehouse_head set checkpoint_parts = 1".into(),
            Damaged,
            "first save its state with `backup --allow-stale`",
        ),
        (
            "update statehouse_head set checkpoint = null".into(),
            Damaged,
            "follows version 0",
        ),
        (
            "delete from statehouse_head".into(),
            Unavailable,
            "a table of the log is empty",
        ),
        (
            "update statehouse_head set format = 2, release = '9.0.0'".into(),
            Incompatible,
            "use release 9.0.0 or later",
        ),
    ] {
        let site = site!();
        drop(filled(&site, &site.database()));
        site.sql(&damage);
        let content = || {
            site.sql(
                "select (select md5(h::text) from statehouse_head h), count(*) from statehouse_log",
            )
        };
        let before = content();
        assert_refused(Ledger::new(site.database().open()), problem, text);
        assert_eq!(content(), before, "{damage}");
    }
}

#[test]
fn an_instance_does_not_follow_the_tables_of_another_service() {
    let site = site!();
    let old = site.create();
    write(&old, "a");
    site.sql(&format!(
        "drop schema {0} cascade; create schema authorization {0}",
        site.name
    ));
    let new = site.create();
    let term = await_lead(&new);
    assert!(!matches!(try_write(&old, "b"), Written::At(_)));
    await_problem(&old, "another service");
    assert_eq!(
        old.failure(),
        None,
        "it may have the only copy of its state"
    );
    write(&new, "c");
    assert_eq!(
        (texts(&old.view()), new.leading_term()),
        (vec!["a".to_owned()], Some(term))
    );
}

pub(crate) fn fixture(name: &str) -> String {
    format!("{}/tests/fixtures/{name}.dump", env!("CARGO_MANIFEST_DIR"))
}

pub(crate) fn record_fixture(site: &Site, name: &str) {
    let dump = site.server.run(
        "pg_dump",
        &["--no-owner", "--inserts", "--schema", &site.name],
    );
    let is_needed = |line: &&str| {
        !["--", "SET ", "SELECT ", "\\", "CREATE SCHEMA"]
            .iter()
            .any(|it| line.starts_with(it))
    };
    let lines = dump
        .lines()
        .filter(is_needed)
        .filter(|line| !line.is_empty());
    fs::write(
        fixture(name),
        lines
            .map(|line| line.replace(&format!("{}.", site.name), "") + "\n")
            .collect::<String>(),
    )
    .unwrap();
}

/// `WRITE_FIXTURES=1` records the fixtures of a new format. Never record those of a released one again.
#[test]
fn the_tables_of_format_1_open() {
    for (name, key) in [
        ("tables-1", None),
        ("tables-1-encrypted", Some(Key::from([1; 32]))),
    ] {
        let site = site!();
        let database = key.into_iter().fold(site.database(), Database::key);
        if env::var_os("WRITE_FIXTURES").is_some() {
            let log = Arc::new(database.create());
            let store = Ledger::new(Arc::clone(&log)).unwrap();
            write(&store, "in the checkpoint");
            log.compact_now().unwrap();
            write(&store, "in the log");
            store.close();
            record_fixture(&site, name);
            continue;
        }
        site.sql(&format!(
            "set role {}; {}",
            site.name,
            fs::read_to_string(fixture(name)).unwrap()
        ));
        let store = Ledger::new(database.open()).unwrap();
        await_lead(&store);
        write(&store, "new");
        assert_eq!(
            latest(&Ledger::new(database.open()).unwrap()),
            ["in the checkpoint", "in the log", "new"]
        );
    }
}

/// The server's refusal alone suggested that the role needs more privileges.
#[test]
fn a_creation_names_a_mistyped_schema() {
    let database = Database::new(&site!().url(), "typo").unwrap();
    assert_refused(
        Ledger::new(database.create()),
        proposer::DatabaseProblem::Unavailable,
        "the schema does not exist",
    );
}
