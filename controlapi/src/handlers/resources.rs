//! Resources: objects of user-defined kinds.

use std::slice;

use prost::Message as _;
use store_core::CreateError;
use store_objects::wire::{
    CreateResourceRequest, CreateResourceResponse, GetResourceRequest, GetResourceResponse,
    ListResourcesRequest, ListResourcesResponse, RemoveResourceRequest, RemoveResourceResponse,
    Resource, UpdateResourceRequest, UpdateResourceResponse, list_resources_request,
};
use store_objects::{Annotated as _, FoldedName, RuleViolation, resource};

use crate::control::Control;
use crate::list::Listing;
use crate::refusal::Refusal;
use crate::write::{self, stored};

const ID_MISSING: &str = "resource ID must be present";

impl Control {
    /// Returns a resource.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no resource has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_resource(
        &self,
        request: GetResourceRequest,
    ) -> Result<GetResourceResponse, Refusal> {
        if request.resource_id.is_empty() {
            return Err(Refusal::Required(ID_MISSING));
        }
        let resource = self.get::<Resource>(&request.resource_id)?;
        Ok(GetResourceResponse {
            resource: Some(resource),
        })
    }

    /// Returns the resources that match the filters.
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_resources(
        &self,
        request: ListResourcesRequest,
    ) -> Result<ListResourcesResponse, Refusal> {
        Ok(ListResourcesResponse {
            resources: self.list(request.filters, selected).await?,
        })
    }

    /// Creates a resource.
    ///
    /// # Errors
    /// - `InvalidArgument`: name or kind is missing, or no extension has registered the kind.
    /// - `AlreadyExists`: another resource of any kind has this name.
    pub async fn create_resource(
        &self,
        request: CreateResourceRequest,
    ) -> Result<CreateResourceResponse, Refusal> {
        let resource = Resource {
            id: self.ids.next(),
            annotations: request.annotations,
            kind: request.kind,
            payload: request.payload,
            ..Resource::default()
        };
        if resource.name().is_empty() {
            return Err(Refusal::Required("Resource must have a name"));
        }
        if resource.kind.is_empty() {
            return Err(Refusal::Required("Resource must belong to an Extension"));
        }
        let text = || format!("A resource with name {} already exists", resource.name());
        let created = self
            .write(resource.encoded_len(), |tx| {
                match write::create(tx, resource.clone(), text) {
                    Err(Refusal::Create(CreateError::Rule(rule)))
                        if matches!(
                            rule.downcast_ref(),
                            Some(RuleViolation::KindUnregistered { .. })
                        ) =>
                    {
                        let kind = resource.kind.clone();
                        Err(Refusal::KindUnregistered { kind })
                    }
                    result => result,
                }
            })
            .await?;
        Ok(CreateResourceResponse {
            resource: Some(created),
        })
    }

    /// Replaces annotations and payload. What the request leaves out stays unchanged.
    ///
    /// # Errors
    /// - `InvalidArgument`: id or version is missing; the name would change.
    /// - `NotFound`: no resource has this id.
    /// - `FailedPrecondition`: the extension of its kind was removed.
    /// - `Aborted`: the resource has changed since the given version; read it again and repeat the change.
    pub async fn update_resource(
        &self,
        request: UpdateResourceRequest,
    ) -> Result<UpdateResourceResponse, Refusal> {
        let (id, seen) = match request.resource_version {
            Some(seen) if !request.resource_id.is_empty() => (&request.resource_id, seen),
            _ => return Err(Refusal::Required("must include ID and version")),
        };
        let updated = self
            .write(request.encoded_len(), |tx| {
                let stored = stored::<Resource>(tx, id)?;
                let mut resource = Resource::clone(stored);
                if let Some(annotations) = &request.annotations {
                    if annotations.name != stored.name() {
                        return Err(Refusal::ResourceRename {
                            id: id.clone(),
                            name: stored.name().to_owned(),
                        });
                    }
                    resource.annotations = Some(annotations.clone());
                }
                if let Some(payload) = &request.payload {
                    resource.payload = Some(payload.clone());
                }
                resource.meta.get_or_insert_default().version = Some(seen);
                write::update(tx, resource)
            })
            .await?;
        Ok(UpdateResourceResponse {
            resource: Some(updated),
        })
    }

    /// Removes a resource.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no resource has this id.
    pub async fn remove_resource(
        &self,
        request: RemoveResourceRequest,
    ) -> Result<RemoveResourceResponse, Refusal> {
        let id = request.resource_id;
        if id.is_empty() {
            return Err(Refusal::Required(ID_MISSING));
        }
        self.transact(id.len(), |tx| write::delete::<Resource>(tx, &id))
            .await?;
        Ok(RemoveResourceResponse {})
    }
}

fn selected(filters: &list_resources_request::Filters) -> Listing<'_, Resource> {
    let list_resources_request::Filters {
        names,
        id_prefixes,
        labels,
        name_prefixes,
        kind,
    } = filters;
    let has_names = !(names.is_empty() && name_prefixes.is_empty() && id_prefixes.is_empty());
    // With names, the kind is only a condition; without names, it is the driver.
    let kinds = if kind.is_empty() || has_names {
        &[][..]
    } else {
        slice::from_ref(kind)
    };
    Listing::new()
        .or_found(names, |name| resource::BY_NAME.eq(FoldedName::new(name)))
        .or_found(name_prefixes, |prefix| resource::BY_NAME.prefix(prefix))
        .or_found(id_prefixes, |prefix| resource::BY_ID.prefix(prefix))
        .or_found(kinds, |kind| resource::BY_KIND.eq(kind))
        .labelled(labels, |resource| Some(&resource.annotations()?.labels))
        .filter(|resource, _| kind.is_empty() || resource.kind == *kind)
}
