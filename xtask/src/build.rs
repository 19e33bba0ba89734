//! `cargo xtask build [CRATE]...` builds the server and its client, or the named crates. Also builds the documentation.

use std::env;

use anyhow::{Result, ensure};

use crate::command_line::CommandLine;
use crate::workspace::Metadata;

/// Builds `crates` in release mode, or `stated` and `statectl` if there are none.
///
/// # Errors
/// If the workspace lacks one of the crates, or the build fails.
pub(crate) fn run(crates: &[String]) -> Result<()> {
    command(&Metadata::read()?, crates)?.run()
}

/// Returns the command of [`run`].
pub(crate) fn command(metadata: &Metadata, crates: &[String]) -> Result<CommandLine> {
    let mut members: Vec<_> = metadata.members().map(|member| &*member.name).collect();
    members.sort_unstable();
    // Without a package, cargo builds the workspace's default members, which are the two programs.
    let mut command = in_release("cargo build --release")?;
    for name in crates {
        ensure!(
            members.contains(&name.as_str()),
            "the workspace has no crate `{name}`; its crates are: {}",
            members.join(", ")
        );
        command = command.args(["--package", name]);
    }
    Ok(command)
}

/// Parses a command of cargo that builds the release.
///
/// `.ci/run` turns optimisation off with a variable. Cargo does not apply that variable to `statectl`, which has a level of its own.
pub(crate) fn in_release(line: &str) -> Result<CommandLine> {
    let is_off = env::var("CARGO_PROFILE_RELEASE_OPT_LEVEL").is_ok_and(|level| level == "0");
    let option = is_off.then_some("--config=profile.release.package.statectl.opt-level=0");
    Ok(CommandLine::parse(line)?.args(option))
}

/// Builds the documentation of all crates.
///
/// # Errors
/// If rustdoc warns.
pub(crate) fn docs() -> Result<()> {
    docs_command()?.run()
}

/// Returns the command of [`docs`].
pub(crate) fn docs_command() -> Result<CommandLine> {
    let metadata = Metadata::read()?;
    let binaries = metadata
        .members()
        .flat_map(|member| member.targets_of("bin"));
    let documented = binaries.filter(|binary| binary.doc);
    // With the examples, cargo chooses the same features of dependencies as for clippy, and reuses their build.
    let doc =
        CommandLine::parse("cargo doc --workspace --all-features --no-deps --lib --examples")?;
    Ok(doc
        .args(documented.flat_map(|binary| ["--bin", &binary.name]))
        .env("RUSTDOCFLAGS", "-D warnings"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_crates_of_the_workspace_are_built_by_name() {
        let mut metadata = Metadata::default();
        metadata.add_member("b", &[]);
        metadata.add_member("a", &[]);
        metadata.add_foreign("serde", &[]);
        let built = command(&metadata, &["a".into(), "b".into()]).unwrap();
        assert!(built.to_string().ends_with(" --package a --package b"));
        let refused = command(&metadata, &["serde".into()]).err().unwrap();
        assert_eq!(
            refused.to_string(),
            "the workspace has no crate `serde`; its crates are: a, b"
        );
    }
}
