//! Clusters: settings and keys of the cluster itself.
//!
//! There is only one, named `default`, although the store allows more.

use store_core::plumbing::Indexes;
use store_core::{Index, Object};

use super::{ById, extract};
use crate::wire::{Cluster, IndexEntry};
use crate::{FoldedName, Id};

/// The id.
pub const BY_ID: ById<Cluster> = ById::NEW;

/// The name in the spec; unique.
pub const BY_NAME: Index<Cluster, FoldedName> = Index::unique("name", extract::name);

/// Each custom index entry of the spec.
pub const BY_CUSTOM: Index<Cluster, IndexEntry> = Index::non_unique("custom", extract::custom);

impl Object for Cluster {
    type Key = Id<Self>;

    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_NAME).add(BY_CUSTOM);
    }

    stored_as_message!();
}

encoded_as_message!(Cluster);
