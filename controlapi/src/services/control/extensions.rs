//! Extensions: user-defined kinds of resources.

use control_rules::Invalid;
use prost::Message as _;
use store_core::CreateError;
use store_objects::wire::{
    CreateExtensionRequest, CreateExtensionResponse, Extension, GetExtensionRequest,
    GetExtensionResponse, RemoveExtensionRequest, RemoveExtensionResponse,
};
use store_objects::{Annotated as _, RuleViolation};

use super::backend::{self, Backend};
use crate::manager::revocations::RECORD_PREFIX;
use crate::refusal::Refusal;

const ID_MISSING: &str = "extension ID must be provided";

/// Returns an extension. `InvalidArgument` without an id, `NotFound` if no extension has this id.
pub(super) fn get(
    backend: &Backend,
    request: &GetExtensionRequest,
) -> Result<GetExtensionResponse, Refusal> {
    if request.extension_id.is_empty() {
        return Err(Refusal::Required(ID_MISSING));
    }
    let extension = backend.get::<Extension>(&request.extension_id)?;
    Ok(GetExtensionResponse {
        extension: Some(extension),
    })
}

/// Creates an extension. Extensions cannot be changed.
///
/// - `InvalidArgument`: the name is missing.
/// - `AlreadyExists`: another extension, or a table, has this name.
pub(super) async fn create(
    backend: &Backend,
    request: CreateExtensionRequest,
) -> Result<CreateExtensionResponse, Refusal> {
    let extension = Extension {
        id: backend.ids.next(),
        annotations: request.annotations,
        description: request.description,
        ..Extension::default()
    };
    if extension.name().is_empty() {
        return Err(Refusal::Required("extension name must be provided"));
    }
    let text = || format!("extension {} already exists", extension.name());
    let created = backend
        .write(extension.encoded_len(), |tx| {
            match backend::create(tx, extension.clone(), text) {
                Err(Refusal::Create(CreateError::Rule(rule)))
                    if matches!(
                        rule.downcast_ref(),
                        Some(RuleViolation::ReservedName { .. })
                    ) =>
                {
                    Err(Refusal::TableName { text: text() })
                }
                result => result,
            }
        })
        .await?;
    Ok(CreateExtensionResponse {
        extension: Some(created),
    })
}

/// Removes an extension that has no resources.
///
/// - `InvalidArgument`: the id is missing, or the extension is the record of a revocation.
/// - `NotFound`: no extension has this id.
/// - `FailedPrecondition`: the extension has resources.
pub(super) async fn remove(
    backend: &Backend,
    request: RemoveExtensionRequest,
) -> Result<RemoveExtensionResponse, Refusal> {
    let id = request.extension_id;
    if id.is_empty() {
        return Err(Refusal::Required(ID_MISSING));
    }
    if id.starts_with(RECORD_PREFIX) {
        let text =
            format!("extension {id} revokes the certificate of a removed node, and must stay");
        return Err(Invalid::argument(text).into());
    }
    let removed = backend
        .transact(id.len(), |tx| backend::delete::<Extension>(tx, &id))
        .await;
    match removed {
        Err(Refusal::NotFound { table, id }) => Err(Refusal::NothingToRemove { table, id }),
        result => result.map(|()| RemoveExtensionResponse {}),
    }
}
