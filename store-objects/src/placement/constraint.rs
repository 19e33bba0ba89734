//! Placement constraints: `node.labels.zone == north`, `node.role != manager`.
//!
//! Unknown keys are valid, but match no node.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use super::node_label::NodeLabel;
use crate::wire::{Node, NodeRole, TaskSpec};
use crate::{Subnet, pairing};

/// A condition for the nodes on which a task may run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Constraint {
    key: String,
    operator: Operator,
    value: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Operator {
    Equal,
    NotEqual,
}

/// The property of a node that a key names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Property<'a> {
    Id,
    Hostname,
    Ip,
    Role,
    Os,
    Architecture,
    Label(NodeLabel<'a>),
}

/// The keys other than labels.
const KEYS: [(&str, Property<'static>); 6] = [
    ("node.id", Property::Id),
    ("node.hostname", Property::Hostname),
    ("node.ip", Property::Ip),
    ("node.role", Property::Role),
    ("node.platform.os", Property::Os),
    ("node.platform.arch", Property::Architecture),
];

/// Why a text is not a constraint. The messages are SwarmKit's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConstraintError {
    /// It contains no operator.
    #[error("constraint expected one operator from ==, !=")]
    Operator,
    /// The part before the operator is not a key.
    #[error("key '{0}' is invalid")]
    Key(String),
    /// The part after the operator is not a value.
    #[error("value '{0}' is invalid")]
    Value(String),
}

impl ConstraintError {
    /// Returns what would be valid, if the message does not say so.
    #[must_use]
    pub const fn advice(&self) -> Option<&'static str> {
        match self {
            Self::Operator => None,
            Self::Key(_) => Some("a letter or `_`, then one or more of a-z, 0-9, `-`, `_`, `.`"),
            Self::Value(_) => Some(r"one or more of a-z, 0-9, blank, and :-_.*()?+[]\^$|/"),
        }
    }
}

/// In search order: the first operator that occurs anywhere in the text counts.
const OPERATORS: [(&str, Operator); 2] = [("==", Operator::Equal), ("!=", Operator::NotEqual)];

/// Valid bytes of a value, besides letters and digits.
const VALUE_BYTES: &[u8] = b":-_ \t\n\x0c\r.*()?+[]\\^$|/";

impl Constraint {
    /// Parses a constraint.
    ///
    /// # Errors
    /// If there is no operator, or the key or the value contains invalid characters.
    pub fn parse(text: &str) -> Result<Self, ConstraintError> {
        let found = OPERATORS.into_iter().find_map(|(sign, operator)| {
            let (key, value) = text.split_once(sign)?;
            Some((key.trim(), operator, value.trim()))
        });
        let (key, operator, value) = found.ok_or(ConstraintError::Operator)?;
        if !is_key(key) {
            return Err(ConstraintError::Key(key.to_owned()));
        }
        if !is_value(value) {
            return Err(ConstraintError::Value(value.to_owned()));
        }
        Ok(Self {
            key: key.to_owned(),
            operator,
            value: value.to_owned(),
        })
    }

    /// Returns the constraints of a task. If one of them cannot be parsed, none counts, as in SwarmKit.
    #[must_use]
    pub fn of_task(spec: &TaskSpec) -> Vec<Self> {
        let texts = spec
            .placement
            .iter()
            .flat_map(|placement| &placement.constraints);
        let parsed: Result<_, _> = texts.map(|text| Self::parse(text)).collect();
        parsed.unwrap_or_default()
    }

    /// Whether a node meets all constraints.
    #[must_use]
    pub fn all_match(constraints: &[Self], node: &Node) -> bool {
        constraints
            .iter()
            .all(|constraint| constraint.matches(node))
    }

    /// Returns whether a node meets the constraint. Missing properties of the node count as empty. An engine that is paired with
    /// a manager has the role of a manager.
    #[must_use]
    pub fn matches(&self, node: &Node) -> bool {
        let description = node.description.as_ref();
        let platform = description.and_then(|description| description.platform.as_ref());
        let Some(property) = self.property() else {
            return false;
        };
        self.compare(match property {
            Property::Id => &node.id,
            Property::Hostname => description.map_or("", |known| &known.hostname),
            Property::Ip => {
                return self.compare_address(node.status.as_ref().map_or("", |known| &known.addr));
            }
            Property::Role if pairing::manager_of(node).is_some() => {
                NodeRole::Manager.as_str_name()
            }
            Property::Role => NodeRole::try_from(node.role).map_or("", |role| role.as_str_name()),
            Property::Os => platform.map_or("", |known| &known.os),
            Property::Architecture => platform.map_or("", |known| &known.architecture),
            Property::Label(label) => label.value(node),
        })
    }

