//! The edits that a release makes to the changelog, the manifest and the lock files.

use anyhow::{Context as _, Result, ensure};

use crate::compat::Version;

const UNRELEASED: &str = "\n## Unreleased\n";
const SECTION: &str = "\n## ";

/// Gives the section "Unreleased" of a changelog its version and date.
///
/// # Errors
/// If that section is missing, or has nothing but headings.
pub(super) fn dated(changelog: &str, version: Version, date: &str) -> Result<String> {
    let (before, after) = changelog
        .split_once(UNRELEASED)
        .context("CHANGELOG.md has no section `## Unreleased`; add it")?;
    let section = after.split(SECTION).next().unwrap_or_default();
    ensure!(
        section
            .lines()
            .any(|line| !line.trim().is_empty() && !line.starts_with('#')),
        "the section `## Unreleased` of CHANGELOG.md is empty; say there what users of the last release must know"
    );
    Ok(format!("{before}{SECTION}{version} - {date}\n{after}"))
}

/// Adds an empty section "Unreleased" before the newest release.
pub(super) fn with_next_section(changelog: &str) -> String {
    changelog.replacen(SECTION, &format!("{UNRELEASED}{SECTION}"), 1)
}

/// Raises the version of the workspace, and the version that its crates require of each other.
pub(super) fn raised_manifest(manifest: &str, from: Version, to: Version) -> String {
    let (from, to) = (format!("{from}\""), format!("{to}\""));
    let raise = |line: &str| {
        let is_ours = line.starts_with("version = ") || line.contains("path = ");
        if is_ours {
            line.replace(&from, &to)
        } else {
            line.to_owned()
        }
    };
    manifest.split_inclusive('\n').map(raise).collect()
}

/// Raises the versions of the workspace's `members` in a lock file.
pub(super) fn raised_lock(lock: &str, members: &[&str], from: Version, to: Version) -> String {
    members.iter().fold(lock.to_owned(), |lock, name| {
        let entry = |version| format!("name = \"{name}\"\nversion = \"{version}\"");
        lock.replace(&entry(from), &entry(to))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn versions() -> (Version, Version) {
        let version: Version = "0.2.9".parse().unwrap();
        (version, version.next_patch())
    }

    #[test]
    fn the_changelog_is_dated_and_must_say_something_before_the_next_release() {
        let (version, next) = versions();
        let changelog =
            "# Changelog\n\n## Unreleased\n\n- New.\n\n## 0.2.8 - 2026-01-01\n\n- Old.\n";
        let released = dated(changelog, version, "2026-02-03").unwrap();
        assert_eq!(
            released,
            changelog.replace("Unreleased", "0.2.9 - 2026-02-03")
        );
        assert!(
            dated(&released, next, "")
                .unwrap_err()
                .to_string()
                .contains("has no section")
        );

        let begun = with_next_section(&released);
        assert!(
            begun.starts_with("# Changelog\n\n## Unreleased\n\n## 0.2.9 - "),
            "{begun}"
        );
        for empty in [
            begun.clone(),
            begun.replace("Unreleased\n", "Unreleased\n\n### For operators\n"),
        ] {
            assert!(
                dated(&empty, next, "")
                    .unwrap_err()
                    .to_string()
                    .contains("is empty")
            );
        }
    }

    #[test]
    fn only_our_own_versions_are_raised() {
        let (from, to) = versions();
        let manifest = |ours| {
            format!(
                "version = \"{ours}\"\na = {{ path = \"a\", version = \"={ours}\" }}\nb = {{ version = \"0.2.9\" }}\n"
            )
        };
        assert_eq!(raised_manifest(&manifest(from), from, to), manifest(to));
        let lock = |ours| {
            format!("name = \"a\"\nversion = \"{ours}\"\nname = \"b\"\nversion = \"0.2.9\"\n")
        };
        assert_eq!(raised_lock(&lock(from), &["a"], from, to), lock(to));
    }
}
