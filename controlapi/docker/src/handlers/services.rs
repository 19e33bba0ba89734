//! `/services`.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use controlapi_rpc::{blocking, warnings};
use controlapi_rules::runtime_name;
use serde_json::json;
use store_objects::IdSource;
use store_objects::wire::container_spec::PullOptions;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_service_request::Rollback;
use store_objects::wire::{
    CreateServiceRequest, GetServiceRequest, ListServiceStatusesRequest, Network,
    RemoveServiceRequest, Service, ServiceSpec, UpdateServiceRequest,
};

use super::respond;
use crate::call::Call;
use crate::control::Control;
use crate::error::{Error, Result};
use crate::filters::Filters;
use crate::json::{Members as _, array, object};
use crate::lookup::{Listed as _, find};
use crate::objects::kept::{PreserveFields as _, keep_swap};
use crate::objects::task_spec::{container, container_mut};
use crate::path::ApiVersion;

pub(crate) async fn list(call: Call<'_>) -> Result<Response> {
    let filters = call
        .query
        .filters()?
        .only(&["id", "label", "mode", "name", "runtime"])?;
    let with_status = call.query.flag("status")?;
    let mut services = Service::list(&call.control, filters.selection()).await?;
    services.retain(|service| {
        service
            .spec
            .as_ref()
            .is_some_and(|spec| is_selected(spec, &filters))
    });
    let mut statuses = Vec::new();
    if with_status {
        let services = services.iter().map(|service| service.id.clone()).collect();
        statuses = call
            .control
            .call(ListServiceStatusesRequest { services })
            .await?
            .statuses;
    }
    let (mut out, mut statuses) = (Vec::new(), statuses.into_iter());
    blocking(|| {
        array(&mut out, services, |service, out| {
            object(out, |out| {
                service.members(out);
                out.put("ServiceStatus", &statuses.next());
            });
        });
    });
    Ok(respond::written(out))
}

pub(crate) async fn inspect(call: Call<'_>, id: &str) -> Result<Response> {
    let insert_defaults = call.query.flag("insertDefaults")?;
    let service: Service = find(&call.control, id).await?;
    if !insert_defaults {
        return Ok(respond::json(&service));
    }
    let request = GetServiceRequest {
        service_id: service.id,
        insert_defaults,
    };
    Ok(respond::json(&call.control.call(request).await?.service))
}

pub(crate) async fn create(mut call: Call<'_>) -> Result<Response> {
    let mut spec: ServiceSpec = call.spec().await?;
    let name = &mut spec.annotations.get_or_insert_default().name;
    if name.is_empty() {
        *name = format!("service-{:.10}", IdSource::new().next());
    }
    resolve_networks(&call.control, &mut spec).await?;
    set_credentials(&mut spec, sent_credentials(&call)?);
    let created = call
        .control
        .call(CreateServiceRequest {
            spec: Some(spec.clone()),
        })
        .await?;
    let created = created.service.unwrap_or_default();
    let mut body = json!({ "ID": created.id });
    if let Some(warnings) = warnings_of(&call.control, &spec, &created).await {
        body["Warnings"] = warnings.into();
    }
    Ok((StatusCode::CREATED, respond::json(&body)).into_response())
}

