//! A file system of 20 MB, which tests can fill.

use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use tempfile::TempDir;

use crate::{Need, inside, skip};

/// A file system that is visible only in its own namespace. It disappears when this value is dropped.
#[derive(Debug)]
pub struct Disk {
    holder: Child,
    directory: TempDir,
}

impl Disk {
    /// Returns `None`, and skips the test, if this user cannot mount one.
    pub fn new() -> Option<Arc<Self>> {
        let disk = Self::mount();
        if disk.is_none() {
            skip(Need::USER_NAMESPACES);
        }
        disk.map(Arc::new)
    }

    fn mount() -> Option<Self> {
        let directory = tempfile::tempdir().unwrap();
        let script = r#"mount -t tmpfs -o size=20m none "$1" && echo mounted && exec cat"#;
        let holder = Command::new("unshare")
            .args(["--map-root-user", "--mount", "sh", "-c", script, "sh"])
            .arg(directory.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .ok()?;
        let mut disk = Self { holder, directory };
        let line = BufReader::new(disk.holder.stdout.take()?).lines().next()?;
        (line.ok()? == "mounted").then_some(disk)
    }

    /// Returns a path on the disk.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Returns a command that runs another one where the disk is visible.
    pub fn inside(&self, command: &Command) -> Command {
        let mut enter = Command::new("nsenter");
        enter
            .args(["--user", "--mount", "--preserve-credentials", "--target"])
            .arg(self.holder.id().to_string());
        inside(enter, command)
    }

    /// Lets another program take all free space.
    pub fn fill(&self) {
        let mut copy = self.inside(Command::new("cp").arg("/dev/zero").arg(self.path("filler")));
        assert!(!copy.output().unwrap().status.success());
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}
