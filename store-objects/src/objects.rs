//! The tables of the orchestration schema, one file per kind.
//!
//! Each file in `objects/` defines the indexes of its kind as constants, and its rules. Indexes and selectors have the names
//! of SwarmKit's store (`manager/state/store`). The list of kinds is in [`for_kinds!`].

/// Implements `Encoding` for a message. A kind may use its own decoder.
macro_rules! encoded_as_message {
    ($kind:ident) => {
        encoded_as_message!($kind, prost::Message::decode);
    };
    ($kind:ident, $($decode:ident)::+) => {
        impl store_core::Encoding for $kind {
            // `tests/objects/exact.rs` shows it.
            const ENCODING_IS_EXACT: bool = true;

            fn encode(&self, out: &mut Vec<u8>) {
                prost::Message::encode_raw(self, out);
            }

            fn decode(bytes: &[u8]) -> Result<Self, store_core::DecodeError> {
                Ok($($decode)::+(bytes)?)
            }

            fn encoded_len(&self) -> usize {
                prost::Message::encoded_len(self)
            }
        }
    };
}

/// Completes an `impl Object` for a message with id and metadata.
macro_rules! stored_as_message {
    () => {
        const TABLE: &'static str = <Self as $crate::Annotated>::KIND;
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

use store_core::plumbing::Framing;
use store_core::{DynObject, Object, Schema, Watch, schema};

use crate::framing::SwarmKit;
#[allow(clippy::wildcard_imports, reason = "`for_kinds!` names all kinds")]
use crate::wire::*;
use crate::{Annotated, Id, for_kinds};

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
            /// Returns the object of an event. `None` if it belongs to a table of an extension.
            #[must_use]
            pub fn of(object: &DynObject) -> Option<Self> {
                object.to_any::<Orchestration>()
            }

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

    const FRAMING: Option<&'static dyn Framing> = Some(&SwarmKit);
}
