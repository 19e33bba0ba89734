//! Common code of secrets and configs: both hold bytes for services, and only their labels can change.

use prost::Message;
use store_core::{Kind, Object, Query, Read as _, WriteTx};
use store_objects::wire::{Annotations, Config, Secret, Service, Version};
use store_objects::{Annotated, FoldedName, Id, Orchestration, config, secret, service};

use super::services::require_no_rollback_to;
use crate::control::Control;
use crate::list::{Labels, Listing};
use crate::public::Public;
use crate::refusal::Refusal;
use crate::write::{self, stored};

/// A secret or a config.
pub(super) trait SecretOrConfig:
    Kind<Orchestration> + Object<Key = Id<Self>> + Annotated + Public + Clone + Message
{
    /// SwarmKit's error text for a missing id.
    const ID_MISSING: &'static str;

    /// Returns the data.
    fn bytes(&self) -> &[u8];

    /// Returns the labels and the version, to be changed by an update.
    fn labels_and_version(&mut self) -> (&mut Labels, &mut Option<Version>);

    fn with_name(name: &str) -> Query<Self>;
    fn with_name_prefix(prefix: &str) -> Query<Self>;
    fn with_id_prefix(prefix: &str) -> Query<Self>;

    /// The services that use the object.
    fn services_using(id: &str) -> Query<Service>;
}

macro_rules! secret_or_config {
    ($kind:ident, $table:ident, $services_using:ident) => {
        impl SecretOrConfig for $kind {
            const ID_MISSING: &'static str = concat!(stringify!($table), " ID must be provided");

            fn bytes(&self) -> &[u8] {
                self.spec.as_ref().map_or(&[], |spec| &spec.data)
            }

            fn labels_and_version(&mut self) -> (&mut Labels, &mut Option<Version>) {
                let annotations = &mut self.spec.get_or_insert_default().annotations;
                let labels = &mut annotations.get_or_insert_default().labels;
                (labels, &mut self.meta.get_or_insert_default().version)
            }

            fn with_name(name: &str) -> Query<Self> {
                $table::BY_NAME.eq(FoldedName::new(name))
            }

            fn with_name_prefix(prefix: &str) -> Query<Self> {
                $table::BY_NAME.prefix(prefix)
            }

            fn with_id_prefix(prefix: &str) -> Query<Self> {
                $table::BY_ID.prefix(prefix)
            }

            fn services_using(id: &str) -> Query<Service> {
                service::$services_using.eq(Id::new(id))
            }
        }
    };
}

secret_or_config!(Secret, secret, BY_SECRET);
secret_or_config!(Config, config, BY_CONFIG);

/// Returns the object with this id.
pub(super) fn get<O: SecretOrConfig>(control: &Control, id: &str) -> Result<O, Refusal> {
    require_id::<O>(id)?;
    control.get::<O>(id)
}

/// Returns the list that matches the filters.
pub(super) fn selected<'a, O: SecretOrConfig>(
    names: &'a [String],
    name_prefixes: &'a [String],
    id_prefixes: &'a [String],
    labels: &'a Labels,
) -> Listing<'a, O> {
    Listing::new()
        .or_found(names, |name| O::with_name(name))
        .or_found(name_prefixes, |prefix| O::with_name_prefix(prefix))
        .or_found(id_prefixes, |prefix| O::with_id_prefix(prefix))
        .labelled(labels, |object| Some(&object.annotations()?.labels))
}

/// Creates an object.
pub(super) async fn create<O: SecretOrConfig>(control: &Control, object: O) -> Result<O, Refusal> {
    let text = || format!("{} {} already exists", O::TABLE, object.name());
    control
        .write(Message::encoded_len(&object), |tx| {
            write::create(tx, object.clone(), text)
        })
        .await
}

/// Replaces the labels of an object.
///
/// - `NotFound`: no object has this id.
/// - `InvalidArgument`: the spec is missing; name or data would change.
/// - `Aborted`: the object has changed since the given version.
pub(super) async fn update<O: SecretOrConfig>(
    control: &Control,
    id: &str,
    seen: Version,
    wanted: Option<(Option<&Annotations>, &[u8])>,
) -> Result<O, Refusal> {
    let bytes = wanted.map_or(0, |(annotations, _)| {
        annotations.map_or(0, Message::encoded_len)
    });
    control
        .write(bytes, |tx| {
            let stored = stored::<O>(tx, id)?;
            let (annotations, bytes) = wanted.ok_or(Refusal::Required(SPEC_MISSING))?;
            let name = annotations.map_or("", |annotations| &annotations.name);
            let other_bytes = !bytes.is_empty() && bytes != stored.bytes();
            if name != stored.name() || other_bytes {
                return Err(Refusal::OnlyLabels {
                    table: O::TABLE,
                    id: id.to_owned(),
                });
            }
            let mut object = O::clone(stored);
            let (labels, version) = object.labels_and_version();
            *labels = annotations.map_or_default(|annotations| annotations.labels.clone());
            *version = Some(seen);
            write::update(tx, object)
        })
        .await
}

/// SwarmKit has no text for this case: its process crashes.
const SPEC_MISSING: &str = "invalid argument; spec: must be given";

/// Removes an object that no service uses.
pub(super) async fn remove<O: SecretOrConfig>(control: &Control, id: &str) -> Result<(), Refusal> {
    require_id::<O>(id)?;
    control
        .transact(id.len(), |tx| {
            require_unused::<O>(tx, id)?;
            write::delete::<O>(tx, id)
        })
        .await
}

fn require_unused<O: SecretOrConfig>(
    tx: &WriteTx<'_, Orchestration>,
    id: &str,
) -> Result<(), Refusal> {
    let Some(object) = tx.get::<O>(Id::new(id)) else {
        return Err(Refusal::NothingToRemove {
            table: O::TABLE,
            id: id.to_owned(),
        });
    };
    let services: Vec<String> = tx
        .find(O::services_using(id))
        .map(|service| service.name().to_owned())
        .collect();
    if services.is_empty() {
        return require_no_rollback_to(tx, &**object, id);
    }
    Err(Refusal::ReferredTo {
        table: O::TABLE,
        name: object.name().to_owned(),
        services,
    })
}

fn require_id<O: SecretOrConfig>(id: &str) -> Result<(), Refusal> {
    if id.is_empty() {
        return Err(Refusal::Required(O::ID_MISSING));
    }
    Ok(())
}
