//! What a release has stored opens whole, and accepts more writes.
//!
//! The fixtures never change; each test works on a copy. `cargo xtask release` records those of a new release, and these tests find them.

mod derived;
mod extended;
mod receipts;
mod server;

use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{env, fs};

use clap::Parser as _;
use flate2::read::GzDecoder;
use proposer::Key;
use proposer_raft::{InProcess, Leadership, MemberId, Raft, Storage};
use serde_json::Value;
use store_cli::DataCommand;
use store_core::{Schema, Store};
use store_objects::Orchestration;
use tempfile::TempDir;

/// One file or directory of a release's archive, unpacked.
struct Fixture {
    path: PathBuf,
    _dir: TempDir,
}

impl Deref for Fixture {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

/// Returns the fixture `name` of every recorded release, in the order of the archives' names.
fn fixtures(name: &str) -> Vec<Fixture> {
    let all = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/releases"))
        .unwrap();
    let mut archives: Vec<_> = all.map(|entry| entry.unwrap().path()).collect();
    archives.sort();
    assert!(archives.len() >= 2, "releases are missing: {archives:?}");
    archives.iter().map(|it| unpack(it, name)).collect()
}

/// `RELEASE.tar.gz` has the directory `release-RELEASE`.
fn unpack(archive: &Path, name: &str) -> Fixture {
    let file_name = archive.file_name().unwrap().to_str().unwrap();
    let wanted = format!(
        "release-{}/{name}",
        file_name.strip_suffix(".tar.gz").unwrap()
    );
    let dir = tempfile::tempdir().unwrap();
    let mut archive = tar::Archive::new(GzDecoder::new(fs::File::open(archive).unwrap()));
    for mut entry in archive.entries().unwrap().map(Result::unwrap) {
        if entry.path().unwrap().starts_with(&wanted) {
            assert!(entry.unpack_in(dir.path()).unwrap());
        }
    }
    Fixture {
        path: dir.path().join(wanted),
        _dir: dir,
    }
}

/// Like [`fixtures`], without release 0.2.1, which had no encryption, networks or receipts.
fn fixtures_since_0_2_2(name: &str) -> Vec<Fixture> {
    let mut found = fixtures(name);
    found.retain(|fixture| !fixture.parent().unwrap().ends_with("release-35fbd78"));
    found
}

fn copy_of(fixture: &Path) -> TempDir {
    // The output of a failed test then names the release.
    println!("opening {}", fixture.display());
    let dir = tempfile::tempdir().unwrap();
    copy(fixture, dir.path());
    dir
}

/// With `RECORD_TO=DIR`, keeps what a test has written as the fixture `name` of a new release.
fn record(written: &Path, name: &str) {
    if let Some(release) = env::var_os("RECORD_TO") {
        copy(written, &Path::new(&release).join(name));
    }
}

fn copy(from: &Path, to: &Path) {
    if from.is_file() {
        fs::copy(from, to).unwrap();
        return;
    }
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let name = entry.unwrap().file_name();
        // The reserve only occupies disk space, and a start creates it again.
        if name != "reserve" {
            copy(&from.join(&name), &to.join(&name));
        }
    }
}

/// Checks a source with `store-cli`, and imports its export. Returns the exported objects and the report.
fn exported<S: Schema>(source: &Path, key: Option<&Key>) -> (Value, String) {
    let dir = tempfile::tempdir().unwrap();
    let [file, backup, key_file] = ["export", "backup", "key"].map(|name| dir.path().join(name));
    let key = key.map(|key| {
        fs::write(&key_file, key.as_bytes()).unwrap();
        [Path::new("--key-file"), &key_file]
    });
    let run = |command: &str, paths: &[&Path]| {
        let (words, mut out) = (["stated", command].map(Path::new), Vec::new());
        DataCommand::parse_from(words.iter().chain(paths).chain(key.iter().flatten()))
            .run::<S>(&mut out)
            .unwrap();
        String::from_utf8(out).unwrap()
    };
    let export = run("export", &[source]);
    fs::write(&file, &export).unwrap();
    run("import", &[&file, &backup]);
    assert_eq!(run("export", &[&backup]), export);
    let objects = export
        .lines()
        .filter_map(|line| line.parse::<Value>().unwrap().get("object").cloned());
    (objects.collect(), run("check", &[source]))
}

#[test]
fn the_directories_of_servers_can_be_exported() {
    for (name, members) in [("single", 1), ("alone", 1), ("three", 3)] {
        for fixture in fixtures(name) {
            let digest = read_json(&fixture.join("status.json"))["members"][0]["digest"].clone();
            for member in 1..=members {
                let (_, report) =
                    exported::<Orchestration>(&fixture.join(member.to_string()), None);
                assert!(
                    report.contains(digest.as_str().unwrap()),
                    "{}: {report}",
                    fixture.display()
                );
            }
        }
    }
}

fn read_json(file: &Path) -> Value {
    serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
}

/// A member on a network inside the process, where its stored address needs no port.
struct Member<S: Schema> {
    store: Store<S>,
    raft: Arc<Raft>,
}

impl<S: Schema> Member<S> {
    fn open(storage: Storage, id: u64, address: &str, network: &InProcess) -> Self {
        let raft = Arc::new(
            Raft::builder(MemberId::new(id))
                .transport(network.member(address))
                .storage(storage)
                .bootstrap()
                .unwrap(),
        );
        let store = Store::new(Arc::clone(&raft)).unwrap();
        Self { store, raft }
    }

    fn leads(&self) -> bool {
        *self.raft.leadership().borrow() == Leadership::Leads
    }
}
