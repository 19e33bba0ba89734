//! Rules for the Rust in the book, and for the programs that newcomers read first.

use super::{Finding, Tree};
use crate::markdown;

/// Pages that show parts of an example, in blocks that documentation tests ignore, and the files or directories of those examples.
const EXCERPTS: &[(&str, &str)] = &[
    ("docs/library/tutorial.md", JOBS),
    ("docs/library/testing.md", JOBS),
    ("docs/library/reconcilers.md", OPERATOR),
    (
        "docs/library/agents.md",
        "store-core/statehouse/examples/fleet",
    ),
    (
        "docs/library/from-sql.md",
        "store-core/system-tests/tests/postgres/archive.rs",
    ),
];
/// The file that makes documentation tests of the other blocks.
pub(super) const DOCTESTS: &str = "store-core/book/src/lib.rs";
const JOBS: &str = "store-core/statehouse/examples/jobs";
const JOB_QUEUE: &str = "store-core/statehouse/examples/job_queue/";
const OPERATOR: &str = "store-core/service/examples/operator/operator.rs";

/// Programs that promise to be short: the file or directory, and the maximum number of lines that are no blanks, comments or tests.
const SHORT: &[(&str, usize)] = &[
    ("store-core/examples/own_tables.rs", 45),
    ("store-core/statehouse/examples/three_members/main.rs", 220),
    ("store-core/examples/own_control_plane.rs", 100),
    (JOB_QUEUE, 350),
    (OPERATOR, 170),
];

/// Rule: all Rust in the book is compiled, and short programs stay short.
pub(super) fn programs(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut found = |at: &str, problem: String, fix: &str| {
        findings.push(Finding {
            rule: "program",
            at: at.to_owned(),
            problem,
            fix: fix.to_owned(),
        });
    };
    let doctests = tree.text(DOCTESTS).unwrap_or_default();
    for (page, text) in tree.files(".md").filter(|it| it.0.starts_with("docs/")) {
        if markdown::doctests(text).next().is_some() && !doctests.contains(page) {
            let problem = format!("{DOCTESTS} does not test the Rust of this page");
            found(page, problem, "include the page there");
        }
        let examples = EXCERPTS.iter().filter(|(listed, _)| *listed == page);
        let tested: String = examples.map(|(_, path)| sources(tree, path)).collect();
        for block in text.split("```rust,ignore\n").skip(1) {
            let excerpt = block.split_once("```").map_or(block, |(code, _)| code);
            if !tested.contains(excerpt) {
                let first = excerpt.lines().next().unwrap_or_default();
                let problem = format!("the code that begins with `{first}` is in no example");
                found(page, problem, "copy it from the one that `EXCERPTS` names");
            }
        }
    }
    for (path, max) in SHORT {
        let code = sources(tree, path)
            .lines()
            .take_while(|line| !line.starts_with("mod tests {"))
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with("//"))
            .count();
        if code > *max {
            let problem = format!("{code} lines of code, but at most {max} are allowed");
            found(path, problem, "shorten it: it shows how little is needed");
        }
    }
    findings
}

/// Returns the text of a Rust file, or of all Rust files in a directory.
fn sources(tree: &Tree, path: &str) -> String {
    let files = tree.files(".rs").filter(|(file, _)| file.starts_with(path));
    files.map(|(_, text)| text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(findings: &[Finding]) -> Vec<&str> {
        findings.iter().map(|finding| &*finding.at).collect()
    }

    #[test]
    fn rust_that_nothing_compiles_is_found() {
        let (page, example) = EXCERPTS[0];
        let excerpt = "# X\n```rust,ignore\na();\n```\n";
        let doctest = "# X\n```rust\na();\n```\n";
        let tree = Tree::default()
            .with(&format!("{example}/main.rs"), "a();\n")
            .with(page, excerpt)
            .with("docs/tested.md", doctest)
            .with(DOCTESTS, "docs/tested.md");
        assert_eq!(at(&programs(&tree)), [""; 0]);

        let tree = tree
            .with(page, &excerpt.replace("a()", "b()"))
            .with("docs/unlisted.md", excerpt)
            .with("docs/untested.md", doctest);
        let expected = [page, "docs/unlisted.md", "docs/untested.md"];
        assert_eq!(at(&programs(&tree)), expected);
    }

    #[test]
    fn a_program_that_is_too_long_is_found() {
        let (path, max) = SHORT[0];
        let code =
            |lines| Tree::default().with(path, &format!("//! X.\n\n{}", "f();\n".repeat(lines)));
        assert!(programs(&code(max)).is_empty());
        assert_eq!(at(&programs(&code(max + 1))), [path]);
    }
}
