//! `init` says on each log where the service is, and what it lacks.

use std::fs::File;

use proposer_testing::PostgresServer;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, StoreOptions, schema};

use crate::admin::run;
use crate::members::{FIRST, site, start_with};
use crate::settings::{init, refusal, settings};
use crate::support::{Site, assert_has, files};

/// A worker of a later release.
#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Worker {
    #[key]
    name: String,
    meta: Meta,
    owner: String,
}

schema! { struct Later { Worker } }

/// Writes a journal of that release in `source`, and its backup `later`.
fn write_later(site: &Site, names: &[String]) {
    let store = site.journal::<Later>();
    for name in names {
        let worker = Worker {
            name: name.clone(),
            meta: Meta::default(),
            owner: "ops".into(),
        };
        store.update(|tx| tx.create(worker.clone())).unwrap();
    }
    store
        .save(File::create(site.path("later")).unwrap())
        .unwrap();
    store.close();
    std::fs::rename(site.path("data"), site.path("source")).unwrap();
}

/// An older image created the service from a newer backup, and printed only the number of objects.
#[test]
fn init_refuses_unknown_fields_unless_they_are_kept_and_names_them_and_its_place() {
    let site = site();
    write_later(&site, &["ant".into(), "bee".into()]);
    let keeping = StoreOptions {
        kept_fields: vec!["worker.owner".into()],
        ..StoreOptions::default()
    };
    let (of_member, _open) = start_with(&site, FIRST, &keeping).unwrap();
    let mut logs = vec![
        (settings(&site, "--data-dir ./one"), "./later", "/one\""),
        (settings(&site, "--data-dir ./two"), "./source", "/two\""),
        (of_member, "./later", "/data\""),
    ];
    let server = PostgresServer::start("");
    if let Some(server) = &server {
        server.sql("create role jobs login superuser password 'sesame'");
        let url = format!("postgres://jobs@127.0.0.1:{}/postgres", server.port());
        let flags = format!("--database-url {url} --database-schema jobs");
        assert_has(&refusal(&settings(&site, &flags)), "set DATABASE_PASSWORD");
        std::fs::write(site.path("password"), "sesame").unwrap();
        let flags = format!("{flags} --database-password-file ./password");
        logs.push((settings(&site, &flags), "./later", "place schema \"jobs\""));
    }
    let strict = settings(&site, "--data-dir ./strict");
    for source in ["./later", "./source"] {
        let refusal = init(&site, &strict, &format!("--from {source}")).unwrap_err();
        assert_has(&refusal, "STATEHOUSE_KEEP_FIELDS='worker.owner'");
    }
    for (settings, source, place) in logs {
        let settings = settings.store_options(keeping.clone());
        let report = init(&site, &settings, &format!("--from {source}")).unwrap();
        assert!(report.starts_with("created the service with 2 objects, as version"));
        assert!(report.ends_with(" 2  worker.owner\n"), "{report}");
        assert_has(&report, place);
        assert_has(&init(&site, &settings, "").unwrap_err(), "`restore`");
    }
}

/// `init < jobs.backup` lacks `--from -`.
#[test]
fn init_says_that_the_service_is_empty() {
    let site = Site::new();
    let report = init(&site, &settings(&site, "--data-dir ./data"), "").unwrap();
    assert_has(&report, "\nthe service is empty");
}

#[test]
fn check_advises_init_for_a_damaged_journal() {
    let site = Site::new();
    write_later(&site, &["ant".into(), "bee".into()]);
    for (file, mut bytes) in files(&site.path("source/log")) {
        if let Some(at) = bytes.windows(3).position(|it| it == b"ant") {
            bytes[at] ^= 1;
            std::fs::write(file, bytes).unwrap();
        }
    }
    let advice = site.run::<Later>("check source").unwrap_err();
    assert_has(&advice, "`init --from DIRECTORY`");
}

#[test]
fn a_state_above_its_quota_is_a_problem() {
    let site = Site::new();
    let names: Vec<_> = (0..600).map(|it| format!("{it:2000}")).collect();
    write_later(&site, &names);
    std::fs::rename(site.path("source"), site.path("data")).unwrap();
    for (quota, is_above) in [(1, true), (2, false)] {
        let settings = settings(&site, &format!("--data-dir ./data --quota-mib {quota}"));
        let open = settings.open::<Later>().unwrap();
        let status = run(&settings.socket().unwrap(), "status").unwrap();
        assert_eq!(
            status.contains("problem      the state is above its quota"),
            is_above
        );
        open.store().close();
    }
}
