//! A map from intervals to values that finds all intervals around a key.
//!
//! It is an AVL tree, ordered by start and then by end. Each node knows the greatest end in its subtree, so a search skips the subtrees
//! that end before the key. Equal intervals share a node. With n intervals, an update takes O(log n), and a search that finds k
//! intervals takes O((k + 1) log n), however they overlap.

use std::borrow::Borrow;
use std::cmp::Ordering;

/// The keys from `start` (inclusive) to `end`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Interval<K> {
    pub(crate) start: K,
    pub(crate) end: End<K>,
}

/// The end of an interval. An open end is the greatest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum End<K> {
    Before(K),
    Open,
}

/// A value that may be empty. The tree keeps no empty values.
pub(crate) trait Collection: Default {
    fn is_empty(&self) -> bool;
}

/// The value of each interval.
pub(crate) struct IntervalTree<K, V>(Option<Box<Node<K, V>>>);

struct Node<K, V> {
    interval: Interval<K>,
    /// The greatest end of this node and its descendants.
    end_max: End<K>,
    children: [IntervalTree<K, V>; 2],
    height: u8,
    value: V,
}

const LEFT: usize = 0;
const RIGHT: usize = 1;

impl<K> End<K> {
    /// Whether an interval with this end reaches the key.
    pub(crate) fn is_after<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        match self {
            Self::Before(end) => key < end.borrow(),
            Self::Open => true,
        }
    }
}

impl<K: Ord + Clone, V: Collection> IntervalTree<K, V> {
    pub(crate) const fn new() -> Self {
        Self(None)
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Updates the value of an interval. Adds the interval if it is missing, and removes it if its value is empty afterwards.
    pub(crate) fn update(&mut self, interval: &Interval<K>, update: impl FnOnce(&mut V)) {
        let mut node = self.0.take().unwrap_or_else(|| Node::leaf(interval));
        match interval.cmp(&node.interval) {
            Ordering::Less => node.children[LEFT].update(interval, update),
            Ordering::Greater => node.children[RIGHT].update(interval, update),
            Ordering::Equal => update(&mut node.value),
        }
        if !node.value.is_empty() {
            self.0 = Some(node.balanced());
            return;
        }
        let [left, mut right] = node.children;
        self.0 = match right.pop_first() {
            None => left.0,
            Some(mut successor) => {
                successor.children = [left, right];
                Some(successor.balanced())
            }
        };
    }

    /// Visits the value of each interval that contains the key.
    pub(crate) fn visit<'a, Q: Ord + ?Sized>(&'a self, key: &Q, visit: &mut impl FnMut(&'a V))
    where
        K: Borrow<Q>,
    {
        let mut tree = self;
        while let Some(node) = &tree.0
            && node.end_max.is_after(key)
        {
            if key < node.interval.start.borrow() {
                tree = &node.children[LEFT];
                continue;
            }
            node.children[LEFT].visit(key, visit);
            if node.interval.end.is_after(key) {
                visit(&node.value);
            }
            tree = &node.children[RIGHT];
        }
    }

    /// Removes the first node, and returns it without children.
    fn pop_first(&mut self) -> Option<Box<Node<K, V>>> {
        let mut node = self.0.take()?;
        let Some(first) = node.children[LEFT].pop_first() else {
            self.0 = node.children[RIGHT].0.take();
            return Some(node);
        };
        self.0 = Some(node.balanced());
        Some(first)
    }

    fn height(&self) -> u8 {
        self.0.as_ref().map_or(0, |node| node.height)
    }
}

impl<K: Ord + Clone, V: Collection> Node<K, V> {
    fn leaf(interval: &Interval<K>) -> Box<Self> {
        Box::new(Self {
            interval: interval.clone(),
            end_max: interval.end.clone(),
            children: [IntervalTree::new(), IntervalTree::new()],
            height: 1,
            value: V::default(),
        })
    }

    /// Returns the root of this subtree after a child has changed. Afterwards, the heights of siblings differ by at most one.
    fn balanced(mut self: Box<Self>) -> Box<Self> {
        let [left, right] = self.children.each_ref().map(IntervalTree::height);
        if left.abs_diff(right) < 2 {
            return self.refreshed();
        }
        let (high, low) = if left > right {
            (LEFT, RIGHT)
        } else {
            (RIGHT, LEFT)
        };
        let inner_is_higher =
            |child: &mut Box<Self>| child.children[low].height() > child.children[high].height();
        if let Some(child) = self.children[high].0.take_if(inner_is_higher) {
            self.children[high].0 = Some(child.rotated(low));
        }
        self.rotated(high)
    }

    /// Makes the child on this side the root of the subtree, and returns it.
    fn rotated(mut self: Box<Self>, side: usize) -> Box<Self> {
        let child = self.children[side].0.take();
        let mut child = child.expect("a child, because its side is the higher one");
        self.children[side].0 = child.children[1 - side].0.take();
        child.children[1 - side].0 = Some(self.refreshed());
        child.refreshed()
    }

    /// Computes `height` and `end_max` from the children.
    fn refreshed(mut self: Box<Self>) -> Box<Self> {
        let [left, right] = &self.children;
        self.height = 1 + left.height().max(right.height());
        let ends = left.0.iter().chain(&right.0).map(|child| &child.end_max);
        self.end_max = ends.fold(&self.interval.end, Ord::max).clone();
        self
    }
}
