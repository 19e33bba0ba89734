//! Rules against tests that never run, or never get a new seed.

use super::guides::DOCTESTS;
use super::{Finding, Tree};
use crate::{markdown, seeded};

/// Rule: a library with `test = false` has no unit tests.
pub(super) fn unit_tests(tree: &Tree) -> Vec<Finding> {
    let is_test = |line: &str| {
        ["#[test]", "#[tokio::test"]
            .iter()
            .any(|it| line.trim_start().starts_with(it))
    };
    let mut findings = Vec::new();
    for package in tree.metadata.members() {
        let src = format!("{}/src/", package.dir());
        let mut targets = package.targets.iter();
        if targets.any(|it| it.test && it.source().starts_with(&src)) {
            continue;
        }
        let sources = tree.sources_of(package);
        let tested =
            sources.filter(|(path, text)| path.starts_with(&src) && text.lines().any(is_test));
        findings.extend(tested.map(|(path, _)| Finding {
            rule: "unrun",
            at: path.to_owned(),
            problem: format!(
                "its tests never run, because {} has `test = false`",
                package.name
            ),
            fix: "remove that line from the manifest, or move the tests to `tests`".to_owned(),
        }));
    }
    findings
}

/// Rule: the Rust in a crate's README is compiled, by the crate's own documentation tests or by those of the book.
pub(super) fn readme_examples(tree: &Tree) -> Vec<Finding> {
    let book = tree.text(DOCTESTS).unwrap_or_default();
    let mut findings = Vec::new();
    for package in tree.metadata.members() {
        let readme = format!("{}/README.md", package.dir());
        let text = tree.text(&readme).unwrap_or_default();
        let is_tested = package.targets.iter().any(|it| it.doctest) || book.contains(&readme);
        if !is_tested && markdown::doctests(text).next().is_some() {
            findings.push(Finding {
                rule: "unrun",
                at: readme,
                problem: format!(
                    "its Rust is never compiled, because {} has `doctest = false`",
                    package.name
                ),
                fix: format!(
                    "remove that line from the manifest, or include the page in {DOCTESTS}"
                ),
            });
        }
    }
    findings
}

/// Rule: the gate repeats each integration test that reads a seed.
pub(super) fn seeded_tests(tree: &Tree) -> Vec<Finding> {
    let is_left_out = |path: &str| {
        let (package, test) = path.split_once("/tests/")?;
        let mut names = test.split(['/', '.']);
        let (program, module) = (names.next()?, names.next()?);
        Some(
            !(package.contains("/src")
                || seeded::PROGRAMS.contains(&program)
                || seeded::MODULES.contains(&(program, module))),
        )
    };
    let reads_seed = |text: &str| {
        ["proptest", "for_each_seed", "SIMULATION_SEED"]
            .iter()
            .any(|it| text.contains(it))
    };
    let missing = tree
        .sources()
        .filter(|(path, text)| is_left_out(path) == Some(true) && reads_seed(text));
    let findings = missing.map(|(path, _)| Finding {
        rule: "unrun",
        at: path.to_owned(),
        problem: "it reads a seed, but the gate does not repeat it".to_owned(),
        fix: "list it in xtask/src/seeded.rs".to_owned(),
    });
    findings.collect()
}

/// Rule: each module of simulations has a row in the gate.
pub(super) fn simulations(tree: &Tree) -> Vec<Finding> {
    let is_simulation = |line: &str| {
        let mut words = line
            .split_whitespace()
            .skip_while(|it| it.starts_with("pub"));
        let name = words.next().filter(|it| *it == "mod").and(words.next());
        name.is_some_and(|it| it.trim_end_matches(';').ends_with("simulation"))
    };
    let has_row = |path: &str| seeded::SIMULATED.iter().any(|it| path.starts_with(it));
    let missing = tree
        .sources()
        .filter(|(path, text)| !has_row(path) && text.lines().any(is_simulation));
    let findings = missing.map(|(path, _)| Finding {
        rule: "unrun",
        at: path.to_owned(),
        problem: "the gate skips its module of simulations".to_owned(),
        fix: "give it a row in xtask/src/verify/checks.rs, and list it in xtask/src/seeded.rs"
            .to_owned(),
    });
    findings.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::Target;

    #[test]
    fn a_unit_test_needs_a_target_that_runs_it() {
        for (test, findings) in [(true, 0), (false, 1)] {
            let mut tree = Tree::default().with("a/src/b.rs", "    #[test]\n");
            let library = Target {
                test,
                ..Target::new("lib", "a/src/lib.rs")
            };
            tree.metadata.add_member("a", &[]).targets.push(library);
            assert_eq!(unit_tests(&tree).len(), findings);
        }
    }

    #[test]
    fn a_seeded_test_must_be_listed() {
        let findings = |path| seeded_tests(&Tree::default().with(path, "for_each_seed(")).len();
        let paths = [
            "a/tests/feed.rs",
            "a/tests/server/kill.rs",
            "a/tests/server/other.rs",
        ];
        assert_eq!(paths.map(findings), [0, 0, 1]);
    }

    #[test]
    fn a_simulation_needs_a_row() {
        for (path, text, findings) in [
            ("proposer/raft/src/lib.rs", "mod simulation;", 0),
            ("proposer/src/lib.rs", "mod simulation;", 1),
            ("a/tests/feed.rs", "pub(crate) mod disk_simulation {", 1),
            ("a/tests/feed.rs", "mod simulated; // No simulation", 0),
        ] {
            let tree = Tree::default().with(path, text);
            assert_eq!(simulations(&tree).len(), findings, "{path}: {text}");
        }
    }
}
