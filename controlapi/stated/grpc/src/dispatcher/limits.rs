//! Limits what nodes report, so that every node and task fits into the log, and every client can read and print it.
//!
//! A report that is too large is cut, not refused: an engine would repeat it for ever, and its node would go down. Control characters are
//! escaped here, because Docker's client prints the texts as they are.

use std::collections::BTreeMap;
use std::mem::take;

use controlapi::internal::shortened;
use controlapi_rules::Invalid;
use orchestrator::OBJECT_BYTES_MAX;
use prost::Message;
use store_objects::wire::generic_resource::Resource;
use store_objects::wire::port_config::{Protocol, PublishMode};
use store_objects::wire::task_status::RuntimeStatus;
use store_objects::wire::{
    Node, NodeDescription, PortConfig, Resources, Task, TaskState, TaskStatus,
};

/// Maximum length of a name or ID. A name in the DNS has at most 253 bytes.
const NAME_BYTES_MAX: usize = 255;
/// Maximum size of each of the four lists in a description.
const LIST_BYTES_MAX: usize = 64 << 10;
/// What an entry of a list costs beside its content. This limits the number of empty entries.
const ENTRY_BYTES: usize = 8;
/// Maximum size of the root certificates and their issuer: twice that of the largest root.
const TLS_BYTES_MAX: usize = 128 << 10;
/// Maximum size of the ports of a task. The control loops leave 48 KiB of a transaction for its status.
const PORTS_BYTES_MAX: usize = 32 << 10;
/// Maximum number of units of a generic resource. The scheduler can add up a whole list of such numbers.
const UNITS_MAX: i64 = 1 << 48;
/// The last second of the year 9999. JSON has no form for later times.
const SECONDS_MAX: i64 = 253_402_300_799;

