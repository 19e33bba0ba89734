//! Gives an object the unknown fields of the record that it replaces. Only a build that has met such fields gets here.

use proposer::DecodeError;

use crate::object::caught::caught;
use crate::object::fit::carry::{carry, is_same_value};
use crate::object::fit::misfit::{Fault, Misfit};
use crate::object::nesting::with_stack_for;
use crate::schema::codec::Record;
use crate::schema::decoded::{Decoded, Examined, Stowed};
use crate::schema::dyn_object::DynObject;
use crate::schema::residue::Residue;

/// An object with carried fields.
pub(crate) struct Merged {
    pub(crate) decoded: Decoded,
    pub(crate) record: Vec<u8>,
}

impl Residue {
    /// Returns the misfits that are fields which the object lacks.
    pub(crate) fn unknown_fields(&self) -> impl Iterator<Item = &Misfit> {
        let misfits = self.misfits().iter();
        misfits.filter(|it| matches!(it.fault, Fault::Unknown | Fault::Homeless))
    }
}

/// Returns `new` with the unknown fields of `old` that have a place in it. `None` if a field could land in the wrong place.
pub(crate) fn merge(old: &DynObject, residue: &Residue, new: &DynObject) -> Option<Merged> {
    let own = new.encoded();
    let merge_with = |stored: Record<'_>| {
        let deeper = || with_stack_for(&own, || caught(|| try_merge(old, stored, new, &own)));
        with_stack_for(stored.body, deeper)
    };
    Record::stored(old, Some(residue), merge_with).ok()?.ok()?
}

fn try_merge(
    old: &DynObject,
    stored: Record<'_>,
    new: &DynObject,
    own: &[u8],
) -> Result<Option<Merged>, DecodeError> {
    let tree_of = |object, record| Examined::of(object, record, Stowed::Opened).map(|it| it.tree);
    let mut tree = tree_of(new, Record::new(new.kind(), own))?;
    if !carry(&tree_of(old, stored)?, &mut tree) {
        return Ok(None);
    }
    let record = tree.to_record();
    let merged = Record::new(new.kind(), &record);
    let mut decoded = Decoded::read(merged)?;
    // A carried field may change how the record is read, for example by making it another variant of an untagged enum.
    if !is_same_value(&tree, &tree_of(&decoded.object, merged)?) {
        return Ok(None);
    }
    let with_stowed = Residue::with_stowed(&decoded.object, decoded.residue.as_ref());
    decoded.residue = with_stowed.or(decoded.residue);
    Ok(Some(Merged { decoded, record }))
}
