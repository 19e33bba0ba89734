//! A small file system that outlives the processes of a machine, and that the test can fill.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use proposer_testing::{Need, skip};

/// Only its holder and the processes of [`Disk::command`] see the file system.
pub(crate) struct Disk {
    /// It ends with its input.
    holder: Child,
    filler: PathBuf,
}

impl Disk {
    /// Mounts it on a directory. Reports a skip if the system does not allow that.
    pub(crate) fn on(dir: &Path) -> Option<Self> {
        let script = r#"command -v nsenter >/dev/null && mount -t tmpfs -o size=192m none "$0" && echo && read -r _"#;
        let holder = Command::new("unshare")
            .args(["--map-root-user", "--mount", "sh", "-c", script])
            .arg(dir)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        let disk = holder.ok().and_then(|holder| {
            let filler = format!("/proc/{}/root{}/filler", holder.id(), dir.display()).into();
            let mut disk = Self { holder, filler };
            disk.holder.stdout.take()?.read_exact(&mut [0]).ok()?;
            Some(disk)
        });
        if disk.is_none() {
            skip(Need::USER_NAMESPACES);
        }
        disk
    }

    /// The program keeps the ID of the process that this starts.
    pub(crate) fn command(&self, program: &Path) -> Command {
        let mut command = Command::new("nsenter");
        command
            .args(["--user", "--mount", "--preserve-credentials", "--target"])
            .arg(self.holder.id().to_string())
            .arg(program);
        command
    }

    /// Takes all space that is free now.
    pub(crate) fn fill(&self) {
        let filler = File::options().create(true).append(true).open(&self.filler);
        let error = io::copy(&mut io::repeat(0), &mut filler.unwrap()).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    }

    pub(crate) fn free(&self) {
        fs::remove_file(&self.filler).unwrap();
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Waiting closes its input first.
        _ = self.holder.wait();
    }
}
