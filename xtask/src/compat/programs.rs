//! Compiles the examples of a release, and the code in its guides, with the crates of the working tree.
//!
//! A generated workspace has one package per published crate, with the examples and dependencies that the release declared.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{ADVICE, Upgrading};
use crate::command_line::CommandLine;
use crate::markdown;
use crate::workspace::{Kind, Metadata, Package, root};

/// The unpublished crate that tests the guides, and the READMEs of the crates without documentation tests.
const GUIDES: &str = "store-book";

/// Checks the programs of a release. Nothing is linked or run. An error passes if it marks an item that has an upgrade step.
pub(super) fn check(
    released: &Path,
    workspace: &Path,
    today: &Metadata,
    upgrading: &Upgrading,
) -> Result<()> {
    let cargo = CommandLine::parse(
        "cargo check --workspace --all-targets --all-features --keep-going --message-format json",
    )?;
    let is_used = |package: &&Package| package.publish.is_none() || package.name == GUIDES;
    for package in packages(released)?.iter().filter(is_used) {
        let dir = workspace.join(format!("released-{}", package.name));
        write_package(
            &dir,
            &(dependencies(package, today)? + &programs(package, today)?),
        )?;
        // A crate without documentation tests may lack the dependencies of its pages. `GUIDES` has those pages.
        if package.targets.iter().any(|target| target.doctest) {
            write_pages(package, &dir.join("examples"))?;
        }
    }
    // Empty packages enable the same features of dependencies as today's workspace, so cargo reuses what clippy has built.
    for package in today.members() {
        let is_macro = package.targets_of("proc-macro").next().is_some();
        let text = format!(
            "[lib]\nproc-macro = {is_macro}\n{}",
            dependencies(package, today)?
        );
        write_package(&workspace.join(format!("features-{}", package.name)), &text)?;
    }
    let manifest = workspace.join("Cargo.toml");
    // The same profiles, for the same reason. They are the last tables of the manifest.
    let own = fs::read_to_string(root().join("Cargo.toml"))?;
    let profiles = own.find("\n[profile.").map_or("", |start| &own[start..]);
    fs::write(
        &manifest,
        format!("[workspace]\nresolver = \"3\"\nmembers = [\"*-*\"]\n{profiles}"),
    )?;
    fs::copy(root().join("Cargo.lock"), workspace.join("Cargo.lock"))?;

    let output = cargo
        .args(["--manifest-path", &manifest.to_string_lossy()])
        .args(["--target-dir", &today.target_directory.to_string_lossy()])
        .to_command()
        .stderr(Stdio::inherit())
        .output()?;
    let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let lines = lines.collect::<Result<Vec<_>, _>>()?;
    let messages = lines.iter().map(|line| &line["message"]);
    let errors: Vec<_> = messages
        .filter(|message| message["level"] == "error")
        .collect();
    ensure!(
        output.status.success() || !errors.is_empty(),
        "cargo has failed before it compiled the examples"
    );
    let has_step = |error: &&Value| marked_code(error).is_some_and(|code| upgrading.names(&code));
    let broken = errors.into_iter().filter(|error| !has_step(error));
    let broken: String = broken
        .filter_map(|error| error["rendered"].as_str())
        .collect();
    ensure!(
        broken.is_empty(),
        "{broken}examples of the last release do not compile; {ADVICE}"
    );
    Ok(())
}

/// Returns the code that a diagnostic of the compiler marks, within its first line.
fn marked_code(diagnostic: &Value) -> Option<String> {
    let spans = diagnostic["spans"].as_array()?;
    let line = &spans.iter().find(|span| span["is_primary"] == true)?["text"][0];
    let column = |name: &str| usize::try_from(line[name].as_u64()?).ok()?.checked_sub(1);
    let before_end = line["text"]
        .as_str()?
        .chars()
        .take(column("highlight_end")?);
    Some(before_end.skip(column("highlight_start")?).collect())
}

/// Returns the packages of the workspace in `dir`.
fn packages(dir: &Path) -> Result<Vec<Package>> {
    #[derive(Deserialize)]
    struct Members {
        packages: Vec<Package>,
    }

    let json = CommandLine::parse("cargo metadata --format-version 1 --no-deps --manifest-path")?
        .paths([dir.join("Cargo.toml")])
        .output()?;
    Ok(serde_json::from_str::<Members>(&json)?.packages)
}

