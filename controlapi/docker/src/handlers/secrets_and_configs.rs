//! `/secrets` and `/configs`.

use axum::response::Response;
use controlapi_rpc::blocking;
use store_objects::wire::{
    Config, CreateConfigRequest, CreateSecretRequest, RemoveConfigRequest, RemoveSecretRequest,
    Secret, UpdateConfigRequest, UpdateSecretRequest,
};

use super::respond;
use crate::call::Call;
use crate::error::Result;
use crate::json::ToJson;
use crate::lookup::{Listed, find};

pub(crate) async fn list<O: Listed + ToJson>(call: Call<'_>) -> Result<Response> {
    let filters = call
        .query
        .filters()?
        .only(&["id", "label", "name", "names"])?;
    let objects = O::list(&call.control, filters.selection()).await?;
    Ok(blocking(|| respond::json(&objects)))
}

pub(crate) async fn inspect<O: Listed + ToJson>(call: Call<'_>, id: &str) -> Result<Response> {
    Ok(respond::json(&find::<O>(&call.control, id).await?))
}

pub(crate) async fn create_secret(mut call: Call<'_>) -> Result<Response> {
    let spec = Some(call.spec().await?);
    let created = call.control.call(CreateSecretRequest { spec }).await?;
    Ok(respond::created(&created.secret.unwrap_or_default().id))
}

pub(crate) async fn update_secret(mut call: Call<'_>, id: &str) -> Result<Response> {
    let request = UpdateSecretRequest {
        spec: Some(call.spec().await?),
        secret_version: Some(call.query.version("secret")?),
        secret_id: find::<Secret>(&call.control, id).await?.id,
    };
    call.control.call(request).await?;
    Ok(respond::done())
}

pub(crate) async fn remove_secret(call: Call<'_>, id: &str) -> Result<Response> {
    let secret_id = find::<Secret>(&call.control, id).await?.id;
    call.control.call(RemoveSecretRequest { secret_id }).await?;
    Ok(respond::no_content())
}

pub(crate) async fn create_config(mut call: Call<'_>) -> Result<Response> {
    let spec = Some(call.spec().await?);
    let created = call.control.call(CreateConfigRequest { spec }).await?;
    Ok(respond::created(&created.config.unwrap_or_default().id))
}

pub(crate) async fn update_config(mut call: Call<'_>, id: &str) -> Result<Response> {
    let request = UpdateConfigRequest {
        spec: Some(call.spec().await?),
        config_version: Some(call.query.version("config")?),
        config_id: find::<Config>(&call.control, id).await?.id,
    };
    call.control.call(request).await?;
    Ok(respond::done())
}

pub(crate) async fn remove_config(call: Call<'_>, id: &str) -> Result<Response> {
    let config_id = find::<Config>(&call.control, id).await?.id;
    call.control.call(RemoveConfigRequest { config_id }).await?;
    Ok(respond::no_content())
}
