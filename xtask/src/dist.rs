//! `cargo xtask dist`: builds the programs for publishing, and packs them as a tarball and as a Debian package.
//!
//! The same programs and the same commit give the same archives, byte for byte. The files that are not generated are in
//! `controlapi/stated/package`.
//!
//! `dist` needs `strip`, `tar` and `gzip`, and `dpkg-dev` for the Debian package; without `dpkg-dev`, it warns and writes only the tarball.
//! The programs write their own manual pages and completions, and `dpkg-shlibdeps` finds the libraries that they need.
//!
//! `DEBFULLNAME` and `DEBEMAIL` name the maintainer of the Debian package.
//!
//! The packed programs are stripped; those in `target/dist` keep their symbols. All files have the time of the last commit, or
//! `SOURCE_DATE_EPOCH`, so the same programs give the same archives.

mod contents;
mod debian;
mod licences;
mod toolchain;

use std::env;
use std::path::{self, Path, PathBuf};

use anyhow::{Context as _, Result, ensure};

use self::contents::{Contents, Prefix};
use crate::command_line::CommandLine;
use crate::workspace::Metadata;

/// All crates share one version.
const VERSION: &str = env!("CARGO_PKG_VERSION");
const PROGRAMS: [&str; 2] = ["stated", "statectl"];

/// Packs the programs in a directory. Without one, first builds them with link-time optimisation, into `target/dist`.
///
/// # Errors
/// If the build or a tool fails.
pub(crate) fn run(programs: Option<PathBuf>) -> Result<()> {
    let programs = if let Some(programs) = programs {
        path::absolute(programs)?
    } else {
        CommandLine::parse("cargo build --profile dist --bin stated --bin statectl")?.run()?;
        Metadata::read()?.target_directory.join("dist")
    };
    pack(&programs).map(drop)
}

/// Writes the tarball and the Debian package beside the programs, and returns their paths. Only Debian's tools can write the package.
///
/// # Errors
/// If the programs are missing or of another version, or a tool fails.
pub(crate) fn pack(programs: &Path) -> Result<(PathBuf, Option<PathBuf>)> {
    for name in PROGRAMS {
        let program = programs.join(name).display().to_string();
        let found = CommandLine::program(program.clone())
            .args(["--version"])
            .output()?;
        ensure!(
            found.trim() == format!("{name} {VERSION}"),
            "{program} is `{}`, but the workspace has the version {VERSION}; build it again",
            found.trim()
        );
    }
    let contents = Contents {
        programs,
        time: time()?,
        licences: licences::of_dependencies()?,
    };
    let tarball = tarball(&contents)?;
    println!("wrote {}", tarball.display());
    if !CommandLine::parse("dpkg-shlibdeps --version")?.succeeds() {
        eprintln!("warning: no Debian package was written, because that needs `dpkg-dev`");
        return Ok((tarball, None));
    }
    let package = debian::package(&contents)?;
    println!("wrote {}", package.display());
    Ok((tarball, Some(package)))
}

fn tarball(contents: &Contents<'_>) -> Result<PathBuf> {
    let name = format!("statehouse-{VERSION}-{}-linux", env::consts::ARCH);
    let staging = tempfile::tempdir()?;
    contents.write(&staging.path().join(&name), Prefix::UsrLocal)?;
    contents.normalize(staging.path())?;
    let tarball = contents.programs.join(format!("{name}.tar.gz"));
    archive(staging.path(), &name, &tarball)?;
    Ok(tarball)
}

/// Writes the directory `name` in `parent` to a compressed archive.
pub(crate) fn archive(parent: &Path, name: &str, file: &Path) -> Result<()> {
    CommandLine::parse(
        "tar --create --gzip --format=gnu --sort=name --numeric-owner --owner=0 --group=0 --file",
    )?
    .paths([file])
    .args(["--directory"])
    .paths([parent])
    .args([name])
    .output()?;
    Ok(())
}

/// Returns the time of all files, in seconds since 1970: `SOURCE_DATE_EPOCH`, or else the time of the last commit.
fn time() -> Result<u64> {
    let text = env::var("SOURCE_DATE_EPOCH").or_else(|_| {
        CommandLine::parse("git log -1 --no-show-signature --format=%ct")?
            .output()
            .context("outside a git repository, set SOURCE_DATE_EPOCH")
    })?;
    let time = text.trim().parse();
    time.with_context(|| format!("SOURCE_DATE_EPOCH must be a number of seconds, not {text:?}"))
}
