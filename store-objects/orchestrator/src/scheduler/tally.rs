//! The number of a service's tasks in each group of nodes. Only groups with tasks take memory.

use std::collections::BTreeMap;

use crate::counts::Counts;

/// The tasks of a service in a group, including those on nodes that cannot take more.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Tally {
    tasks: usize,
    /// The number of tasks of each member that has any.
    sizes: Counts<usize>,
    groups: BTreeMap<String, Self>,
}

impl Tally {
    pub(super) const fn tasks(&self) -> usize {
        self.tasks
    }

    /// Returns the number of tasks in the fullest member.
    pub(super) fn most(&self) -> usize {
        self.sizes.keys().next_back().copied().unwrap_or_default()
    }

    pub(super) fn group(&self, name: &str) -> Option<&Self> {
        self.groups.get(name)
    }

    /// Notes that the node at the end of a path has another number of tasks.
    pub(super) fn change(&mut self, path: &[&str], mut from: usize, mut to: usize) {
        self.tasks = self.tasks + to - from;
        if let [name, rest @ ..] = path
            && !rest.is_empty()
        {
            let group = self.groups.entry((*name).to_owned()).or_default();
            let before = group.tasks;
            group.change(rest, from, to);
            (from, to) = (before, group.tasks);
            if to == 0 {
                self.groups.remove(*name);
            }
        }
        self.sizes.remove(from);
        if to > 0 {
            self.sizes.add(to);
        }
    }
}
