//! Tasks, translated from their encoding.
//!
//! Lists of tasks are long, and most of their bytes repeat: the spec and the networks. These parts are decoded and translated once for each
//! list. Parts that Docker does not show are not decoded at all.

use std::collections::HashMap;

use prost::Message;
use prost::bytes::Bytes;
use store_objects::internal::notes::without_notes;
use store_objects::wire::task_status::RuntimeStatus;
use store_objects::wire::{
    Annotations, ContainerStatus, GenericResource, Meta, Network, PortStatus, TaskSpec, TaskStatus,
    Version, VolumeAttachment,
};

use super::words::TASK_STATE;
use crate::error::Result;
use crate::json::{Members, Object, Prefix, Present, Raw, ToJson, array, object, to_json};

to_json! {
    TaskStatus {
        "Timestamp" => timestamp,
        "State" => state in TASK_STATE,
        "Message" => message,
        "Err" => err,
        "ContainerStatus" => runtime_status,
        "PortStatus" => port_status as Present,
    }
    ContainerStatus { "ContainerID" => container_id as Always, "PID" => pid as Always, "ExitCode" => exit_code as Always }
    PortStatus { "Ports" => ports }
    VolumeAttachment { "ID" => id, "Source" => source, "Target" => target }
}

impl Members for RuntimeStatus {
    fn members(&self, out: &mut Object<'_>) {
        let Self::Container(container) = self;
        container.members(out);
    }
}

/// Writes the tasks of one response.
#[derive(Default)]
pub(crate) struct TaskWriter {
    specs: Translations,
    networks: Translations,
}

impl TaskWriter {
    /// Writes an encoded `Task`.
    pub(crate) fn write(&mut self, encoded: Bytes, out: &mut Vec<u8>) -> Result<()> {
        let mut task = ShownTask::decode(encoded)?;
        self.specs.translate::<TaskSpec>(&mut task.spec)?;
        for attachment in &mut task.networks {
            self.networks
                .translate::<Network>(&mut attachment.network)?;
        }
        object(out, |out| {
            out.put("ID", &task.id);
            out.inline(task.meta.as_ref());
            let own = |all| without_notes(Some(all)).unwrap_or_default();
            out.inline(task.annotations.as_ref().map(own).as_ref());
            out.put("Spec", &Raw(&task.spec));
            out.put("ServiceID", &task.service_id);
            out.put("Slot", &task.slot);
            out.put("NodeID", &task.node_id);
            Present::write(out, "Status", &task.status);
            out.put("DesiredState", TASK_STATE.word(task.desired_state));
            out.put("NetworksAttachments", &task.networks);
            out.put("GenericResources", &task.generic_resources);
            out.put("JobIteration", &task.job_iteration);
            out.always(
                "Volumes",
                &Some(task.volumes).filter(|volumes| !volumes.is_empty()),
            );
        });
        Ok(())
    }

    /// Translates an encoded `ListTasksResponse`.
    pub(crate) fn list(mut self, encoded: Bytes) -> Result<Vec<u8>> {
        let mut out = Vec::with_capacity(3 * encoded.len());
        let mut failure = None;
        array(
            &mut out,
            EncodedTasks::decode(encoded)?.tasks,
            |task, out| {
                if let Err(error) = self.write(task, out) {
                    failure = Some(error);
                }
            },
        );
        failure.map_or(Ok(out), Err)
    }
}

/// The JSON of messages, by their encoding.
#[derive(Default)]
struct Translations(HashMap<Bytes, Bytes>);

impl Translations {
    /// Replaces an encoded message with its JSON.
    fn translate<M: Message + Default + ToJson>(&mut self, part: &mut Bytes) -> Result<()> {
        *part = if let Some(json) = self.0.get(part) {
            json.clone()
        } else {
            let json = Bytes::from(M::decode(&**part)?.to_json());
            self.0.insert(part.clone(), json.clone());
            json
        };
        Ok(())
    }
}

#[derive(Message)]
struct EncodedTasks {
    #[prost(bytes = "bytes", repeated, tag = 1)]
    tasks: Vec<Bytes>,
}

/// The fields of `Task` that Docker shows.
#[derive(Message)]
struct ShownTask {
    #[prost(string, tag = 1)]
    id: String,
    #[prost(message, tag = 2)]
    meta: Option<Meta>,
    #[prost(bytes = "bytes", tag = 3)]
    spec: Bytes,
    #[prost(string, tag = 4)]
    service_id: String,
    #[prost(uint64, tag = 5)]
    slot: u64,
    #[prost(string, tag = 6)]
    node_id: String,
    #[prost(message, tag = 7)]
    annotations: Option<Annotations>,
    #[prost(message, tag = 9)]
    status: Option<TaskStatus>,
    #[prost(int32, tag = 10)]
    desired_state: i32,
    #[prost(message, repeated, tag = 11)]
    networks: Vec<ShownAttachment>,
    #[prost(message, repeated, tag = 15)]
    generic_resources: Vec<GenericResource>,
    #[prost(message, tag = 16)]
    job_iteration: Option<Version>,
    #[prost(message, repeated, tag = 17)]
    volumes: Vec<VolumeAttachment>,
}

/// The fields of `NetworkAttachment` that Docker shows.
#[derive(Message)]
struct ShownAttachment {
    #[prost(bytes = "bytes", tag = 1)]
    network: Bytes,
    #[prost(string, repeated, tag = 2)]
    addresses: Vec<String>,
}

/// Once its network is translated.
impl Members for ShownAttachment {
    fn members(&self, out: &mut Object<'_>) {
        out.put("Network", &Raw(&self.network));
        Prefix::write(out, "Addresses", &self.addresses);
    }
}
