//! Volumes: create, read, update, remove.

use controlapi_rules as validate;
use prost::Message as _;
use store_core::Read as _;
use store_objects::wire::{
    CreateVolumeRequest, CreateVolumeResponse, GetVolumeRequest, GetVolumeResponse,
    ListVolumesRequest, ListVolumesResponse, RemoveVolumeRequest, RemoveVolumeResponse, Secret,
    UpdateVolumeRequest, UpdateVolumeResponse, Volume, list_volumes_request,
};
use store_objects::{Annotated as _, FoldedName, Id, volume};

use crate::control::Control;
use crate::list::{Listing, Text};
use crate::refusal::Refusal;
use crate::write::{self, stored};

impl Control {
    /// Returns a volume.
    ///
    /// # Errors
    /// - `NotFound`: no volume has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_volume(
        &self,
        request: GetVolumeRequest,
    ) -> Result<GetVolumeResponse, Refusal> {
        let volume = self.get::<Volume>(&request.volume_id)?;
        Ok(GetVolumeResponse {
            volume: Some(volume),
        })
    }

    /// Returns the volumes that match the filters.
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_volumes(
        &self,
        request: ListVolumesRequest,
    ) -> Result<ListVolumesResponse, Refusal> {
        Ok(ListVolumesResponse {
            volumes: self.list(request.filters, selected).await?,
        })
    }

    /// Creates a volume. An orchestrator that watches volumes creates it at its driver.
    ///
    /// # Errors
    /// - `InvalidArgument`: the spec is invalid, or names a secret that does not exist.
    /// - `AlreadyExists`: another volume has the name.
    pub async fn create_volume(
        &self,
        request: CreateVolumeRequest,
    ) -> Result<CreateVolumeResponse, Refusal> {
        let spec = validate::volume_spec(request.spec.as_ref())?;
        let volume = Volume {
            id: self.ids.next(),
            spec: Some(spec.clone()),
            ..Volume::default()
        };
        let text = || "name conflicts with an existing object".to_owned();
        let created = self
            .write(volume.encoded_len(), |tx| {
                let named = spec.secrets.iter().map(|secret| &*secret.secret);
                let missing: Vec<&str> = named
                    .filter(|id| tx.get::<Secret>(Id::new(id)).is_none())
                    .collect();
                if !missing.is_empty() {
                    return Err(validate::not_found("secret", &missing).into());
                }
                write::create(tx, volume.clone(), text)
            })
            .await?;
        Ok(CreateVolumeResponse {
            volume: Some(created),
        })
    }

    /// Replaces the labels and the availability of a volume. Nothing else can change.
    ///
    /// # Errors
    /// - `InvalidArgument`: id, spec or version is missing; anything else would change.
    /// - `NotFound`: no volume has this id.
    /// - `Aborted`: the volume has changed since the given version; read it again and repeat the change.
    pub async fn update_volume(
        &self,
        request: UpdateVolumeRequest,
    ) -> Result<UpdateVolumeResponse, Refusal> {
        let id = request.volume_id;
        if id.is_empty() {
            return Err(Refusal::Required("VolumeID must not be empty"));
        }
        let spec = request
            .spec
            .ok_or(Refusal::Required("Spec must not be empty"))?;
        let seen = request
            .volume_version
            .ok_or(Refusal::Required("VolumeVersion must not be empty"))?;
        let updated = self
            .write(spec.encoded_len(), |tx| {
                let mut volume = Volume::clone(stored::<Volume>(tx, &id)?);
                let stored = volume.spec.get_or_insert_default();
                validate::volume_change(stored, &spec)?;
                let labels = spec
                    .annotations
                    .as_ref()
                    .map(|annotations| annotations.labels.clone());
                stored.annotations.get_or_insert_default().labels = labels.unwrap_or_default();
                stored.availability = spec.availability;
                volume.meta.get_or_insert_default().version = Some(seen);
                write::update(tx, volume)
            })
            .await?;
        Ok(UpdateVolumeResponse {
            volume: Some(updated),
        })
    }

    /// Removes a volume: with `force` at once; otherwise marks it, and an orchestrator that watches volumes deletes it at its
    /// driver first.
    ///
    /// # Errors
    /// - `NotFound`: no volume has this id.
    /// - `FailedPrecondition`: the volume is published to nodes.
    pub async fn remove_volume(
        &self,
        request: RemoveVolumeRequest,
    ) -> Result<RemoveVolumeResponse, Refusal> {
        let id = request.volume_id;
        self.transact(id.len(), |tx| {
            if request.force {
                return write::delete::<Volume>(tx, &id);
            }
            let mut volume = Volume::clone(stored::<Volume>(tx, &id)?);
            let nodes = volume.publish_status.len();
            if nodes > 0 {
                return Err(Refusal::VolumeInUse {
                    id: id.clone(),
                    nodes,
                });
            }
            // The later deletion has no client that it could refuse.
            write::rehearse(tx, |tx| write::delete::<Volume>(tx, &id))?;
            volume.pending_delete = true;
            tx.update(volume)?;
            Ok(())
        })
        .await?;
        Ok(RemoveVolumeResponse {})
    }
}

fn selected(filters: &list_volumes_request::Filters) -> Listing<'_, Volume> {
    let list_volumes_request::Filters {
        names,
        id_prefixes,
        labels,
        name_prefixes,
        groups,
        drivers,
    } = filters;
    let name: Text<Volume> = |volume| Some(volume.name().into());
    Listing::new()
        .text(
            names,
            |name| volume::BY_NAME.eq(FoldedName::new(name)),
            name,
        )
        .prefix(
            id_prefixes,
            |prefix| volume::BY_ID.prefix(prefix),
            |volume| Some((&*volume.id).into()),
        )
        .text(
            groups,
            |group| volume::BY_GROUP.eq(group),
            |volume| Some((&*volume.spec.as_ref()?.group).into()),
        )
        .text(
            drivers,
            |driver| volume::BY_DRIVER.eq(driver),
            |volume| Some((&*volume.spec.as_ref()?.driver.as_ref()?.name).into()),
        )
        .prefix(name_prefixes, |prefix| volume::BY_NAME.prefix(prefix), name)
        .labelled(labels, |volume| Some(&volume.annotations()?.labels))
}
