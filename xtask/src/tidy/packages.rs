//! Rules for packages: required manifest fields, and external packages that must be in use.

use crate::workspace::Kind;

use super::{Finding, Tree};

/// External packages that we have promised to use: a published crate must declare each of them and use it in its code.
const REQUIRED: &[&str] = &[
    "crossbeam-channel",
    "dashmap",
    "serde",
    "anyhow",
    "criterion",
];

/// Our crate whose name belongs to somebody else in the public registry. Packaging turns a path with a version into a
/// dependency on that registry. Without a version, cargo refuses to package.
const PATH_ONLY: &str = "orchestrator";

/// Rule: every crate has a README, a description, a licence and the workspace's lints, and asks for no version of [`PATH_ONLY`].
pub(super) fn manifests(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in tree.metadata.members() {
        let manifest = member.manifest();
        let mut missing = |what: &str, fix: &str| {
            findings.push(Finding {
                rule: "manifest",
                at: manifest.clone(),
                problem: format!("`{}` has no {what}", member.name),
                fix: fix.to_owned(),
            });
        };
        if member.description.as_deref().unwrap_or_default().is_empty() {
            missing(
                "description",
                "describe the crate in one line: `description = \"...\"`",
            );
        }
        if member.license.as_deref().unwrap_or_default().is_empty() {
            missing("license", "add `license.workspace = true`");
        }
        if member.readme.as_deref() != Some("README.md") {
            missing("readme field", "add `readme = \"README.md\"`");
        }
        if !tree.paths.contains(&format!("{}/README.md", member.dir())) {
            missing(
                "README.md",
                "write one: what the crate is, an example, and what it is not",
            );
        }
        let text = tree.text(&manifest).unwrap_or_default();
        if !text.contains("[lints]\nworkspace = true") {
            missing("lints", "add `[lints]` with `workspace = true`");
        }
        let mut needs = member.dependencies.iter();
        if needs.any(|needed| needed.name == PATH_ONLY && needed.req != "*") {
            findings.push(Finding {
                rule: "manifest",
                at: manifest,
                problem: format!("its package would use the public crate `{PATH_ONLY}`"),
                fix: "give the dependency a path and no version".to_owned(),
            });
        }
    }
    findings
}

/// Rule: each of the [`REQUIRED`] packages is in use.
pub(super) fn required(tree: &Tree) -> Vec<Finding> {
    REQUIRED
        .iter()
        .filter(|name| !is_used(tree, name))
        .map(|name| Finding {
            rule: "required-packages",
            at: "Cargo.toml".to_owned(),
            problem: format!("no published crate declares `{name}` and uses it"),
            fix: "use it where it helps, or change the list".to_owned(),
        })
        .collect()
}

/// Whether a crate other than `xtask` declares the package `name` and uses it in its code.
fn is_used(tree: &Tree, name: &str) -> bool {
    let path = format!("{}::", name.replace('-', "_"));
    tree.metadata
        .members()
        .filter(|member| member.name != "xtask")
        .filter(|member| {
            let mut declared = member.dependencies.iter();
            declared.any(|dependency| dependency.name == name && dependency.kind != Kind::Build)
        })
        .any(|member| {
            let mut lines = tree.sources_of(member).flat_map(|(_, text)| text.lines());
            lines.any(|line| !line.trim_start().starts_with("//") && line.contains(&path))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST: &str = "[package]\n\n[lints]\nworkspace = true\n";

    fn complete() -> Tree {
        let mut tree = Tree::default()
            .with("a/Cargo.toml", MANIFEST)
            .with("a/README.md", "# a\n");
        tree.metadata.add_member("a", &[]);
        tree
    }

    fn problems(tree: &Tree) -> Vec<String> {
        manifests(tree).into_iter().map(|f| f.problem).collect()
    }

    #[test]
    fn a_complete_crate_is_accepted() {
        assert!(manifests(&complete()).is_empty());
    }

    #[test]
    fn a_missing_field_is_found() {
        let mut tree = complete();
        let package = &mut tree.metadata.packages[0];
        package.description = None;
        package.license = Some(String::new());
        package.readme = None;
        assert_eq!(
            problems(&tree),
            [
                "`a` has no description",
                "`a` has no license",
                "`a` has no readme field"
            ]
        );
    }

    #[test]
    fn a_version_that_a_foreign_crate_could_match_is_found() {
        for (requirement, findings) in [("*", 0), ("^0.2.0", 1)] {
            let mut tree = Tree::default()
                .with("a/Cargo.toml", MANIFEST)
                .with("a/README.md", "# a\n");
            tree.metadata.add_member("a", &[(PATH_ONLY, Kind::Normal)]);
            let package = tree.metadata.packages.iter_mut().find(|p| p.name == "a");
            package.unwrap().dependencies[0].req = requirement.into();
            assert_eq!(problems(&tree).len(), findings);
        }
    }

    #[test]
    fn a_missing_readme_is_found() {
        let mut tree = complete();
        tree.paths.remove("a/README.md");
        assert_eq!(problems(&tree), ["`a` has no README.md"]);
    }

    #[test]
    fn a_crate_with_lints_of_its_own_is_found() {
        let tree = complete().with("a/Cargo.toml", "[package]\n");
        assert_eq!(problems(&tree), ["`a` has no lints"]);
    }

    #[test]
    fn a_required_package_must_be_declared_and_used() {
        let mut tree = Tree::default();
        tree.metadata
            .add_member("queue", &[("dashmap", Kind::Normal)]);
        assert!(!is_used(&tree, "dashmap"), "declared, never named");

        let tree = tree.with("queue/src/lib.rs", "// dashmap::DashMap would do\n");
        assert!(!is_used(&tree, "dashmap"), "only mentioned in a comment");

        let tree = tree.with("other/src/lib.rs", "use dashmap::DashMap;\n");
        assert!(!is_used(&tree, "dashmap"), "used by a different crate");

        let tree = tree.with("queue/src/map.rs", "use dashmap::DashMap;\n");
        assert!(is_used(&tree, "dashmap"));
        assert!(
            required(&tree)
                .iter()
                .all(|f| !f.problem.contains("dashmap"))
        );
        assert!(
            required(&tree)
                .iter()
                .any(|f| f.problem.contains("criterion"))
        );
    }

    #[test]
    fn use_in_xtask_does_not_count() {
        let mut tree = Tree::default().with("xtask/src/main.rs", "use anyhow::Result;\n");
        tree.metadata
            .add_member("xtask", &[("anyhow", Kind::Normal)]);
        assert!(!is_used(&tree, "anyhow"));
    }
}
