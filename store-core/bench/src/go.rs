//! Go programs that measure a library. Each is built only if the Go toolchain and the library are installed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

const GO: &str = "/usr/bin/go";

/// Where Debian installs the sources of Go packages.
const GOPATH: &str = "/usr/share/gocode";

/// A Go program that measures one library.
pub(crate) struct Harness {
    /// The library.
    peer: &'static str,
    /// Name of the build directory and the binary.
    name: &'static str,
    source: &'static str,
    /// Directory of the library's sources, relative to [`GOPATH`].
    package: &'static str,
    /// Debian packages to install.
    debian: &'static str,
}

/// For `cargo xtask bench engine`.
pub(crate) const MEMDB: Harness = Harness {
    peer: "go-memdb",
    name: "memdb",
    source: include_str!("../memdb/main.go"),
    package: "src/github.com/hashicorp/go-memdb",
    debian: "golang-go golang-github-hashicorp-go-memdb-dev",
};

/// For `cargo xtask bench watch`.
pub(crate) const EVENTS: Harness = Harness {
    peer: "go-events",
    name: "events",
    source: include_str!("../events/main.go"),
    package: "src/github.com/docker/go-events",
    debian: "golang-go golang-github-docker-go-events-dev",
};

/// For `cargo xtask bench objects`.
pub(crate) const SWARMKIT: Harness = Harness {
    name: "swarmkit",
    source: include_str!("../swarmkit/main.go"),
    ..MEMDB
};

impl Harness {
    /// Returns why the library cannot be measured here, or `None` if it can.
    pub(crate) fn missing(&self) -> Option<String> {
        let package = Path::new(GOPATH).join(self.package);
        let missing = [Path::new(GO), &package]
            .into_iter()
            .find(|path| !path.exists())?;
        Some(format!(
            "skipping {}, because {} is missing: apt-get install {}",
            self.peer,
            missing.display(),
            self.debian
        ))
    }

    /// Builds the program in `out`, and returns its path.
    ///
    /// # Errors
    /// If a file cannot be written, or the compiler fails.
    pub(crate) fn build(&self, out: &Path) -> Result<PathBuf> {
        let out = std::path::absolute(out.join(self.name))
            .context("failed to resolve the output path")?;
        fs::create_dir_all(&out).with_context(|| format!("failed to create {}", out.display()))?;
        let (source, binary) = (out.join("main.go"), out.join(self.name));
        fs::write(&source, self.source)
            .with_context(|| format!("failed to write {}", source.display()))?;
        let status = Command::new(GO)
            .args(["build", "-o"])
            .args([&binary, &source])
            .env("GO111MODULE", "off")
            .env("GOPATH", GOPATH)
            .env("GOCACHE", out.join("cache"))
            .status()
            .with_context(|| format!("failed to start {GO}"))?;
        ensure!(
            status.success(),
            "{GO} failed to build {}: {status}",
            source.display()
        );
        Ok(binary)
    }
}
