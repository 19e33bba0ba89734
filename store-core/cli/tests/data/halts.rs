//! `resume` and `rescued`, for a log in `PostgreSQL`.

use std::fs;

use clap::Parser as _;
use proposer::{Key, Loopback};
use proposer_testing::PostgresServer;
use store_cli::{RescuedCommand, ResumeCommand, StoreSettings};
use store_core::Store;

use crate::admin::run;
use crate::settings::{init, settings, words};
use crate::support::{Site, Tables, assert_has, fill, wait_until};

fn command(site: &Site, settings: &StoreSettings, line: &str) -> Result<String, String> {
    let (name, rest) = line.split_once(' ').unwrap_or((line, ""));
    let (words, mut out) = (words(site, rest), Vec::new());
    let result = match name {
        "resume" => ResumeCommand::parse_from(words).run::<Tables>(settings, &mut out),
        _ => RescuedCommand::parse_from(words).run::<Tables>(settings, &mut out),
    };
    result.map_err(|error| error.to_string())?;
    Ok(String::from_utf8(out).unwrap())
}

#[test]
fn an_operator_sees_both_states_and_chooses_one() {
    let (site, Some(server)) = (Site::new(), PostgresServer::start("")) else {
        return;
    };
    server.sql("create role jobs login superuser password 'sesame'");
    fs::write(site.path("password"), "sesame").unwrap();
    let flags = format!(
        "--database-url postgres://jobs@127.0.0.1:{}/postgres --database-schema jobs --database-password-file ./password \
         --admin-socket ./socket",
        server.port()
    );
    let key = Key::from([7; 32]);
    let settings = settings(&site, &flags).key(key.clone());
    let command = |line: &str| command(&site, &settings, line);
    init(&site, &settings, "").unwrap();
    assert_has(&command("resume").unwrap(), "the log is not halted");
    assert_has(
        &command("resume --database").unwrap_err(),
        "it is not halted",
    );

    let open = settings.open::<Tables>().unwrap();
    let store = open.store();
    fill(store);
    let digest = store.view().digest();
    server.sql("delete from jobs.statehouse_log where seq > 0");
    wait_until(|| !store.log_stats().unwrap().rescued_versions.is_empty());
    let status = run(&site.path("socket"), "status").unwrap();
    assert_has(
        &status,
        "the log is halted, because the database has gone back in time",
    );
    assert_has(
        &status,
        "keeps a rescued state of version 3; the subcommand `resume`",
    );
    let choices = command("resume").unwrap();
    for text in [
        "database  version 0 ",
        "(0 worker, 0 job)",
        "rescued   version 3 ",
        "`resume --rescued`",
        "`resume --database`",
    ] {
        assert_has(&choices, text);
    }
    assert!(store.view_latest().wait().is_err());

    assert_has(
        &command("resume --rescued").unwrap(),
        "until you run `rescued delete 3`",
    );
    wait_until(|| store.view_latest().wait().is_ok());
    assert_eq!(store.view().digest(), digest);

    assert_has(
        &command("rescued save 2 ./rescued").unwrap_err(),
        "no rescued state has version 2",
    );
    command("rescued save 3 ./rescued").unwrap();
    let copy = Store::<Tables>::new(Loopback::new()).unwrap();
    let saved = fs::read(site.path("rescued")).unwrap();
    assert!(copy.restore(&*saved).is_err());
    copy.restore_encrypted(&*saved, &key).unwrap();
    assert_eq!(copy.view().digest(), digest);
    command("rescued delete 3").unwrap();
    assert!(!command("resume").unwrap().contains("rescued"));
}

#[test]
fn a_copy_without_its_original_needs_a_further_flag_and_status_shows_a_refused_repair() {
    let (site, Some(server)) = (Site::new(), PostgresServer::start("")) else {
        return;
    };
    server.sql("create role jobs login password 'x'; create schema jobs authorization jobs");
    server.sql("revoke execute on function pg_last_wal_receive_lsn() from public");
    fs::write(site.path("password"), "x").unwrap();
    let url = format!("postgres://jobs@127.0.0.1:{}/postgres", server.port());
    let settings = settings(
        &site,
        &format!(
            "--database-url {url} --database-schema jobs --database-password-file ./password --admin-socket ./socket"
        ),
    );
    let command = |line: &str| command(&site, &settings, line);
    init(&site, &settings, "").unwrap();
    server.sql("update jobs.statehouse_home set table_oid = 1");
    let open = settings.open::<Tables>().unwrap();
    assert_has(
        &run(&site.path("socket"), "status").unwrap(),
        "repair       not available, so",
    );

    for text in [
        command("resume").unwrap(),
        command("resume --database").unwrap_err(),
    ] {
        assert_has(&text, "`--give-up`");
        assert_has(&text, "`backup --allow-stale FILE`");
    }
    assert!(ResumeCommand::try_parse_from(["resume", "--give-up"]).is_err());
    assert!(ResumeCommand::try_parse_from(["resume", "--rescued", "--database"]).is_err());
    command("resume --database --give-up").unwrap();
    wait_until(|| {
        open.store()
            .log_stats()
            .unwrap()
            .last_unwitnessed_epoch
            .is_some()
    });
}

#[test]
fn another_log_has_no_halts() {
    let site = Site::new();
    let settings = settings(&site, "--data-dir ./data");
    assert_has(
        &command(&site, &settings, "resume").unwrap_err(),
        "only for a log in PostgreSQL",
    );
}
