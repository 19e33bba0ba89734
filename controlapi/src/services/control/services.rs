//! Services: read, create, update, remove.
//!
//! Checks of the request alone run before the transaction, checks against the state inside it. So the latter still hold
//! when the change is committed. SwarmKit checks ports and networks before the transaction, and can miss a concurrent
//! change.

mod checks;
mod defaults;
mod statuses;
mod update;

pub(super) use self::checks::require_no_rollback_to;
pub(super) use self::statuses::statuses;

use std::time::SystemTime;

use control_rules::Steps;
use control_rules::{self as validate, request};
use prost::Message as _;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{
    Annotations, CreateServiceRequest, CreateServiceResponse, GetServiceRequest,
    GetServiceResponse, JobStatus, ListServicesRequest, ListServicesResponse, RemoveServiceRequest,
    RemoveServiceResponse, Service, ServiceSpec, Shared, UpdateServiceRequest,
    UpdateServiceResponse, Version, list_services_request,
};
use store_objects::{Annotated as _, FoldedName, service};

use super::backend::{self, Backend, stored};
use super::list::{Listing, Text};
use crate::refusal::Refusal;
use crate::services::public::credentials;

/// Returns a service. On request, fills in the default values that its spec leaves out.
///
/// - `InvalidArgument`: the id is missing.
/// - `NotFound`: no service has this id.
pub(super) fn get(
    backend: &Backend,
    request: &GetServiceRequest,
) -> Result<GetServiceResponse, Refusal> {
    let mut service = backend.find::<Service>(&request.service_id, "service_id")?;
    if request.insert_defaults
        && let Some(spec) = &mut service.spec
    {
        defaults::insert(spec);
    }
    Ok(GetServiceResponse {
        service: Some(service),
    })
}

/// Returns the services that match the filters.
pub(super) async fn list(
    backend: &Backend,
    request: ListServicesRequest,
) -> Result<ListServicesResponse, Refusal> {
    Ok(ListServicesResponse {
        services: backend.list(request.filters, selected).await?,
    })
}

/// Creates a service. An orchestrator that watches services creates its tasks.
///
/// If several errors apply, the first in this order is returned.
///
/// - `InvalidArgument`, `Unimplemented`: the spec is invalid.
/// - `InvalidArgument`: the spec attaches to the ingress network, or publishes a port of another service.
/// - `FailedPrecondition`: it publishes a port through the ingress network, and there is none.
/// - `InvalidArgument`: a secret or config that it names does not exist.
/// - `AlreadyExists`: another service has the name.
pub(super) async fn create(
    backend: &Backend,
    request: CreateServiceRequest,
) -> Result<CreateServiceResponse, Refusal> {
    let spec = &credentials::restored(&checked(backend, request.spec).await?, &Service::default())?;
    control_rules::name_servers(spec, None)?;
    let template = Service {
        id: backend.ids.next(),
        job_status: is_job(spec).then(|| JobStatus {
            job_iteration: Some(Version::default()),
            last_execution: Some(SystemTime::now().into()),
        }),
        spec_version: Some(Version::default()),
        spec: Some(spec.clone()),
        ..Service::default()
    };
    let service = backend
        .write(template.encoded_len(), |tx| {
            checks::attachment(tx, spec)?;
            checks::ports(tx, spec, None)?;
            checks::ingress(tx, spec)?;
            checks::references(tx, spec)?;
            let text = || {
                let name = name(spec);
                format!("name conflicts with an existing object: service {name} already exists")
            };
            backend::create(tx, template.clone(), text)
        })
        .await?;
    Ok(CreateServiceResponse {
        service: Some(service),
    })
}

