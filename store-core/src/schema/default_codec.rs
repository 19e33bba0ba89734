//! Finds out whether a schema has the default encoding of changes.
//!
//! The compiler cannot tell whether a schema overrides a method. So this module calls the methods, and sees where the calls arrive.

use std::any::TypeId;
use std::cell::Cell;

use crate::schema::Schema;
use crate::schema::event::Event;

thread_local! {
    /// The schema for which this thread has last run the default encoding.
    static LAST_SCHEMA: Cell<Option<TypeId>> = const { Cell::new(None) };
}

/// Notes that a call has arrived in the default encoding.
pub(super) fn arrive<S: Schema>() {
    LAST_SCHEMA.set(Some(TypeId::of::<S>()));
}

/// Returns the size of a change in the log, or `None` if the schema has an encoding of its own. Encodes and decodes no object.
pub(super) fn len<S: Schema>(change: &Event<S>) -> Option<usize> {
    if_default::<S, _>(|| S::encode_changes(&[], &mut Vec::new()))?;
    if_default::<S, _>(|| drop(S::decode_changes(&[])))?;
    if_default::<S, _>(|| S::encoded_change_len(change))
}

fn if_default<S: Schema, T>(call: impl FnOnce() -> T) -> Option<T> {
    LAST_SCHEMA.set(None);
    let result = call();
    (LAST_SCHEMA.get() == Some(TypeId::of::<S>())).then_some(result)
}
