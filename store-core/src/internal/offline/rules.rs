//! Checks an object of a finished state against the rules of its table.

use crate::object::error::RuleError;
use crate::schema::Schema;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind::Checked;
use crate::view::read::Read as _;
use crate::view::snapshot::Snapshot;

/// Checks an object of the state as if it were created last, so the rule sees all other objects.
///
/// # Errors
/// If the rule refuses.
pub fn check_created<S: Schema>(state: &Snapshot<S>, object: &DynObject) -> Result<(), RuleError> {
    let mut others = state.tables().0.clone();
    let table = others.any_mut(object.ordinal());
    if let Some(slot) = table.slot_of(object) {
        table.remove_from(slot);
    }
    (object.kind().check_rules)(&Checked::Create(object), &others)
}

/// Checks an object of the state as an update. Its old value is unknown, so the rule finds the new one in the state.
///
/// # Errors
/// If the rule refuses.
pub fn check_updated<S: Schema>(state: &Snapshot<S>, object: &DynObject) -> Result<(), RuleError> {
    (object.kind().check_rules)(&Checked::Update(object), state.tables().0)
}
