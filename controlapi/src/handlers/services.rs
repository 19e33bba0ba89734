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

use controlapi_rules::{self as validate, Steps, request};
use prost::Message as _;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{
    Annotations, CreateServiceRequest, CreateServiceResponse, GetServiceRequest,
    GetServiceResponse, JobStatus, ListServicesRequest, ListServicesResponse, RemoveServiceRequest,
    RemoveServiceResponse, Service, ServiceSpec, Shared, UpdateServiceRequest,
    UpdateServiceResponse, Version, list_services_request,
};
use store_objects::{Annotated as _, FoldedName, service};

use crate::control::Control;
use crate::list::{Listing, Text};
use crate::public::credentials;
use crate::refusal::Refusal;
use crate::write::{self, stored};

impl Control {
    /// Returns a service. On request, fills in the default values that its spec leaves out.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no service has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_service(
        &self,
        request: GetServiceRequest,
    ) -> Result<GetServiceResponse, Refusal> {
        let mut service = self.find::<Service>(&request.service_id, "service_id")?;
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
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_services(
        &self,
        request: ListServicesRequest,
    ) -> Result<ListServicesResponse, Refusal> {
        Ok(ListServicesResponse {
            services: self.list(request.filters, selected).await?,
        })
    }

    /// Creates a service. An orchestrator that watches services creates its tasks.
    ///
    /// # Errors
    /// If several errors apply, the first in this order is returned.
    ///
    /// - `InvalidArgument`, `Unimplemented`: the spec is invalid.
    /// - `InvalidArgument`: the spec attaches to the ingress network, or publishes a port of another service.
    /// - `FailedPrecondition`: it publishes a port through the ingress network, and there is none.
    /// - `InvalidArgument`: a secret or config that it names does not exist.
    /// - `AlreadyExists`: another service has the name.
    pub async fn create_service(
        &self,
        request: CreateServiceRequest,
    ) -> Result<CreateServiceResponse, Refusal> {
        let spec =
            &credentials::restored(&checked(self, request.spec).await?, &Service::default())?;
        controlapi_rules::name_servers(spec, None)?;
        let template = Service {
            id: self.ids.next(),
            job_status: is_job(spec).then(|| JobStatus {
                job_iteration: Some(Version::default()),
                last_execution: Some(self.now().into()),
            }),
            spec_version: Some(Version::default()),
            spec: Some(spec.clone()),
            ..Service::default()
        };
        let service = self
            .write(template.encoded_len(), |tx| {
                checks::attachment(tx, spec)?;
                checks::ports(tx, spec, None)?;
                checks::ingress(tx, spec)?;
                checks::references(tx, spec)?;
                let text = || {
                    let name = name(spec);
                    format!("name conflicts with an existing object: service {name} already exists")
                };
                write::create(tx, template.clone(), text)
            })
            .await?;
        Ok(CreateServiceResponse {
            service: Some(service),
        })
    }

    /// Replaces the spec of a service, or rolls back to the previous spec.
    ///
    /// # Errors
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
    /// - `InvalidArgument`: it adds a constraint that no node can ever meet.
    /// - `FailedPrecondition`: a rollback without a previous spec; a port published through the ingress network when there is
    ///   none.
    /// - `InvalidArgument`: a rollback to a spec that needs a removed object, or a port of another service.
    /// - `Aborted`: the service has changed since the given version; read it again and repeat the change.
    pub async fn update_service(
        &self,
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
        let spec = &checked(self, spec).await?;
        let change = update::Change {
            seen,
            read: self.past_service(&service_id, seen).await?,
            spec: spec.clone(),
            rollback,
            now: self.now(),
        };
        let service = self
            .write(2 * spec.encoded_len(), |tx| {
                checks::attachment(tx, spec)?;
                let stored = stored::<Service>(tx, &service_id)?;
                let endpoint = stored
                    .spec
                    .as_ref()
                    .and_then(|stored| stored.endpoint.as_ref());
                if spec.endpoint.is_some() && spec.endpoint.as_ref() != endpoint {
                    checks::ports(tx, spec, Some(&service_id))?;
                }
                let updated = change.apply(tx, stored, write::object_bytes_max(tx))?;
                write::update(tx, updated)
            })
            .await?;
        Ok(UpdateServiceResponse {
            service: Some(service),
        })
    }

    /// Removes a service. An orchestrator that watches services stops its tasks.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no service has this id.
    pub async fn remove_service(
        &self,
        request: RemoveServiceRequest,
    ) -> Result<RemoveServiceResponse, Refusal> {
        self.remove::<Service>(&request.service_id, "service_id")
            .await?;
        Ok(RemoveServiceResponse {})
    }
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
    control: &Control,
    spec: Option<ServiceSpec>,
) -> Result<Shared<ServiceSpec>, Refusal> {
    request::part(spec.as_ref(), "spec")?;
    let spec = Shared::new(spec.unwrap_or_default());
    let checked = spec.clone();
    // Validation expands templates, which may take long.
    let check = move |steps: &Steps| validate::service_spec(&checked, steps);
    control.run_long(check).await??;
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
