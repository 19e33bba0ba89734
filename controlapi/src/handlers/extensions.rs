//! Extensions: user-defined kinds of resources.

use controlapi_rules::Invalid;
use prost::Message as _;
use store_core::CreateError;
use store_objects::wire::{
    CreateExtensionRequest, CreateExtensionResponse, Extension, GetExtensionRequest,
    GetExtensionResponse, RemoveExtensionRequest, RemoveExtensionResponse,
};
use store_objects::{Annotated as _, RuleViolation};

use crate::control::Control;
use crate::refusal::Refusal;
use crate::revocations::RECORD_PREFIX;
use crate::write;

const ID_MISSING: &str = "extension ID must be provided";

impl Control {
    /// Returns an extension.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no extension has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_extension(
        &self,
        request: GetExtensionRequest,
    ) -> Result<GetExtensionResponse, Refusal> {
        if request.extension_id.is_empty() {
            return Err(Refusal::Required(ID_MISSING));
        }
        let extension = self.get::<Extension>(&request.extension_id)?;
        Ok(GetExtensionResponse {
            extension: Some(extension),
        })
    }

    /// Creates an extension. Extensions cannot be changed.
    ///
    /// # Errors
    /// - `InvalidArgument`: the name is missing.
    /// - `AlreadyExists`: another extension, or a table, has this name.
    pub async fn create_extension(
        &self,
        request: CreateExtensionRequest,
    ) -> Result<CreateExtensionResponse, Refusal> {
        let extension = Extension {
            id: self.ids.next(),
            annotations: request.annotations,
            description: request.description,
            ..Extension::default()
        };
        if extension.name().is_empty() {
            return Err(Refusal::Required("extension name must be provided"));
        }
        let text = || format!("extension {} already exists", extension.name());
        let created = self
            .write(extension.encoded_len(), |tx| {
                match write::create(tx, extension.clone(), text) {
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
    /// # Errors
    /// - `InvalidArgument`: the id is missing, or the extension is the record of a revocation.
    /// - `NotFound`: no extension has this id.
    /// - `FailedPrecondition`: the extension has resources.
    pub async fn remove_extension(
        &self,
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
        let removed = self
            .transact(id.len(), |tx| write::delete::<Extension>(tx, &id))
            .await;
        match removed {
            Err(Refusal::NotFound { table, id }) => Err(Refusal::NothingToRemove { table, id }),
            result => result.map(|()| RemoveExtensionResponse {}),
        }
    }
}
