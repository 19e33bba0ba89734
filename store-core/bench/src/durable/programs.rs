//! Finds or builds the worker of each durable store.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};

use crate::worker::Worker;

/// The command line of a worker, without its last argument: the directory.
pub(super) struct Program {
    pub(super) system: &'static str,
    words: Vec<PathBuf>,
}

impl Program {
    /// Fails if the system is not installed.
    pub(super) fn of(system: &'static str) -> Result<Self> {
        let (own, peers) = (
            env::current_exe()?,
            Path::new(env!("CARGO_MANIFEST_DIR")).join("peers"),
        );
        let words = match system {
            "RocksDB" => {
                let (program, mut build) = (
                    own.with_file_name("store-bench-rocksdb"),
                    Command::new("c++"),
                );
                build.arg(peers.join("rocksdb.cpp")).args([
                    "-std=c++20",
                    "-O2",
                    "-pthread",
                    "-lrocksdb",
                    "-o",
                ]);
                run(build.arg(&program))
                    .context("it needs the packages `g++` and `librocksdb-dev`")?;
                vec![program]
            }
            "Tarantool" => {
                run(Command::new("tarantool").arg("--version"))
                    .context("it needs `tarantool` on the PATH")?;
                vec!["tarantool".into(), peers.join("tarantool.lua")]
            }
            _ => vec![own, "durable-worker".into(), system.into()],
        };
        Ok(Self { system, words })
    }

    pub(super) fn start(&self, dir: &Path) -> Result<Worker> {
        Worker::spawn(
            Command::new(&self.words[0]).args(&self.words[1..]).arg(dir),
            self.system,
        )
    }
}

fn run(command: &mut Command) -> Result<()> {
    ensure!(
        command.stdout(Stdio::null()).status()?.success(),
        "{command:?} failed"
    );
    Ok(())
}
