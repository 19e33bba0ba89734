//! `cargo xtask bench memory [-- OBJECTS]` measures the memory of a state, and its peaks. It needs Linux, and 5 GB of memory and of disk.
//!
//! Each journal, member and data command is a [worker], so that it has a heap and a peak of its own. This file has the scenarios.

mod record;
mod worker;

use std::env;
use std::net::TcpListener;
use std::path::Path;
use std::time::Instant;

use statehouse::raft::Authority;

use crate::worker::Worker;

type Result<T = ()> = std::result::Result<T, statehouse::service::Failure>;

const MIB: f64 = 1_048_576.0;
const SHORT_NOTE: u32 = 100;

/// A state, and how many of its objects the updates change.
#[derive(Clone, Copy)]
struct Case {
    objects: u32,
    note_bytes: u32,
    updated: u32,
}

impl Case {
    const fn short_notes(objects: u32) -> Self {
        Self {
            objects,
            note_bytes: SHORT_NOTE,
            updated: objects,
        }
    }

    fn load(self, worker: &mut Worker) -> Result<f64> {
        worker.ask(&format!("load {} {}", self.objects, self.note_bytes))
    }

    fn update(self, worker: &mut Worker) -> Result<f64> {
        worker.ask(&format!("update {} {}", self.updated, 2 * self.objects))
    }
}

fn main() -> Result {
    let arguments: Vec<_> = env::args().skip(1).filter(|it| it != "--bench").collect();
    let objects = match &*arguments {
        [] => 1_000_000,
        [first, rest @ ..] if first == worker::ARGUMENT => return worker::serve(rest),
        [objects] => objects.parse().unwrap_or(0),
        _ => 0,
    };
    if objects == 0 || objects % 1_000 != 0 {
        return Err("the only argument is the number of objects, a multiple of 1000".into());
    }
    let all = Case::short_notes(objects);
    let tenth = Case {
        updated: objects / 10,
        ..all
    };
    let long_notes = Case {
        note_bytes: 5_000,
        ..Case::short_notes(objects / 10)
    };
    in_new_dir(|dir| parts(dir, all))?;

    println!("\n| objects | a start | `check` | `export` | `import` |\n|---|---|---|---|---|");
    for case in [Case::short_notes(objects / 10), all] {
        in_new_dir(|dir| data_commands(dir, case))?;
    }

    for (title, scenario) in [("a journal", journal as Scenario), ("members", members)] {
        let columns = [all, tenth, long_notes].map(|case| in_new_dir(|dir| scenario(dir, case)));
        let columns = columns.into_iter().collect::<Result<Vec<_>>>()?;
        println!("\n| {title} | all updated | a tenth updated | long notes |\n|---|---|---|---|");
        for (row, (label, _)) in columns[0].iter().enumerate() {
            let cells: Vec<_> = columns.iter().map(|column| &*column[row].1).collect();
            println!("| {label} | {} |", cells.join(" | "));
        }
    }
    Ok(())
}

