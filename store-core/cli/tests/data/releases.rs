//! The subcommands with which an operator follows a change of a table.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store_core::{Meta, Object, Read as _, schema};

use crate::admin::{assert_fails, run};
use crate::settings::settings;
use crate::support::{Site, assert_has};

macro_rules! release {
    ($tables:ident: $(#[$option:meta])* $job:ident { $($fields:tt)* }) => {
        #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
        #[object(table = "job")]
        $(#[$option])*
        struct $job { #[key] id: u8, meta: Meta, $($fields)* }
        schema! { struct $tables { $job } }
    };
}

release!(First: Job { size: u8 });
release!(Added: Owned { size: u8, owner: Option<u8> });
release!(Aliased: #[object(format = 2)] Weighed { #[serde(alias = "size")] kilos: u8 });
release!(Renamed: #[object(format = 2)] Final { kilos: u8 });

fn site() -> Site {
    let site = Site::new();
    let store = site.journal::<First>();
    for id in 0..3 {
        let meta = Meta::default();
        store
            .update(|tx| tx.create(Job { id, meta, size: 7 }))
            .unwrap();
    }
    site
}

#[test]
fn status_shows_the_build_its_formats_and_the_unknown_fields_that_it_keeps() {
    let site = site();
    let added = site.journal::<Added>();
    added
        .update(|tx| tx.modify::<Owned>(&1, |job| job.owner = Some(1)))
        .unwrap();
    drop(added);
    let settings = settings(&site, "--data-dir ./data");
    let _open = settings.open::<First>().unwrap();
    let status = |line| run(&settings.socket().unwrap(), line).unwrap();
    assert_has(&status("status"), "\nformats      job 1\n");
    assert_has(&status("status"), " 1  job.owner\n");
    let json: Value = serde_json::from_str(&status("status --json")).unwrap();
    assert_eq!(json["unknown_fields"], json!({"job.owner": 1}));
    assert_has(
        &status("status"),
        json["program"]["build"].as_str().unwrap(),
    );
}

#[test]
fn after_rewrite_and_compact_the_alias_can_go() {
    let site = site();
    assert_fails(site.run::<Renamed>("check data"), "missing field `kilos`");
    let canary = settings(&site, "--data-dir ./data --canary");
    let open = canary.open::<Aliased>().unwrap();
    let rewrite = run(&canary.socket().unwrap(), "rewrite job");
    assert_fails(rewrite, "a canary never makes the first write");
    drop(open);

    let settings = settings(&site, "--data-dir ./data");
    let open = settings.open::<Aliased>().unwrap();
    let run = |line| run(&settings.socket().unwrap(), line);
    assert_fails(
        run("rewrite jobs"),
        "there is no table `jobs`; this program has job",
    );
    assert_has(&run("rewrite job").unwrap(), "rewrote 3 objects");
    assert_has(&run("rewrite job").unwrap(), "rewrote 0 objects");
    assert_has(&run("compact").unwrap(), "compacted the log");
    drop(open);
    assert_eq!(
        site.journal::<Renamed>()
            .view()
            .get::<Final>(&2)
            .unwrap()
            .kilos,
        7
    );
}
