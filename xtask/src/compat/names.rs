//! Compares the flags, variables, metrics and JSON fields in the manual of a release with those in today's.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};

use super::upgrading::words;
use super::{ADVICE, LastRelease, Upgrading};
use crate::command_line::CommandLine;
use crate::markdown;
use crate::workspace::root;

/// Pages that describe the past or the source.
const NO_MANUAL: [&str; 4] = [
    "CHANGELOG.md",
    "docs/ARCHITECTURE.md",
    "docs/CONTRIBUTING.md",
    "xtask/README.md",
];

/// Programs whose flags are not ours.
const OTHER_PROGRAMS: [&str; 5] = ["cargo ", "curl ", "kubectl ", "psql ", "systemctl "];

/// Checks the release whose files are in `released`.
pub(super) fn check(release: &LastRelease, released: &Path, upgrading: &Upgrading) -> Result<()> {
    let listing = format!("git ls-tree -r --name-only {}", release.commit);
    let (before, today) = (
        manual(released, &listing)?,
        manual(&root(), "git ls-files")?,
    );
    let today: BTreeSet<_> = today.iter().flat_map(|page| words(page)).collect();
    let shown: BTreeSet<_> = before.iter().flat_map(|page| names(page)).collect();
    let is_gone = |name: &&str| !today.contains(name) && !upgrading.names(name);
    let gone: Vec<_> = shown.into_iter().filter(is_gone).collect();
    ensure!(
        gone.is_empty(),
        "the manual no longer has these names of release {}: {}; {ADVICE}",
        release.version,
        gone.join(", ")
    );
    Ok(())
}

/// Returns the pages of the manual among the files that a command lists. The description of each library is a page, too.
fn manual(dir: &Path, listing: &str) -> Result<Vec<String>> {
    let files = CommandLine::parse(listing)?.output()?;
    let mut pages = Vec::new();
    for file in files.lines().filter(|file| !NO_MANUAL.contains(file)) {
        let read = || fs::read_to_string(dir.join(file));
        let extension = Path::new(file).extension().unwrap_or_default();
        if extension == "md" {
            pages.push(read()?);
        } else if file.ends_with("src/lib.rs") {
            let source = read()?;
            let lines = source.lines().filter_map(|it| it.strip_prefix("//! "));
            pages.push(lines.flat_map(|line| [line, "\n"]).collect());
        }
    }
    Ok(pages)
}

/// Returns the flags, the words with an underscore, and the keys of JSON objects. The compiler checks the blocks in Rust.
fn names(page: &str) -> BTreeSet<&str> {
    let (mut found, mut is_rust) = (BTreeSet::new(), false);
    for (_, is_block, line) in markdown::lines(page) {
        if let Some(language) = line.trim_start().strip_prefix("```") {
            is_rust = language.starts_with("rust");
        } else if is_block && !is_rust {
            found.extend(names_in(line));
        } else if !is_block {
            found.extend(line.split('`').skip(1).step_by(2).flat_map(names_in));
        }
    }
    found
}

fn names_in(code: &str) -> impl Iterator<Item = &str> {
    let is_ours = !OTHER_PROGRAMS.iter().any(|it| code.starts_with(it));
    words(code).filter(move |_| is_ours).filter(move |word| {
        let is_key = code.contains(&format!("\"{word}\":"));
        let is_source_file = code.contains(&format!("{word}.rs"));
        word.trim_start_matches("--")
            .starts_with(char::is_alphabetic)
            && !is_source_file
            && (word.starts_with("--") || word.contains('_') || is_key)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_variables_metrics_and_fields_are_found_only_in_code() {
        let page = "Set `--data-dir=x` or `DATA_DIR`, not --prose, `src/a_file.rs` or `kubectl logs --previous`.\n\
            ```sh\njobs status --json -- | grep store_objects\n{\"epoch\": \"text\"}\n```\n\
            ```rust\nlet own_name = 1;\n```\n";
        let expected = ["--data-dir", "--json", "DATA_DIR", "epoch", "store_objects"];
        assert_eq!(names(page), expected.into());
    }
}
