//! The names that the changelog's section "Upgrading" shows as code. A release may break these, because users find the step there.

use std::collections::BTreeSet;
use std::fs;

use anyhow::Result;

use crate::workspace::root;

/// The words within the code of that section, in the newest entry of the changelog.
pub(super) struct Upgrading(BTreeSet<String>);

impl Upgrading {
    pub(super) fn read() -> Result<Self> {
        Ok(Self::parse(&fs::read_to_string(
            root().join("CHANGELOG.md"),
        )?))
    }

    fn parse(changelog: &str) -> Self {
        let newest = changelog.split("\n## ").nth(1).unwrap_or_default();
        let section = newest
            .split("\n### ")
            .find(|section| section.starts_with("Upgrading\n"));
        let code = section.unwrap_or_default().split('`').skip(1).step_by(2);
        Self(code.flat_map(words).map(str::to_owned).collect())
    }

    /// Whether it names the item with which a text ends, such as `open` in `Journal::open`.
    pub(super) fn names(&self, item: &str) -> bool {
        words(item).last().is_some_and(|word| self.0.contains(word))
    }
}

pub(super) fn words(code: &str) -> impl Iterator<Item = &str> {
    let parts =
        code.split(|letter: char| !letter.is_alphanumeric() && letter != '_' && letter != '-');
    parts.filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_code_in_the_newest_section_counts() {
        let text = "# Changelog\n\n## Unreleased\n\n### Upgrading\n\n- Drop `A::old` and `--flag`.\n\n### Other\n\n`b`\n\n## 1\n\n### Upgrading\n\n`c`";
        let upgrading = Upgrading::parse(text);
        let items = ["x/struct.A", "old", "--flag", "Drop", "b", "c"];
        assert_eq!(
            items.map(|item| upgrading.names(item)),
            [true, true, true, false, false, false]
        );
    }
}
