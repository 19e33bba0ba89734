//! All data of release 0.2.14 opens with the structs that opened it there, in the first build and in later ones.
//!
//! In `fixtures/release-0.2.14/changes`, [`tables::before`] has written the objects 1 and 2. Then [`after`] has done what the name of each directory
//! says, and saved `NAME.backup`. `NAME.txt` is what it read.

mod tables;

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, check_backup, schema};

use self::tables::{after, later};
use crate::releases::run::{compact, copy, open};

const STAGES: [&str; 4] = ["started", "compacted", "wrote", "wrote-and-compacted"];

fn fixture(name: &str) -> PathBuf {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures");
    fixtures.join("release-0.2.14/changes").join(name)
}

/// Lets two builds in turn read and write the data.
fn check_builds(dir: &Path, stage: &str) {
    let expected = fs::read_to_string(fixture(&format!("{stage}.txt"))).unwrap();
    let store = open::<after::Tables>(dir).unwrap();
    assert_eq!(after::describe(&store.view()), expected, "{stage}");
    after::touch(&store, 1);
    drop(store);
    for _ in 0..2 {
        let store = open::<later::Tables>(dir).unwrap();
        assert_eq!(later::describe(&store.view()), expected, "{stage}");
        later::touch(&store, 2);
        drop(store);
        compact::<later::Tables>(dir);
    }
}

#[test]
fn each_directory_opens() {
    for stage in STAGES {
        let dir = tempfile::tempdir().unwrap();
        copy(&fixture(stage), dir.path());
        check_builds(dir.path(), stage);
    }
}

#[test]
fn each_backup_passes_the_check_and_restores_into_a_store_that_has_a_list_of_builds() {
    for stage in STAGES {
        let backup = fs::read(fixture(&format!("{stage}.backup"))).unwrap();
        check_backup::<after::Tables>(backup.as_slice(), None).unwrap();
        let dir = tempfile::tempdir().unwrap();
        let store = open::<after::Tables>(dir.path()).unwrap();
        after::write(&store, 9);
        store.restore(backup.as_slice()).unwrap();
        drop(store);
        check_builds(dir.path(), stage);
    }
}

#[test]
fn a_leftover_field_survives_writes_and_compactions() {
    #[derive(Debug, Serialize, Deserialize, Object)]
    struct WentBack {
        #[key]
        id: u8,
        meta: Meta,
        a: u8,
        b: Option<u8>,
    }
    schema! {
        struct Returned { WentBack }
        const RETIRED_TABLES: &[&str] = &[
            "reordered", "rust_name", "added", "aliased", "only_alias", "removed", "nested", "variant", "wider", "converted", "stowing",
            "in_stowed", "readable", "indexed",
        ];
    }
    let dir = tempfile::tempdir().unwrap();
    copy(&fixture("started"), dir.path());
    check_builds(dir.path(), "started");
    let view = open::<Returned>(dir.path()).unwrap().view();
    assert_eq!(view.get::<WentBack>(&1).unwrap().b, Some(2));
}