/// Returns the dependencies of `package` as TOML. Members of the workspace are taken from the working tree.
fn dependencies(package: &Package, today: &Metadata) -> Result<String> {
    let mut text = String::new();
    for dependency in &package.dependencies {
        // Pinned previews are internals of a crate, and an old pin would conflict with a new one.
        let is_foreign = member(&dependency.name, today).is_none();
        if dependency.name == package.name || is_foreign && dependency.req.starts_with('=') {
            continue;
        }
        let platform = dependency
            .target
            .as_ref()
            .map(|cfg| format!("target.'{cfg}'."));
        let table = match dependency.kind {
            Kind::Normal => "dependencies",
            Kind::Dev => "dev-dependencies",
            Kind::Build => continue,
        };
        let name = &dependency.name;
        // Two versions of a library with C code cannot be linked together, so today's counts.
        let mut todays = today.members().flat_map(|member| &member.dependencies);
        let same = todays.find(|it| it.name == *name && it.rename == dependency.rename);
        let version = || {
            format!(
                "package = \"{name}\"\nversion = \"{}\"",
                same.unwrap_or(dependency).req
            )
        };
        let source = member(name, today).unwrap_or_else(version);
        writeln!(
            text,
            "[{}{table}.{}]\n{source}\ndefault-features = {}\nfeatures = {}",
            platform.unwrap_or_default(),
            dependency.rename.as_ref().unwrap_or(&dependency.name),
            dependency.uses_default_features,
            json!(dependency.features),
        )?;
    }
    Ok(text)
}

/// Returns the examples of `package` as TOML, with a dependency on today's library and all its released features.
fn programs(package: &Package, today: &Metadata) -> Result<String> {
    let name = &package.name;
    let mut text = String::new();
    if package
        .targets_of("lib")
        .chain(package.targets_of("proc-macro"))
        .next()
        .is_some()
    {
        let path = member(name, today)
            .with_context(|| format!("the released crate `{name}` was removed"))?;
        writeln!(text, "[dependencies.{name}]\n{path}\n[features]")?;
        for feature in package.features() {
            writeln!(text, "{feature} = [\"{name}/{feature}\"]")?;
        }
    }
    for target in package.targets_of("example") {
        writeln!(
            text,
            "[[example]]\nname = \"{}\"\npath = {}",
            target.name,
            json!(target.src_path)
        )?;
    }
    Ok(text)
}

/// Writes each block of Rust in the pages that the documentation of `package` includes, as a program.
fn write_pages(package: &Package, dir: &Path) -> Result<()> {
    let source = package.manifest_path.with_file_name("src");
    let mut pages = Vec::new();
    for file in fs::read_dir(&source)? {
        let file = file?.path();
        if file.is_file() {
            let text = fs::read_to_string(file)?;
            let included = text.split("doc = include_str!(\"").skip(1);
            pages.extend(included.filter_map(|it| Some(source.join(it.split_once('"')?.0))));
        }
    }
    fs::create_dir_all(dir)?;
    for (index, page) in pages.iter().enumerate() {
        let name = page.file_stem().unwrap_or_default().display();
        for (number, code) in markdown::doctests(&fs::read_to_string(page)?).enumerate() {
            // The closure lets a block use `?`, as rustdoc does.
            let program = format!("fn main() {{ let _ = || {{\n{code}}}; }}\n");
            fs::write(dir.join(format!("{name}_{index}_{number}.rs")), program)?;
        }
    }
    Ok(())
}

/// Returns the lines `package` and `path` of a dependency on a member of today's workspace.
fn member(name: &str, today: &Metadata) -> Option<String> {
    let member = today.members().find(|member| member.name == name)?;
    Some(format!(
        "package = \"{name}\"\npath = {}",
        json!(root().join(member.dir()))
    ))
}

/// Writes a package with an empty library. Warnings are allowed.
fn write_package(dir: &Path, tables: &str) -> Result<()> {
    let name = dir.file_name().unwrap_or_default().display();
    fs::create_dir_all(dir.join("src"))?;
    // An old time, so that cargo does not take the file for changed.
    fs::File::create(dir.join("src/lib.rs"))?.set_modified(std::time::UNIX_EPOCH)?;
    let manifest = format!(
        "[package]\nname = \"{name}\"\nedition = \"2024\"\n[lints.cargo]\nunused_dependencies = \"allow\"\n[lints.rust]\nwarnings = \"allow\"\n{tables}"
    );
    Ok(fs::write(dir.join("Cargo.toml"), manifest)?)
}
