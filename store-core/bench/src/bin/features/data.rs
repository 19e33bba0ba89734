//! Backups, the data commands, starts, and watches that read the log. Starts and commands run in a process of their own.

use std::fs::File;
use std::hash::Hasher as _;
use std::io::{BufRead as _, BufReader, BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::meter::{Cost, time, time_each};
use clap::Parser as _;
use rusqlite::MAIN_DB;
use statehouse::cli::DataCommand;
use statehouse::prelude::*;
use statehouse::proposer::CompactionLimit;
use statehouse::store::{Position, Schema};

use crate::model::{Tables, WithIndex, WithMigration, Workload, tenant, workload};
use crate::world::{QUOTA, World, insert, prepared, restart};
use crate::{Row, sql};

/// The work of a child process. It prints its cost.
pub(crate) fn child(words: &[String]) {
    fn start<S: Schema>(dir: &str) -> Cost {
        let (cost, store) = time(|| {
            let store = Store::<S>::new(Journal::open(dir, never_saving()).unwrap()).unwrap();
            store.set_quota(QUOTA);
            store
        });
        std::mem::forget(store);
        cost
    }
    let cost = match words[0].as_str() {
        "start" => start::<Tables>(&words[1]),
        "start-with-index" => start::<WithIndex>(&words[1]),
        "start-with-migration" => start::<WithMigration>(&words[1]),
        "bootstrap" => {
            let journal = Journal::open_or_create(&words[1], JournalOptions::default())
                .unwrap()
                .bootstrap_from(&words[2]);
            std::mem::forget(Store::<Tables>::new(journal).unwrap());
            Cost::default()
        }
        "decode" => {
            let bytes: Vec<_> = (0..words[1].parse().unwrap())
                .map(|number| encode(&stamped(number)))
                .collect();
            let (cost, objects) = time(|| {
                bytes
                    .iter()
                    .map(|it| Box::new(decode(it)))
                    .collect::<Vec<_>>()
            });
            std::mem::forget(objects);
            cost
        }
        "resume" => first_events(&words[1], words[2].parse().unwrap(), &words[3]),
        // The first word is the file for the output.
        out => {
            let (command, out) = (DataCommand::parse_from(words), File::create(out).unwrap());
            time(|| command.run::<Tables>(out).unwrap()).0
        }
    };
    println!("{} {} {}", cost.wall, cost.cpu, cost.kept);
    std::process::exit(0);
}

/// Runs [`child`], and returns its cost for each object.
fn in_child(world: &World, words: &[&dyn AsRef<Path>]) -> Cost {
    run_child(words).each(world.size)
}

fn run_child(words: &[&dyn AsRef<Path>]) -> Cost {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command
        .arg("--child")
        .args(words.iter().map(AsRef::as_ref))
        .stderr(Stdio::inherit());
    let output = String::from_utf8(command.output().unwrap().stdout).unwrap();
    let figures: Vec<f64> = output
        .split_whitespace()
        .map(|it| it.parse().unwrap())
        .collect();
    let [wall, cpu, kept] = figures[..] else {
        panic!("the child has failed")
    };
    Cost { wall, cpu, kept }
}

fn never_saving() -> JournalOptions {
    let never = CompactionLimit::Fixed(1 << 50);
    JournalOptions::default()
        .with_compaction_bytes(never)
        .with_compaction_entries(never)
}

fn stamped(number: usize) -> Workload {
    let now = Some(std::time::SystemTime::now());
    Workload {
        meta: Meta {
            created: now,
            updated: now,
            ..Meta::default()
        },
        ..workload(number)
    }
}

fn encode(object: &Workload) -> Vec<u8> {
    rmp_serde::to_vec_named(object).unwrap()
}

fn decode(bytes: &[u8]) -> Workload {
    rmp_serde::from_slice(bytes).unwrap()
}

/// The floor of a start: one thread of a new process decodes all objects, and keeps them.
fn decoding(world: &World) -> Cost {
    in_child(world, &[&"decode", &world.size.to_string()])
}

fn backup_file(world: &World) -> PathBuf {
    world.made("backup", |path| {
        drop(world.store().backup().to_file(path).wait().unwrap());
    })
}

fn sql_file(world: &World) -> PathBuf {
    world.made("backup.db", |path| {
        world.db().backup(MAIN_DB, path, None::<fn(_)>).unwrap();
    })
}

fn checkpoint_dir(world: &World) -> PathBuf {
    world.made("checkpoint", |dir| {
        _ = in_child(world, &[&"bootstrap", dir, &backup_file(world)]);
    })
}

/// A journal that has all creations in its log.
fn log_dir(world: &World) -> PathBuf {
    world.made("log", |dir| {
        let store =
            prepared(Store::new(Journal::open_or_create(dir, never_saving()).unwrap()).unwrap());
        world.load(|objects| insert(&store, objects));
        store.close();
    })
}

pub(crate) fn backup(world: &World) -> Row {
    let (store, path) = (world.store(), world.fresh("timed"));
    let (ours, _) = time(|| store.backup().to_file(path).wait().unwrap());
    world.row(ours.each(world.size), || {
        let (db, path) = (world.db(), world.fresh("backup.db"));
        time(|| db.backup(MAIN_DB, path, None::<fn(_)>).unwrap())
            .0
            .each(world.size)
    })
}

/// Into an empty store.
pub(crate) fn restore(world: &World) -> Row {
    let (store, file) = (
        prepared(Store::new(Loopback::new()).unwrap()),
        File::open(backup_file(world)).unwrap(),
    );
    let (ours, _) = time(|| store.restore(BufReader::new(file)).unwrap());
    assert_eq!(store.view().len::<Workload>(), world.size);
    world.row(ours.each(world.size), || decoding(world))
}

/// Into a store in which a hundredth of the objects have changed since the backup.
pub(crate) fn restore_live(world: &World) -> Row {
    let (store, path) = (world.store(), world.fresh("live"));
    store.backup().to_file(&path).wait().unwrap();
    let (file, ids) = (File::open(path).unwrap(), world.ids(world.size / 100));
    store
        .batch_each(&ids, |tx, id| {
            tx.modify::<Workload>(id, |it| it.restarts += 1).map(drop)
        })
        .unwrap();
    let (ours, _) = time(|| store.restore(BufReader::new(file)).unwrap());
    world.row(ours.each(world.size), || {
        let (mut db, file) = (
            rusqlite::Connection::open_in_memory().unwrap(),
            sql_file(world),
        );
        time(|| db.restore(MAIN_DB, file, None::<fn(_)>).unwrap())
            .0
            .each(world.size)
    })
}

pub(crate) fn check(world: &World) -> Row {
    let ours = in_child(world, &[&world.fresh("out"), &"check", &backup_file(world)]);
    world.row(ours, || {
        let db = rusqlite::Connection::open(sql_file(world)).unwrap();
        let check = "PRAGMA cache_size = -1000000; SELECT count(*) FROM pragma_integrity_check; PRAGMA foreign_key_check";
        time(|| db.execute_batch(check).unwrap()).0.each(world.size)
    })
}

pub(crate) fn export(world: &World) -> Row {
    let ours = in_child(
        world,
        &[&world.fresh("export"), &"export", &backup_file(world)],
    );
    world.row(ours, || {
        let bytes: Vec<_> = world.objects().iter().map(|it| encode(it)).collect();
        let mut out = BufWriter::new(File::create(world.fresh("out")).unwrap());
        time_each(bytes.len(), |at| {
            serde_json::to_writer(&mut out, &decode(&bytes[at])).unwrap();
        })
    })
}

pub(crate) fn import(world: &World) -> Row {
    #[derive(serde::Deserialize)]
    struct Line {
        object: Workload,
    }
    let export = world.made("export", |path| {
        _ = in_child(world, &[path, &"export", &backup_file(world)]);
    });
    let ours = in_child(
        world,
        &[
            &world.fresh("out"),
            &"import",
            &export,
            &world.fresh("imported"),
        ],
    );
    world.row(ours, || {
        let mut out = BufWriter::new(File::create(world.fresh("out")).unwrap());
        let lines = BufReader::new(File::open(export).unwrap()).lines();
        let objects = lines.filter_map(|line| serde_json::from_str::<Line>(&line.unwrap()).ok());
        time(|| objects.for_each(|line| out.write_all(&encode(&line.object)).unwrap()))
            .0
            .each(world.size)
    })
}

/// After one update since the last digest.
pub(crate) fn digest(world: &World) -> Row {
    let store = world.store();
    _ = store.view().digest();
    restart(&store, &world.ids(1)[0]);
    let (ours, _) = time(|| store.view().digest());
    world.row(ours.each(world.size), || {
        let (objects, mut bytes, mut hash) =
            (world.objects(), Vec::new(), std::hash::DefaultHasher::new());
        time_each(objects.len(), |at| {
            bytes.clear();
            rmp_serde::encode::write_named(&mut bytes, &*objects[at]).unwrap();
            hash.write(&bytes);
            hash.finish()
        })
    })
}

pub(crate) fn start_checkpoint(world: &World) -> Row {
    world.row(in_child(world, &[&"start", &checkpoint_dir(world)]), || {
        decoding(world)
    })
}

pub(crate) fn start_log(world: &World) -> Row {
    world.row(in_child(world, &[&"start", &log_dir(world)]), || {
        decoding(world)
    })
}

/// The whole start of a release with one more index.
pub(crate) fn start_new_index(world: &World) -> Row {
    world.row(
        in_child(world, &[&"start-with-index", &checkpoint_dir(world)]),
        || sql_index(world),
    )
}

/// The whole start of a release that converts each object.
pub(crate) fn start_migration(world: &World) -> Row {
    world.row(in_child(world, &[&"start-with-migration", &checkpoint_dir(world)]), || {
        let db = world.db();
        time(|| sql::run(db, "UPDATE workload SET body = json_set(body, '$.restarts', 1 + (body ->> 'restarts'))", [])).0.each(world.size)
    })
}

pub(crate) fn add_index(world: &World) -> Row {
    const BY_IMAGE: Index<Workload, str> =
        Index::non_unique("image", |it, keys| keys.push(&it.spec.image));
    let store = world.store();
    let (ours, ()) = time(|| store.add_index(BY_IMAGE).unwrap());
    assert!(store.drop_index::<Workload>("image"));
    world.row(ours.each(world.size), || sql_index(world))
}

fn sql_index(world: &World) -> Cost {
    let db = world.db();
    let (cost, ()) = time(|| {
        db.execute_batch("CREATE INDEX by_image ON workload (body ->> '$.spec.image')")
            .unwrap();
    });
    db.execute_batch("DROP INDEX by_image").unwrap();
    cost.each(world.size)
}

/// The number of missed updates that only the log has.
const BEYOND: usize = 5_000;

/// Opens a copy of the log, and makes more updates than the history in memory keeps. Returns the position before them, and their number.
fn beyond_history(world: &World) -> (Store<Tables>, Position, usize) {
    let (from, dir) = (log_dir(world), world.fresh("resume"));
    assert!(
        Command::new("cp")
            .arg("-r")
            .args([&from, &dir])
            .status()
            .unwrap()
            .success()
    );
    let store = prepared(Store::new(Journal::open(dir, never_saving()).unwrap()).unwrap());
    let (position, ids) = (
        store.view().position(),
        world.ids(world.size.clamp(10_000, 65_536) + BEYOND),
    );
    let submit = |ids: &[String]| {
        store.submit(|tx| {
            ids.iter()
                .try_for_each(|id| tx.modify::<Workload>(id, |it| it.restarts += 1).map(drop))
        })
    };
    let pending: Vec<_> = ids.chunks(20).map(submit).collect();
    for pending in pending {
        pending.wait().unwrap();
    }
    (store, position, ids.len())
}

/// A watcher catches up. The floor decodes an object for each missed update.
pub(crate) fn resume_log(world: &World) -> Row {
    let (store, position, missed) = beyond_history(world);
    let (ours, ()) = time(|| {
        let (mut watch, mut events) = (
            store
                .watch_from(position, Watch::table::<Workload>())
                .unwrap(),
            0,
        );
        while events < missed {
            events += watch.recv().unwrap().events().len();
        }
    });
    world.row(ours.each(missed), || {
        let bytes = encode(&stamped(0));
        time_each(missed, |_| decode(&bytes))
    })
}

/// The same until the first transaction. The floor decodes all updates that only the log has.
pub(crate) fn resume_first(world: &World) -> Row {
    resume(world, "table")
}

/// The same for the workloads of one tenant, which needs the old objects.
pub(crate) fn resume_query(world: &World) -> Row {
    resume(world, "query")
}

fn resume(world: &World, watch: &str) -> Row {
    let (_, position, _) = beyond_history(world);
    let ours = run_child(&[
        &"resume",
        &world.made("resume", |_| {}),
        &position.to_string(),
        &watch,
    ]);
    world.row(ours, || {
        let bytes = encode(&stamped(0));
        time(|| (0..BEYOND).map(|_| decode(&bytes)).collect::<Vec<_>>()).0
    })
}

/// Resumes several watches, because the first one can use memory that the start has freed.
fn first_events(dir: &str, position: Position, watch: &str) -> Cost {
    const WATCHERS: usize = 3;
    let store = prepared(Store::new(Journal::open(dir, never_saving()).unwrap()).unwrap());
    let watch = match watch {
        "table" => Watch::table::<Workload>(),
        _ => Watch::query(Workload::BY_TENANT.eq(&tenant(0))),
    };
    let first = |_| {
        let mut changes = store.watch_from(position, watch.clone()).unwrap();
        (changes.recv().unwrap(), changes)
    };
    let timed = time(|| (0..WATCHERS).map(first).collect::<Vec<_>>());
    let cost = timed.0.each(WATCHERS);
    std::mem::forget((timed, store));
    cost
}