    /// Returns why no node can ever meet all constraints, and what to change: a key or value that cannot exist, or a contradiction.
    #[must_use]
    pub fn flaw(constraints: &[Self]) -> Option<String> {
        let mut required = BTreeMap::new();
        for constraint in constraints {
            if let Some(advice) = constraint.advice() {
                return Some(format!(
                    "no node can meet the constraint `{constraint}`; {advice}"
                ));
            }
            // An address can be in several subnets.
            if constraint.operator == Operator::Equal && constraint.property() != Some(Property::Ip)
            {
                required.entry(constraint.property()).or_insert(constraint);
            }
        }
        constraints.iter().find_map(|constraint| {
            let first = required.get(&constraint.property())?;
            (!constraint.compare(&first.value)).then(|| {
                format!("no node can meet both `{first}` and `{constraint}`; remove one of these constraints")
            })
        })
    }

    /// Returns what would be right, if no node can ever meet this constraint.
    fn advice(&self) -> Option<String> {
        let roles = [NodeRole::Manager, NodeRole::Worker];
        match self.property() {
            None => {
                let keys = KEYS.map(|(key, _)| key).join(", ");
                Some(format!(
                    "use one of the keys node.labels.NAME, engine.labels.NAME, {keys}"
                ))
            }
            Some(Property::Role) if !roles.iter().any(|role| self.compare(role.as_str_name())) => {
                Some("use the role manager or worker".to_owned())
            }
            Some(Property::Ip)
                if self.value.parse::<IpAddr>().is_err()
                    && Subnet::parse(&self.value).is_none() =>
            {
                Some("use an address or a subnet".to_owned())
            }
            Some(_) => None,
        }
    }

    fn property(&self) -> Option<Property<'_>> {
        match KEYS
            .iter()
            .find(|(key, _)| self.key.eq_ignore_ascii_case(key))
        {
            Some((_, property)) => Some(*property),
            None => NodeLabel::parse(&self.key).map(Property::Label),
        }
    }

    fn compare(&self, actual: &str) -> bool {
        self.value.eq_ignore_ascii_case(actual) == (self.operator == Operator::Equal)
    }

    /// A value that is neither an address nor a subnet matches no node, with either operator.
    fn compare_address(&self, actual: &str) -> bool {
        let actual: Option<IpAddr> = actual.parse().ok();
        let is_there = if let Ok(address) = self.value.parse::<IpAddr>() {
            actual.is_some_and(|actual| actual.to_canonical() == address.to_canonical())
        } else if let Some(subnet) = Subnet::parse(&self.value) {
            actual.is_some_and(|actual| subnet.contains(actual))
        } else {
            return false;
        };
        is_there == (self.operator == Operator::Equal)
    }
}

/// Writes the constraint for a message, in which a very long key or value is cut off.
impl fmt::Display for Constraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = match self.operator {
            Operator::Equal => "==",
            Operator::NotEqual => "!=",
        };
        write!(f, "{:.100}{sign}{:.100}", self.key, self.value)
    }
}

fn is_key(key: &str) -> bool {
    let is_inner = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    match key.as_bytes() {
        [first, rest @ ..] if !rest.is_empty() => {
            (first.is_ascii_alphabetic() || *first == b'_') && rest.iter().copied().all(is_inner)
        }
        _ => false,
    }
}

fn is_value(value: &str) -> bool {
    !value.is_empty()
        && value
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || VALUE_BYTES.contains(&byte))
}

#[cfg(test)]
mod tests {
    use crate::wire::{
        Annotations, EngineDescription, NodeDescription, NodeSpec, NodeStatus, Platform, Shared,
    };

    use super::*;

