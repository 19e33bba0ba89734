//! Configs: create, read, update labels, remove.

use control_rules::{self as validate, request};
use store_objects::wire::{
    Config, CreateConfigRequest, CreateConfigResponse, GetConfigRequest, GetConfigResponse,
    ListConfigsRequest, ListConfigsResponse, RemoveConfigRequest, RemoveConfigResponse,
    UpdateConfigRequest, UpdateConfigResponse, list_configs_request,
};

use super::backend::Backend;
use super::list::Listing;
use super::secrets_and_configs;
use crate::refusal::Refusal;

/// Returns a config. `InvalidArgument` without an id, `NotFound` if no config has this id.
pub(super) fn get(
    backend: &Backend,
    request: &GetConfigRequest,
) -> Result<GetConfigResponse, Refusal> {
    let config = secrets_and_configs::get::<Config>(backend, &request.config_id)?;
    Ok(GetConfigResponse {
        config: Some(config),
    })
}

/// Returns the configs that match the filters.
pub(super) async fn list(
    backend: &Backend,
    request: ListConfigsRequest,
) -> Result<ListConfigsResponse, Refusal> {
    Ok(ListConfigsResponse {
        configs: backend.list(request.filters, selected).await?,
    })
}

/// Creates a config.
///
/// - `InvalidArgument`: the spec is invalid.
/// - `AlreadyExists`: another config has the name.
pub(super) async fn create(
    backend: &Backend,
    request: CreateConfigRequest,
) -> Result<CreateConfigResponse, Refusal> {
    validate::config_spec(request.spec.as_ref())?;
    let config = Config {
        id: backend.ids.next(),
        spec: request.spec,
        ..Config::default()
    };
    let config = secrets_and_configs::create(backend, config).await?;
    Ok(CreateConfigResponse {
        config: Some(config),
    })
}

/// Replaces the labels of a config. Nothing else can change.
///
/// - `InvalidArgument`: id, version or spec is missing; name or data would change.
/// - `NotFound`: no config has this id.
/// - `Aborted`: the config has changed since the given version; read it again and repeat the change.
pub(super) async fn update(
    backend: &Backend,
    request: UpdateConfigRequest,
) -> Result<UpdateConfigResponse, Refusal> {
    request::id(&request.config_id, "config_id")?;
    let seen = request::version(request.config_version, "config_version")?;
    let wanted = request
        .spec
        .as_ref()
        .map(|spec| (spec.annotations.as_ref(), &*spec.data));
    let config =
        secrets_and_configs::update::<Config>(backend, &request.config_id, seen, wanted).await?;
    Ok(UpdateConfigResponse {
        config: Some(config),
    })
}

/// Removes a config that no service uses.
///
/// - `InvalidArgument`: the id is missing, or a service uses the config.
/// - `NotFound`: no config has this id.
pub(super) async fn remove(
    backend: &Backend,
    request: RemoveConfigRequest,
) -> Result<RemoveConfigResponse, Refusal> {
    secrets_and_configs::remove::<Config>(backend, &request.config_id).await?;
    Ok(RemoveConfigResponse {})
}

fn selected(filters: &list_configs_request::Filters) -> Listing<'_, Config> {
    secrets_and_configs::selected(
        &filters.names,
        &filters.name_prefixes,
        &filters.id_prefixes,
        &filters.labels,
    )
}