/// Replaces the spec of a service, or rolls back to the previous spec.
///
/// If several errors apply, the first in this order is returned.
///
/// - `InvalidArgument`: id or version is missing.
/// - `InvalidArgument`, `Unimplemented`: the spec is invalid. Also checked for a rollback, which does not use it.
/// - `InvalidArgument`: the spec attaches to the ingress network.
/// - `NotFound`: no service has this id.
/// - `InvalidArgument`: the spec publishes a port of another service.
/// - `Unimplemented`: it changes the deprecated list of networks.
/// - `InvalidArgument`: a secret or config that it names does not exist.
/// - `Unimplemented`: it changes mode or name.
/// - `FailedPrecondition`: a rollback without a previous spec; a port published through the ingress network when there is
///   none.
/// - `InvalidArgument`: a rollback to a spec that needs a removed object, or a port of another service.
/// - `Aborted`: the service has changed since the given version; read it again and repeat the change.
pub(super) async fn update(
    backend: &Backend,
    request: UpdateServiceRequest,
) -> Result<UpdateServiceResponse, Refusal> {
    let UpdateServiceRequest {
        service_id,
        service_version,
        spec,
        rollback,
    } = request;
    request::id(&service_id, "service_id")?;
    let seen = request::version(service_version, "service_version")?;
    let spec = &checked(backend, spec).await?;
    let change = update::Change {
        seen,
        spec: spec.clone(),
        rollback,
        now: SystemTime::now().into(),
    };
    let service = backend
        .write(2 * spec.encoded_len(), |tx| {
            checks::attachment(tx, spec)?;
            let stored = stored::<Service>(tx, &service_id)?;
            if change.is_repeated(stored) {
                return Ok(stored.clone());
            }
            let endpoint = stored
                .spec
                .as_ref()
                .and_then(|stored| stored.endpoint.as_ref());
            if spec.endpoint.is_some() && spec.endpoint.as_ref() != endpoint {
                checks::ports(tx, spec, Some(&service_id))?;
            }
            let updated = change.apply(tx, stored)?;
            backend::update(tx, updated)
        })
        .await?;
    if service.previous_spec.is_none() && service.spec_version == Some(seen) {
        tracing::warn!(
            service = service.id,
            "the service is too large to keep its previous spec, so it cannot be rolled back"
        );
    }
    Ok(UpdateServiceResponse {
        service: Some(service),
    })
}

/// Removes a service. An orchestrator that watches services stops its tasks.
///
/// - `InvalidArgument`: the id is missing.
/// - `NotFound`: no service has this id.
pub(super) async fn remove(
    backend: &Backend,
    request: RemoveServiceRequest,
) -> Result<RemoveServiceResponse, Refusal> {
    backend
        .remove::<Service>(&request.service_id, "service_id")
        .await?;
    Ok(RemoveServiceResponse {})
}

fn selected(filters: &list_services_request::Filters) -> Listing<'_, Service> {
    let list_services_request::Filters {
        names,
        id_prefixes,
        labels,
        name_prefixes,
        runtimes,
    } = filters;
    let name: Text<Service> = |service| Some(service.name().into());
    Listing::new()
        .text(
            names,
            |name| service::BY_NAME.eq(FoldedName::new(name)),
            name,
        )
        .prefix(
            name_prefixes,
            |prefix| service::BY_NAME.prefix(prefix),
            name,
        )
        .prefix(
            id_prefixes,
            |prefix| service::BY_ID.prefix(prefix),
            |service| Some((&*service.id).into()),
        )
        .text(
            runtimes,
            |runtime| service::BY_RUNTIME.eq(runtime),
            |service| validate::runtime_name(service.spec.as_ref()?.task.as_ref()?),
        )
        .labelled(labels, |service| Some(&service.annotations()?.labels))
}

/// Validates a spec without looking at the state, and returns it.
async fn checked(
    backend: &Backend,
    spec: Option<ServiceSpec>,
) -> Result<Shared<ServiceSpec>, Refusal> {
    request::part(spec.as_ref(), "spec")?;
    let spec = Shared::new(spec.unwrap_or_default());
    let checked = spec.clone();
    // Validation expands templates, which may take long.
    let check = move |steps: &Steps| validate::service_spec(&checked, steps);
    backend.long_work.run(check).await??;
    Ok(spec)
}

fn is_job(spec: &ServiceSpec) -> bool {
    matches!(spec.mode, Some(Mode::ReplicatedJob(_) | Mode::GlobalJob(_)))
}

fn name(spec: &ServiceSpec) -> &str {
    spec.annotations
        .as_ref()
        .map_or("", |Annotations { name, .. }| name)
}
