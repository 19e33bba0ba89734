//! Resources: objects of user-defined kinds, which extensions register.
//!
//! Names are unique across all kinds.

use store_core::plumbing::Indexes;
use store_core::{Checked, Index, Object, Read as _, RuleError, Rules, StateView};

use super::{ById, Orchestration, extension, extract};
use crate::wire::{IndexEntry, Resource};
use crate::{FoldedName, Id, RuleViolation};

/// The id.
pub const BY_ID: ById<Resource> = ById::NEW;

/// The name; unique among the resources of all kinds.
pub const BY_NAME: Index<Resource, FoldedName> = Index::unique("name", extract::name);

/// Each custom index entry.
pub const BY_CUSTOM: Index<Resource, IndexEntry> = Index::non_unique("custom", extract::custom);

/// The kind, case-sensitive.
pub const BY_KIND: Index<Resource, str> =
    Index::non_unique("kind", |resource, keys| keys.push(&resource.kind));

impl Object for Resource {
    type Key = Id<Self>;

    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_NAME).add(BY_CUSTOM).add(BY_KIND);
    }

    stored_as_message!();
}

encoded_as_message!(Resource);

/// - A resource can only be created and updated while an extension with the name of its kind exists. Case-insensitive.
impl Rules<Orchestration> for Resource {
    fn check(
        change: &Checked<'_, Self>,
        state: &StateView<'_, Orchestration>,
    ) -> Result<(), RuleError> {
        let (Checked::Create(resource) | Checked::Update(resource)) = change else {
            return Ok(());
        };
        let kind = FoldedName::new(&resource.kind);
        if state.count(extension::BY_NAME.eq(kind)) > 0 {
            return Ok(());
        }
        Err(RuleError::new(RuleViolation::KindUnregistered {
            resource: resource.id.clone(),
            kind: resource.kind.clone(),
        }))
    }
}
