//! Rules for imports between sibling modules, at every level of every crate.
//!
//! A module includes its descendants. Every path that begins with `crate::` or `super::` counts as an import, except in tests
//! and re-exports. The rules do not follow a re-exported name to the module that defines it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Finding, Tree};

/// Siblings that are one concept and may import each other: their directory, and their names.
const ONE_CONCEPT: &[(&str, &[&str])] = &[
    // A group caches its encoded form.
    ("proposer/raft/src/base", &["codec", "types"]),
    // The sender of a state is a part of the client, but stands beside its receiver.
    (
        "proposer/raft/src/member/protocol",
        &["client", "state_transfer"],
    ),
    // One allocator. Separate modules limit the code that each `unsafe` block relies on.
    (
        "store-core/btree/src/memory",
        &["slots", "table_version", "versions"],
    ),
    // The traits and types of a schema occur in each other's signatures.
    (
        "store-core/src/schema",
        &["dyn_object", "event", "kind", "kind_def", "tables"],
    ),
    // Two public modules whose rules guard the two ends of one reference.
    ("store-objects/src/objects", &["extension", "resource"]),
    // Commands run in the workspace, and a command describes the workspace.
    ("xtask/src", &["command_line", "workspace"]),
];

/// Directories whose modules form layers, with those layers from the top down.
const LAYERS: &[(&str, &str)] = &[
    ("proposer/journal/src", "raft_log > journal > disk"),
    (
        "proposer/postgres/src",
        "database > log > instance > driver > control > setup > history > checkpoint > shared > state > mailbox > tables > connection",
    ),
    (
        "proposer/raft/src",
        "testing > raft > member > storage > shared > transport > base",
    ),
    (
        "store-core/btree/src",
        "access > btree > memory > sync > page_reads > key",
    ),
    (
        "store-core/src",
        "store > commit > saved > watch > view > schema > engine > wait > object",
    ),
];

/// Pairs of a module and a sibling that it imports.
type Imports<'t> = BTreeSet<(&'t str, &'t str)>;

/// Rule: sibling modules do not import each other in a cycle.
pub(super) fn cycles(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (dir, mut imports) in imports(tree) {
        // An import is in no cycle unless one import leads to it and another continues it.
        for _ in 0..imports.len() {
            let (importing, imported): (BTreeSet<_>, BTreeSet<_>) = imports.iter().copied().unzip();
            imports.retain(|(from, to)| imported.contains(from) && importing.contains(to));
        }
        let cycle: Vec<_> = imports
            .iter()
            .map(|(from, to)| format!("{from} -> {to}"))
            .collect();
        if !cycle.is_empty() {
            findings.push(Finding {
                rule: "cycles",
                at: dir,
                problem: format!("imports form a cycle: {}", cycle.join(", ")),
                fix: "move the shared items to the lower module, or merge the modules".to_owned(),
            });
        }
    }
    findings
}

/// Rule: each of the [`LAYERS`] imports only those below it.
pub(super) fn direction(tree: &Tree) -> Vec<Finding> {
    let mut imports = imports(tree);
    let mut findings = Vec::new();
    for &(dir, order) in LAYERS {
        let rank = |name| order.split(" > ").position(|layer| layer == name);
        for (from, to) in imports.remove(dir).unwrap_or_default() {
            if rank(to).is_some() && rank(to) < rank(from) {
                findings.push(Finding {
                    rule: "direction",
                    at: format!("{dir}/{from}"),
                    problem: format!("`{from}` imports `{to}`"),
                    fix: format!("move the item down; the order is {order}"),
                });
            }
        }
    }
    findings
}

/// Returns the imports between the modules of each directory.
fn imports(tree: &Tree) -> BTreeMap<String, Imports<'_>> {
    let mut imports = BTreeMap::<_, Imports<'_>>::new();
    for (file, text) in tree.sources() {
        let name = file.trim_end_matches(".rs").trim_end_matches("/mod");
        let module: Vec<_> = name.split('/').collect();
        let Some(root) = module.iter().position(|name| *name == "src") else {
            continue;
        };
        if module.iter().any(|name| name.ends_with("tests")) {
            continue;
        }
        for path in paths(text) {
            let mut target = module.clone();
            for name in path {
                match name {
                    "crate" => target.truncate(root + 1),
                    "super" => _ = target.pop(),
                    _ => target.push(name),
                }
            }
            if let Some(level) = module.iter().zip(&target).position(|(a, b)| a != b) {
                let dir = module[..level].join("/");
                let (from, to) = (concept(&dir, module[level]), concept(&dir, target[level]));
                if from != to {
                    imports.entry(dir).or_default().insert((from, to));
                }
            }
        }
    }
    imports
}

