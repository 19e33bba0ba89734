//! A `PostgreSQL` server of our own. It listens only on a Unix socket in its directory.

use std::os::unix::fs::{MetadataExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use postgres::{Client, Config, NoTls};

/// The user and group under which root runs the server, which refuses to run as root.
const NOBODY: u32 = 65_534;
const ROLE: &str = "bench";
const SETTINGS: &str = "-c listen_addresses='' -c shared_buffers=2GB -c max_wal_size=4GB -c default_toast_compression=lz4";

/// Stops the server when it is dropped.
pub(super) struct Server {
    dir: PathBuf,
}

/// Returns the name and the version of the server on the `PATH`.
pub(super) fn version() -> Result<String> {
    let output = Command::new("postgres").arg("--version").output();
    let output = output.context("`postgres` is not on the `PATH`")?;
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

/// Connects to the server in a directory.
pub(super) fn connect(dir: &Path) -> Result<Client> {
    let mut config = Config::new();
    Ok(config
        .host_path(dir)
        .user(ROLE)
        .dbname("postgres")
        .connect(NoTls)?)
}

impl Server {
    /// Creates a database in a new, empty directory, and waits until its server runs. `initdb` closes the directory to other users.
    pub(super) fn start(dir: &Path) -> Result<Self> {
        if dir.metadata()?.uid() == 0 {
            chown(dir, Some(NOBODY), Some(NOBODY))?;
        }
        let server = Self { dir: dir.into() };
        server.run(
            "initdb",
            &[
                "--auth=trust",
                "--no-locale",
                "--encoding=UTF8",
                "--username",
                ROLE,
            ],
        )?;
        // The server's working directory is that of its data.
        let options = format!("{SETTINGS} -k .");
        server.run("pg_ctl", &["start", "--log=server.log", "-o", &options])?;
        Ok(server)
    }

    /// Runs a program as the owner of the directory.
    fn run(&self, program: &str, arguments: &[&str]) -> Result<()> {
        let (owner, mut command) = (self.dir.metadata()?, Command::new(program));
        command
            .args(arguments)
            .env("PGDATA", &self.dir)
            .env_remove("PGPORT");
        let output = command
            .current_dir(&self.dir)
            .uid(owner.uid())
            .gid(owner.gid())
            .output();
        let output = output.with_context(|| format!("failed to start `{program}`"))?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "`{program}` has failed: {errors}");
        Ok(())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Err(error) = self.run("pg_ctl", &["stop", "--mode=immediate"]) {
            eprintln!(
                "failed to stop the server in {}: {error:#}",
                self.dir.display()
            );
        }
    }
}
