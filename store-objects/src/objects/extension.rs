//! Extensions: user-defined kinds of resources.
//!
//! An extension has no spec and cannot be updated. Its name is the kind of its [`Resource`]s. It cannot be deleted while they
//! exist.

use store_core::plumbing::Indexes;
use store_core::{Checked, Index, Object, Read as _, RuleError, Rules, StateView};

use super::{ById, Orchestration, extract, resource};
use crate::wire::{Extension, IndexEntry, Resource};
use crate::{Annotated as _, FoldedName, Id, KINDS, RuleViolation};

/// The id.
pub const BY_ID: ById<Extension> = ById::NEW;

/// The name; unique.
pub const BY_NAME: Index<Extension, FoldedName> = Index::unique("name", extract::name);

/// Each custom index entry.
pub const BY_CUSTOM: Index<Extension, IndexEntry> = Index::non_unique("custom", extract::custom);

impl Object for Extension {
    type Key = Id<Self>;

    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_NAME).add(BY_CUSTOM);
    }

    stored_as_message!();
}

encoded_as_message!(Extension);

/// - The name of an extension cannot equal the name of a table, because watches use both as kinds. Case-sensitive, so `Task`
///   is allowed.
/// - An extension cannot be updated.
/// - An extension cannot be deleted while a resource has exactly its name as kind.
impl Rules<Orchestration> for Extension {
    fn check(
        change: &Checked<'_, Self>,
        state: &StateView<'_, Orchestration>,
    ) -> Result<(), RuleError> {
        let violation = match change {
            Checked::Create(extension) if KINDS.contains(&extension.name()) => {
                RuleViolation::ReservedName {
                    name: extension.name().to_owned(),
                }
            }
            Checked::Create(_) => return Ok(()),
            Checked::Update(extension) => RuleViolation::ExtensionImmutable {
                extension: extension.id.clone(),
            },
            Checked::Delete(extension) => match in_use(extension, state) {
                Some(resource) => RuleViolation::ExtensionInUse {
                    kind: extension.name().to_owned(),
                    resource: resource.id.clone(),
                },
                None => return Ok(()),
            },
        };
        Err(RuleError::new(violation))
    }
}

/// Returns a resource of this kind.
fn in_use<'a>(
    extension: &Extension,
    state: &'a StateView<'_, Orchestration>,
) -> Option<&'a Resource> {
    let mut resources = state.find(resource::BY_KIND.eq(extension.name()));
    resources.next().map(|resource| &**resource)
}
