//! Labels of nodes, as constraints and preferences name them: `node.labels.zone`, `engine.labels.disk`.

use crate::wire::Node;

/// The key of a label that a user gave a node, or that its engine reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum NodeLabel<'a> {
    /// A label in the node's spec.
    Node(&'a str),
    /// A label of the node's engine.
    Engine(&'a str),
}

impl<'a> NodeLabel<'a> {
    /// Parses a name. Keys are case-sensitive; the prefix before them is not.
    #[must_use]
    pub fn parse(name: &'a str) -> Option<Self> {
        let after = |prefix: &str| {
            let (start, key) = name.split_at_checked(prefix.len())?;
            (start.eq_ignore_ascii_case(prefix) && !key.is_empty()).then_some(key)
        };
        let engine = || after("engine.labels.").map(Self::Engine);
        after("node.labels.").map(Self::Node).or_else(engine)
    }

    /// Returns the label's value; empty if the node does not have it.
    #[must_use]
    pub fn value(self, node: &Node) -> &str {
        let value = match self {
            Self::Node(key) => {
                let spec = node.spec.as_ref();
                let annotations = spec.and_then(|spec| spec.annotations.as_ref());
                annotations.and_then(|annotations| annotations.labels.get(key))
            }
            Self::Engine(key) => {
                let description = node.description.as_ref();
                let engine = description.and_then(|description| description.engine.as_ref());
                engine.and_then(|engine| engine.labels.get(key))
            }
        };
        value.map_or("", String::as_str)
    }
}
