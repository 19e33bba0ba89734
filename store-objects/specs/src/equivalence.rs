//! Whether two specs mean the same, although they are written differently.
//!
//! Clients sort lists, and fill in or leave out defaults, each in its own way. So specs are compared in a canonical form, which is never
//! stored. A field that this file does not name must be equal.

use std::time::Duration;

use store_objects::defaults::{self, RESTART_DELAY, STOP_GRACE_PERIOD, UPDATE_MONITOR};
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    ContainerSpec, EndpointSpec, Placement, ResourceRequirements, ServiceSpec, TaskSpec,
    UpdateConfig,
};

/// Whether two specs give the same task, apart from its placement and its registry credentials.
#[must_use]
pub fn is_same_task(a: &TaskSpec, b: &TaskSpec) -> bool {
    a == b || canonical_task(a.clone()) == canonical_task(b.clone())
}

/// Whether two specs publish the same ports in the same way.
#[must_use]
pub fn is_same_endpoint(a: Option<&EndpointSpec>, b: Option<&EndpointSpec>) -> bool {
    let canonical = |spec: Option<&EndpointSpec>| {
        let mut spec = spec.cloned().unwrap_or_default();
        sort(&mut spec.ports);
        spec
    };
    a == b || canonical(a) == canonical(b)
}

/// Whether two specs allow the same nodes, and prefer the same ones.
pub(crate) fn is_same_placement(a: &TaskSpec, b: &TaskSpec) -> bool {
    let canonical = |spec: &TaskSpec| {
        let mut placement: Placement = spec.placement.clone().unwrap_or_default();
        placement.constraints.sort_unstable();
        sort(&mut placement.platforms);
        placement
    };
    a.placement == b.placement || canonical(a) == canonical(b)
}

/// Returns the constraints of a spec.
#[must_use]
pub fn constraints(spec: Option<&TaskSpec>) -> &[String] {
    let placement = spec.and_then(|spec| spec.placement.as_ref());
    placement.map_or(&[], |placement| &placement.constraints)
}

/// Whether two specs have the same policies for updates and rollbacks.
pub(crate) fn has_same_policies(a: &ServiceSpec, b: &ServiceSpec) -> bool {
    let canonical = |config: Option<UpdateConfig>| {
        let mut config = config.unwrap_or_else(defaults::update);
        fill(&mut config.delay, Duration::ZERO);
        fill(&mut config.monitor, UPDATE_MONITOR);
        config
    };
    [a.update, a.rollback].map(canonical) == [b.update, b.rollback].map(canonical)
}

fn canonical_task(mut spec: TaskSpec) -> TaskSpec {
    spec.placement = None;
    if let Some(Runtime::Container(container)) = &mut spec.runtime {
        canonicalize_container(container);
    }
    let ResourceRequirements {
        limits,
        reservations,
        ..
    } = spec.resources.get_or_insert_default();
    for resources in [limits, reservations] {
        sort(&mut resources.get_or_insert_default().generic);
    }
    let restart = spec.restart.get_or_insert_with(defaults::restart);
    fill(&mut restart.delay, RESTART_DELAY);
    fill(&mut restart.window, Duration::ZERO);
    for network in &mut spec.networks {
        network.aliases.sort_unstable();
    }
    spec.networks.sort_by(|a, b| a.target.cmp(&b.target));
    sort(&mut spec.resource_references);
    spec
}

/// Where a name can occur twice, the sort is stable and by that name, because the order of such entries decides which one counts. The order
/// of name servers and search domains has a meaning.
fn canonicalize_container(spec: &mut ContainerSpec) {
    spec.pull_options = None;
    fill(&mut spec.stop_grace_period, STOP_GRACE_PERIOD);
    spec.privileges.get_or_insert_default();
    let health = spec.healthcheck.get_or_insert_default();
    for time in [
        &mut health.interval,
        &mut health.timeout,
        &mut health.start_period,
        &mut health.start_interval,
    ] {
        fill(time, Duration::ZERO);
    }
    sort_by_name(&mut spec.env, |entry| entry.split('=').next());
    sort_by_name(&mut spec.hosts, |entry| entry.split_whitespace().nth(1));
    let options = &mut spec.dns_config.get_or_insert_default().options;
    sort_by_name(options, |entry| entry.split(':').next());
    for mount in &mut spec.mounts {
        mount.bind_options.get_or_insert_default();
        mount.volume_options.get_or_insert_default();
        mount.tmpfs_options.get_or_insert_default();
    }
    spec.mounts.sort_by(|a, b| a.target.cmp(&b.target));
    spec.ulimits.sort_by(|a, b| a.name.cmp(&b.name));
    spec.groups.sort_unstable();
    spec.capability_add.sort_unstable();
    spec.capability_drop.sort_unstable();
    sort(&mut spec.secrets);
    sort(&mut spec.configs);
}

