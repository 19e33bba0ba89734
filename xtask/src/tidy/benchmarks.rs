//! Each layer is measured on its own, with criterion.

use crate::bench::CRITERION;

use super::{Finding, Tree};

/// The main crates of the five layers, and the server.
const LAYERS: [&str; 6] = [
    "watch-queue",
    "proposer",
    "store-core",
    "store-objects",
    "control-core",
    "controlapi",
];

/// Rule: the main crate of each layer has a criterion benchmark, and each benchmark in [`CRITERION`] exists.
pub(super) fn layers(tree: &Tree) -> Vec<Finding> {
    check(tree, CRITERION)
}

fn check(tree: &Tree, declared: &[(&str, &str)]) -> Vec<Finding> {
    let finding = |problem: String, fix: &str| Finding {
        rule: "benchmarks",
        at: "xtask/src/bench.rs".to_owned(),
        problem,
        fix: fix.to_owned(),
    };
    let unmeasured = LAYERS
        .iter()
        .filter(|layer| !declared.iter().any(|(package, _)| package == *layer))
        .map(|layer| {
            let problem = format!("the layer `{layer}` has no criterion benchmark");
            finding(problem, "write one, and list it in `CRITERION`")
        });
    let missing = declared
        .iter()
        .filter(|(package, bench)| !exists(tree, package, bench))
        .map(|(package, bench)| {
            let problem = format!("`{package}` has no criterion benchmark `{bench}`");
            let fix = "give the crate this `[[bench]]` and the dev-dependency `criterion`, or correct `CRITERION`";
            finding(problem, fix)
        });
    unmeasured.chain(missing).collect()
}

fn exists(tree: &Tree, package: &str, bench: &str) -> bool {
    tree.metadata.members().any(|member| {
        let mut needs = member.dependencies.iter();
        member.name == package
            && member
                .targets_of("bench")
                .any(|target| target.name == bench)
            && needs.any(|needed| needed.name == "criterion")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::{Kind, Target};

    fn measured() -> Tree {
        let mut tree = Tree::default();
        for layer in LAYERS {
            let member = tree.metadata.add_member(layer, &[("criterion", Kind::Dev)]);
            member.targets.push(Target::new("bench", "cost"));
        }
        tree
    }

    fn problems(tree: &Tree, layers: &[&str]) -> Vec<String> {
        let declared: Vec<_> = layers.iter().map(|layer| (*layer, "cost")).collect();
        let findings = check(tree, &declared).into_iter();
        findings.map(|finding| finding.problem).collect()
    }

    #[test]
    fn a_layer_without_a_benchmark_is_found() {
        assert!(problems(&measured(), &LAYERS).is_empty());
        assert_eq!(
            problems(&measured(), &LAYERS[1..]),
            ["the layer `watch-queue` has no criterion benchmark"]
        );
    }

    #[test]
    fn a_benchmark_that_is_deleted_or_has_no_criterion_is_found() {
        let mut tree = measured();
        tree.metadata.packages[0].targets.clear();
        tree.metadata.packages[1].dependencies.clear();
        assert_eq!(
            problems(&tree, &LAYERS),
            [
                "`watch-queue` has no criterion benchmark `cost`",
                "`proposer` has no criterion benchmark `cost`"
            ]
        );
    }
}