pub(crate) async fn update(mut call: Call<'_>, id: &str) -> Result<Response> {
    let mut spec: ServiceSpec = call.spec().await?;
    let version = call.query.version("service")?;
    let rollback = match call.query.text("rollback") {
        "" | "none" => Rollback::None,
        "previous" => Rollback::Previous,
        other => {
            return Err(Error::invalid(format!(
                "unrecognized rollback option {other}; use previous"
            )));
        }
    };
    let stored: Service = find(&call.control, id).await?;
    resolve_networks(&call.control, &mut spec).await?;
    if let Some(stored) = &stored.spec {
        if call.version < ApiVersion::WITH_SWAP {
            keep_swap(&mut spec, stored);
        }
        spec.preserve_fields(stored);
    }
    match (
        sent_credentials(&call)?,
        call.query.text("registryAuthFrom"),
    ) {
        (sent @ Some(_), _) => set_credentials(&mut spec, sent),
        (None, "" | "spec") => {}
        (None, "previous-spec") => set_credentials(&mut spec, previous_credentials(&stored)?),
        (None, _) => {
            return Err(Error::invalid(
                "unsupported registryAuthFrom value; use spec or previous-spec",
            ));
        }
    }
    let request = UpdateServiceRequest {
        service_id: stored.id,
        service_version: Some(version),
        spec: Some(spec.clone()),
        rollback: rollback.into(),
    };
    let updated = call.control.call(request).await?.service;
    let warnings = match rollback {
        Rollback::None => warnings_of(&call.control, &spec, &updated.unwrap_or_default()).await,
        Rollback::Previous => None,
    };
    Ok(respond::json(&json!({ "Warnings": warnings })))
}

pub(crate) async fn remove(call: Call<'_>, id: &str) -> Result<Response> {
    let service_id = find::<Service>(&call.control, id).await?.id;
    call.control
        .call(RemoveServiceRequest { service_id })
        .await?;
    Ok(respond::done())
}

/// Returns what the client should print about a spec that cannot work.
async fn warnings_of(
    control: &Control,
    spec: &ServiceSpec,
    stored: &Service,
) -> Option<Vec<String>> {
    let mut warnings = warnings::of_service(&mut control.client(), spec).await;
    warnings.extend(warnings::of_credentials(spec, stored).map(str::to_owned));
    Some(warnings).filter(|warnings| !warnings.is_empty())
}

fn is_selected(spec: &ServiceSpec, filters: &Filters) -> bool {
    let mode = match spec.mode {
        Some(Mode::Replicated(_)) | None => "replicated",
        Some(Mode::Global(_)) => "global",
        Some(Mode::ReplicatedJob(_)) => "replicated-job",
        Some(Mode::GlobalJob(_)) => "global-job",
    };
    let runtime = spec
        .task
        .as_deref()
        .and_then(runtime_name)
        .unwrap_or_default();
    filters.allows("mode", |wanted| wanted == mode)
        && filters.runtimes().any(|wanted| wanted == runtime)
}

/// Replaces names of networks with their IDs.
async fn resolve_networks(control: &Control, spec: &mut ServiceSpec) -> Result<()> {
    let mut ids = BTreeMap::new();
    let of_task = &mut spec.task.get_or_insert_default().networks;
    for network in spec.networks.iter_mut().chain(of_task) {
        if !ids.contains_key(&network.target) {
            let found = find(control, &network.target).await;
            let found: Network = found.map_err(Error::of_reference)?;
            ids.insert(network.target.clone(), found.id);
        }
        network.target.clone_from(&ids[&network.target]);
    }
    Ok(())
}

/// Returns the credentials for the registry, which only the engines read.
fn sent_credentials(call: &Call<'_>) -> Result<Option<PullOptions>> {
    match call
        .request
        .headers()
        .get("x-registry-auth")
        .map(|header| header.to_str())
    {
        None | Some(Ok("")) => Ok(None),
        Some(Ok(text)) => Ok(Some(PullOptions {
            registry_auth: text.to_owned(),
        })),
        Some(Err(_)) => Err(Error::invalid(
            "invalid header X-Registry-Auth; encode it in base64",
        )),
    }
}

fn previous_credentials(service: &Service) -> Result<Option<PullOptions>> {
    let spec = service.previous_spec.as_ref();
    let spec = spec.ok_or_else(|| Error::invalid("service does not have a previous spec"))?;
    Ok(spec
        .task
        .as_deref()
        .and_then(|task| container(task)?.pull_options.clone()))
}

fn set_credentials(spec: &mut ServiceSpec, credentials: Option<PullOptions>) {
    if let Some(container) = spec.task.as_deref_mut().and_then(container_mut) {
        container.pull_options = credentials;
    }
}
