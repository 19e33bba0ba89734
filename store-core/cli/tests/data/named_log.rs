//! A subcommand acts only on the log that its settings name.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use clap::Parser as _;
use proposer_testing::{PostgresServer, Proxy};
use store_cli::{AdminCommand, AdminSocket, OpenStore, RestoreCommand};

use crate::members::{FIRST, site};
use crate::settings::{init, member, settings, words};
use crate::support::{Site, Tables, assert_has, fill};

/// Runs a command as a program does that mounts its type alone.
fn run(site: &Site, flags: &str, command: &str) -> Result<String, String> {
    let socket = settings(site, flags).socket();
    let (socket, mut out) = (socket.map_err(|error| error.to_string())?, Vec::new());
    let result = match command.strip_prefix("restore") {
        Some(rest) => RestoreCommand::parse_from(words(site, rest)).run(socket, &mut out),
        None => AdminCommand::parse_from(words(site, command)).run(socket, &mut out),
    };
    result.map_err(|error| error.to_string())?;
    Ok(String::from_utf8(out).unwrap())
}

/// Creates and opens the service at `./socket`.
fn start(site: &Site, flags: &str) -> OpenStore<Tables> {
    let settings = settings(site, &format!("{flags} --admin-socket ./socket"));
    init(site, &settings, "").unwrap();
    settings.open().unwrap()
}

/// Checks the rule for the service at `./socket`. Each other log comes with the name that the refusal must have.
fn assert_reached_only_by(
    site: &Site,
    open: &OpenStore<Tables>,
    place: &str,
    same: &[&str],
    others: &[(&str, &str)],
) {
    let run =
        |flags: &str, command| run(site, &format!("{flags} --admin-socket ./socket"), command);
    run("", "backup ./empty").unwrap();
    fill(open.store());
    let before = open.store().view().position();
    for (flags, name) in others {
        for command in [
            "restore ./empty --yes",
            "backup ./wrong",
            "status",
            "hand-over",
        ] {
            let refusal = run(flags, command).expect_err(flags);
            let (named, found) = refusal.split_once("but the service").expect(&refusal);
            assert_has(named, name);
            assert_has(found, place);
        }
    }
    assert_eq!(open.store().view().position(), before);
    assert!(!site.path("wrong").exists());
    for flags in same.iter().chain(&[""]) {
        assert_has(&run(flags, "status").expect(flags), place);
    }
    for command in ["backup ./saved", "restore ./saved --yes"] {
        assert_has(&run(same[0], command).unwrap(), &format!("\nplace {place}"));
    }
}

fn directory(path: &Path) -> String {
    format!(
        "directory {:?}",
        fs::canonicalize(path).unwrap().display().to_string()
    )
}

/// `--data-dir trial restore old.backup --yes` restored into the live service, because only the socket counted.
#[test]
fn a_journal_is_reached_under_each_name_of_its_directory_and_no_other() {
    let site = Site::new();
    drop(start(&site, "--data-dir ./trial"));
    let open = start(&site, "--data-dir ./live");
    symlink("live", site.path("link")).unwrap();
    let same = [
        "--data-dir ./live",
        "--data-dir ./link/",
        "--data-dir ./trial/../live",
        "--data-dir ./live --database-url=",
        "--database-url mysql://shop",
    ];
    let others = [
        ("--data-dir ./trial", "trial"),
        ("--data-dir ./missing", "missing"),
        ("--database-schema live", "schema \"live\""),
        (
            "--data-dir ./live --database-url postgres://db/app",
            "db:5432",
        ),
        (FIRST, "a:1"),
        ("--data-dir ./live --members 7=a:1", "a:1"),
    ];
    assert_reached_only_by(&site, &open, &directory(&site.path("live")), &same, &others);

    // The state can be saved wherever the directory has gone. The log fails once it notices the move.
    let rescue = |dir| {
        run(
            &site,
            &format!("--data-dir {dir} --admin-socket ./socket"),
            "backup --allow-stale ./rescued",
        )
    };
    fs::rename(site.path("live"), site.path("moved")).unwrap();
    rescue("./trial/../live").unwrap();
    rescue("./moved").unwrap();
    fs::rename(site.path("trial"), site.path("live")).unwrap();
    assert_has(&rescue("./live").unwrap_err(), "another one of that name");
}

#[test]
fn a_member_is_reached_by_its_directory_or_its_cluster() {
    let site = site();
    let (settings, open) = member(&site, "--admin-socket ./socket");
    let other = crate::settings::settings(
        &site,
        &format!("{FIRST} --data-dir ./trial --admin-socket ./socket"),
    );
    assert_has(&init(&site, &other, "").unwrap_err(), "nothing was done");
    init(&site, &settings, "").unwrap();
    crate::support::wait_until(|| open.store().leading_term().is_some());
    let same = [
        "--data-dir ./data",
        FIRST,
        "--members 7=b:1 --data-dir ./data",
    ];
    let others = [("--members 7=b:1", "b:1"), ("--data-dir ./trial", "trial")];
    assert_reached_only_by(&site, &open, &directory(&site.path("data")), &same, &others);
}

#[test]
fn an_instance_is_reached_through_each_host_of_its_database_and_no_other() {
    let (site, Some(server)) = (Site::new(), PostgresServer::start("")) else {
        return;
    };
    server.sql("create role jobs login superuser password 'sesame'");
    std::fs::write(site.path("password"), "sesame").unwrap();
    let flags = |port, database, schema| {
        format!(
            "--database-url postgres://jobs@127.0.0.1:{port}/{database} --database-password-file ./password --database-schema {schema}"
        )
    };
    let [live, trial] = ["live", "trial"].map(|schema| flags(server.port(), "postgres", schema));
    drop(start(&site, &trial));
    let open = start(&site, &live);
    crate::support::wait_until(|| open.store().leading_term().is_some());
    // A copy has the ID of the service, and lists its instance.
    server.sql("create database copy");
    server.run("pg_dump", &["--schema=live", "--file=live.sql"]);
    server.run("psql", &["-Xq", "--dbname=copy", "--file=live.sql"]);
    let proxy = Proxy::new(server.port(), std::time::Duration::ZERO);
    let proxied = flags(proxy.port(), "postgres", "live");
    let others = [
        (&*trial, "schema \"trial\""),
        (&flags(server.port(), "template1", "live"), "template1"),
        ("--database-schema trial", "trial"),
        ("--data-dir ./data", "data"),
    ];
    let place = format!(
        "schema \"live\" of database \"postgres\" at 127.0.0.1:{}",
        server.port()
    );
    assert_reached_only_by(
        &site,
        &open,
        &place,
        &[&live, &proxied, "--database-schema live"],
        &others,
    );
    let rescue = |flags: &str| {
        run(
            &site,
            &format!("{flags} --admin-socket ./socket"),
            "backup --allow-stale ./rescued",
        )
    };
    let refusal = rescue(&flags(server.port(), "copy", "live")).unwrap_err();
    assert!(
        refusal.contains("\"copy\"") && !refusal.contains("sesame"),
        "{refusal}"
    );

    server.crash();
    rescue(&live).unwrap();
    rescue(&live.replace("127.0.0.1", "localhost")).unwrap();
    assert_has(&rescue(&proxied).unwrap_err(), "checking that has failed");
}

#[test]
fn a_service_that_does_not_tell_its_log_is_reached() {
    let site = Site::new();
    let admin = AdminSocket::new(&site.journal::<Tables>());
    let _admin = admin.listen(site.path("socket")).unwrap();
    let status = run(&site, "--data-dir ./data --admin-socket ./socket", "status");
    assert!(!status.unwrap().contains("place"));
}
