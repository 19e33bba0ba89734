//! The rule for how Rust files begin.

use super::{Finding, Tree};

/// Rule: every file begins with a `//!` comment that says what it is for.
pub(super) fn opening(tree: &Tree) -> Vec<Finding> {
    tree.sources()
        .filter(|(_, text)| !text.starts_with("//!") && !text.starts_with("#![doc"))
        .map(|(path, _)| Finding {
            rule: "opening",
            at: path.to_owned(),
            problem: "does not start with a module comment".to_owned(),
            fix: "start with `//!`: what the file is for, what it does not do, and its invariants"
                .to_owned(),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_opens_with_code_is_found() {
        let tree = Tree::default()
            .with("a/src/lib.rs", "#![doc = include_str!(\"../README.md\")]\n")
            .with("a/src/good.rs", "//! Good.\n")
            .with("a/src/generated/x.rs", "fn x() {}\n")
            .with("a/src/late.rs", "use std::fmt;\n//! Late.\n")
            .with("a/src/empty.rs", "");
        let found: Vec<_> = opening(&tree).into_iter().map(|f| f.at).collect();
        assert_eq!(found, ["a/src/empty.rs", "a/src/late.rs"]);
    }
}
