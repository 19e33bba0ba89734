//! `cargo xtask ci deny` checks licences and sources of all dependencies, and that none of ours has the version `*`.
//!
//! `cargo-deny` applies the rules of `deny.toml`. The step does not check advisories: a new one would break the build without a change
//! of ours.

use anyhow::{Result, ensure};

use crate::command_line::CommandLine;
use crate::test;
use crate::workspace::Metadata;

/// Checks the packages that any feature needs on any platform. Without `cargo-deny`, checks only the versions, and says so.
///
/// # Errors
/// If a package breaks a rule, or if `cargo-deny` is missing and `TESTS_REQUIRE` demands it.
pub(crate) fn run() -> Result<()> {
    require_versions(&Metadata::read()?)?;
    if let Err(missing) = require_program() {
        ensure!(!test::is_required("cargo-deny"), missing);
        println!("skipped: {missing}");
        return Ok(());
    }
    CommandLine::parse("cargo deny --locked check licenses sources")?.run()
}

/// Fails if `cargo-deny` is not installed.
pub(crate) fn require_program() -> Result<()> {
    ensure!(
        CommandLine::parse("cargo deny --version")?.succeeds(),
        "the check of licences and sources needs the program `cargo-deny` (cargo install --locked cargo-deny)"
    );
    Ok(())
}

/// Fails if a member accepts any version of an external package.
///
/// The rule `wildcards` of `cargo-deny` would also reject `orchestrator`, which members name by its path alone.
fn require_versions(metadata: &Metadata) -> Result<()> {
    let dependencies = metadata.members().flat_map(|member| &member.dependencies);
    let wildcards: Vec<_> = dependencies
        .filter(|dependency| dependency.req == "*")
        .map(|dependency| &*dependency.name)
        .filter(|name| metadata.members().all(|member| member.name != *name))
        .collect();
    ensure!(
        wildcards.is_empty(),
        "these dependencies need a version other than `*`: {}",
        wildcards.join(", ")
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::Kind;

    #[test]
    fn only_a_dependency_on_a_member_may_lack_a_version() {
        let mut metadata = Metadata::default();
        metadata.add_member("own", &[]);
        let user = metadata.add_member("user", &[("own", Kind::Normal), ("other", Kind::Dev)]);
        for dependency in &mut user.dependencies {
            dependency.req = "*".to_owned();
        }
        assert_eq!(
            require_versions(&metadata).unwrap_err().to_string(),
            "these dependencies need a version other than `*`: other"
        );
    }
}
