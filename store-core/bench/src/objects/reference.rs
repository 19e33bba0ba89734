//! The figures to compare with: runs a Go program if Go is installed. For SwarmKit's own benchmarks, see `swarmkit.rs`.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;

use crate::go::SWARMKIT;
use crate::swarmkit::{Figure, RECORDED};

/// Nanoseconds per object for inserting a million objects with four indexes into go-memdb in one transaction. Recorded, for
/// machines without Go.
const MEMDB_INSERT: f64 = 18_000.0;

/// The results of the Go program: bytes per task, and the time per insertion.
#[derive(Debug, Deserialize)]
pub(crate) struct Go {
    /// Bytes of the object.
    task: f64,
    /// Bytes that a task adds to the twelve indexes.
    indexes: f64,
    /// Characters in all strings, to check that the program read the whole task.
    pub(crate) characters: f64,
    /// Nanoseconds per object for inserting many objects with four indexes in one transaction.
    insert: f64,
}

/// Source of figures that the Go program measured.
const THIS_RUN: &str = "this run";

impl Go {
    /// Returns the bytes per task.
    pub(crate) fn task(&self) -> Figure {
        Figure::new(self.task, THIS_RUN)
    }

    /// Returns the bytes that a task adds to twelve indexes.
    pub(crate) fn indexes(&self) -> Figure {
        Figure::new(self.indexes, THIS_RUN)
    }
}

/// Returns the nanoseconds per object for inserting into go-memdb: measured in this run, or recorded.
pub(crate) fn insert(go: Option<&Go>) -> Figure {
    go.map_or(Figure::new(MEMDB_INSERT, RECORDED), |go| {
        Figure::new(go.insert, THIS_RUN)
    })
}

/// Builds and runs the Go program. `None` if Go is not installed.
///
/// # Errors
/// If building or running it fails.
pub(crate) fn go(typical: &str, tasks: usize, inserted: usize, out: &Path) -> Result<Option<Go>> {
    if let Some(missing) = SWARMKIT.missing() {
        eprintln!("{missing}");
        return Ok(None);
    }
    let program = SWARMKIT.build(out)?;
    let task = program.with_file_name("task.json");
    fs::write(&task, typical).with_context(|| format!("failed to write {}", task.display()))?;
    let output = Command::new(&program)
        .args(["-objects", &tasks.to_string()])
        .args(["-inserted", &inserted.to_string(), "-task"])
        .arg(&task)
        .stderr(Stdio::inherit())
        .output()
        .context("failed to start the Go harness")?;
    ensure!(
        output.status.success(),
        "the Go harness failed: {}",
        output.status
    );
    serde_json::from_slice(&output.stdout)
        .map(Some)
        .context("failed to read what the Go harness printed")
}
