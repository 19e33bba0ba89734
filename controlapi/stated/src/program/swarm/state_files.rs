//! The files that make up a state, and how they leave the state directory.
//!
//! The directory itself stays, because it may be a mount point or hold the sockets. A former state therefore lies within it. Files with
//! other names are never touched.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::time::{Duration, SystemTime};

use proposer::StartError;
use proposer::internal::files::{create_dir, flush_dir};
use prost_types::Timestamp;
use stated_manager::{certificate_file, demotion};

use super::enrollment::{self, Enrollment, Step, unusable};
use crate::program::error::RunError;

/// The names of `docs/internals/formats.md`, except for the checkpoints, the lock and the enrollment.
const NAMES: [&str; 9] = [
    certificate_file::NAME,
    demotion::FILE,
    "data-key",
    "log",
    "log-end",
    "previous-keys",
    RESERVE,
    "states",
    "stored",
];
const RESERVE: &str = "reserve";
const LOCK: &str = "lock";
/// The names of former states begin with this.
const FORMER: &str = "left-";

/// Whether the directory has a state, or a part of one.
pub(super) fn exist(dir: &Path) -> Result<bool, RunError> {
    Ok(!list(dir).map_err(unusable(dir, ""))?.is_empty())
}

/// Whether an entry of the state directory is a state that `leave` has moved aside.
pub(in crate::program) fn is_former_state(entry: &fs::DirEntry) -> bool {
    entry.file_name().to_string_lossy().starts_with(FORMER) && entry.path().is_dir()
}

/// Returns a name for a former state that the directory does not have yet. It contains the time.
pub(super) fn free_name(dir: &Path) -> String {
    let mut time = SystemTime::now();
    loop {
        let seconds = Timestamp {
            nanos: 0,
            ..time.into()
        };
        let name = format!("{FORMER}{seconds}").replace(':', "");
        if !dir.join(&name).exists() {
            return name;
        }
        time += Duration::from_secs(1);
    }
}

/// Moves the state into the subdirectory `keep_as`, or deletes it without that. Removes the enrollment last. After a crash, the same call
/// completes the work.
pub(super) fn clear(dir: &Path, keep_as: Option<&str>) -> Result<(), RunError> {
    let lock = File::open(dir.join(LOCK)).ok();
    if lock.as_ref().is_some_and(|lock| lock.try_lock().is_err()) {
        let source = StartError::Locked {
            path: dir.display().to_string(),
            holder: None,
        };
        return Err(RunError::State {
            path: dir.to_owned(),
            source,
        });
    }
    let mut names = list(dir).map_err(unusable(dir, ""))?;
    if let Some(kept) = keep_as.map(|name| dir.join(name))
        && (!names.is_empty() || kept.exists())
    {
        create_dir(&kept).map_err(unusable(dir, ""))?;
        if let Some(mut enrollment) = Enrollment::read(dir)? {
            enrollment.step = Step::Member;
            enrollment.write(&kept)?;
        }
        for name in names.drain(..) {
            fs::rename(dir.join(&name), kept.join(&name)).map_err(unusable(dir, &name))?;
        }
        // A former state needs no disk space for emergencies.
        remove(&kept.join(RESERVE)).map_err(unusable(dir, RESERVE))?;
        // Not simulated: a file system may need a flush of both directories of a rename.
        flush_dir(&kept).map_err(unusable(dir, ""))?;
        tracing::warn!(
            "the state was moved to {}; it has the cluster's secrets and keys, so delete it once you no longer need it",
            kept.display()
        );
    }
    // Each step is durable before the next. That includes the enrollment, which a killed process may have just written.
    for name in names
        .iter()
        .map(String::as_str)
        .chain([LOCK, enrollment::PART, enrollment::NAME])
    {
        let removed = flush_dir(dir).and_then(|()| remove(&dir.join(name)));
        removed.map_err(unusable(dir, name))?;
    }
    flush_dir(dir).map_err(unusable(dir, ""))
}

/// Returns the names of the state's files. The certificate comes first: without it, the rest of a failed `init` is never served.
fn list(dir: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?.collect::<io::Result<Vec<_>>>()?,
    };
    let names = entries
        .iter()
        .filter_map(|entry| entry.file_name().into_string().ok());
    let mut names: Vec<_> = names.filter(|name| is_of_state(name)).collect();
    names.sort_by_key(|name| name != certificate_file::NAME);
    Ok(names)
}

fn is_of_state(name: &str) -> bool {
    // An unfinished file has the extension `part` in place of its own.
    let name = match name.strip_suffix(".part") {
        Some("manager" | "state") => return true,
        finished => finished.unwrap_or(name),
    };
    let version = name.strip_prefix("state-");
    NAMES.contains(&name) || version.is_some_and(|version| version.parse::<u64>().is_ok())
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        _ => fs::remove_file(path),
    }
}
