//! `cargo xtask ci packages` checks that projects outside this workspace can use the lower crates.
//!
//! It builds each generic crate with each of its features alone, and counts the packages that the façade takes. It packages them all for
//! publishing, and checks the first example of each README in a project outside of this workspace, which depends on the packages. A second
//! project has only `statehouse` and serde, and a third follows the top-level README.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;

use anyhow::{Context as _, Result, bail, ensure};

use crate::command_line::CommandLine;
use crate::workspace::{Metadata, root};
use crate::{markdown, readme_program};

/// The generic crates that other projects take, each before those that depend on it.
const GENERIC: [&str; 6] = [
    "watch-queue",
    "proposer",
    "proposer-journal",
    "store-btree",
    "store-derive",
    "store-core",
];
/// The crate that combines the generic ones, after those that its features add.
const COMBINED: [&str; 7] = [
    "proposer-postgres",
    "proposer-raft",
    "store-cli",
    "store-service",
    "store-client",
    "store-inspect",
    ONE_CRATE,
];
const ONE_CRATE: &str = "statehouse";
/// The façade, after the further crates that it needs.
const SWARMKIT: [&str; 5] = [
    "store-objects",
    "store-specs",
    "controlapi-rules",
    "controlapi-authority",
    FACADE,
];
const FACADE: &str = "controlapi";
/// The façade may take this many packages with its default features, itself included.
const FACADE_PACKAGES_MAX: usize = 70;
/// Neither the façade nor [`ONE_CRATE`] takes these packages with its default features.
const NOT_IN_FACADE: [&str; 6] = [
    "hyper",
    "openraft",
    "orchestrator",
    "rustls",
    "tokio",
    "tonic",
];
/// An agent that takes only the client builds none of these.
const NOT_IN_CLIENT: [&str; 5] = ["axum", "openraft", "prost", "tokio-postgres", "tonic"];
/// Where the project is, relative to the root.
const PROJECT: &str = "target/outside";

/// Runs all of it.
///
/// # Errors
/// If a build or an example fails.
pub(crate) fn run() -> Result<()> {
    let metadata = Metadata::read()?;
    for member in metadata.members() {
        if GENERIC.contains(&&*member.name) {
            for feature in member.features() {
                let line = format!(
                    "cargo check --quiet --no-default-features --package {} --features {feature}",
                    member.name
                );
                CommandLine::parse(&line)?.run()?;
            }
        }
    }
    require_small(FACADE)?;
    require_small(ONE_CRATE)?;
    require_no_server_in_client()?;
    let crates = [&GENERIC[..], &COMBINED, &SWARMKIT].concat();
    let packages = crates.iter().flat_map(|name| ["--package", name]);
    // In a new directory each time. Otherwise, cargo would use what it has unpacked and built of an earlier package with the same version.
    let target = tempfile::tempdir_in(&metadata.target_directory)?;
    let dir = target.path().display();
    // The project below builds the packages, so cargo need not verify them.
    let package =
        CommandLine::parse("cargo package --quiet --allow-dirty --no-verify --target-dir")?;
    package.args([dir.to_string()]).args(packages).run()?;

    let mut manifest = MANIFEST.to_owned();
    for member in metadata.members() {
        let (name, version) = (&member.name, &member.version);
        if crates.contains(&&**name) {
            let archive = format!("{dir}/package/{name}-{version}.crate");
            CommandLine::parse("tar -xzf")?
                .args([&archive, "-C", &format!("{dir}/package")])
                .run()?;
            writeln!(
                manifest,
                "{name} = {{ path = \"{dir}/package/{name}-{version}\" }}"
            )?;
            let readme = fs::read_to_string(root().join(member.dir()).join("README.md"));
            if let Some(example) = markdown::first_rust(&readme?) {
                write(&format!("src/bin/{name}.rs"), &example)?;
            }
        }
    }
    write("Cargo.toml", &manifest)?;
    write("one-crate/Cargo.toml", ONE_CRATE_MANIFEST)?;
    // The same dependencies as here, which are downloaded already.
    write(
        "Cargo.lock",
        &fs::read_to_string(root().join("Cargo.lock"))?,
    )?;
    // A check finds a file that a package lacks, and costs less than a build. The examples run as documentation tests.
    in_project(
        "check --bin watch-queue --bin proposer --bin proposer-journal --bin store-btree --bin store-core --bin store-objects --bin statehouse --bin controlapi",
    )?;
    in_project("check --package one-crate")?;
    readme_program::check()
}

/// Runs a command of cargo in [`PROJECT`].
fn in_project(command: &str) -> Result<()> {
    let line = format!("cargo {command} --quiet --manifest-path {PROJECT}/Cargo.toml");
    CommandLine::parse(&line)?
        .env("CARGO_TARGET_DIR", "target")
        .run()
}

fn require_no_server_in_client() -> Result<()> {
    let tree =
        CommandLine::parse("cargo tree --package store-client --edges normal --prefix none")?
            .output()?;
    let found = tree
        .split_whitespace()
        .find(|name| NOT_IN_CLIENT.contains(name));
    found.map_or(Ok(()), |name| {
        bail!("store-client must not depend on {name}")
    })
}

fn require_small(facade: &str) -> Result<()> {
    let tree = format!("cargo tree --package {facade} --edges normal --prefix none");
    let tree = CommandLine::parse(&tree)?.output()?;
    let packages: BTreeSet<_> = tree
        .lines()
        .map(|line| line.trim_end_matches(" (*)"))
        .collect();
    ensure!(
        packages.len() <= FACADE_PACKAGES_MAX,
        "{facade} takes {} packages, but may take {FACADE_PACKAGES_MAX}; put a dependency behind a feature",
        packages.len()
    );
    for name in packages.iter().filter_map(|line| line.split(' ').next()) {
        ensure!(
            !NOT_IN_FACADE.contains(&name),
            "{facade} depends on {name}; `cargo tree -p {facade} -e normal -i {name}` shows how"
        );
    }
    Ok(())
}

const MANIFEST: &str = "\
[package]
name = \"outside\"
edition = \"2024\"

[workspace]
members = [\"one-crate\"]

[dependencies]
controlapi = \"*\"
pollster = \"1\"
proposer = { version = \"*\", features = [\"testing\"] }
proposer-journal = \"*\"
serde = { version = \"1\", features = [\"derive\"] }
serde_json = \"1\"
statehouse = \"*\"
store-btree = \"*\"
store-core = { version = \"*\", features = [\"derive\", \"stream\"] }
store-objects = \"*\"
tempfile = \"3\"
watch-queue = \"*\"

[patch.crates-io]
";

/// The first step of the tutorial with all features, and without the crates that the derives must not need.
const ONE_CRATE_MANIFEST: &str = r#"
[package]
name = "one-crate"
edition = "2024"

[[bin]]
name = "tutorial"
path = "../src/bin/statehouse.rs"

[dependencies]
serde = { version = "1", features = ["derive"] }
statehouse = { version = "*", features = ["cli", "client", "inspect", "postgres", "raft", "service"] }
"#;

fn write(file: &str, text: &str) -> Result<()> {
    let path = root().join(PROJECT).join(file);
    let dir = path.parent().context("a file has a directory")?;
    fs::create_dir_all(dir)
        .and_then(|()| fs::write(&path, text))
        .with_context(|| format!("failed to write {}", path.display()))
}
