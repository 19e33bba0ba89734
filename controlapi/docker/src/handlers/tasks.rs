//! `/tasks`.

use axum::response::Response;
use controlapi_rpc::aside;
use prost::Message as _;
use store_objects::wire::{ListTasksRequest, Service, Task, list_tasks_request};

use super::respond;
use crate::call::Call;
use crate::error::Result;
use crate::lookup::{Selection, find};
use crate::objects::task::TaskWriter;
use crate::objects::words::TASK_STATE;
use crate::pairs::Machine;

pub(crate) async fn list(call: Call<'_>) -> Result<Response> {
    let keys = [
        "desired-state",
        "id",
        "label",
        "name",
        "node",
        "runtime",
        "service",
        "_up-to-date",
    ];
    let given = call.query.filters()?.only(&keys)?;
    let Selection {
        name_prefixes,
        id_prefixes,
        labels,
        ..
    } = given.selection();
    let mut filters = list_tasks_request::Filters {
        name_prefixes,
        id_prefixes,
        labels,
        desired_states: given.numbers("desired-state", &TASK_STATE)?,
        runtimes: given.runtimes().map(str::to_owned).collect(),
        up_to_date: !given.values("_up-to-date").is_empty(),
        ..list_tasks_request::Filters::default()
    };
    for service in given.values("service") {
        filters
            .service_ids
            .push(find::<Service>(&call.control, service).await?.id);
    }
    for node in given.values("node") {
        filters
            .node_ids
            .push(Machine::find(&call.control, node).await?.node.id);
    }
    let tasks = call
        .control
        .call_encoded(&ListTasksRequest {
            filters: Some(filters),
        })
        .await?;
    aside(tasks.len(), || TaskWriter::default().list(tasks)).map(respond::written)
}

pub(crate) async fn inspect(call: Call<'_>, id: &str) -> Result<Response> {
    let task: Task = find(&call.control, id).await?;
    let mut out = Vec::new();
    TaskWriter::default().write(task.encode_to_vec().into(), &mut out)?;
    Ok(respond::written(out))
}