fn sort(messages: &mut [impl prost::Message]) {
    messages.sort_by_cached_key(prost::Message::encode_to_vec);
}

fn sort_by_name(entries: &mut [String], name: fn(&str) -> Option<&str>) {
    entries.sort_by(|a, b| name(a).cmp(&name(b)));
}

fn fill(time: &mut Option<prost_types::Duration>, default: Duration) {
    *time = time.or(default.try_into().ok());
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn is_same(a: &Value, b: &Value) -> bool {
        let [a, b] = [a, b].map(|task| serde_json::from_value(task.clone()).unwrap());
        is_same_task(&a, &b) && is_same_placement(&a, &b)
    }

    /// Returns a task with a value at a path such as `container.env`.
    fn with(path: &str, value: Value) -> Value {
        let nest = |value, key: &str| json!({ key: value });
        let mut task = path.rsplit('.').fold(value, nest);
        if task.get("container").is_none() {
            task["container"] = json!({});
        }
        task
    }

    #[test]
    fn the_order_of_a_list_counts_only_where_it_has_a_meaning() {
        let gpu = |kind| json!({"discreteResourceSpec": {"kind": kind, "value": 1}});
        let spread = |label| json!({"spread": {"spreadDescriptor": label}});
        let pair = |key: &str| json!([{ key: "a" }, { key: "b" }]);
        let words = || json!(["a", "b"]);
        let unordered = [
            ("container.env", json!(["A=1", "B=1"])),
            ("container.groups", words()),
            ("container.hosts", json!(["10.0.0.1 b", "10.0.0.2 a"])),
            ("container.dnsConfig.options", json!(["ndots:1", "rotate"])),
            ("container.capabilityAdd", words()),
            ("container.capabilityDrop", words()),
            ("container.mounts", pair("target")),
            ("container.secrets", pair("secretId")),
            ("container.configs", pair("configId")),
            ("container.ulimits", pair("name")),
            ("networks", pair("target")),
            ("resourceReferences", pair("resourceId")),
            (
                "resources.reservations.generic",
                json!([gpu("a"), gpu("b")]),
            ),
            ("placement.constraints", words()),
            ("placement.platforms", pair("os")),
        ];
        let ordered = [
            ("container.command", words()),
            ("container.args", words()),
            ("container.env", json!(["A=1", "A=2"])),
            ("container.hosts", json!(["10.0.0.1 a", "10.0.0.2 a"])),
            ("container.dnsConfig.nameservers", words()),
            ("container.dnsConfig.search", words()),
            ("container.dnsConfig.options", json!(["ndots:1", "ndots:2"])),
            ("container.healthcheck.test", words()),
            ("placement.preferences", json!([spread("a"), spread("b")])),
        ];
        for (lists, expected) in [(&unordered[..], true), (&ordered, false)] {
            for (path, list) in lists {
                let task = with(path, list.clone());
                let reversed = with(path, json!([list[1], list[0]]));
                assert_eq!(is_same(&task, &reversed), expected, "{task}");
                assert!(!is_same(&task, &with(path, json!([list[0]]))), "{task}");
            }
        }
        let aliases = |list| with("networks", json!([{"target": "n", "aliases": list}]));
        assert!(is_same(&aliases(["a", "b"]), &aliases(["b", "a"])));
    }

    #[test]
    fn a_default_is_the_same_as_no_value() {
        let bare = json!({"container": {}});
        for (path, value, expected) in [
            ("container.stopGracePeriod", json!("10s"), true),
            ("container.stopGracePeriod", json!("0s"), false),
            ("container.pullOptions.registryAuth", json!("e30="), true),
            ("container.dnsConfig", json!({}), true),
            ("container.privileges", json!({}), true),
            ("container.healthcheck.interval", json!("0s"), true),
            // The engine has a default of its own.
            ("container.init", json!(false), false),
            ("resources.limits", json!({}), true),
            ("placement", json!({}), true),
            ("restart", json!({"condition": "ANY", "delay": "5s"}), true),
            ("restart", json!({}), false),
            ("forceUpdate", json!(1), false),
        ] {
            assert_eq!(is_same(&bare, &with(path, value)), expected, "{path}");
        }
        assert!(is_same_endpoint(None, Some(&EndpointSpec::default())));
    }
}
