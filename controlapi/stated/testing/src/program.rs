//! Finds the programs `stated` and `workers` that belong to the sources under test.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use serde_json::Value;

use crate::spawn;

/// Returns the path of `stated`. Outside the tests of its package, the first call builds the program if it is outdated.
pub fn stated() -> &'static Path {
    static PATH: LazyLock<PathBuf> = LazyLock::new(|| {
        env::var_os("CARGO_BIN_EXE_stated").map_or_else(|| build("--bin", "stated"), PathBuf::from)
    });
    &PATH
}

/// Returns the path of the example `workers`. Unless `TESTS_WORKERS` names the path, the first call builds the example if it is outdated.
pub fn workers() -> &'static Path {
    static PATH: LazyLock<PathBuf> = LazyLock::new(|| {
        env::var_os("TESTS_WORKERS").map_or_else(|| build("--example", "workers"), PathBuf::from)
    });
    &PATH
}

/// Builds a program that cargo may not have built for this test.
fn build(kind: &str, program: &str) -> PathBuf {
    let mut cargo = Command::new(env!("CARGO"));
    // With a test among the targets, cargo chooses the same features as for `cargo test --workspace`, and reuses that build.
    cargo.args("build --workspace --test cli --message-format json-render-diagnostics".split(' '));
    cargo.args([kind, program]);
    // These describe the test. The build script of `ring` watches them, so cargo would build it again.
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(&name);
        }
    }
    // The test is TARGET/PROFILE/build/PACKAGE/HASH/out/NAME, wherever the user has put the target directory.
    let test = env::current_exe().expect("the test has a path");
    cargo
        .arg("--target-dir")
        .arg(test.ancestors().nth(6).expect("cargo has built the test"));
    cargo
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .stdout(Stdio::piped());
    let output = spawn(&mut cargo).wait_with_output().expect("cargo ends");
    assert!(
        output.status.success(),
        "cargo cannot build `{program}`; see its errors above"
    );
    let messages = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    messages
        .map(|message| message.expect("cargo prints JSON"))
        .filter(|message| message["target"]["name"] == program)
        .find_map(|message| message["executable"].as_str().map(PathBuf::from))
        .expect("cargo names the program")
}
