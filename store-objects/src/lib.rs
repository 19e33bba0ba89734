//! [Differences]: crate#in-the-repository
//! [`Annotated`]: Annotated
//! [`FoldedName`]: FoldedName
//! [`IdSource`]: IdSource
//! [`Id`]: Id
//! [`Label`]: Label
//! [`Orchestration`]: Orchestration
//! [`RuleViolation`]: RuleViolation
//! [`StoreObject`]: StoreObject
//! [`cluster`]: cluster
//! [`config`]: config
//! [`extension`]: extension
//! [`network`]: network
//! [`node`]: node
//! [`phrases`]: phrases
//! [`placement`]: placement
//! [`resource`]: resource
//! [`secret`]: secret
//! [`service`]: service
//! [`task::name`]: task::name
//! [`task`]: task
//! [`volume`]: volume
//! [`wire::Shared`]: wire::Shared
//! [`wire`]: wire
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/differences.md`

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
