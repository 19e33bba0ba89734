//! The events of a watch, in Docker's form.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use store_objects::wire::object::Object as Kind;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{self, Node, Service, WatchActionKind, watch_message};

use super::node::is_listed;
use super::task_spec::container;
use super::words::{AVAILABILITY, NODE_STATE, REACHABILITY, ROLE, UPDATE_STATE};
use crate::json::{Members, Object};

/// The kinds of objects that have events.
pub(crate) const KINDS: [&str; 5] = ["config", "network", "node", "secret", "service"];

/// A change of one object.
#[derive(Clone, Debug)]
pub(crate) struct Event {
    pub(crate) kind: &'static str,
    pub(crate) action: &'static str,
    pub(crate) id: String,
    /// `name`, and changes such as `replicas.old` and `replicas.new`.
    pub(crate) attributes: BTreeMap<String, String>,
    /// Since 1970.
    pub(crate) time: Duration,
}

impl Event {
    /// Translates an event that arrives `now`, which is the only time that a removal has.
    ///
    /// A node is created when it enters the list of nodes. The same change usually makes it ready, so it is an update as well.
    pub(crate) fn translate(event: &watch_message::Event, now: SystemTime) -> Vec<Self> {
        let is_unlisted = |object: Option<&wire::Object>| {
            let object = object.and_then(|object| object.object.as_ref());
            matches!(object, Some(Kind::Node(node)) if !is_listed(node))
        };
        match Self::new(event, now) {
            Some(_) if is_unlisted(event.object.as_ref()) => Vec::new(),
            Some(update) if is_unlisted(event.old_object.as_ref()) => {
                let mut create = update.clone();
                create.action = "create";
                create.attributes.retain(|key, _| key == "name");
                vec![create, update]
            }
            other => other.into_iter().collect(),
        }
    }

    fn new(event: &watch_message::Event, now: SystemTime) -> Option<Self> {
        let object = event.object.as_ref()?;
        let new = object.object.as_ref()?;
        let mut name = object.name();
        let meta = match new {
            Kind::Config(config) => config.meta,
            Kind::Network(network) => network.meta,
            Kind::Secret(secret) => secret.meta,
            Kind::Service(service) => service.meta,
            Kind::Node(node) => {
                if let ("", Some(description)) = (name, &node.description) {
                    name = &description.hostname;
                }
                node.meta
            }
            _ => None,
        }?;
        let (action, time) = match event.action() {
            WatchActionKind::WatchActionCreate => ("create", meta.created_at),
            WatchActionKind::WatchActionUpdate => ("update", meta.updated_at),
            WatchActionKind::WatchActionRemove => ("remove", None),
            WatchActionKind::WatchActionUnknown => return None,
        };
        let mut attributes = match (
            event
                .old_object
                .as_ref()
                .and_then(|old| old.object.as_ref()),
            new,
        ) {
            (Some(Kind::Node(old)), Kind::Node(new)) => changes(of_node(old), of_node(new)),
            (Some(Kind::Service(old)), Kind::Service(new)) => {
                changes(of_service(old), of_service(new))
            }
            _ => BTreeMap::new(),
        };
        // Events stay in memory, and a worker can report a host name of any length.
        attributes.insert("name".to_owned(), format!("{name:.255}"));
        let time = time.and_then(|time| time.try_into().ok()).unwrap_or(now);
        Some(Self {
            kind: object.kind()?,
            action,
            id: object.id().to_owned(),
            attributes,
            time: time
                .duration_since(SystemTime::UNIX_EPOCH)
                .unwrap_or_default(),
        })
    }
}

impl Members for Event {
    fn members(&self, out: &mut Object<'_>) {
        out.put("Type", self.kind);
        out.put("Action", self.action);
        out.nested("Actor", |out| {
            out.put("ID", &self.id);
            out.put("Attributes", &self.attributes);
        });
        out.put("scope", "swarm");
        out.put("time", &self.time.as_secs());
        out.put("timeNano", &i64::try_from(self.time.as_nanos()).ok());
    }
}

/// The values whose changes an event names.
type Values = Vec<(&'static str, Option<String>)>;

fn changes(old: Values, new: Values) -> BTreeMap<String, String> {
    let mut changes = BTreeMap::new();
    for ((name, old), (_, new)) in old.into_iter().zip(new) {
        if old != new
            && let Some(new) = new
        {
            changes.extend(old.map(|old| (format!("{name}.old"), old)));
            changes.insert(format!("{name}.new"), new);
        }
    }
    changes
}

fn of_node(node: &Node) -> Values {
    let manager = node.manager_status.as_ref();
    vec![
        (
            "availability",
            node.spec
                .as_ref()
                .map(|spec| AVAILABILITY.word(spec.availability).into()),
        ),
        ("role", Some(ROLE.word(node.role).into())),
        (
            "state",
            node.status
                .as_ref()
                .map(|status| NODE_STATE.word(status.state).into()),
        ),
        ("leader", manager.map(|status| status.leader.to_string())),
        (
            "reachability",
            manager.map(|status| REACHABILITY.word(status.reachability).into()),
        ),
    ]
}

fn of_service(service: &Service) -> Values {
    let spec = service.spec.as_deref();
    let container = spec.and_then(|spec| container(spec.task.as_ref()?));
    let replicas = match spec.and_then(|spec| spec.mode) {
        Some(Mode::Replicated(mode)) => Some(mode.replicas.to_string()),
        _ => None,
    };
    let update = service.update_status.as_ref();
    vec![
        ("image", container.map(|container| container.image.clone())),
        ("replicas", replicas),
        (
            "updatestate",
            update.map(|status| UPDATE_STATE.word(status.state).into()),
        ),
    ]
}
