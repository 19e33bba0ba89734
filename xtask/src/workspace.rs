//! The workspace as reported by cargo: its root, packages and dependencies.
//!
//! A manifest declares direct dependencies; the resolved graph also contains indirect ones. Only the fields that a
//! command needs are read.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::env;
use std::fs;
use std::iter;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde::Deserialize;

use crate::command_line::CommandLine;

/// Returns the directory of the workspace's `Cargo.toml`.
pub(crate) fn root() -> PathBuf {
    // Cargo sets the variable for `cargo run` and `cargo test`. The compiled-in path is only for a binary that is started
    // directly, and is wrong if the checkout has moved.
    let xtask = env::var_os("CARGO_MANIFEST_DIR")
        .map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
    xtask.parent().map(Path::to_owned).unwrap_or(xtask)
}

/// Returns the text of the top-level README. Some commands run what it shows.
///
/// # Errors
/// If the file cannot be read.
pub(crate) fn readme() -> Result<String> {
    let path = root().join("README.md");
    fs::read_to_string(&path).with_context(|| format!("failed to read {}", path.display()))
}

/// The output of `cargo metadata`.
#[derive(Default, Deserialize)]
pub(crate) struct Metadata {
    /// All packages of the graph, including external ones.
    pub(crate) packages: Vec<Package>,
    workspace_members: Vec<PackageId>,
    /// The build directory.
    #[serde(default)]
    pub(crate) target_directory: PathBuf,
    resolve: Resolve,
}

impl Metadata {
    /// Reads the metadata of this workspace, with the graph for the current platform: packages for other platforms may
    /// not have been downloaded.
    ///
    /// # Errors
    /// If cargo fails, for example because a manifest is invalid.
    pub(crate) fn read() -> Result<Self> {
        let rustc = CommandLine::parse("rustc --version --verbose")?.output()?;
        let host = rustc
            .lines()
            .find_map(|line| line.strip_prefix("host: "))
            .context("`rustc --version --verbose` does not report the host platform")?;
        let json = CommandLine::parse("cargo metadata --format-version 1 --filter-platform")?
            .args([host])
            .output()?;
        serde_json::from_str(&json).context("failed to read the output of `cargo metadata`")
    }

    /// Returns the packages of the workspace, in the order of the manifest.
    pub(crate) fn members(&self) -> impl Iterator<Item = &Package> {
        self.workspace_members
            .iter()
            .filter_map(|id| self.packages.iter().find(|package| package.id == *id))
    }

    /// Returns the shortest path of normal dependencies from `from` to a package that `wanted` accepts, as package names,
    /// including both ends. Returns `None` if there is no such path.
    pub(crate) fn path(&self, from: &Package, wanted: impl Fn(&str) -> bool) -> Option<Vec<&str>> {
        let names: HashMap<_, _> = self
            .packages
            .iter()
            .map(|package| (&package.id, package.name.as_str()))
            .collect();
        let mut reached_from = HashMap::from([(&from.id, None)]);
        let mut queue = VecDeque::from([&from.id]);
        while let Some(id) = queue.pop_front() {
            if id != &from.id && names.get(id).is_some_and(|name| wanted(name)) {
                let steps = iter::successors(Some(id), |id| reached_from[id]);
                let mut path: Vec<_> = steps.map(|id| names[id]).collect();
                path.reverse();
                return Some(path);
            }
            let node = self.resolve.nodes.iter().find(|node| &node.id == id);
            for next in node.iter().flat_map(|node| node.normal()) {
                reached_from.entry(next).or_insert_with(|| {
                    queue.push_back(next);
                    Some(id)
                });
            }
        }
        None
    }

    /// Adds a member that declares `dependencies`. They also become edges of the graph.
    #[cfg(test)]
    pub(crate) fn add_member(&mut self, name: &str, dependencies: &[(&str, Kind)]) -> &mut Package {
        self.workspace_members.push(PackageId(name.to_owned()));
        self.add_foreign(name, dependencies)
    }

    /// Adds an external package.
    #[cfg(test)]
    pub(crate) fn add_foreign(&mut self, name: &str, needs: &[(&str, Kind)]) -> &mut Package {
        let id = PackageId(name.to_owned());
        self.resolve.nodes.push(Node {
            id: id.clone(),
            deps: needs
                .iter()
                .map(|(name, kind)| Edge {
                    pkg: PackageId((*name).to_owned()),
                    dep_kinds: vec![EdgeKind { kind: *kind }],
                })
                .collect(),
        });
        self.packages.push(Package {
            id,
            name: name.to_owned(),
            version: "1.0.0".to_owned(),
            features: BTreeMap::new(),
            license: Some("MIT".to_owned()),
            authors: Vec::new(),
            source: None,
            publish: None,
            manifest_path: root().join(name).join("Cargo.toml"),
            dependencies: needs
                .iter()
                .map(|(name, kind)| Dependency {
                    name: (*name).to_owned(),
                    kind: *kind,
                    req: "^1".to_owned(),
                    rename: None,
                    target: None,
                    features: Vec::new(),
                    uses_default_features: false,
                })
                .collect(),
            targets: Vec::new(),
        });
        let last = self.packages.len() - 1;
        &mut self.packages[last]
    }
}

