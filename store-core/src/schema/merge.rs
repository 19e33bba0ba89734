//! Gives an object the unknown fields of the record that it replaces. Only a build that has met such fields gets here.

use proposer::DecodeError;

use crate::object::caught::caught;
use crate::object::fit::carry::{carry, is_same_value};
use crate::object::fit::reading::{Fault, Misfit};
use crate::object::fit::tree::Tree;
use crate::object::nesting::with_stack_for;
use crate::schema::builds::Builds;
use crate::schema::codec::Record;
use crate::schema::decoded::{Decoded, Examined, Stowed};
use crate::schema::dyn_object::DynObject;
use crate::schema::residue::Residue;

const WAY_OUT: &str = "run a release that reads the field, or declares it `dropped`";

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

/// Returns `new` with the unknown fields of `old` that have a place in it. `None` if it gets none.
///
/// A field without a certain place goes if it is nil, or a [leftover](super::legacy). Before the list of `builds` begins, all are leftovers.
///
/// # Errors
/// If another field has no place, or could land in the wrong one.
pub(crate) fn merge(
    old: &DynObject,
    residue: &Residue,
    new: &DynObject,
    builds: Option<&Builds>,
) -> Result<Option<Merged>, DecodeError> {
    let needed = residue.unknown_fields();
    let needed = Vec::from_iter(
        needed.filter(|it| builds.is_some_and(|builds| !builds.legacy.excuses(old, it))),
    );
    if let Some(Misfit { path, .. }) = needed.iter().find(|it| it.fault == Fault::Homeless) {
        let danger = "the conversion of its format has no place for it";
        return Err(format!(
            "it has the field `{path}` of another release, and {danger}; {WAY_OUT}"
        )
        .into());
    }
    if residue
        .unknown_fields()
        .all(|it| it.fault == Fault::Homeless)
    {
        return Ok(None);
    }
    let may_go = |path: &str| needed.iter().all(|it| it.path != path);
    let own = new.encoded();
    let try_merge = |stored: Record<'_>| {
        let old = tree_of(old, stored)?;
        let tree = tree_of(new, Record::new(new.kind(), &own))?;
        carry(&old, &tree, &may_go, &|carried| read_back(new, carried)).map_err(|path| {
            let danger = "this write may move its value to another part of the object";
            format!("it has the field `{path}` of another release, and {danger}; {WAY_OUT}, or remove and add parts in separate writes").into()
        })
    };
    Record::stored(old, Some(residue), |stored| {
        with_stack_for(stored.body, || {
            with_stack_for(&own, || caught(|| try_merge(stored)))
        })
    })?
}

fn tree_of(object: &DynObject, record: Record<'_>) -> Result<Tree, DecodeError> {
    Ok(Examined::of(object, record, Stowed::Opened)?.tree)
}

/// Decodes the tree of `new` with its carried fields. `None` if they change it, for example into another variant of an untagged enum.
fn read_back(new: &DynObject, carried: &Tree) -> Option<Merged> {
    let record = carried.to_record();
    let merged = Record::new(new.kind(), &record);
    let mut decoded = Decoded::read(merged).ok()?;
    is_same_value(carried, &tree_of(&decoded.object, merged).ok()?).then_some(())?;
    let with_stowed = Residue::with_stowed(&decoded.object, decoded.residue.as_ref());
    decoded.residue = with_stowed.or(decoded.residue);
    Some(Merged { decoded, record })
}
