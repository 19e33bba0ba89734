//! Services.

use prost_types::Duration;
use store_objects::wire::endpoint::VirtualIp;
use store_objects::wire::list_service_statuses_response::ServiceStatus;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{
    Annotations, Endpoint, EndpointSpec, GlobalJob, GlobalService, JobStatus, ReplicatedJob,
    ReplicatedService, Service, ServiceSpec, UpdateConfig, UpdateStatus,
};

use super::task_spec::container;
use super::words::{FAILURE_ACTION, ORDER, RESOLUTION, UPDATE_STATE};
use crate::error::{Error, Result};
use crate::json::{FromJson, Members, Object, Value, json_both_ways, to_json};

to_json! {
    Service(id) + meta {
        "Spec" => spec as Present,
        "PreviousSpec" => previous_spec,
        "Endpoint" => endpoint as Present,
        "UpdateStatus" => update_status,
        "JobStatus" => job_status,
    }
    VirtualIp { "NetworkID" => network_id, "Addr" => addr as Prefix }
    UpdateStatus { "State" => state in UPDATE_STATE, "StartedAt" => started_at, "CompletedAt" => completed_at, "Message" => message }
    JobStatus { "JobIteration" => job_iteration as Present, "LastExecution" => last_execution }
    ServiceStatus {
        "RunningTasks" => running_tasks as Always,
        "DesiredTasks" => desired_tasks as Always,
        "CompletedTasks" => completed_tasks as Always,
    }
    ReplicatedService { "Replicas" => replicas as Always }
    ReplicatedJob { "MaxConcurrent" => max_concurrent as Always, "TotalCompletions" => total_completions as Always }
}

json_both_ways! {
    EndpointSpec { "Mode" => mode in RESOLUTION, "Ports" => ports }
    UpdateConfig {
        "Parallelism" => parallelism as Always,
        "Delay" => delay as NonZero,
        "FailureAction" => failure_action in FAILURE_ACTION,
        "Monitor" => monitor as NonZero,
        "MaxFailureRatio" => max_failure_ratio as Always,
        "Order" => order in ORDER,
    }
}

impl Members for ServiceSpec {
    fn members(&self, out: &mut Object<'_>) {
        out.inline(self.annotations.as_ref());
        out.nested("TaskTemplate", |out| {
            out.inline(self.task.as_ref());
            if self.task.as_deref().and_then(container).is_some() {
                out.put("Runtime", "container");
            }
        });
        out.put("Mode", &self.mode);
        out.put("UpdateConfig", &self.update);
        out.put("RollbackConfig", &self.rollback);
        out.put("Networks", &self.networks);
        out.put("EndpointSpec", &self.endpoint);
    }
}

impl FromJson for ServiceSpec {
    fn read(json: &Value) -> Result<Self> {
        // Zero stands for the default time.
        let with_default_monitor = |config: Option<UpdateConfig>| {
            config.map(|config| UpdateConfig {
                monitor: config.monitor.filter(|time| *time != Duration::default()),
                ..config
            })
        };
        Ok(Self {
            annotations: Some(Annotations::read(json)?),
            task: Some(json.get("TaskTemplate")?),
            mode: Some(json.get("Mode")?),
            update: with_default_monitor(json.get("UpdateConfig")?),
            rollback: with_default_monitor(json.get("RollbackConfig")?),
            networks: json.get("Networks")?,
            endpoint: json.get("EndpointSpec")?,
        })
    }
}

impl Members for Endpoint {
    fn members(&self, out: &mut Object<'_>) {
        out.nested("Spec", |out| out.inline(self.spec.as_ref()));
        out.put("Ports", &self.ports);
        // A network whose nodes manage the addresses has none, and clients such as Prometheus fail on an empty one.
        let mut virtual_ips = self.virtual_ips.clone();
        virtual_ips.retain(|ip| !ip.addr.is_empty());
        out.put("VirtualIPs", &virtual_ips);
    }
}

impl Members for Mode {
    fn members(&self, out: &mut Object<'_>) {
        match self {
            Self::Replicated(replicated) => out.put("Replicated", replicated),
            Self::Global(_) => out.put("Global", &()),
            Self::ReplicatedJob(job) => out.put("ReplicatedJob", job),
            Self::GlobalJob(_) => out.put("GlobalJob", &()),
        }
    }
}

impl FromJson for Mode {
    fn read(json: &Value) -> Result<Self> {
        match (
            json.has("Replicated"),
            json.get("Global")?,
            json.get("ReplicatedJob")?,
            json.get("GlobalJob")?,
        ) {
            (_, None, None, None) => json.get("Replicated").map(Self::Replicated),
            (false, Some(()), None, None) => Ok(Self::Global(GlobalService {})),
            (false, None, Some(job), None) => Ok(Self::ReplicatedJob(job)),
            (false, None, None, Some(())) => Ok(Self::GlobalJob(GlobalJob {})),
            _ => Err(Error::invalid("must specify only one service mode")),
        }
    }
}

impl FromJson for ReplicatedService {
    fn read(json: &Value) -> Result<Self> {
        let replicas = json.get::<Option<_>>("Replicas")?.unwrap_or(1);
        Ok(Self { replicas })
    }
}

impl FromJson for ReplicatedJob {
    fn read(json: &Value) -> Result<Self> {
        let max_concurrent = json.get::<Option<_>>("MaxConcurrent")?.unwrap_or(1);
        let total: Option<_> = json.get("TotalCompletions")?;
        Ok(Self {
            max_concurrent,
            total_completions: total.unwrap_or(max_concurrent),
        })
    }
}