/// The label of each row, with its figure.
type Column = Vec<(&'static str, String)>;
type Scenario = fn(&Path, Case) -> Result<Column>;

/// The directory is on the disk of the build, because `/tmp` may be in memory.
fn in_new_dir<T>(scenario: impl FnOnce(&Path) -> Result<T>) -> Result<T> {
    scenario(tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?.path())
}

fn mib(bytes: f64) -> String {
    format!("{:.0} MiB", bytes / MIB)
}

fn times(worker: &Worker, loaded: f64) -> Result<String> {
    Ok(format!("{:.2}", worker.peak()? / loaded))
}

/// Prints how the resident memory of a journal divides.
fn parts(dir: &Path, case: Case) -> Result {
    let mut store = Worker::start(dir, &["journal"])?;
    case.load(&mut store)?;
    store.ask(&format!(
        "update {} {}",
        case.objects,
        case.objects / 10 * 3
    ))?;
    let all = store.resident()?;
    let mut rows = vec![(
        "the objects",
        Worker::start(dir, &["objects", &case.objects.to_string()])?.resident()?
            - Worker::start(dir, &["objects", "0"])?.resident()?,
    )];
    for (label, request) in [
        ("the primary key", "primary"),
        ("the three indexes", "indexes"),
        ("the slots", "slots"),
    ] {
        rows.push((label, store.ask(request)?));
    }
    let known: f64 = rows.iter().map(|(_, bytes)| bytes).sum();
    rows.extend([("the rest", all - known), ("all", all)]);
    println!("| part | bytes an object |\n|---|---|");
    for (label, bytes) in rows {
        println!("| {label} | {:.0} |", bytes / f64::from(case.objects));
    }
    Ok(())
}

/// Prints a row with the time and the peak of a start and of each data command.
fn data_commands(dir: &Path, case: Case) -> Result {
    let mut store = Worker::start(dir, &["journal"])?;
    case.load(&mut store)?;
    store.close()?;
    print!("| {} |", case.objects);
    for role in [
        &["journal"][..],
        &["data", "check", "journal"],
        &["data", "export", "journal"],
        &["data", "import", "export.out", "backup"],
    ] {
        let began = Instant::now();
        let worker = Worker::start(dir, role)?;
        let seconds = began.elapsed().as_secs_f64();
        print!(" {seconds:.1} s, {} |", mib(worker.peak()?));
        worker.close()?;
    }
    println!();
    Ok(())
}

fn journal(dir: &Path, case: Case) -> Result<Column> {
    let start = || Worker::start(dir, &["journal"]);
    let mut store = start()?;
    let encoded = case.load(&mut store)?;
    let loaded = store.resident()?;
    let mut column = vec![("encoded size", mib(encoded)), ("loaded", mib(loaded))];
    store.ask("backup")?;
    store.close()?;

    let mut store = start()?;
    case.update(&mut store)?;
    column.push(("updates after a restart", times(&store, loaded)?));
    store.close()?;

    let mut store = start()?;
    column.push(("a start after the updates", times(&store, loaded)?));
    store.ask("restore")?;
    column.push(("a restore", times(&store, loaded)?));
    Ok(column)
}

fn members(dir: &Path, case: Case) -> Result<Column> {
    let authority = Authority::open(dir.join("authority.key"))?;
    let mut ports = Vec::new();
    for id in 0..3 {
        authority.certify(dir.join(id.to_string()))?;
        ports.push(TcpListener::bind("127.0.0.1:0")?);
    }
    let addresses = ports.into_iter().map(|it| Ok(it.local_addr()?.to_string()));
    let addresses = addresses.collect::<Result<Vec<_>>>()?.join(",");
    let start = |id: usize| Worker::start(dir, &["member", &id.to_string(), &addresses]);
    let mut all = [start(0)?, start(1)?, start(2)?];
    let mut leads = 0;
    while all[leads].ask("leads")? == 0.0 {
        leads = (leads + 1) % 3;
    }
    all.rotate_left(leads);
    let [mut leader, mut follower, mut away] = all;

    case.load(&mut leader)?;
    let loaded = leader.resident()?;
    let mut column = vec![("the leader, loaded", mib(loaded))];
    leader.ask("backup")?;
    away.ask("catch-up")?;
    away.close()?;
    case.update(&mut leader)?;
    column.push(("updates", times(&leader, loaded)?));

    leader.ask("compact")?;
    let mut back = start((leads + 2) % 3)?;
    back.ask("catch-up")?;
    column.push(("a follower gets the state", times(&back, loaded)?));

    leader.ask("restore")?;
    follower.ask("catch-up")?;
    column.push(("a restore, on the leader", times(&leader, loaded)?));
    column.push(("the same on a follower", times(&follower, loaded)?));
    Ok(column)
}
