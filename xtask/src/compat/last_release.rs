//! The number and the commit of the last release.
//!
//! They are kept in a file, because a clone may lack the tags.

use std::path::Path;
use std::str::FromStr;
use std::{fmt, fs};

use anyhow::{Context as _, Error, Result, ensure};

use crate::command_line::CommandLine;
use crate::workspace::root;

const FILE: &str = "xtask/released/last-release.txt";

/// The number of a release: major, minor, patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version(u16, u16, u16);

impl Version {
    pub(crate) const fn next_patch(self) -> Self {
        Self(self.0, self.1, self.2 + 1)
    }
}

impl FromStr for Version {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let numbers: Option<Vec<u16>> = text.split('.').map(|part| part.parse().ok()).collect();
        let numbers = numbers.and_then(|numbers| <[u16; 3]>::try_from(numbers).ok());
        let [major, minor, patch] =
            numbers.with_context(|| format!("`{text}` is not three numbers, such as 0.2.3"))?;
        Ok(Self(major, minor, patch))
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}

pub(crate) struct LastRelease {
    pub(crate) version: Version,
    pub(crate) commit: String,
}

impl LastRelease {
    /// Reads the file.
    ///
    /// # Errors
    /// If it is missing or malformed.
    pub(crate) fn read() -> Result<Self> {
        let read = || -> Result<Self> {
            let text = fs::read_to_string(root().join(FILE))?;
            let (version, commit) = text
                .trim()
                .split_once(' ')
                .context("expected a version and a commit")?;
            Ok(Self {
                version: version.parse()?,
                commit: commit.to_owned(),
            })
        };
        read().with_context(|| format!("failed to read {FILE}"))
    }

    /// Fails with advice unless git can read the commit.
    pub(crate) fn require_commit(&self) -> Result<()> {
        let commit = &self.commit;
        ensure!(
            CommandLine::parse("git rev-parse --git-dir")?.succeeds(),
            "this check reads the last release from the git history, but git is not installed or this is not a git checkout; \
             run it in a `git clone`"
        );
        ensure!(
            CommandLine::parse("git cat-file -e")?
                .args([commit])
                .succeeds(),
            "this checkout lacks the last release, commit {commit:.7}; if it is shallow, run `git fetch --unshallow` \
             (in GitHub Actions, set `fetch-depth: 0`)"
        );
        Ok(())
    }

    /// Writes the files of the release to `dir`.
    pub(crate) fn unpack(&self, dir: &Path) -> Result<()> {
        fs::create_dir_all(dir)?;
        let dir = dir.display().to_string();
        let archive = format!("{dir}.tar");
        CommandLine::parse("git archive --output")?
            .args([&archive, &self.commit])
            .run()?;
        CommandLine::parse("tar -xf")?
            .args([&archive, "-C", &dir])
            .run()
    }

    /// Replaces the file.
    ///
    /// # Errors
    /// If it cannot be written.
    pub(crate) fn write(&self) -> Result<()> {
        let text = format!("{} {}\n", self.version, self.commit);
        fs::write(root().join(FILE), text).with_context(|| format!("failed to write {FILE}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_three_numbers_and_are_ordered_by_them() {
        assert!("0.2.10".parse::<Version>().unwrap() > "0.2.9".parse().unwrap());
        for text in ["0.2", "0.2.3.4", "0.2.3-rc1", ""] {
            assert!(text.parse::<Version>().is_err(), "{text}");
        }
    }
}
