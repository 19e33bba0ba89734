//! The spec of a task, which is also the template in a service.

use store_objects::wire::placement_preference::Preference;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    ContainerSpec, NetworkAttachmentConfig, NetworkAttachmentSpec, Placement, PlacementPreference,
    ResourceRequirements, RestartPolicy, SpreadOver, TaskSpec, mount,
};

use super::mount::no_cluster_volumes;
use super::words::RESTART;
use crate::error::{Error, Result};
use crate::json::{FromJson, Members, Object, Value, json_both_ways, to_json};

to_json! {
    NetworkAttachmentSpec { "ContainerID" => container_id as Always }
}

json_both_ways! {
    RestartPolicy { "Condition" => condition in RESTART, "Delay" => delay, "MaxAttempts" => max_attempts as Always, "Window" => window }
    Placement { "Constraints" => constraints, "Preferences" => preferences, "MaxReplicas" => max_replicas, "Platforms" => platforms }
    PlacementPreference + preference {}
    SpreadOver { "SpreadDescriptor" => spread_descriptor as Always }
    NetworkAttachmentConfig { "Target" => target, "Aliases" => aliases, "DriverOpts" => driver_attachment_opts }
}

impl Members for TaskSpec {
    fn members(&self, out: &mut Object<'_>) {
        match &self.runtime {
            Some(Runtime::Container(container)) => out.put("ContainerSpec", container),
            Some(Runtime::Attachment(attachment)) => {
                out.put("NetworkAttachmentSpec", attachment);
                out.put("Runtime", "attachment");
            }
            Some(Runtime::Generic(generic)) => out.put("Runtime", &generic.kind),
            // Docker's client crashes without it.
            None => out.put("ContainerSpec", &()),
        }
        // SwarmKit has this limit in the container, Docker among the resources.
        let pids = container(self).map_or(0, |container| container.pids_limit);
        if self.resources.is_some() || pids != 0 {
            let none = ResourceRequirements::default();
            out.nested("Resources", |out| {
                resources(self.resources.as_ref().unwrap_or(&none), pids, out);
            });
        }
        out.put("RestartPolicy", &self.restart);
        out.put("Placement", &self.placement);
        out.put("Networks", &self.networks);
        out.put("LogDriver", &self.log_driver);
        out.always("ForceUpdate", &self.force_update);
    }
}

impl FromJson for TaskSpec {
    fn read(json: &Value) -> Result<Self> {
        let runtime: String = json.get("Runtime")?;
        if !matches!(&*runtime, "" | "container") {
            return Err(Error::invalid(format!(
                "unsupported runtime; services can run only containers, not {runtime:?}"
            )));
        }
        let container: Option<ContainerSpec> = json.get("ContainerSpec")?;
        let Some(mut container) = container.filter(|_| !json.has("PluginSpec")) else {
            return Err(Error::invalid(
                "mismatched Runtime and *Spec fields; give a ContainerSpec, and no PluginSpec",
            ));
        };
        let mut types = container.mounts.iter().map(|mount| mount.r#type);
        if let Some(index) = types.position(|kind| kind == i32::from(mount::Type::Cluster)) {
            return Err(
                no_cluster_volumes().within(format_args!(".ContainerSpec.Mounts[{index}].Type"))
            );
        }
        container.pids_limit = json.get_with("Resources", |json| {
            json.get_with("Limits", |json| json.get("Pids"))
        })?;
        Ok(Self {
            runtime: Some(Runtime::Container(container)),
            resources: json.get("Resources")?,
            restart: json.get("RestartPolicy")?,
            placement: json.get("Placement")?,
            networks: json.get("Networks")?,
            log_driver: json.get("LogDriver")?,
            force_update: json.get("ForceUpdate")?,
            resource_references: Vec::new(),
        })
    }
}

impl FromJson for ResourceRequirements {
    fn read(json: &Value) -> Result<Self> {
        Ok(Self {
            limits: json.get("Limits")?,
            reservations: json.get("Reservations")?,
            swap_bytes: json.get("SwapBytes")?,
            memory_swappiness: json.get("MemorySwappiness")?,
        })
    }
}

impl Members for Preference {
    fn members(&self, out: &mut Object<'_>) {
        let Self::Spread(spread) = self;
        out.put("Spread", spread);
    }
}

impl FromJson for Preference {
    fn read(json: &Value) -> Result<Self> {
        json.get("Spread").map(Self::Spread)
    }
}

pub(crate) const fn container(task: &TaskSpec) -> Option<&ContainerSpec> {
    match &task.runtime {
        Some(Runtime::Container(container)) => Some(container),
        _ => None,
    }
}

pub(crate) const fn container_mut(task: &mut TaskSpec) -> Option<&mut ContainerSpec> {
    match &mut task.runtime {
        Some(Runtime::Container(container)) => Some(container),
        _ => None,
    }
}

fn resources(resources: &ResourceRequirements, pids: i64, out: &mut Object<'_>) {
    if resources.limits.is_some() || pids != 0 {
        out.nested("Limits", |out| {
            out.inline(resources.limits.as_ref());
            out.put("Pids", &pids);
        });
    }
    out.put("Reservations", &resources.reservations);
    out.put("SwapBytes", &resources.swap_bytes);
    out.put("MemorySwappiness", &resources.memory_swappiness);
}