/// Returns the description to store. Logs which parts were cut.
pub(super) fn description(node: &str, mut description: NodeDescription) -> NodeDescription {
    let mut cut = Vec::new();
    let mut check = |part, is_cut: bool| cut.extend(is_cut.then_some(part));
    // Lists all fields, so that a new field does not compile until it has a limit.
    let NodeDescription {
        hostname,
        platform,
        resources,
        engine,
        tls_info,
        fips: _,
        csi_info,
    } = &mut description;
    check("hostname", names([hostname]));
    if let Some(platform) = platform {
        let parts = [&mut platform.architecture, &mut platform.os];
        check("platform", names(parts));
    }
    if let Some(resources) = resources {
        check("resources", limit_resources(resources));
    }
    if let Some(engine) = engine {
        check("engine version", names([&mut engine.engine_version]));
        check("labels", labels(&mut engine.labels));
        let plugins = engine.plugins.iter_mut();
        let parts = plugins.flat_map(|plugin| [&mut plugin.r#type, &mut plugin.name]);
        check(
            "plugins",
            names(parts) | list(&mut engine.plugins, LIST_BYTES_MAX),
        );
    }
    let too_large = tls_info.take_if(|info| info.encoded_len() > TLS_BYTES_MAX);
    check("root certificates", too_large.is_some());
    let mut is_cut = false;
    for info in csi_info.iter_mut() {
        let topology = info.accessible_topology.as_mut();
        is_cut |= names([&mut info.plugin_name, &mut info.node_id]);
        is_cut |= topology.is_some_and(|topology| labels(&mut topology.segments));
    }
    check("volume plugins", is_cut | list(csi_info, LIST_BYTES_MAX));
    if !cut.is_empty() {
        let parts = cut.join(", ");
        tracing::warn!(
            node,
            "a node's description exceeds the limits, and was cut: {parts}"
        );
    }
    description
}

/// Whether a node stays small enough with another description. Its spec and its networks may have taken the room.
pub(super) fn has_room(node: &Node, description: &NodeDescription) -> bool {
    let old = node.description.as_deref().map_or(0, Message::encoded_len);
    let growth = description.encoded_len().saturating_sub(old);
    growth == 0 || node.encoded_len() + growth <= OBJECT_BYTES_MAX
}

/// Returns the status to store for a task.
///
/// # Errors
/// If the state is unknown. The control loops could not tell whether the task runs.
pub(super) fn status(task: &Task, status: TaskStatus) -> Result<TaskStatus, Invalid> {
    let TaskStatus {
        timestamp,
        state,
        message,
        err,
        mut runtime_status,
        mut port_status,
        applied_by: _,
        applied_at: _,
    } = status;
    if TaskState::try_from(state).is_err() {
        let text = format!("task {} has the unknown state {state}", task.id);
        return Err(Invalid::argument(text).at("updates.status.state"));
    }
    if let Some(RuntimeStatus::Container(container)) = &mut runtime_status {
        names([&mut container.container_id]);
    }
    if let Some(status) = &mut port_status {
        status.ports.retain(is_valid);
        names(status.ports.iter_mut().map(|port| &mut port.name));
        list(&mut status.ports, PORTS_BYTES_MAX);
    }
    Ok(TaskStatus {
        timestamp: timestamp.filter(|time| {
            (0..=SECONDS_MAX).contains(&time.seconds) && (0..1_000_000_000).contains(&time.nanos)
        }),
        state,
        message: shortened(escaped(message)),
        err: shortened(escaped(err)),
        runtime_status,
        port_status,
        ..TaskStatus::default()
    })
}

fn is_valid(port: &PortConfig) -> bool {
    u16::try_from(port.target_port.max(port.published_port)).is_ok()
        && Protocol::try_from(port.protocol).is_ok()
        && PublishMode::try_from(port.publish_mode).is_ok()
}

// Each of the following functions returns whether it has cut something.

fn limit_resources(resources: &mut Resources) -> bool {
    let clamp = |value: &mut i64, max| {
        let given = *value;
        *value = given.clamp(0, max);
        *value != given
    };
    let mut is_cut =
        clamp(&mut resources.nano_cpus, i64::MAX) | clamp(&mut resources.memory_bytes, i64::MAX);
    for generic in &mut resources.generic {
        is_cut |= match &mut generic.resource {
            Some(Resource::NamedResourceSpec(one)) => names([&mut one.kind, &mut one.value]),
            Some(Resource::DiscreteResourceSpec(some)) => {
                names([&mut some.kind]) | clamp(&mut some.value, UNITS_MAX)
            }
            None => false,
        };
    }
    is_cut | list(&mut resources.generic, LIST_BYTES_MAX)
}

fn names<'a>(names: impl IntoIterator<Item = &'a mut String>) -> bool {
    let mut is_cut = false;
    for name in names {
        *name = escaped(take(name));
        is_cut |= name.len() > NAME_BYTES_MAX;
        name.truncate(name.floor_char_boundary(NAME_BYTES_MAX));
        name.shrink_to_fit();
    }
    is_cut
}

fn list<T: Message>(entries: &mut Vec<T>, mut left: usize) -> bool {
    let count = entries.len();
    entries.retain(|entry| fits(&mut left, entry.encoded_len()));
    entries.shrink_to_fit();
    entries.len() < count
}

/// Keeps the smallest labels, and keeps them whole: a constraint could match a label that was cut.
fn labels(labels: &mut BTreeMap<String, String>) -> bool {
    let mut all: Vec<_> = take(labels)
        .into_iter()
        .map(|(key, value)| (escaped(key), escaped(value)))
        .collect();
    let bytes = |(key, value): &(String, String)| key.len() + value.len();
    all.sort_by_key(bytes);
    let (count, mut left) = (all.len(), LIST_BYTES_MAX);
    all.retain(|label| fits(&mut left, bytes(label)));
    labels.extend(all);
    labels.len() < count
}

/// Takes the room for an entry, if there is enough left.
fn fits(left: &mut usize, bytes: usize) -> bool {
    let rest = left.checked_sub(bytes + ENTRY_BYTES);
    *left = rest.unwrap_or(*left);
    rest.is_some()
}

fn escaped(text: String) -> String {
    if !text.contains(char::is_control) {
        return text;
    }
    let mut out = String::new();
    for char in text.chars() {
        if char.is_control() {
            out.extend(char.escape_default());
        } else {
            out.push(char);
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use proposer::testing::{Random, for_each_seed};
    use prost_types::Timestamp;
    use store_objects::wire::{
        ContainerStatus, DiscreteGenericResource, EngineDescription, GenericResource, NodeCsiInfo,
        NodeTlsInfo, Platform, PluginDescription, PortStatus, Topology,
    };

    use super::*;

    fn text(random: &mut Random) -> String {
        let part = random
            .pick(&["a", "ü", "\u{1b}[2J", "\n", "\u{9b}"])
            .unwrap();
        part.repeat(random.pick(&[0, 1, 1, 300, 40_000]).unwrap())
    }

    /// Returns a list with one entry, or with far too many.
    fn many<T: Clone>(random: &mut Random, entry: T, small: T) -> Vec<T> {
        let mut entries = vec![small; random.pick(&[0, 20_000]).unwrap()];
        entries.insert(0, entry);
        entries
    }

    fn any_description(random: &mut Random) -> NodeDescription {
        let labels = |random: &mut Random| (0..9).map(|_| (text(random), text(random))).collect();
        let plugin = PluginDescription {
            r#type: text(random),
            name: text(random),
        };
        let generic = GenericResource {
            resource: Some(Resource::DiscreteResourceSpec(DiscreteGenericResource {
                kind: text(random),
                value: i64::MAX,
            })),
        };
        let volumes = NodeCsiInfo {
            plugin_name: text(random),
            node_id: text(random),
            max_volumes_per_node: 1,
            accessible_topology: Some(Topology {
                segments: labels(random),
            }),
        };
        NodeDescription {
            hostname: text(random),
            platform: Some(Platform {
                architecture: text(random),
                os: text(random),
            }),
            resources: Some(Resources {
                nano_cpus: i64::MIN,
                memory_bytes: 1,
                generic: many(random, generic, GenericResource::default()),
            }),
            engine: Some(EngineDescription {
                engine_version: text(random),
                labels: labels(random),
                plugins: many(random, plugin, PluginDescription::default()),
            }),
            tls_info: Some(NodeTlsInfo {
                trust_root: vec![b'a'; random.pick(&[600, 1 << 20]).unwrap()],
                ..NodeTlsInfo::default()
            }),
            fips: false,
            csi_info: many(random, volumes, NodeCsiInfo::default()),
        }
    }

    fn any_status(random: &mut Random) -> TaskStatus {
        let port = PortConfig {
            name: text(random),
            ..PortConfig::default()
        };
        TaskStatus {
            timestamp: Some(Timestamp {
                seconds: i64::MAX,
                nanos: 0,
            }),
            state: TaskState::Failed.into(),
            message: text(random),
            err: text(random),
            runtime_status: Some(RuntimeStatus::Container(ContainerStatus {
                container_id: text(random),
                ..ContainerStatus::default()
            })),
            port_status: Some(PortStatus {
                ports: many(random, port, PortConfig::default()),
            }),
            applied_by: text(random),
            applied_at: None,
        }
    }

    fn assert_printable(json: &str) {
        assert!(!json.contains(char::is_control) && !json.contains("\\u001b"));
    }

    #[test]
    fn every_report_becomes_small_and_printable() {
        let command = "cargo test --workspace --lib dispatcher::limits";
        for_each_seed(command, 6, |seed| {
            let random = &mut Random::new(seed);
            let stored = description("n1", any_description(random));
            assert!(stored.encoded_len() < 400 << 10);
            assert_eq!(stored.resources.as_ref().unwrap().nano_cpus, 0);
            assert_printable(&serde_json::to_string(&stored).unwrap());
            assert_eq!(description("n1", stored.clone()), stored);

            let stored = status(&Task::default(), any_status(random)).unwrap();
            assert!(stored.encoded_len() < 40 << 10);
            assert_eq!(
                (stored.state(), stored.timestamp),
                (TaskState::Failed, None)
            );
            assert_printable(&serde_json::to_string(&stored).unwrap());
        });
    }

    #[test]
    fn a_large_label_does_not_crowd_out_the_others() {
        let zone = ("zone".to_owned(), "a".to_owned());
        let large = ("a".to_owned(), "x".repeat(LIST_BYTES_MAX - 10));
        let mut all = BTreeMap::from([large, zone.clone()]);
        assert!(labels(&mut all));
        assert_eq!(all, BTreeMap::from([zone]));
    }
}
