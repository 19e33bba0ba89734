//! Registry credentials. Clients see a placeholder, and an update that sends it back keeps the credentials.
//!
//! Engines send the credentials of a task to the registry of its image. So stored credentials never pass to an image of another registry.

use controlapi_rules::Invalid;
use store_objects::internal::image::have_same_registry;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{ContainerSpec, Service, ServiceSpec, Shared, Task, TaskSpec};

/// Stands for the credentials in the spec of a service or task. Credentials are base64, so none looks like this.
const CURRENT: &str = "<redacted>";
/// Stands for those in the previous spec, which a client may send to roll back.
const PREVIOUS: &str = "<redacted previous>";

pub(super) fn hidden_in_service(mut service: Service) -> Service {
    for (spec, placeholder) in [
        (&mut service.spec, CURRENT),
        (&mut service.previous_spec, PREVIOUS),
    ] {
        // Other specs stay shared with the stored object.
        if let Some(spec) = spec
            .as_mut()
            .filter(|spec| of(spec.task.as_ref()).is_some())
        {
            set(&mut spec.task, placeholder);
        }
    }
    service
}

pub(super) fn hidden_in_task(mut task: Task) -> Task {
    if of(task.spec.as_ref()).is_some() {
        set(&mut task.spec, CURRENT);
    }
    task
}

/// Returns a client's spec, with the stored credentials in place of a placeholder. If they are for another registry, the spec has none.
pub(crate) fn restored(
    spec: &Shared<ServiceSpec>,
    stored: &Service,
) -> Result<Shared<ServiceSpec>, Invalid> {
    let mut spec = spec.clone();
    let source = match of(spec.task.as_ref()) {
        Some(CURRENT) => &stored.spec,
        Some(PREVIOUS) => &stored.previous_spec,
        _ => return Ok(spec),
    };
    let source = source.as_ref().and_then(|source| source.task.as_ref());
    let credentials = of(source).ok_or_else(|| {
        Invalid::argument(
            "the registry credentials are redacted, and this service has none to keep",
        )
        .at("spec.task.container.pull_options.registry_auth")
        .advise("send the credentials, or leave the field out")
    })?;
    if have_same_registry(image(source), image(spec.task.as_ref())) {
        set(&mut spec.task, credentials);
    } else if let Some(container) = container_mut(&mut spec.task) {
        container.pull_options = None;
    }
    Ok(spec)
}

/// Returns the credentials in a spec.
pub(crate) fn of(task: Option<&Shared<TaskSpec>>) -> Option<&str> {
    Some(&*container(task)?.pull_options.as_ref()?.registry_auth).filter(|text| !text.is_empty())
}

fn set(task: &mut Option<Shared<TaskSpec>>, credentials: &str) {
    if let Some(container) = container_mut(task) {
        credentials.clone_into(&mut container.pull_options.get_or_insert_default().registry_auth);
    }
}

fn image(task: Option<&Shared<TaskSpec>>) -> &str {
    container(task).map_or("", |container| &container.image)
}

fn container(task: Option<&Shared<TaskSpec>>) -> Option<&ContainerSpec> {
    match task?.runtime.as_ref()? {
        Runtime::Container(container) => Some(container),
        _ => None,
    }
}

fn container_mut(task: &mut Option<Shared<TaskSpec>>) -> Option<&mut ContainerSpec> {
    match task.as_mut()?.runtime.as_mut()? {
        Runtime::Container(container) => Some(container),
        _ => None,
    }
}
