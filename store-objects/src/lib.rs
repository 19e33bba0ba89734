//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! Mismatched kinds do not compile, for example a query for nodes with an index of tasks, or the id of a service where a node's is needed.
//!
//! ```rust,compile_fail,E0308
//! // Does not compile.
//! use store_core::{Query, Read, Snapshot};
//! use store_objects::{Id, Orchestration, node, task, wire::{Node, Task}};
//! let query: Query<Node> = task::BY_NODE.eq(Id::new("x"));
//! ```
//!
//! ```rust,compile_fail,E0308
//! // Does not compile.
//! use store_objects::{Id, task, wire::{Service, Task}};
//! fn of_service(id: &Id<Service>) -> store_core::Query<Task> {
//!     task::BY_NODE.eq(id)
//! }
//! ```
//!
//! # API overview
//!
//! | to | see |
//! |---|---|
//! | open a store | [`Orchestration`], the schema |
//! | find objects | the module of the kind: [`cluster`], [`config`], [`extension`], [`network`], [`node`], [`resource`], [`secret`], [`service`], [`task`], [`volume`] |
//! | find objects by their labels | [`Label`] |
//! | use ids and names | [`Id`], [`IdSource`], [`FoldedName`], [`task::name`] |
//! | handle objects of any kind | [`StoreObject`], [`Annotated`] |
//! | find out why a change was rejected | [`RuleViolation`], and the errors of `store-core` |
//! | check whether a node suits a task | [`placement`] |
//! | recognize a cause in an error's message | [`phrases`] |
//! | use the wire format | [`wire`] |
//!
//! You can find objects of every kind by id, by name and by custom index entry: `BY_ID`, `BY_NAME`, `BY_CUSTOM`. Names are
//! case-insensitive, and unique except for nodes and tasks.
//!
//! # Guarantees
//!
//! - **SwarmKit's wire format.** Tests decode messages that SwarmKit encoded, and encode them again. A checkpoint is a `StoreSnapshot`, a
//!   log entry an `InternalRaftRequest`.
//! - **SwarmKit's indexes and rules.** Each error begins with SwarmKit's text.
//! - **Zero-copy writes.** Objects are encoded directly into the log and the checkpoint.
//! - **Structural sharing** ([`wire::Shared`]). Tasks share the spec, labels and endpoint of their service, and their networks. Tasks
//!   created from a service share the service's copy of the spec.
//! - **Cheap updates of nodes and services.** The versions of a node share its description and certificate, so a heartbeat copies neither.
//!   An update of a service moves its current spec to `previous_spec` without copying.
//!
//! # Further tables
//!
//! `schema! { struct Mine: Orchestration { Quota } }` extends the ten tables.
//!
//! Our tables have their rules and SwarmKit's encoding only through `Orchestration`, so `struct Mine { Service, Quota }` does not compile.
//! If the compiler cannot infer the schema, write `Store::<Mine>::new`.
//!
//! | data of | opened with `Mine` | opened with [`Orchestration`], as by `stated` |
//! |---|---|---|
//! | the ten tables | opens | opens |
//! | `Mine`, in a backup without quotas, or in a log that has no change of a quota | opens | opens: the bytes and the digest are the same |
//! | `Mine`, otherwise | opens | is refused with the name of the table, and stays unchanged |
//!
//! A log keeps the changes of a deleted quota until it is compacted. In a cluster, give all members the table before you write to it.
//!
//! `#[references]` is a foreign key. Without `cascade`, the service cannot be deleted while it has a quota, and `Control` refuses its
//! removal as `FailedPrecondition`. The orchestrator deletes old tasks by itself, so refer to a `Task` with `cascade`, unless you want to
//! keep the task.
//!
//! Your rules run only when your table changes, which includes a cascade. You cannot add rules to our tables:
//!
//! ```rust,compile_fail,E0277
//! // Does not compile.
//! use store_objects::{Orchestration, wire::Service};
//! store_core::schema! { struct Mine: Orchestration {} }
//! impl store_core::Rules<Mine> for Service {}
//! ```
//!
//! # Add your own kind at run time
//!
//! Prefer a table, unless `stated` must open the data. In that case, create an extension with the name of the kind, and resources as its
//! objects. A resource can contain any message, and your own custom index entries to find it by. You can watch resources like everything
//! else. See `examples/own_kind.rs`.
//!
//! # Add a kind to this crate
//!
//! 1. Add the message to `proto/`, with a field of its type in `StoreAction`, `StoreSnapshot` and `Object`. Run `cargo xtask codegen`.
//! 2. Add a line to `for_kinds!` in `src/kinds.rs`, and a file in `src/objects/`: copy the most similar one.
//! 3. Follow the compiler. It asks which parts of an object clients can see, and how tests create one.
//!
//! The log, checkpoints, watches and the client's output then include the new kind.
//!
//! # Messages only
//!
//! A client needs only the messages. Without the default feature `store`, this crate contains the messages, their JSON form, the generator
//! of ids, `Subnet`, [`phrases`] and [`placement`], and does not depend on `store-core`.
//!
//! # What it is not
//!
//! A server, or validation of requests: the store accepts any spec. `controlapi` validates, and `stated` serves.
//!
//! # Differences from SwarmKit
//!
//! | SwarmKit | here | reason |
//! |---|---|---|
//! | an update can give a resource the name of another one, which can then no longer be found by name | rejected, as on creation | every object must stay reachable by its name |
//! | a volume without a driver can leave incomplete index entries behind | rejected before anything is written | a failed operation must leave its transaction unchanged |
//! | the custom index entry `a` = `b\|c` is also found as `a\|b` = `c` | keys and values are separate | a search must not return objects with other entries |
//! | a name that contains a NUL is found by the part before it | complete names are compared | a search must not return objects with other names |
//! | replicas check the rules of the tables again for every log entry, and can fail | the rules are checked when the transaction runs; a replica only checks that ids and names are free | a committed entry must apply on every replica, even if their releases have different rules |
//! | a custom selector can contain an object type, and then finds nothing | selectors have no such field | an index belongs to one table, so the field could never help |
//! | if a message repeats branches of a oneof, the last one wins | they are merged, as protobuf specifies | the decoder is `prost`, and encoders do not write such messages |
//! | decoding a log entry drops unknown fields around the object, and additional objects | decoding fails | a replica that silently drops a part of an entry no longer agrees with the others |
//! | creating an object whose id and name are both taken reports the name | `CreateError::Exists` comes first | a client that repeats a creation can tell that its own object exists |
//!
//! Two limits are the same as in SwarmKit:
//!
//! - An extension can be removed while a resource still uses it, if the resource writes the name of its kind in another case.
//! - Decoding an object drops fields that are not in the `.proto` files. So upgrade all members of a cluster before a client uses a new
//!   field. An unknown kind of object, or an unknown field of a checkpoint or a log entry, is an error. So is an unknown field in JSON and
//!   YAML, because it is probably a typing error.

pub mod wire;

mod kinds;

mod complete;

mod id_source;

#[cfg(feature = "store")]
mod id;

#[cfg(feature = "store")]
mod folded_name;

#[cfg(feature = "store")]
mod label;

#[cfg(feature = "store")]
mod rule;

mod subnet;

mod address_range;

pub mod defaults;

#[doc(hidden)]
pub mod internal;

pub mod limits;

pub mod pairing;

pub mod phrases;

pub mod placement;

pub mod references;

#[cfg(feature = "store")]
mod objects;

#[cfg(feature = "store")]
mod framing;

pub use address_range::AddressRange;
pub use complete::Complete;
pub use id_source::IdSource;
pub use kinds::{Annotated, KINDS};

#[cfg(feature = "store")]
pub use folded_name::FoldedName;
#[cfg(feature = "store")]
pub use id::Id;
#[cfg(feature = "store")]
pub use label::Label;
#[cfg(feature = "store")]
pub use objects::{
    ById, Orchestration, StoreObject, cluster, config, extension, network, node, resource, secret,
    service, task, volume,
};
#[cfg(feature = "store")]
pub use rule::RuleViolation;
pub use subnet::Subnet;
