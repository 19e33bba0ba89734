//! Secrets: data for tasks that nobody else may read.
//!
//! The store does not restrict access to them.

use store_core::plumbing::Indexes;
use store_core::{Index, Object};

use super::{ById, extract};
use crate::wire::{IndexEntry, Secret};
use crate::{FoldedName, Id};

/// The id.
pub const BY_ID: ById<Secret> = ById::NEW;

/// The name in the spec; unique.
pub const BY_NAME: Index<Secret, FoldedName> = Index::unique("name", extract::name);

/// Each custom index entry of the spec.
pub const BY_CUSTOM: Index<Secret, IndexEntry> = Index::non_unique("custom", extract::custom);

impl Object for Secret {
    type Key = Id<Self>;

    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_NAME).add(BY_CUSTOM);
    }

    stored_as_message!();
}

encoded_as_message!(Secret);
