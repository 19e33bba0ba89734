//! Secrets: create, read, update labels, remove. The API never returns their data.

use controlapi_rules::{self as validate, request};
use store_objects::wire::{
    CreateSecretRequest, CreateSecretResponse, GetSecretRequest, GetSecretResponse,
    ListSecretsRequest, ListSecretsResponse, RemoveSecretRequest, RemoveSecretResponse, Secret,
    UpdateSecretRequest, UpdateSecretResponse, list_secrets_request,
};

use super::secrets_and_configs;
use crate::control::Control;
use crate::list::Listing;
use crate::refusal::Refusal;

impl Control {
    /// Returns a secret.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no secret has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_secret(
        &self,
        request: GetSecretRequest,
    ) -> Result<GetSecretResponse, Refusal> {
        let secret = secrets_and_configs::get::<Secret>(self, &request.secret_id)?;
        Ok(GetSecretResponse {
            secret: Some(secret),
        })
    }

    /// Returns the secrets that match the filters, except for internal secrets of the cluster.
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_secrets(
        &self,
        request: ListSecretsRequest,
    ) -> Result<ListSecretsResponse, Refusal> {
        Ok(ListSecretsResponse {
            secrets: self.list(request.filters, selected).await?,
        })
    }

    /// Creates a secret.
    ///
    /// # Errors
    /// - `InvalidArgument`: the spec is invalid.
    /// - `AlreadyExists`: another secret has the name.
    pub async fn create_secret(
        &self,
        request: CreateSecretRequest,
    ) -> Result<CreateSecretResponse, Refusal> {
        let spec = validate::secret_spec(request.spec.as_ref())?;
        let secret = Secret {
            id: self.ids.next(),
            spec: Some(spec.clone()),
            ..Secret::default()
        };
        let secret = secrets_and_configs::create(self, secret).await?;
        Ok(CreateSecretResponse {
            secret: Some(secret),
        })
    }

    /// Replaces the labels of a secret. Nothing else can change.
    ///
    /// # Errors
    /// - `InvalidArgument`: id, version or spec is missing; name or data would change.
    /// - `NotFound`: no secret has this id.
    /// - `Aborted`: the secret has changed since the given version; read it again and repeat the change.
    pub async fn update_secret(
        &self,
        request: UpdateSecretRequest,
    ) -> Result<UpdateSecretResponse, Refusal> {
        request::id(&request.secret_id, "secret_id")?;
        let seen = request::version(request.secret_version, "secret_version")?;
        let wanted = request
            .spec
            .as_ref()
            .map(|spec| (spec.annotations.as_ref(), &*spec.data));
        let secret =
            secrets_and_configs::update::<Secret>(self, &request.secret_id, seen, wanted).await?;
        Ok(UpdateSecretResponse {
            secret: Some(secret),
        })
    }

    /// Removes a secret that no service uses.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing, or a service uses the secret.
    /// - `NotFound`: no secret has this id.
    pub async fn remove_secret(
        &self,
        request: RemoveSecretRequest,
    ) -> Result<RemoveSecretResponse, Refusal> {
        secrets_and_configs::remove::<Secret>(self, &request.secret_id).await?;
        Ok(RemoveSecretResponse {})
    }
}

fn selected(filters: &list_secrets_request::Filters) -> Listing<'_, Secret> {
    secrets_and_configs::selected(
        &filters.names,
        &filters.name_prefixes,
        &filters.id_prefixes,
        &filters.labels,
    )
    .filter(|secret: &Secret, _| !secret.internal)
}