/// A package of the graph.
#[derive(Deserialize)]
pub(crate) struct Package {
    id: PackageId,
    pub(crate) name: String,
    pub(crate) version: String,
    features: BTreeMap<String, Vec<String>>,
    pub(crate) license: Option<String>,
    #[serde(default)]
    pub(crate) authors: Vec<String>,
    /// The registry or repository. `None` for a path.
    pub(crate) source: Option<String>,
    /// `None` unless the manifest restricts publishing.
    pub(crate) publish: Option<Vec<String>>,
    pub(crate) manifest_path: PathBuf,
    /// The dependencies declared in the manifest.
    pub(crate) dependencies: Vec<Dependency>,
    pub(crate) targets: Vec<Target>,
}

impl Package {
    /// Returns the package's directory, relative to the root of the workspace, separated by `/`.
    pub(crate) fn dir(&self) -> String {
        let dir = self.manifest_path.parent().unwrap_or(&self.manifest_path);
        relative(dir)
    }

    /// Returns the names of the package's features.
    pub(crate) fn features(&self) -> impl Iterator<Item = &str> {
        self.features.keys().map(String::as_str)
    }

    /// Returns the path of the package's manifest, relative to the root.
    pub(crate) fn manifest(&self) -> String {
        relative(&self.manifest_path)
    }

    /// Returns the targets of one kind: `bin`, `bench`, `lib`, ...
    pub(crate) fn targets_of(&self, kind: &str) -> impl Iterator<Item = &Target> {
        self.targets
            .iter()
            .filter(move |target| target.kind.iter().any(|k| k == kind))
    }
}

/// A dependency declared in a manifest.
#[derive(Deserialize)]
pub(crate) struct Dependency {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// The version requirement.
    pub(crate) req: String,
    pub(crate) rename: Option<String>,
    /// The platform or `cfg` that it is limited to.
    pub(crate) target: Option<String>,
    /// The features that the manifest enables.
    #[serde(default)]
    pub(crate) features: Vec<String>,
    #[serde(default)]
    pub(crate) uses_default_features: bool,
}

/// Something that cargo builds from a package.
#[derive(Deserialize)]
pub(crate) struct Target {
    pub(crate) name: String,
    pub(crate) kind: Vec<String>,
    /// Whether `cargo doc` documents it by default.
    pub(crate) doc: bool,
    /// Whether `cargo test` runs its tests by default.
    pub(crate) test: bool,
    /// Whether `cargo test` runs the examples in its documentation.
    pub(crate) doctest: bool,
    pub(crate) src_path: PathBuf,
}

impl Target {
    /// Returns the path of the target's root file, relative to the root of the workspace.
    pub(crate) fn source(&self) -> String {
        relative(&self.src_path)
    }

    /// Returns a target whose root file is `source`.
    #[cfg(test)]
    pub(crate) fn new(kind: &str, source: &str) -> Self {
        Self {
            name: source.to_owned(),
            kind: vec![kind.to_owned()],
            doc: true,
            test: true,
            doctest: true,
            src_path: root().join(source),
        }
    }
}

/// The kind of a dependency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "Option<String>")]
pub(crate) enum Kind {
    /// For the package itself.
    Normal,
    /// For tests, benchmarks and examples.
    Dev,
    /// For the build script.
    Build,
}

impl From<Option<String>> for Kind {
    fn from(kind: Option<String>) -> Self {
        match kind.as_deref() {
            Some("dev") => Self::Dev,
            Some("build") => Self::Build,
            _ => Self::Normal,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Deserialize)]
struct PackageId(String);

#[derive(Default, Deserialize)]
struct Resolve {
    nodes: Vec<Node>,
}

#[derive(Deserialize)]
struct Node {
    id: PackageId,
    deps: Vec<Edge>,
}

impl Node {
    /// Returns the packages needed to build and run this one.
    fn normal(&self) -> impl Iterator<Item = &PackageId> {
        self.deps
            .iter()
            .filter(|edge| edge.dep_kinds.iter().any(|kind| kind.kind == Kind::Normal))
            .map(|edge| &edge.pkg)
    }
}

#[derive(Deserialize)]
struct Edge {
    pkg: PackageId,
    dep_kinds: Vec<EdgeKind>,
}

#[derive(Deserialize)]
struct EdgeKind {
    kind: Kind,
}

/// Returns `path` relative to the root, separated by `/`. Returns other paths unchanged.
pub(crate) fn relative(path: &Path) -> String {
    let path = path.strip_prefix(root()).unwrap_or(path);
    let parts: Vec<_> = path
        .components()
        .map(|part| part.as_os_str().to_string_lossy())
        .collect();
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_workspace_is_read_from_cargo() {
        let metadata = Metadata::read().unwrap();
        let xtask = metadata.members().find(|member| member.name == "xtask");
        let xtask = xtask.unwrap();
        assert_eq!(xtask.dir(), "xtask");
        assert_eq!(xtask.manifest(), "xtask/Cargo.toml");
        let sources: Vec<_> = xtask.targets_of("bin").map(Target::source).collect();
        assert_eq!(sources, ["xtask/src/main.rs"]);
    }

    #[test]
    fn a_path_follows_normal_dependencies_only() {
        let mut metadata = Metadata::default();
        metadata.add_member("a", &[("b", Kind::Normal), ("d", Kind::Dev)]);
        metadata.add_foreign("b", &[("c", Kind::Normal)]);
        metadata.add_foreign("c", &[("a", Kind::Normal)]);
        metadata.add_foreign("d", &[]);
        let a = metadata.members().next().unwrap();
        assert_eq!(
            metadata.path(a, |name| name == "c").unwrap(),
            ["a", "b", "c"]
        );
        assert_eq!(metadata.path(a, |name| name == "d"), None);
        assert_eq!(metadata.path(a, |name| name == "a"), None);
    }
}
