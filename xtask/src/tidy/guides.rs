//! Rules for the guides of `store-core`, and for the programs that newcomers read first.

use super::{Finding, Tree};

/// Guides that show parts of an example, in blocks that documentation tests ignore, and the files or directories of those examples.
const EXCERPTS: &[(&str, &str)] = &[
    ("proposer/raft/guides/job_queue.md", JOB_QUEUE),
    (
        "proposer/raft/guides/three_members.md",
        "store-core/statehouse/examples/three_members/main.rs",
    ),
    ("controlapi/guides/embedded.md", EMBEDDED),
    ("store-core/service/guides/operator.md", OPERATOR),
    (
        "store-core/statehouse/README.md",
        "store-core/statehouse/examples/jobs",
    ),
    (
        "store-core/statehouse/guides/agents.md",
        "store-core/statehouse/examples/fleet",
    ),
    (
        "store-core/guides/from_sql.md",
        "store-core/system-tests/tests/postgres/archive.rs",
    ),
];
const EMBEDDED: &str = "controlapi/examples/embedded/";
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

/// Rule: the guide shows the program that is tested, and short programs stay short.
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
    for (guide, dir) in EXCERPTS {
        let (text, tested) = (tree.text(guide).unwrap_or_default(), sources(tree, dir));
        for block in text.split("```rust,ignore\n").skip(1) {
            let excerpt = block.split_once("```").map_or(block, |(code, _)| code);
            if !tested.contains(excerpt) {
                let first = excerpt.lines().next().unwrap_or_default();
                let problem = format!("the code that begins with `{first}` is not in {dir}");
                found(guide, problem, "copy it from there");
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
    fn an_excerpt_that_differs_and_a_directory_that_is_too_long_are_found() {
        let (guide, dir) = EXCERPTS[0];
        let tree = |lines: usize, shown: &str| {
            Tree::default()
                .with(
                    guide,
                    &format!("```rust,ignore\na();\n```\n```rust,ignore\n{shown}```\n"),
                )
                .with(&format!("{dir}a.rs"), &"a();\n".repeat(lines))
                .with(&format!("{dir}b.rs"), "b();\n")
        };
        assert_eq!(at(&programs(&tree(349, "b();\n"))), [""; 0]);
        assert_eq!(at(&programs(&tree(350, "c();\n"))), [guide, dir]);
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
