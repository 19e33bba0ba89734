//! Rules against tests that never run, or never get a new seed.

use super::{Finding, Tree};
use crate::seeded;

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
}
