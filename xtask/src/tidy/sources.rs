//! The rules for the comments of Rust files.

use super::{Finding, Tree};

/// `rustfmt` does not wrap comments.
const COMMENT_COLUMNS_MAX: usize = 140;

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

/// Rule: no comment is wider than [`COMMENT_COLUMNS_MAX`]. Rows of tables are exempt, because they cannot be wrapped.
pub(super) fn width(tree: &Tree) -> Vec<Finding> {
    let is_too_wide = |line: &str| {
        let comment = line.trim_start().strip_prefix("//");
        let text = comment.map(|text| text.trim_start_matches(['/', '!', ' ']));
        text.is_some_and(|text| !text.starts_with('|'))
            && line.chars().count() > COMMENT_COLUMNS_MAX
    };
    let mut findings = Vec::new();
    for (path, text) in tree.sources() {
        let wide = text.lines().zip(1..).filter(|(line, _)| is_too_wide(line));
        findings.extend(wide.map(|(_, number)| Finding {
            rule: "width",
            at: format!("{path}:{number}"),
            problem: format!("the comment is wider than {COMMENT_COLUMNS_MAX} columns"),
            fix: "wrap it".to_owned(),
        }));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wide_comment_is_found() {
        let words = "ä".repeat(COMMENT_COLUMNS_MAX - 4);
        let text = format!("//! {words}\n  // {words}\n/// | {words} |\nlet a = \"{words}\";\n");
        let tree = Tree::default().with("a/src/lib.rs", &text);
        let found: Vec<_> = width(&tree).into_iter().map(|f| f.at).collect();
        assert_eq!(found, ["a/src/lib.rs:2"]);
    }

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