    fn node() -> Node {
        let labels = |key: &str, value: &str| [(key.to_owned(), value.to_owned())].into();
        Node {
            id: "nodew".to_owned(),
            spec: Some(NodeSpec {
                annotations: Some(Annotations {
                    labels: labels("Zone", "North"),
                    ..Annotations::default()
                }),
                ..NodeSpec::default()
            }),
            description: Some(Shared::new(NodeDescription {
                hostname: "host-w".to_owned(),
                platform: Some(Platform {
                    os: "linux".to_owned(),
                    architecture: "x86_64".to_owned(),
                }),
                engine: Some(EngineDescription {
                    labels: labels("gpu", "1"),
                    ..EngineDescription::default()
                }),
                ..NodeDescription::default()
            })),
            status: Some(NodeStatus {
                addr: "10.0.0.7".to_owned(),
                ..NodeStatus::default()
            }),
            role: NodeRole::Manager.into(),
            ..Node::default()
        }
    }

    #[test]
    fn invalid_constraints_have_the_errors_of_swarmkit() {
        for (text, error) in [
            (
                "node.role=manager",
                "constraint expected one operator from ==, !=",
            ),
            ("no op", "constraint expected one operator from ==, !="),
            ("node.role==", "value '' is invalid"),
            ("==x", "key '' is invalid"),
            ("a==b", "key 'a' is invalid"),
            ("nöde==x", "key 'nöde' is invalid"),
            ("node.hostname != a@b", "value 'a@b' is invalid"),
            ("node.role==manager!=x", "value 'manager!=x' is invalid"),
            ("node.labels.k!=v==w", "key 'node.labels.k!=v' is invalid"),
        ] {
            assert_eq!(Constraint::parse(text).unwrap_err().to_string(), error);
        }
    }

    #[test]
    fn constraints_are_compared_with_the_properties_of_a_node() {
        for text in [
            "node.id == NODEW",
            "NODE.ID != other",
            "node.hostname==HOST-W",
            "node.ip == 10.0.0.7",
            "node.ip == 10.0.0.0/8",
            "node.ip != 10.0.0.8",
            "node.ip != 192.168.0.0/16",
            "node.role == manager",
            "node.platform.os==Linux",
            "node.platform.arch != arm64",
            "node.labels.Zone == north",
            "Node.Labels.zone != north",
            "engine.labels.gpu == 1",
            "engine.labels.none != 1",
        ] {
            assert!(Constraint::parse(text).unwrap().matches(&node()), "{text}");
        }
        for text in [
            "node.id == other",
            "node.ip == 10.0.0.8",
            "node.ip == nonsense",
            "node.ip != nonsense",
            "node.role == worker",
            "node.labels.zone == north",
            "node.labels.==north",
            "node.foo.bar == x",
            "node.foo.bar != x",
        ] {
            assert!(!Constraint::parse(text).unwrap().matches(&node()), "{text}");
        }
    }

    #[test]
    fn constraints_that_no_node_can_meet_have_a_flaw() {
        let flaw = |texts: &str| {
            let parse = |text| Constraint::parse(text).unwrap();
            Constraint::flaw(&texts.split(' ').map(parse).collect::<Vec<_>>())
        };
        for (texts, expected) in [
            ("node.id!=a node.label.disk==ssd", "`node.label.disk==ssd`"),
            ("node.labels.!=a", "node.labels.NAME"),
            ("node.role==master", "manager or worker"),
            ("node.ip!=host", "address or a subnet"),
            (
                "node.labels.a==1 NODE.labels.a==2",
                "both `node.labels.a==1`",
            ),
            ("node.id!=a node.id==A", "and `node.id!=a`"),
        ] {
            assert!(flaw(texts).unwrap().contains(expected), "{texts}");
        }
        for texts in [
            "node.role==Manager node.role!=master node.role==manager",
            "node.labels.a==1 node.labels.A==2 engine.labels.a==3",
            "node.ip==10.0.0.0/8 node.ip==10.0.0.1",
            "node.id!=a node.id!=b",
        ] {
            assert_eq!(flaw(texts), None, "{texts}");
        }
        assert!(flaw(&format!("{}==1", "k".repeat(9_999))).unwrap().len() < 400);
    }

    #[test]
    fn missing_properties_of_a_node_are_empty() {
        let silent = Node::default();
        for key in [
            "node.hostname",
            "node.ip",
            "node.platform.os",
            "node.platform.arch",
            "node.labels.a",
            "engine.labels.a",
        ] {
            let equal = Constraint::parse(&format!("{key}==10.0.0.7")).unwrap();
            let different = Constraint::parse(&format!("{key}!=10.0.0.7")).unwrap();
            assert!(!equal.matches(&silent), "{key}");
            assert!(different.matches(&silent), "{key}");
        }
    }
}
