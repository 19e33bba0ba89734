//! `cargo xtask release` releases the current commit under the version of the workspace.
//!
//! It makes two commits. The first is the release: it has the recorded interfaces and data, the dated changelog, and the tag. The second
//! names the first as the last release, which a commit cannot do for itself, and raises the version, so that no later build has the
//! number of a release. Nothing is pushed.

mod texts;

use std::fs;

use anyhow::{Context as _, Result, ensure};

use crate::command_line::CommandLine;
use crate::compat::{self, LastRelease, Version};
use crate::workspace::{Metadata, root};
use crate::{ci, deny, dist, verify};

const CHANGELOG: &str = "CHANGELOG.md";
const ARCHIVES: &str = "controlapi/stated/tests/fixtures/releases";

/// Runs the checks, and then makes the release.
///
/// # Errors
/// If the checkout is not ready, or a step fails. The error says how to undo the steps before it.
pub(crate) fn run(has_passed_ci: bool) -> Result<()> {
    let version: Version = env!("CARGO_PKG_VERSION").parse()?;
    let tag = format!("v{version}");
    require_readiness(version, &tag)?;
    let today = CommandLine::parse("date -u +%F")?.output()?;
    let changelog = texts::dated(&read(CHANGELOG)?, version, today.trim())?;
    let start = head()?;
    let not_run = check(&start, has_passed_ci).context("nothing was released")?;

    let steps = || {
        record_data(version)?;
        write(CHANGELOG, &changelog)?;
        let title = format!("Release {version}");
        commit(&title)?;
        let commit = head()?;
        begin_next(&LastRelease {
            version,
            commit: commit.clone(),
        })?;
        CommandLine::parse("git tag --annotate --message")?
            .args([title, tag.clone(), commit])
            .run()
    };
    steps().with_context(|| {
        format!("nothing was released; to start again, run `git reset --hard {start:.12} && git clean -f {ARCHIVES}`")
    })?;
    println!("released {version} as the tag {tag}; publish it with `git push --follow-tags`");
    for check in not_run {
        println!("not run: cargo xtask verify {check}");
    }
    Ok(())
}

/// Checks the commit `start`. Returns the subcommands of `verify` that have not run.
fn check(start: &str, has_passed_ci: bool) -> Result<Vec<&'static str>> {
    if has_passed_ci {
        compat::run()
    } else {
        ci::run(&[])
    }?;
    let not_run = verify::for_release()?;
    ci::run_before_release()?;
    ensure!(
        head()? == start && changes()?.is_empty(),
        "the checkout has changed during the checks of {start:.12}; commit the changes, and start again"
    );
    Ok(not_run)
}

fn changes() -> Result<String> {
    CommandLine::parse("git status --porcelain")?.output()
}

/// Fails on everything that is known before the long checks begin.
fn require_readiness(version: Version, tag: &str) -> Result<()> {
    let changes = changes()?;
    ensure!(
        changes.is_empty(),
        "commit or remove these changes first:\n{}",
        changes.trim_end()
    );
    let last = LastRelease::read()?.version;
    ensure!(
        version > last,
        "the last release is {last}; raise the version in Cargo.toml, which is {version}"
    );
    let find_tag = CommandLine::parse("git rev-parse --verify")?.args([format!("refs/tags/{tag}")]);
    ensure!(
        !find_tag.succeeds(),
        "the tag {tag} exists already; raise the version in Cargo.toml"
    );
    ensure!(
        CommandLine::parse("git var GIT_COMMITTER_IDENT")?.succeeds(),
        "git does not know who commits; set `user.name` and `user.email` with `git config`"
    );
    ensure!(
        CommandLine::parse("faketime --version")?.succeeds(),
        "recording the data needs faketime; run `apt-get install faketime`"
    );
    deny::require_program()
}

/// Writes the fixtures of the release to a new archive, and opens them with those of all earlier releases.
fn record_data(version: Version) -> Result<()> {
    let binaries = Metadata::read()?.target_directory.join("debug");
    let staging = tempfile::tempdir()?;
    let name = format!("release-{version}");
    let fixtures = staging.path().join(&name);
    CommandLine::parse("bash controlapi/stated/tests/server/released/record.sh")?
        .paths([&binaries, &fixtures])
        .run()?;
    let tests = CommandLine::parse("cargo test --workspace --test server")?;
    tests
        .clone()
        .env("RECORD_TO", fixtures.display().to_string())
        .args(["_of_today_"])
        .run()?;
    dist::archive(
        staging.path(),
        &name,
        &root().join(format!("{ARCHIVES}/{version}.tar.gz")),
    )?;
    tests
        .program_args(["released::", "--include-ignored"])
        .run()
}

/// Commits what the work after a release starts from.
fn begin_next(release: &LastRelease) -> Result<()> {
    let (version, next) = (release.version, release.version.next_patch());
    let metadata = Metadata::read()?;
    let members: Vec<_> = metadata.members().map(|member| &*member.name).collect();
    release.write()?;
    write(CHANGELOG, &texts::with_next_section(&read(CHANGELOG)?))?;
    write(
        "Cargo.toml",
        &texts::raised_manifest(&read("Cargo.toml")?, version, next),
    )?;
    // Benchmarks with workspaces of their own lock our crates, too.
    for lock in CommandLine::parse("git ls-files")?
        .args(["*Cargo.lock"])
        .output()?
        .lines()
    {
        write(
            lock,
            &texts::raised_lock(&read(lock)?, &members, version, next),
        )?;
    }
    commit(&format!("Begin {next}"))
}

fn commit(subject: &str) -> Result<()> {
    CommandLine::parse("git add --all")?.run()?;
    CommandLine::parse("git commit --quiet --message")?
        .args([subject])
        .run()
}

fn head() -> Result<String> {
    Ok(CommandLine::parse("git rev-parse HEAD")?
        .output()?
        .trim()
        .to_owned())
}

fn read(file: &str) -> Result<String> {
    fs::read_to_string(root().join(file)).with_context(|| format!("failed to read {file}"))
}

fn write(file: &str, text: &str) -> Result<()> {
    fs::write(root().join(file), text).with_context(|| format!("failed to write {file}"))
}
