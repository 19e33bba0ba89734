//! Checks an object of a finished state against the rules of its table.

use crate::object::error::RuleError;
use crate::schema::event::Event;
use crate::schema::kind::Checked;
use crate::schema::{Schema, kind_of};
use crate::view::read::Read as _;
use crate::view::snapshot::Snapshot;

/// Checks an object of the state as if it were created last, so the rule sees all other objects.
///
/// # Errors
/// If the rule refuses.
pub fn check_created<S: Schema>(state: &Snapshot<S>, object: &S::Any) -> Result<(), RuleError> {
    let (kind, mut others) = (kind_of::<S>(object), state.tables().0.clone());
    (kind.apply)(&mut others, &mut Event::Deleted(object.clone())).map_err(RuleError::new)?;
    (kind.check_rules)(&Checked::Create(object), &others)
}

/// Checks an object of the state as an update. Its old value is unknown, so the rule finds the new one in the state.
///
/// # Errors
/// If the rule refuses.
pub fn check_updated<S: Schema>(state: &Snapshot<S>, object: &S::Any) -> Result<(), RuleError> {
    (kind_of::<S>(object).check_rules)(&Checked::Update(object), state.tables().0)
}
