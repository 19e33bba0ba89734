//! A list of facts that users can depend on, and its text form: one line per subject, `subject | fact | fact`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::Upgrading;

const SEPARATOR: &str = " | ";

/// Facts by subject. That a subject exists is a fact, too.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Facts(BTreeMap<String, BTreeSet<String>>);

impl Facts {
    /// Reads the text form.
    pub(super) fn parse(text: &str) -> Self {
        let mut facts = Self::default();
        for line in text.lines() {
            let mut parts = line.split(SEPARATOR);
            let subject = parts.next().unwrap_or_default();
            facts.add(subject, parts);
        }
        facts
    }

    /// Adds a subject, and facts about it.
    pub(super) fn add(&mut self, subject: &str, facts: impl IntoIterator<Item: Into<String>>) {
        let known = self.0.entry(subject.to_owned()).or_default();
        known.extend(facts.into_iter().map(Into::into));
    }

    /// Returns the number of facts.
    pub(super) fn count(&self) -> usize {
        self.0.values().map(|facts| 1 + facts.len()).sum()
    }

    /// Describes each subject or fact that `current` lacks, and that has no upgrade step.
    pub(super) fn missing_in(&self, current: &Self, upgrading: &Upgrading) -> Vec<String> {
        let mut missing = Vec::new();
        for (subject, facts) in &self.0 {
            let Some(now) = current.0.get(subject) else {
                if !upgrading.names(subject) {
                    missing.push(format!("{subject}: removed"));
                }
                continue;
            };
            // A fact of several words, such as `impl Clone`, describes its subject. Any other is the name of a member.
            let has_step =
                |fact: &String| upgrading.names(if fact.contains(' ') { subject } else { fact });
            let lost = facts.difference(now).filter(|fact| !has_step(fact));
            missing.extend(lost.map(|fact| format!("{subject}: `{fact}` was removed or changed")));
        }
        missing
    }
}

impl fmt::Display for Facts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (subject, facts) in &self.0 {
            f.write_str(subject)?;
            for fact in facts {
                write!(f, "{SEPARATOR}{fact}")?;
            }
            writeln!(f)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn additions_pass_and_everything_else_is_named() {
        let recorded = Facts::parse("a | x | y\nb\n");
        assert_eq!(recorded.to_string(), "a | x | y\nb\n");
        assert!(
            recorded
                .missing_in(
                    &Facts::parse("a | x | y | z\nb | x\nc"),
                    &Upgrading::default()
                )
                .is_empty()
        );
        assert_eq!(
            recorded.missing_in(&Facts::parse("a | x | z"), &Upgrading::default()),
            ["a: `y` was removed or changed", "b: removed"]
        );
        let upgrading =
            Upgrading::parse("\n## Unreleased\n### Upgrading\n`a::y` and `b` are gone.");
        assert_eq!(
            recorded.missing_in(&Facts::parse("a"), &upgrading),
            ["a: `x` was removed or changed"]
        );
    }
}
