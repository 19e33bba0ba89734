//! Layers: which crate may use which others.
//!
//! The tables below define the design. The rules compare them with the output of `cargo metadata`. `xtask` is not in a
//! layer: it may use any external package, but no member, and no member may use it.
//!
//! The client contains no store: `controlapi-rpc` and `statectl` use `store-objects` without its tables, and `proposer` only for backup files.

use crate::workspace::{Dependency, Kind, Package, Target};

use super::{Finding, Tree};

/// All members of the workspace, bottom up, each with the members that it may use.
const LAYERS: &[(&str, &[&str])] = &[
    ("proposer-testing", &[]),
    ("proposer", &[]),
    ("proposer-journal", &["proposer"]),
    ("watch-queue", &[]),
    ("store-derive", &[]),
    ("store-btree", &[]),
    (
        "store-core",
        &["proposer", "watch-queue", "store-btree", "store-derive"],
    ),
    ("proposer-postgres", &["proposer"]),
    ("proposer-raft", &["proposer", "proposer-journal"]),
    ("store-service", &["proposer", "store-core"]),
    ("store-client", &["store-core", "store-service"]),
    (
        "store-inspect",
        &["proposer", "store-core", "store-service"],
    ),
    (
        "store-cli",
        &[
            "proposer",
            "proposer-journal",
            "proposer-postgres",
            "proposer-raft",
            "store-core",
        ],
    ),
    (
        "statehouse",
        &[
            "store-cli",
            "store-client",
            "proposer",
            "proposer-journal",
            "proposer-postgres",
            "proposer-raft",
            "store-derive",
            "store-core",
            "store-service",
            "store-inspect",
        ],
    ),
    ("store-objects", &["proposer", "watch-queue", "store-core"]),
    ("store-book", &[]),
    ("store-misuse", &[]),
    ("store-system-tests", &[]),
    ("controlapi-rpc", &["store-objects"]),
    ("store-specs", &["store-core", "store-objects"]),
    (
        "orchestrator",
        &["proposer", "store-core", "store-objects", "store-specs"],
    ),
    ("controlapi-rules", &["store-objects"]),
    (
        "controlapi-authority",
        &["store-objects", "controlapi-rules"],
    ),
    (
        "controlapi",
        &[
            "proposer",
            "store-core",
            "store-objects",
            "store-specs",
            "controlapi-rules",
            "controlapi-authority",
        ],
    ),
    (
        "controlapi-demo",
        &[
            "proposer",
            "store-core",
            "store-objects",
            "orchestrator",
            "controlapi",
        ],
    ),
    ("controlapi-import", &["store-core", "store-objects"]),
    (
        "controlapi-docker",
        &[
            "store-objects",
            "controlapi-rpc",
            "controlapi-rules",
            "controlapi-authority",
        ],
    ),
    (
        "stated-manager",
        &[
            "proposer",
            "proposer-journal",
            "proposer-raft",
            "store-core",
            "store-objects",
            "orchestrator",
            "controlapi-rpc",
            "controlapi-rules",
            "controlapi-authority",
            "controlapi",
        ],
    ),
    (
        "stated-grpc",
        &[
            "proposer",
            "store-core",
            "store-service",
            "store-objects",
            "orchestrator",
            "controlapi-rpc",
            "controlapi-rules",
            "controlapi-authority",
            "controlapi",
            "controlapi-docker",
            "stated-manager",
        ],
    ),
    (
        "stated-net",
        &[
            "proposer",
            "proposer-raft",
            "store-core",
            "store-inspect",
            "store-objects",
            "controlapi-rpc",
            "controlapi-authority",
            "controlapi",
            "controlapi-docker",
            "stated-manager",
            "stated-grpc",
        ],
    ),
    ("statectl", &["proposer", "store-objects", "controlapi-rpc"]),
    (
        "stated",
        &[
            "statectl",
            "stated-manager",
            "stated-grpc",
            "stated-net",
            "proposer",
            "proposer-journal",
            "proposer-raft",
            "store-service",
            "store-cli",
            "store-inspect",
            "watch-queue",
            "store-core",
            "store-objects",
            "controlapi-rpc",
            "orchestrator",
            "controlapi-rules",
            "controlapi-authority",
            "controlapi",
            "controlapi-docker",
            "controlapi-import",
        ],
    ),
    (
        "stated-testing",
        &[
            "proposer-testing",
            "store-objects",
            "controlapi-rpc",
            "stated",
        ],
    ),
    (OUTSIDE, &[]),
];

