//! The types that all layers use: IDs, options, requests, and the types of openraft with their encoding.

pub(crate) mod blocking;
pub(crate) mod cluster_id;
pub(crate) mod codec;
pub(crate) mod fatal;
pub(crate) mod large;
pub(crate) mod leadership;
pub(crate) mod member_change;
pub(crate) mod options;
pub(crate) mod request;
pub(crate) mod sync;
pub(crate) mod types;
