//! Rule for the root of the repository: only the expected files and directories.

use super::{Finding, Tree};

/// Files and directories allowed in the root, besides those whose names start with a dot.
const ALLOWED: &[&str] = &[
    "CHANGELOG.md",
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "README.md",
    "clippy.toml",
    "controlapi",
    "deny.toml",
    "docs",
    "proposer",
    "rust-toolchain.toml",
    "rustfmt.toml",
    "store-core",
    "store-objects",
    "watch-queue",
    "xtask",
];

/// Those that may be missing.
const OPTIONAL: &[&str] = &["clippy.toml", "rust-toolchain.toml", "rustfmt.toml"];

/// Rule: the root contains exactly the expected entries.
pub(super) fn entries(tree: &Tree) -> Vec<Finding> {
    let finding = |at: &str, problem: &str, fix: &str| Finding {
        rule: "top-level",
        at: at.to_owned(),
        problem: problem.to_owned(),
        fix: fix.to_owned(),
    };
    let strangers = tree
        .paths
        .iter()
        .filter(|path| !path.contains('/') && !path.starts_with('.'))
        .filter(|path| !ALLOWED.contains(&path.as_str()))
        .map(|path| {
            finding(
                path,
                "does not belong in the root",
                "move it into the crate that needs it; put a new crate inside an existing one",
            )
        });
    let missing = ALLOWED
        .iter()
        .filter(|name| !OPTIONAL.contains(name) && !tree.paths.contains(**name))
        .map(|name| finding(name, "is missing", "create it; every checkout needs one"));
    strangers.chain(missing).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unexpected_and_missing_entries_are_found() {
        let mut tree = ALLOWED
            .iter()
            .fold(Tree::default(), |tree, name| tree.with(name, ""))
            .with(".ci/run", "")
            .with("xtask/notes.txt", "");
        assert!(entries(&tree).is_empty());
        for name in OPTIONAL {
            tree.paths.remove(*name);
        }
        assert!(entries(&tree).is_empty());

        tree.paths.remove("README.md");
        let tree = tree.with("notes.txt", "");
        let found: Vec<_> = entries(&tree).into_iter().map(|f| f.at).collect();
        assert_eq!(found, ["notes.txt", "README.md"]);
    }
}
