//! A set of numbers that finds the next missing one without visiting those before it.

use std::collections::BTreeMap;

use crate::work::count_step;

/// A set of numbers below [`u128::MAX`], stored as runs of consecutive ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Runs {
    /// The first number of each run, and the number after its last. No two runs touch.
    runs: BTreeMap<u128, u128>,
    len: u64,
}

impl Runs {
    pub(crate) const fn len(&self) -> u64 {
        self.len
    }

    /// Adds or removes a number.
    pub(crate) fn set(&mut self, number: u128, is_member: bool) {
        let before = self.runs.range(..=number).next_back();
        let before = before.map(|(start, end)| (*start, *end));
        match before.filter(|(_, end)| number < *end) {
            None if is_member => {
                let touching = before.filter(|(_, end)| *end == number);
                let start = touching.map_or(number, |(start, _)| start);
                let end = self.runs.remove(&(number + 1)).unwrap_or(number + 1);
                self.runs.insert(start, end);
                self.len += 1;
            }
            Some((start, end)) if !is_member => {
                self.runs.remove(&start);
                let parts = [(start, number), (number + 1, end)].into_iter();
                self.runs.extend(parts.filter(|(start, end)| start < end));
                self.len -= 1;
            }
            _ => {}
        }
    }

    /// Returns the first number from `first` on that is not in the set.
    pub(crate) fn next_missing(&self, first: u128) -> u128 {
        count_step();
        let before = self.runs.range(..=first).next_back();
        before.map_or(first, |(_, end)| first.max(*end))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proposer::testing::{Random, for_each_seed};

    use super::*;

    #[test]
    fn runs_agree_with_a_plain_set() {
        for_each_seed("cargo test --workspace --lib runs", 5, |seed| {
            let mut random = Random::new(seed);
            let (mut runs, mut set) = (Runs::default(), BTreeSet::new());
            for _ in 0..200 {
                let (number, is_member) = (random.below(12) as u128, !random.one_in(3));
                runs.set(number, is_member);
                set.remove(&number);
                set.extend(is_member.then_some(number));
                assert_eq!(runs.len(), set.len() as u64);
                for first in 0..13 {
                    let missing = (first..14).find(|number| !set.contains(number));
                    assert_eq!(Some(runs.next_missing(first)), missing);
                }
            }
        });
    }
}
