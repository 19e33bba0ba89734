//! Gives servers a wall clock of their own, with the library of the program `faketime`.
//!
//! The library creates two files in `/dev/shm` that are named after its process, and a killed process leaves them there. The program
//! `faketime` fails if it later gets the same process ID.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use stated_testing::managers::Manager;
use stated_testing::{Need, Stated, is_linux_or_skip, skip, until_blocking};
use tempfile::TempDir;

use super::harness::restart;

/// A wall clock for servers.
pub(super) struct Clock {
    library: String,
    directory: TempDir,
}

impl Clock {
    /// Returns a clock that is 100 days ahead: more than the validity of a certificate.
    pub(super) fn ahead() -> Option<Self> {
        if !is_linux_or_skip() {
            return None;
        }
        let mut faketime = Command::new("faketime");
        faketime.args(["-m", "-f", "+0", "printenv", "LD_PRELOAD"]);
        let Ok(mut found) = faketime.output() else {
            skip(Need::FAKETIME);
            return None;
        };
        // Other programs leave such files, too. Each attempt has a new process ID.
        until_blocking("`faketime` names its library", || {
            if !found.status.success() {
                eprint!("{}", String::from_utf8_lossy(&found.stderr));
                found = faketime.output().unwrap();
            }
            found.status.success()
        });
        let clock = Self {
            library: String::from_utf8(found.stdout).unwrap().trim().to_owned(),
            directory: tempfile::tempdir().unwrap(),
        };
        clock.set("+100d");
        Some(clock)
    }

    pub(super) fn set(&self, offset: &str) {
        let part = self.directory.path().join("part");
        fs::write(&part, offset).unwrap();
        fs::rename(part, self.offset_file()).unwrap();
    }

    /// Starts a server with this clock.
    pub(super) fn start(&self, mut command: Command, socket: PathBuf) -> Stated {
        self.apply(&mut command);
        let server = Stated::start_by(command, socket);
        remove_shared_files(&server);
        server
    }

    /// Kills a manager, and starts it with this clock.
    pub(super) fn restart(&self, manager: &mut Manager) {
        restart(manager, |command| self.apply(command));
        remove_shared_files(&manager.server);
    }

    fn apply<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command
            .env("LD_PRELOAD", &self.library)
            .env("FAKETIME_TIMESTAMP_FILE", self.offset_file())
            .env("FAKETIME_CACHE_DURATION", "1")
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
    }

    fn offset_file(&self) -> PathBuf {
        self.directory.path().join("offset")
    }
}

/// Removes the library's files of a server, which has already opened them.
fn remove_shared_files(server: &Stated) {
    for name in ["faketime_shm", "sem.faketime_sem"] {
        // Other versions of the library may not create the file.
        let _ = fs::remove_file(format!("/dev/shm/{name}_{}", server.id()));
    }
}
