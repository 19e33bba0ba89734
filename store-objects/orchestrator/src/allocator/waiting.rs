//! Objects that wait for an address, a subnet or a port, and when they get another attempt.
//!
//! Objects with the same obstacle form a line. A line moves only when something that it lacks was released, and it stops at the first
//! object that meets the same obstacle again. So a change costs the same, however many objects wait.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;

use crate::work::count_step;

/// Why something cannot be allocated now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// What it needs is planned, but not stored yet.
    NextPlan,
    Because(Obstacle),
}

/// What an object lacks, and the text that tells its users.
///
/// If one object meets an obstacle again, all others in its line would, too. So different needs must have different texts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Obstacle {
    pub(super) lack: Lack,
    pub(super) reason: String,
}

/// What must be released or changed before another attempt can succeed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lack {
    /// An address on this network, or the network's own allocation.
    Address(Arc<str>),
    Subnet,
    VxlanId(u32),
    IngressNetwork,
    /// An ingress port, as protocol and number.
    Port((i32, u32)),
    /// Any of the ports that the allocator chooses from.
    DynamicPort,
    /// Another endpoint of this service. Each waiting task gets its attempt, because the tasks may ask for different ports.
    Endpoint(String),
    /// Another spec of the waiting object itself.
    ValidSpec,
}

impl Wait {
    pub(super) fn because(lack: Lack, reason: impl Into<String>) -> Self {
        let reason = reason.into();
        Self::Because(Obstacle { lack, reason })
    }
}

/// The objects of one kind that are not allocated yet.
#[derive(Debug)]
pub(super) struct Waiting<K> {
    /// Objects that get an attempt in the next plan.
    due: BTreeSet<K>,
    lines: BTreeMap<Obstacle, BTreeSet<K>>,
    /// The line of each object that is not due.
    places: BTreeMap<K, Obstacle>,
    /// Lines that move in the next plan.
    woken: Vec<Obstacle>,
}

impl<K> Default for Waiting<K> {
    fn default() -> Self {
        Self {
            due: BTreeSet::new(),
            lines: BTreeMap::new(),
            places: BTreeMap::new(),
            woken: Vec::new(),
        }
    }
}

impl<K: Ord + Clone> Waiting<K> {
    /// Gives a new or changed object an attempt in the next plan.
    pub(super) fn touch(&mut self, key: K) {
        self.remove(&key);
        self.due.insert(key);
    }

    pub(super) fn remove(&mut self, key: &K) {
        self.due.remove(key);
        if let Some(obstacle) = self.places.remove(key)
            && let Some(line) = self.lines.get_mut(&obstacle)
            && line.remove(key)
            && line.is_empty()
        {
            self.lines.remove(&obstacle);
        }
    }

    /// Returns why an object waits. `None` if it does not.
    pub(super) fn wait_of(&self, key: &K) -> Option<Wait> {
        let obstacle = self.places.get(key).cloned().map(Wait::Because);
        obstacle.or_else(|| self.due.contains(key).then_some(Wait::NextPlan))
    }

    /// Lets the lines that lack one of these things move in the next [`retry`](Self::retry).
    pub(super) fn wake(&mut self, released: &BTreeSet<Lack>) {
        for lack in released {
            let first = Obstacle {
                lack: lack.clone(),
                reason: String::new(),
            };
            let obstacles = self.lines.range(first..).map(|(obstacle, _)| obstacle);
            let same = obstacles.take_while(|obstacle| obstacle.lack == *lack);
            self.woken.extend(same.cloned());
        }
    }

    /// Makes the attempts of one plan: first for the lines that were woken, then for the objects that are due.
    pub(super) fn retry(&mut self, mut attempt: impl FnMut(&K) -> Result<(), Wait>) {
        let due = take(&mut self.due);
        let mut failed = Vec::new();
        for obstacle in take(&mut self.woken) {
            let stops = (!matches!(obstacle.lack, Lack::Endpoint(_)))
                .then(|| Wait::Because(obstacle.clone()));
            while let Some(key) = self.lines.get(&obstacle).and_then(BTreeSet::first).cloned() {
                count_step();
                let wait = attempt(&key).err();
                if wait.is_some() && wait == stops {
                    break;
                }
                self.remove(&key);
                failed.extend(wait.map(|wait| (key, wait)));
            }
        }
        for key in due {
            count_step();
            failed.extend(attempt(&key).err().map(|wait| (key, wait)));
        }
        for (key, wait) in failed {
            match wait {
                Wait::NextPlan => _ = self.due.insert(key),
                Wait::Because(obstacle) => {
                    self.places.insert(key.clone(), obstacle.clone());
                    self.lines.entry(obstacle).or_default().insert(key);
                }
            }
        }
    }
}
