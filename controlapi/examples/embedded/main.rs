//! An orchestrator in one process: it runs the tasks of a service as local processes, and carries on after a crash.
//!
//! `cargo run -p controlapi --example embedded -- DIR SERVICE.json`. The guide is `docs/library/orchestrator.md`.
//!
//! The second argument is a service, with at most 255 replicas and optional `args`:
//!
//! ```json
//! {"name": "web", "program": "sleep", "args": ["600"], "replicas": 2}
//! ```
//!
//! At each start, the program creates or updates the file's service. The services of earlier runs start again, too; set `replicas` to 0 to
//! stop one. A malformed file gets an error with its line, and changes nothing. A `program` that does not exist is noticed only by its
//! tasks, which are then rejected.

#[cfg(unix)]
mod executor;
#[cfg(unix)]
mod service;
#[cfg(unix)]
mod tables;
#[cfg(all(unix, test))]
mod tests;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().skip(1).map(PathBuf::from).collect();
    let result = match &arguments[..] {
        [dir, file] => run(dir, file),
        _ => Err("pass a directory for the state, and the JSON file of a service".into()),
    };
    result
        .inspect_err(|error| eprintln!("error: {error}"))
        .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

#[cfg(unix)]
fn run(dir: &Path, file: &Path) -> Result {
    use proposer_journal::{Journal, JournalOptions};

    // The file comes first, so that a wrong one changes nothing.
    let spec = service::read(file).map_err(|error| format!("{}: {error}", file.display()))?;
    let journal = Journal::open_or_create(dir, JournalOptions::default())?;
    let store = store_core::Store::<tables::Tables>::new(journal)?;
    pollster::block_on(service::apply(&store, spec))?;
    executor::recover(&store)?;
    let _loops = orchestrator::start(store.clone(), store_objects::IdSource::new())?;
    executor::run(&store)
}

#[cfg(not(unix))]
fn run(_: &Path, _: &Path) -> Result {
    Err("this example needs Unix, for the journal and for process groups".into())
}
