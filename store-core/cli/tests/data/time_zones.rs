//! A `jiff::ZonedDateTime` cannot be read after its zone has changed its rules. This follows the guide's two ways out.

use std::path::{Path, PathBuf};
use std::{env, fs};

use jiff::{Timestamp, ZonedDateTime};
use proposer::StartError;
use proposer_journal::{Journal, JournalOptions};
use proposer_testing::in_own_process;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Schema, Store, schema};

use crate::support::*;

const WITH_SUMMER_TIME: &str = "CET-1CEST,M3.5.0,M10.5.0/3";
const WITHOUT: &str = "CET-1";

/// The derive refuses that name, but release 0.3 took it.
type InItsZone = ZonedDateTime;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(table = "lease")]
struct ZonedLease {
    #[key]
    id: u64,
    meta: Meta,
    until: InItsZone,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(format = 2)]
struct Lease {
    #[key]
    id: u64,
    meta: Meta,
    until: Timestamp,
}

schema! { struct Zoned { ZonedLease } }
schema! { struct Instants { Lease } }

/// Installs zone files in which Berlin has this rule. RFC 8536 has the format.
fn install(zones: &Path, rule: &str) {
    let mut block = b"TZif2".to_vec();
    block.extend([0; 15]);
    block.extend(
        [0_u32, 0, 0, 0, 1, 4, 3_600]
            .into_iter()
            .flat_map(u32::to_be_bytes),
    );
    block.extend(b"\0\0CET\0");
    let file = [&block, &block, format!("\n{rule}\n").as_bytes()].concat();
    fs::create_dir_all(zones.join("Europe")).unwrap();
    fs::write(zones.join("Europe/Berlin"), file).unwrap();
    jiff::tz::db().reset();
}

fn open<S: Schema>(site: &Site) -> Result<Store<S>, StartError> {
    Store::new(Journal::open_or_create(
        site.path("data"),
        JournalOptions::default(),
    )?)
}

#[test]
fn a_store_opens_with_the_earlier_zone_files_or_with_instants() {
    let (test, site) = (
        "time_zones::a_store_opens_with_the_earlier_zone_files_or_with_instants",
        Site::new(),
    );
    if !in_own_process(test, &[("TZDIR", site.path("zones").as_ref())]) {
        return;
    }
    let zones = PathBuf::from(env::var_os("TZDIR").unwrap());
    install(&zones, WITH_SUMMER_TIME);
    let until: ZonedDateTime = "2028-07-01T12:00[Europe/Berlin]".parse().unwrap();
    let lease = ZonedLease {
        id: 7,
        meta: Meta::default(),
        until,
    };
    let store = open::<Zoned>(&site).unwrap();
    store.update(|tx| tx.create(lease.clone())).unwrap();
    store.backup().to_file(site.path("backup")).wait().unwrap();
    store.close();

    install(&zones, WITHOUT);
    let start = open::<Zoned>(&site).unwrap_err().to_string();
    for error in [start, site.run::<Zoned>("check backup").unwrap_err()] {
        println!("{error}");
        assert_has(
            &error,
            "at key `7`, an object of table `lease` cannot be read",
        );
        assert_has(&error, "Europe/Berlin");
    }

    install(&zones, WITH_SUMMER_TIME);
    let view = open::<Zoned>(&site).unwrap().view();
    assert_eq!(view.get::<ZonedLease>(&7).unwrap().until, lease.until);

    install(&zones, WITHOUT);
    let view = open::<Instants>(&site).unwrap().view();
    assert_eq!(
        view.get::<Lease>(&7).unwrap().until,
        lease.until.timestamp()
    );
}
