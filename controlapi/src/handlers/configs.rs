//! Configs: create, read, update labels, remove.

use controlapi_rules::{self as validate, request};
use store_objects::wire::{
    Config, CreateConfigRequest, CreateConfigResponse, GetConfigRequest, GetConfigResponse,
    ListConfigsRequest, ListConfigsResponse, RemoveConfigRequest, RemoveConfigResponse,
    UpdateConfigRequest, UpdateConfigResponse, list_configs_request,
};

use super::secrets_and_configs;
use crate::control::Control;
use crate::list::Listing;
use crate::refusal::Refusal;

impl Control {
    /// Returns a config.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no config has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_config(
        &self,
        request: GetConfigRequest,
    ) -> Result<GetConfigResponse, Refusal> {
        let config = secrets_and_configs::get::<Config>(self, &request.config_id)?;
        Ok(GetConfigResponse {
            config: Some(config),
        })
    }

    /// Returns the configs that match the filters.
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_configs(
        &self,
        request: ListConfigsRequest,
    ) -> Result<ListConfigsResponse, Refusal> {
        Ok(ListConfigsResponse {
            configs: self.list(request.filters, selected).await?,
        })
    }

    /// Creates a config.
    ///
    /// # Errors
    /// - `InvalidArgument`: the spec is invalid.
    /// - `AlreadyExists`: another config has the name.
    pub async fn create_config(
        &self,
        request: CreateConfigRequest,
    ) -> Result<CreateConfigResponse, Refusal> {
        validate::config_spec(request.spec.as_ref())?;
        let config = Config {
            id: self.ids.next(),
            spec: request.spec,
            ..Config::default()
        };
        let config = secrets_and_configs::create(self, config).await?;
        Ok(CreateConfigResponse {
            config: Some(config),
        })
    }

    /// Replaces the labels of a config. Nothing else can change.
    ///
    /// # Errors
    /// - `InvalidArgument`: id, version or spec is missing; name or data would change.
    /// - `NotFound`: no config has this id.
    /// - `Aborted`: the config has changed since the given version; read it again and repeat the change.
    pub async fn update_config(
        &self,
        request: UpdateConfigRequest,
    ) -> Result<UpdateConfigResponse, Refusal> {
        request::id(&request.config_id, "config_id")?;
        let seen = request::version(request.config_version, "config_version")?;
        let wanted = request
            .spec
            .as_ref()
            .map(|spec| (spec.annotations.as_ref(), &*spec.data));
        let config =
            secrets_and_configs::update::<Config>(self, &request.config_id, seen, wanted).await?;
        Ok(UpdateConfigResponse {
            config: Some(config),
        })
    }

    /// Removes a config that no service uses.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing, or a service uses the config.
    /// - `NotFound`: no config has this id.
    pub async fn remove_config(
        &self,
        request: RemoveConfigRequest,
    ) -> Result<RemoveConfigResponse, Refusal> {
        secrets_and_configs::remove::<Config>(self, &request.config_id).await?;
        Ok(RemoveConfigResponse {})
    }
}

fn selected(filters: &list_configs_request::Filters) -> Listing<'_, Config> {
    secrets_and_configs::selected(
        &filters.names,
        &filters.name_prefixes,
        &filters.id_prefixes,
        &filters.labels,
    )
}