/// Members that a member may also use in its tests.
const IN_TESTS: &[(&str, &[&str])] = &[
    ("proposer", &["proposer-testing"]),
    ("proposer-journal", &["proposer-testing"]),
    ("store-core", &["proposer-journal", "proposer-testing"]),
    ("store-objects", &["proposer-journal"]),
    ("orchestrator", &["proposer-journal"]),
    (
        "proposer-raft",
        &["proposer-testing", "store-core", "store-service"],
    ),
    ("proposer-postgres", &["proposer-testing"]),
    (
        "store-system-tests",
        &[
            "proposer",
            "proposer-journal",
            "proposer-postgres",
            "proposer-raft",
            "proposer-testing",
            "stated-testing",
            "statehouse",
            "store-core",
            "store-inspect",
            "store-service",
        ],
    ),
    ("store-service", &["proposer-journal", "statehouse"]),
    (
        "store-book",
        &[
            "proposer",
            "proposer-testing",
            "statehouse",
            "store-core",
            "store-objects",
        ],
    ),
    ("store-misuse", &["store-core", "store-objects"]),
    ("controlapi", &["orchestrator", "proposer-journal"]),
    ("controlapi-import", &["proposer"]),
    ("store-cli", &["proposer-testing", "store-service"]),
    (
        "store-client",
        &["proposer", "proposer-testing", "statehouse"],
    ),
    ("statehouse", &["proposer-testing"]),
    ("stated", &["stated-testing"]),
];

/// The feature that would bring the engine into the client.
const WITHOUT_FEATURE: WithoutFeature = WithoutFeature {
    package: "store-objects",
    feature: "store",
    members: &["controlapi-rpc", "statectl"],
};

/// The control API without a server.
const FACADE: &str = "controlapi";

/// The crates of the server, its transport and its clients. `stated` includes `stated-net`.
const SERVER: &[&str] = &[
    "stated",
    "controlapi-docker",
    "controlapi-import",
    "controlapi-rpc",
    "statectl",
];

/// The member that is not in a layer.
const OUTSIDE: &str = "xtask";

/// A feature that some members must not enable, except in their tests.
struct WithoutFeature {
    package: &'static str,
    feature: &'static str,
    members: &'static [&'static str],
}

/// A group of external packages that only some members may use.
struct Restriction {
    /// Name of the package, or the common first part of several names: `tonic` includes `tonic-health`.
    family: &'static str,
    /// Members that may depend on it, by their whole names. `stated*` stands for the server and its parts.
    allowed: &'static [&'static str],
    /// Whether other members may use it in tests and benchmarks.
    in_tests: bool,
    /// Whether other members may depend on it indirectly.
    indirect: bool,
    reason: &'static str,
}

const RESTRICTIONS: &[Restriction] = &[
    Restriction {
        family: "tokio",
        allowed: &[
            // These two only with the feature `grpc` of the first; `cargo xtask ci packages` checks that.
            "controlapi",
            "controlapi-demo",
            "controlapi-docker",
            "controlapi-rpc",
            "stated*",
            "statectl",
            "proposer-postgres",
            "proposer-raft",
            "store-service",
            "store-inspect",
            // Only with their features; `cargo xtask ci packages` checks that.
            "statehouse",
            "store-cli",
            "store-client",
        ],
        in_tests: true,
        indirect: false,
        reason: "only servers, clients and replication need an async runtime",
    },
    Restriction {
        family: "tonic",
        allowed: &[
            // Only its benchmark, which calls etcd; `cargo xtask ci packages` checks that.
            "store-client",
            "controlapi",
            "controlapi-demo",
            "controlapi-rpc",
            "controlapi-docker",
            "stated*",
            "statectl",
        ],
        in_tests: false,
        indirect: false,
        reason: "only server and client speak gRPC",
    },
    Restriction {
        family: "clap",
        allowed: &["stated*", "statectl", "store-cli", "statehouse"],
        // The tests of a log run the subcommands on it.
        in_tests: true,
        indirect: false,
        reason: "only binaries and their subcommands have a command line",
    },
    Restriction {
        family: "prost",
        allowed: &[
            // Only its benchmark, which calls etcd; `cargo xtask ci packages` checks that.
            "store-client",
            "store-objects",
            "store-specs",
            "controlapi-rpc",
            "orchestrator",
            "controlapi-rules",
            "controlapi-authority",
            "controlapi",
            "controlapi-demo",
            "controlapi-docker",
            "controlapi-import",
            "stated*",
            "statectl",
        ],
        in_tests: false,
        indirect: false,
        reason: "the engine must not depend on a wire format",
    },
    Restriction {
        family: "pbjson",
        allowed: &["store-objects"],
        in_tests: false,
        indirect: false,
        reason: "the engine must not depend on a wire format",
    },
    Restriction {
        family: "anyhow",
        allowed: &["stated*"],
        // A test shows that a transaction may return such an error.
        in_tests: true,
        // How an external package handles errors internally does not matter.
        indirect: true,
        reason: "libraries return typed errors that callers can handle",
    },
];

