//! `cargo xtask tidy` checks rules about the source tree that the compiler does not check.
//!
//! A rule is a function from the [`Tree`] to its findings. It reads no files and starts no processes, so tests can pass
//! it an invalid tree built in memory. Nothing is fixed automatically.

mod docs;
mod guides;
mod layers;
mod modules;
mod tree;
mod unrun;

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
    modules::cycles,
    modules::direction,
    docs::crate_lists,
    docs::links,
    docs::named_pages,
    docs::plain_markdown,
    guides::programs,
    unrun::unit_tests,
    unrun::readme_examples,
    unrun::seeded_tests,
    unrun::simulations,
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
    let findings: Vec<_> = RULES.iter().flat_map(|rule| rule(&tree)).collect();
    if !findings.is_empty() {
        for finding in &findings {
            eprintln!("{finding}");
        }
        bail!("tidy has {} findings", findings.len());
    }
    println!("tidy: {} rules hold", RULES.len());
    Ok(())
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
    fn a_finding_names_file_rule_and_fix() {
        let finding = Finding {
            rule: "link",
            at: "a/README.md:2".to_owned(),
            problem: "`b.md` leads nowhere".to_owned(),
            fix: "correct the path".to_owned(),
        };
        assert_eq!(
            finding.to_string(),
            "a/README.md:2: [link] `b.md` leads nowhere\n    fix: correct the path"
        );
    }
}
