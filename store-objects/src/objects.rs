//! The tables of the orchestration schema, one file per kind.
//!
//! Each file in `objects/` defines the indexes of its kind as constants, and its rules. Indexes and selectors have the names
//! of SwarmKit's store (`manager/state/store`). The list of kinds is in [`for_kinds!`].

/// Completes an `impl Object` for a message with id and metadata. A kind may use its own decoder.
macro_rules! stored_as_message {
    () => {
        stored_as_message!(prost::Message::decode);
    };
    ($($decode:ident)::+) => {
        const TABLE: &'static str = <Self as $crate::Annotated>::KIND;
        // `tests/objects/exact.rs` shows it.
        const ENCODING_IS_EXACT: bool = true;
        const ONLY_SCHEMA: Option<&'static str> = Some("store_objects::objects::Orchestration");

        fn key(&self) -> &$crate::Id<Self> {
            $crate::Id::new(&self.id)
        }

        fn meta(&self) -> store_core::Meta {
            $crate::objects::meta::read(self.meta.as_ref())
        }

        fn set_meta(&mut self, meta: store_core::Meta) {
            self.meta = Some($crate::objects::meta::write(meta));
        }

        fn encode(&self, out: &mut Vec<u8>) {
            prost::Message::encode_raw(self, out);
        }

        fn decode(bytes: &[u8]) -> Result<Self, store_core::DecodeError> {
            Ok($($decode)::+(bytes)?)
        }

        fn encoded_len(&self) -> usize {
            prost::Message::encoded_len(self)
        }

        // SwarmKit also deletes an object by its id, whatever else the log entry contains.
        fn tombstone(&self) -> Option<Self> {
            let id = self.id.clone();
            Some(Self {
                id,
                ..Self::default()
            })
        }
    };
}

mod by_id;
pub mod cluster;
pub mod config;
pub mod extension;
mod extract;
mod meta;
pub mod network;
pub mod node;
pub mod resource;
mod runtime;
pub mod secret;
pub mod service;
pub mod task;
pub mod volume;

pub use by_id::ById;

use std::sync::Arc;

use store_core::{DecodeError, Event, Object, Schema, Watch, schema};

#[allow(clippy::wildcard_imports, reason = "`for_kinds!` names all kinds")]
use crate::wire::*;
use crate::{Annotated, Id, encoding, for_kinds};

/// The orchestration schema: ten kinds, with SwarmKit's encoding in the log and the checkpoint.
///
/// To add tables of your own, [extend it](schema!#extending-a-schema): `schema! { struct Mine: Orchestration { Quota } }`.
#[derive(Debug)]
pub enum Orchestration {}

/// Declares the tables.
macro_rules! tables {
    ($($kind:ident $name:ident {
        annotations $place:ident, action $action:literal, record $record:literal $(, with $rules:ident)?
    })+) => {
        schema! {
            /// One object of any kind.
            pub enum StoreObject for Orchestration { $($kind $(with $rules)?),+ }
        }

        impl StoreObject {
            /// Returns the name of the object's table.
            #[must_use]
            pub const fn table(&self) -> &'static str {
                match self { $(Self::$kind(_) => $kind::TABLE,)+ }
            }

            /// Returns the object's id.
            #[must_use]
            pub fn id(&self) -> &str {
                match self { $(Self::$kind(object) => &object.id,)+ }
            }

            /// Returns the object's annotations.
            #[must_use]
            pub fn annotations(&self) -> Option<&Annotations> {
                match self { $(Self::$kind(object) => object.annotations(),)+ }
            }

            pub(crate) const fn action_field(&self) -> u32 {
                match self { $(Self::$kind(_) => $action,)+ }
            }

            pub(crate) const fn record_field(&self) -> u32 {
                match self { $(Self::$kind(_) => $record,)+ }
            }

            pub(crate) fn message_len(&self) -> usize {
                match self { $(Self::$kind(object) => Object::encoded_len(&**object),)+ }
            }

            pub(crate) fn put_message(&self, out: &mut Vec<u8>) {
                match self { $(Self::$kind(object) => Object::encode(&**object, out),)+ }
            }

            /// Decodes the object of an action in the log. `None` if no kind has this field.
            pub(crate) fn of_action(field: u32, message: &[u8]) -> Option<Result<Self, DecodeError>> {
                match field {
                    $($action => Some($kind::decode(message).map(|object| Self::$kind(Arc::new(object)))),)+
                    _ => None,
                }
            }

            /// Decodes the object of a record in the checkpoint. `None` if no kind has this field.
            pub(crate) fn of_record(field: u32, message: &[u8]) -> Option<Result<Self, DecodeError>> {
                match field {
                    $($record => Some($kind::decode(message).map(|object| Self::$kind(Arc::new(object)))),)+
                    _ => None,
                }
            }
        }

        impl Orchestration {
            /// Returns the watch for all changes in a table, or for one object if `id` is given. `None` if there is no such
            /// table.
            #[must_use]
            pub fn watch_table(table: &str, id: Option<&str>) -> Option<Watch<Self>> {
                match table {
                    $(<$kind as Object>::TABLE => {
                        Some(id.map_or_else(Watch::table::<$kind>, |id| Watch::object::<$kind>(Id::new(id))))
                    })+
                    _ => None,
                }
            }
        }
    };
}

for_kinds!(tables);

impl Schema for Orchestration {
    type Any = StoreObject;

    // Managers of different releases compare their digests, so this list never changes.
    const DIGEST_ORDER: &'static [&'static str] = &[
        "cluster",
        "config",
        "extension",
        "network",
        "node",
        "resource",
        "secret",
        "service",
        "task",
        "volume",
    ];

    fn encode_changes(changes: &[Event<Self>], out: &mut Vec<u8>) {
        encoding::encode_changes(changes, out);
    }

    fn encoded_change_len(change: &Event<Self>) -> usize {
        encoding::encoded_change_len(change)
    }

    fn decode_changes(bytes: &[u8]) -> Result<Vec<Event<Self>>, DecodeError> {
        encoding::decode_changes(bytes)
    }

    fn write_record(object: &StoreObject, out: &mut Vec<u8>) {
        encoding::write_record(object, out);
    }

    fn read_record(body: &mut &[u8]) -> Result<Option<StoreObject>, DecodeError> {
        encoding::read_record(body).map(Some)
    }
}