impl Restriction {
    /// Whether `package` belongs to the group.
    fn is(&self, package: &str) -> bool {
        is_in_family(package, self.family)
    }

    /// Whether `member` may depend on the group.
    fn allows(&self, member: &Package) -> bool {
        member.name == OUTSIDE
            || self
                .allowed
                .iter()
                .any(|allowed| match allowed.strip_suffix('*') {
                    Some(family) => is_in_family(&member.name, family),
                    None => member.name == *allowed,
                })
    }
}

fn is_in_family(package: &str, family: &str) -> bool {
    let rest = package.strip_prefix(family);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}

/// Rule: every member is listed in [`LAYERS`].
pub(super) fn members(tree: &Tree) -> Vec<Finding> {
    tree.metadata
        .members()
        .filter(|member| allowed_members(&member.name).is_none())
        .map(|member| Finding {
            rule: "layers",
            at: member.manifest(),
            problem: format!("`{}` is not assigned to a layer", member.name),
            fix:
                "list it in `LAYERS` in xtask/src/tidy/layers.rs, with the members that it may use"
                    .to_owned(),
        })
        .collect()
}

/// Rule: members use only members of lower layers, even in tests.
pub(super) fn edges(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in tree.metadata.members() {
        let Some(allowed) = allowed_members(&member.name) else {
            continue;
        };
        let in_tests = row(IN_TESTS, &member.name).unwrap_or_default();
        for dependency in &member.dependencies {
            let name = dependency.name.as_str();
            let is_allowed = allowed.contains(&name)
                || (dependency.kind == Kind::Dev && in_tests.contains(&name))
                // A member may depend on itself in tests, to enable its own features.
                || name == member.name;
            if allowed_members(name).is_some() && !is_allowed {
                findings.push(Finding {
                    rule: "layer-edge",
                    at: member.manifest(),
                    problem: format!("`{}` may not use `{name}`", member.name),
                    fix: match allowed {
                        [] => "remove the dependency: this crate uses no other member".to_owned(),
                        _ => format!("remove it; allowed are: {}", allowed.join(", ")),
                    },
                });
            }
        }
    }
    findings
}

/// Rule: the façade is built, tested and benchmarked without a crate of the server, whatever [`IN_TESTS`] allows.
pub(super) fn facade(tree: &Tree) -> Vec<Finding> {
    let is_server = |name: &str| SERVER.iter().any(|family| is_in_family(name, family));
    let path_from = |name: &str| {
        if is_server(name) {
            return Some(name.to_owned());
        }
        let packages = tree.metadata.packages.iter();
        packages
            .filter(|package| package.name == name && name != FACADE)
            .find_map(|package| tree.metadata.path(package, is_server))
            .map(|path| path.join(" -> "))
    };
    let Some(facade) = tree.metadata.members().find(|member| member.name == FACADE) else {
        return Vec::new();
    };
    let dependencies = facade.dependencies.iter();
    dependencies
        .filter_map(|dependency| path_from(&dependency.name))
        .map(|path| Finding {
            rule: "layer-facade",
            at: facade.manifest(),
            problem: format!("{FACADE} -> {path}, but not even its tests may need the server"),
            fix: "remove the dependency; a test that needs the server belongs in controlapi/stated/tests/server".to_owned(),
        })
        .collect()
}

/// Rule: the client uses `store-objects` without the store.
pub(super) fn features(tree: &Tree) -> Vec<Finding> {
    let WithoutFeature {
        package,
        feature,
        members,
    } = WITHOUT_FEATURE;
    let enables = |dependency: &Dependency| {
        dependency.name == package
            && dependency.kind != Kind::Dev
            && (dependency.uses_default_features
                || dependency.features.iter().any(|name| name == feature))
    };
    tree.metadata
        .members()
        .filter(|member| members.contains(&member.name.as_str()))
        .filter(|member| member.dependencies.iter().any(enables))
        .map(|member| Finding {
            rule: "layer-feature",
            at: member.manifest(),
            problem: format!(
                "`{}` uses `{package}` with the feature `{feature}`, which contains the engine",
                member.name
            ),
            fix: format!("write `{package} = {{ workspace = true }}`, without features"),
        })
        .collect()
}