/// Returns the name that stands for a module and all that are [`ONE_CONCEPT`] with it.
fn concept<'t>(dir: &str, module: &'t str) -> &'t str {
    ONE_CONCEPT
        .iter()
        .find(|(at, names)| *at == dir && names.contains(&module))
        .map_or(module, |(_, names)| names[0])
}

/// Returns the paths that begin with `crate` or `super`, with groups expanded.
fn paths(text: &str) -> Vec<Vec<&str>> {
    let ends_name = |letter: char| !letter.is_alphanumeric() && letter != '_';
    let mut paths = Vec::new();
    let mut path = Vec::new();
    // The prefixes of the open groups.
    let mut groups = Vec::new();
    for piece in code(text).flat_map(|line| line.split_inclusive(ends_name)) {
        let name = piece.trim_end_matches(ends_name);
        if path.is_empty() && !matches!(piece, "crate:" | "super:") {
            continue;
        }
        if !name.is_empty() {
            path.push(name);
        }
        if piece == "{" {
            groups.push(path.clone());
        } else if !piece.ends_with(':') {
            if piece.ends_with('}') {
                groups.pop();
            }
            paths.push(path);
            path = groups.last().cloned().unwrap_or_default();
        }
    }
    paths
}

/// Returns the lines without comments, test code, and the starts of re-exports. Relies on the layout of `rustfmt`.
fn code(text: &str) -> impl Iterator<Item = &str> {
    let mut test_indent = None;
    text.split_inclusive('\n').filter(move |line| {
        let indent = Some(line.len() - line.trim_start().len());
        let line = line.trim();
        if line.starts_with("#[cfg(test") || line.starts_with("#[cfg(all(test") {
            test_indent = test_indent.or(indent);
        }
        let is_test = test_indent.is_some();
        if test_indent == indent && line.ends_with([';', '}', ',']) {
            test_indent = None;
        }
        !(is_test || line.starts_with("//") || line.starts_with("pub") && line.contains(" use "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cycle_is_found() {
        let tree = Tree::default()
            .with("x/src/m/top.rs", "use super::a::A;\n")
            .with(
                "x/src/m/a.rs",
                "use crate::m::{\n    key::{K, L},\n    b,\n};\n",
            )
            .with("x/src/m/b/inner.rs", "use super::super::c::{C, D};\n")
            .with(
                "x/src/m/c.rs",
                "#[cfg(test)]\nmod tests;\ntype C = super::a::A;\n",
            )
            .with(
                "x/src/m/key.rs",
                "pub use super::a::A;\n#[cfg(test)]\nuse super::b;\n",
            )
            .with("x/src/m/key/tests.rs", "use crate::m::top::Top;\n");
        let found: Vec<_> = cycles(&tree).into_iter().map(|f| f.problem).collect();
        assert_eq!(found, ["imports form a cycle: a -> b, b -> c, c -> a"]);
    }

    #[test]
    fn an_import_of_a_higher_layer_is_found() {
        let tree = Tree::default()
            .with(
                "proposer/journal/src/disk/log.rs",
                "use crate::journal::Journal;
",
            )
            .with(
                "store-core/src/view/mod.rs",
                "use crate::{engine::Table, store::Store};
",
            );
        let found: Vec<_> = direction(&tree).into_iter().map(|f| f.problem).collect();
        assert_eq!(
            found,
            ["`disk` imports `journal`", "`view` imports `store`"]
        );
    }

    #[test]
    fn every_layer_exists() {
        for (dir, order) in LAYERS {
            for layer in order.split(" > ") {
                let path = crate::workspace::root().join(dir).join(layer);
                let exists = path.is_dir() || path.with_extension("rs").is_file();
                assert!(exists, "{} is no module", path.display());
            }
        }
    }
}
