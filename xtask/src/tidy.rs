//! `cargo xtask tidy` checks rules about the source tree that the compiler does not check.
//!
//! A rule is a function from the [`Tree`] to its findings. It reads no files and starts no processes, so tests can pass
//! it an invalid tree built in memory. Nothing is fixed automatically.

mod benchmarks;
mod docs;
mod guides;
mod layers;
mod modules;
mod packages;
mod sources;
mod top_level;
mod tree;

use std::fmt;

use anyhow::{Result, bail};

use tree::Tree;

/// All rules, in the order in which their findings are shown.
const RULES: &[fn(&Tree) -> Vec<Finding>] = &[
    layers::members,
    layers::edges,
    layers::facade,
    layers::features,
    layers::foreign,
    layers::reach,
    layers::anyhow_in_binaries,
    packages::manifests,
    packages::required,
    benchmarks::layers,
    sources::opening,
    sources::width,
    modules::cycles,
    modules::direction,
    docs::crate_lists,
    docs::links,
    guides::links,
    guides::programs,
    top_level::entries,
];

/// Checks the workspace. Also lists packages that are allowed only in tests and used there.
///
/// # Errors
/// If the tree cannot be read or breaks a rule. Each finding is printed with its fix.
pub(crate) fn run() -> Result<()> {
    let tree = Tree::read()?;
    for note in layers::used_in_tests(&tree) {
        println!("note: {note}");
    }
    let findings = findings(&tree);
    if !findings.is_empty() {
        for finding in &findings {
            eprintln!("{finding}");
        }
        bail!("tidy has {} findings", findings.len());
    }
    println!("tidy: {} rules hold", RULES.len());
    Ok(())
}

/// Returns the findings of all rules.
fn findings(tree: &Tree) -> Vec<Finding> {
    RULES.iter().flat_map(|rule| rule(tree)).collect()
}

/// A violation of a rule.
#[derive(Debug)]
struct Finding {
    /// Name of the rule.
    rule: &'static str,
    /// The file to change, relative to the root, with a line number if there is one.
    at: String,
    problem: String,
    fix: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: [{}] {}\n    fix: {}",
            self.at, self.rule, self.problem, self.fix
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs a tree without stray files: cargo xtask ci ignored"]
    fn the_tree_is_tidy() {
        let findings = findings(&Tree::read().unwrap());
        let shown: Vec<_> = findings.iter().map(Finding::to_string).collect();
        assert!(findings.is_empty(), "\n{}", shown.join("\n"));
    }

    #[test]
    fn a_finding_names_file_rule_and_fix() {
        let finding = Finding {
            rule: "opening",
            at: "a/src/lib.rs".to_owned(),
            problem: "starts with code".to_owned(),
            fix: "open it with `//!`".to_owned(),
        };
        assert_eq!(
            finding.to_string(),
            "a/src/lib.rs: [opening] starts with code\n    fix: open it with `//!`"
        );
    }
}