/// Rule: external packages are used only where they are allowed.
pub(super) fn foreign(tree: &Tree) -> Vec<Finding> {
    restricted(tree)
        .filter(|(_, restriction, _, kind)| *kind != Kind::Dev || !restriction.in_tests)
        .map(|(member, restriction, name, _)| Finding {
            rule: "layer-package",
            at: member.manifest(),
            problem: format!(
                "`{}` depends on `{name}`: {}",
                member.name, restriction.reason
            ),
            fix: format!(
                "move the code that needs `{name}` to {}",
                restriction.allowed.join(" or ")
            ),
        })
        .collect()
}

/// Returns the restricted packages that members use only in their tests.
pub(super) fn used_in_tests(tree: &Tree) -> Vec<String> {
    restricted(tree)
        .filter(|(_, restriction, _, kind)| *kind == Kind::Dev && restriction.in_tests)
        .map(|(member, _, name, _)| format!("`{}` uses `{name}` only in its tests", member.name))
        .collect()
}

/// Returns the dependencies on restricted packages: the member, the restriction, the package, and the kind of dependency.
fn restricted(tree: &Tree) -> impl Iterator<Item = (&Package, &Restriction, &str, Kind)> {
    tree.metadata.members().flat_map(|member| {
        member.dependencies.iter().flat_map(move |dependency| {
            RESTRICTIONS
                .iter()
                .filter(move |restriction| {
                    restriction.is(&dependency.name) && !restriction.allows(member)
                })
                .map(move |restriction| {
                    (
                        member,
                        restriction,
                        dependency.name.as_str(),
                        dependency.kind,
                    )
                })
        })
    })
}

/// Rule: restricted packages are not indirect dependencies either.
pub(super) fn reach(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for member in tree.metadata.members() {
        for restriction in RESTRICTIONS {
            if restriction.indirect || restriction.allows(member) {
                continue;
            }
            match tree.metadata.path(member, |name| restriction.is(name)) {
                // A path of length 2 is a direct dependency, which `foreign` reports.
                Some(path) if path.len() > 2 => findings.push(Finding {
                    rule: "layer-reach",
                    at: member.manifest(),
                    problem: format!("{}, but {}", path.join(" -> "), restriction.reason),
                    fix: format!("remove `{}`, or disable the feature that needs it", path[1]),
                }),
                _ => {}
            }
        }
    }
    findings
}

/// Rule: only binaries use `anyhow`. A library in the same package returns typed errors.
pub(super) fn anyhow_in_binaries(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    let has_library = |member: &&Package| member.targets_of("lib").next().is_some();
    for member in tree.metadata.members().filter(has_library) {
        let binaries: Vec<_> = member.targets_of("bin").map(Target::source).collect();
        let library = format!("{}/src/", member.dir());
        for (path, text) in tree.sources_of(member) {
            let names_it = text.lines().any(|line| {
                let code = line.trim_start();
                !code.starts_with("//") && code.contains("anyhow::")
            });
            if names_it
                && path.starts_with(&library)
                && !binaries.iter().any(|main| belongs_to(path, main, &library))
            {
                findings.push(Finding {
                    rule: "anyhow",
                    at: path.to_owned(),
                    problem: "`anyhow` in a library".to_owned(),
                    fix: "return a typed error, or move the code to the binary".to_owned(),
                });
            }
        }
    }
    findings
}

/// Whether `path` belongs to the binary with the root file `main`, and not to the library.
fn belongs_to(path: &str, main: &str, library: &str) -> bool {
    let dir = main.rfind('/').map_or("", |end| &main[..=end]);
    let own_dir = dir != library && !dir.ends_with("/bin/");
    path == main || (own_dir && path.starts_with(dir))
}

/// Returns the members that `name` may use, or `None` if `name` is unknown.
fn allowed_members(name: &str) -> Option<&'static [&'static str]> {
    row(LAYERS, name)
}

/// Returns the row of a table that belongs to the member `name`.
fn row(table: &[(&str, &'static [&'static str])], name: &str) -> Option<&'static [&'static str]> {
    let mut rows = table.iter();
    rows.find(|(member, _)| *member == name)
        .map(|(_, members)| *members)
}

#[cfg(test)]
mod tests;
