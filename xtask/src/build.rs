//! `cargo xtask build [CRATE]...` builds the server and its client, or the named crates. Also builds the documentation.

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
fn command(metadata: &Metadata, crates: &[String]) -> Result<CommandLine> {
    let mut members: Vec<_> = metadata.members().map(|member| &*member.name).collect();
    members.sort_unstable();
    // Without a package, cargo builds the workspace's default members, which are the two programs.
    let mut command = CommandLine::parse("cargo build --release")?;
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
