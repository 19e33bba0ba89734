//! `cargo xtask ci deny` checks licences and sources of all dependencies, and that none of ours has the version `*`.
//!
//! It reads the allowed licences from `deny.toml`, but needs no `cargo-deny`. It does not check advisories: they need the
//! network, and a new one would break the build without a change of ours.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;

use crate::workspace::{Metadata, root};

const CRATES_IO: &str = "registry+https://github.com/rust-lang/crates.io-index";

#[derive(Deserialize)]
struct Policy {
    licenses: Licences,
}

#[derive(Deserialize)]
struct Licences {
    allow: Vec<String>,
    exceptions: Vec<Exception>,
}

#[derive(Deserialize)]
struct Exception {
    #[serde(rename = "crate")]
    package: String,
    allow: Vec<String>,
}

/// Checks the packages that any feature needs on this platform.
///
/// # Errors
/// If a package breaks a rule. The error lists all of them.
pub(crate) fn run() -> Result<()> {
    let text = fs::read_to_string(root().join("deny.toml"))?;
    let policy: Policy = toml::from_str(&text).context("failed to read deny.toml")?;
    let metadata = Metadata::read_with(&["--all-features"])?;
    let problems = problems(&metadata, &policy.licenses);
    ensure!(
        problems.is_empty(),
        "deny.toml does not allow:\n    {}",
        problems.join("\n    ")
    );
    println!("{} packages are allowed", metadata.packages.len());
    Ok(())
}

fn problems(metadata: &Metadata, licences: &Licences) -> Vec<String> {
    let mut problems = Vec::new();
    for package in &metadata.packages {
        let name = &package.name;
        let exceptions = licences.exceptions.iter().filter(|it| it.package == *name);
        let allowed = exceptions.flat_map(|it| &it.allow).chain(&licences.allow);
        let allowed: Vec<_> = allowed.map(String::as_str).collect();
        let licence = package.license.as_deref().unwrap_or("none");
        if !satisfies(licence, &allowed) {
            problems.push(format!("{name}: licence {licence}"));
        }
        if let Some(source) = package.source.as_ref().filter(|it| *it != CRATES_IO) {
            problems.push(format!("{name}: source {source}"));
        }
    }
    for dependency in metadata.members().flat_map(|member| &member.dependencies) {
        if dependency.req == "*" && metadata.members().all(|it| it.name != dependency.name) {
            problems.push(format!("{}: version *", dependency.name));
        }
    }
    problems
}

/// Returns whether the allowed licences satisfy an SPDX expression. `/` is an old spelling of `OR`; `+` means "or later".
fn satisfies(expression: &str, allowed: &[&str]) -> bool {
    if let Some((start, end)) = expression.split_once(')')
        && let Some((start, innermost)) = start.rsplit_once('(')
    {
        let value = satisfies(innermost, allowed);
        return satisfies(&format!("{start} {value} {end}"), allowed);
    }
    let holds = |term: &str| term == "true" || allowed.contains(&term.trim_end_matches('+'));
    let mut choices = expression.split(" OR ").flat_map(|part| part.split('/'));
    choices.any(|choice| choice.split(" AND ").map(str::trim).all(holds))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::Kind;

    #[test]
    fn and_binds_tighter_than_or() {
        for (expression, expected) in [
            ("GPL/MIT", true),
            ("ISC+", true),
            ("MIT OR ISC AND GPL", true),
            ("(MIT OR ISC) AND GPL", false),
            ("ISC AND (GPL OR (MIT))", true),
            ("MIT WITH more", false),
            ("(MIT", false),
        ] {
            assert_eq!(
                satisfies(expression, &["MIT", "ISC"]),
                expected,
                "{expression}"
            );
        }
    }

    #[test]
    fn each_broken_rule_is_named() {
        let policy = "allow = ['MIT']\nexceptions = [{ crate = 'a', allow = ['MPL'] }]";
        let mut metadata = Metadata::default();
        for name in ["a", "b"] {
            metadata.add_foreign(name, &[]).license = Some("MPL".to_owned());
        }
        metadata.add_foreign("c", &[]).source = Some("git".to_owned());
        metadata
            .add_member("d", &[("a", Kind::Normal)])
            .dependencies[0]
            .req = "*".to_owned();
        assert_eq!(
            problems(&metadata, &toml::from_str(policy).unwrap()),
            ["b: licence MPL", "c: source git", "a: version *"]
        );
    }
}
