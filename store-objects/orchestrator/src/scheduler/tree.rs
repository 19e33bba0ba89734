//! A search tree of nodes that knows the lowest load in each of its parts.
//!
//! A node has a path: the values of some labels, then its ID. The tree orders the first names of the paths, and each name has a tree of the
//! names that follow it. Each of these trees is a treap, so its depth is logarithmic. No collection of the standard library can do this,
//! because none keeps a summary for its parts.

use std::cmp::Ordering;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::mem::{swap, take};
use std::sync::Arc;

use crate::work::count_step;

#[derive(Debug, Default)]
pub(super) struct Tree(Option<Box<Vertex>>);

/// A node or a group of nodes, with the names before and after it.
#[derive(Debug)]
pub(super) struct Vertex {
    pub(super) name: Arc<str>,
    /// The summary of the node or group itself.
    pub(super) own: Summary,
    /// The summary that includes both sides.
    pub(super) all: Summary,
    /// Empty for a node.
    pub(super) members: Tree,
    /// The smaller names and the greater ones.
    pub(super) sides: [Tree; 2],
    /// No vertex on the sides has a higher one.
    priority: u64,
}

/// The summary of a part of a tree.
#[derive(Clone, Copy, Debug)]
pub(super) struct Summary {
    /// Identifies the part among all trees of a [`Clock`].
    pub(super) id: u64,
    /// Changes whenever a path that leads through the part is set or removed.
    pub(super) stamp: u64,
    /// The lowest load. `None` if no node has room.
    pub(super) load: Option<usize>,
}

/// Gives out numbers, each once.
#[derive(Debug, Default)]
pub(super) struct Clock(u64);

impl Clock {
    pub(super) const fn tick(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

impl Tree {
    pub(super) fn root(&self) -> Option<&Vertex> {
        self.0.as_deref()
    }

    pub(super) fn load(&self) -> Option<usize> {
        self.root()?.all.load
    }

    /// Adds a node, or sets its load.
    pub(super) fn set(&mut self, path: &[&str], load: Option<usize>, clock: &mut Clock) {
        let Some((name, rest)) = path.split_first() else {
            return;
        };
        let vertex = self
            .0
            .get_or_insert_with(|| Box::new(Vertex::new(name, clock)));
        if let Some(side) = vertex.side_of(name) {
            vertex.sides[side].set(path, load, clock);
            let priority = vertex.priority;
            if let Some(mut other) = vertex.sides[side].0.take_if(|it| it.priority > priority) {
                vertex.sides[side] = take(&mut other.sides[1 - side]);
                vertex.sum_up(clock);
                swap(vertex, &mut other);
                vertex.sides[1 - side] = Self(Some(other));
            }
        } else {
            vertex.members.set(rest, load, clock);
            let members = vertex.members.root();
            vertex.own.load = members.map_or(load, |members| members.all.load);
            vertex.own.stamp = clock.tick();
        }
        vertex.sum_up(clock);
    }

    /// Removes a node, and the groups that it leaves empty. Its groups get new stamps even if the tree does not have the node.
    pub(super) fn remove(&mut self, path: &[&str], clock: &mut Clock) {
        let (Some((name, rest)), Some(vertex)) = (path.split_first(), &mut self.0) else {
            return;
        };
        if let Some(side) = vertex.side_of(name) {
            vertex.sides[side].remove(path, clock);
        } else {
            vertex.members.remove(rest, clock);
            if vertex.members.root().is_none() {
                *self = Self::join(take(&mut vertex.sides), clock);
                return;
            }
            vertex.own.load = vertex.members.load();
            vertex.own.stamp = clock.tick();
        }
        vertex.sum_up(clock);
    }

    /// Returns the path and the load of each node, in order.
    ///
    /// # Panics
    /// If a summary is wrong.
    pub(super) fn checked_nodes(&self) -> Vec<(Vec<&str>, Option<usize>)> {
        let Some(vertex) = self.root() else {
            return Vec::new();
        };
        let mut own = vertex.members.checked_nodes();
        if own.is_empty() {
            own.push((Vec::new(), vertex.own.load));
        }
        for (path, _) in &mut own {
            path.insert(0, &vertex.name);
        }
        let lowest = |nodes: &[(_, Option<usize>)]| nodes.iter().filter_map(|node| node.1).min();
        assert_eq!(vertex.own.load, lowest(&own), "the load of a group");
        let [before, after] = vertex.sides.each_ref().map(Self::checked_nodes);
        let all = [before, own, after].concat();
        assert_eq!(vertex.all.load, lowest(&all), "the load of a subtree");
        all
    }

    fn join([before, after]: [Self; 2], clock: &mut Clock) -> Self {
        let mut root = match (before.0, after.0) {
            (None, only) | (only, None) => return Self(only),
            (Some(mut before), Some(after)) if before.priority > after.priority => {
                let rest = [take(&mut before.sides[1]), Self(Some(after))];
                before.sides[1] = Self::join(rest, clock);
                before
            }
            (before, Some(mut after)) => {
                after.sides[0] = Self::join([Self(before), take(&mut after.sides[0])], clock);
                after
            }
        };
        root.sum_up(clock);
        Self(Some(root))
    }
}

impl Vertex {
    fn new(name: &str, clock: &mut Clock) -> Self {
        let [own, all] = [clock.tick(), clock.tick()].map(|id| Summary {
            id,
            stamp: id,
            load: None,
        });
        Self {
            name: name.into(),
            own,
            all,
            members: Tree::default(),
            sides: Default::default(),
            // Users choose the names, so the balance must not depend on them.
            priority: BuildHasherDefault::<DefaultHasher>::new().hash_one(own.id),
        }
    }

    /// Returns the index into `sides` for a name. `None` for the name of this vertex.
    fn side_of(&self, name: &str) -> Option<usize> {
        count_step();
        match name.cmp(&self.name) {
            Ordering::Less => Some(0),
            Ordering::Equal => None,
            Ordering::Greater => Some(1),
        }
    }

    fn sum_up(&mut self, clock: &mut Clock) {
        let sides = self.sides.iter().filter_map(Tree::load);
        self.all.load = sides.chain(self.own.load).min();
        self.all.stamp = clock.tick();
    }
}
