//! What our other crates need. It may change in any release.

#[cfg(feature = "derive")]
pub mod correction;
pub mod json_fields;
pub mod offline;

pub use crate::commit::loan::Loan;
pub use crate::commit::sweep::Sweep;
pub use crate::commit::trace::COMMITS;
pub use crate::saved::progress::Progress;
pub use crate::schema::logged::payload;

/// Runs the work for one request, and leaves it at its first query on a member without a state.
///
/// # Errors
/// After such a query.
pub fn catch_no_state<T>(work: impl FnOnce() -> T) -> Result<T, crate::NoState> {
    crate::view::no_state::catch(work).ok_or(crate::NoState)
}

/// Returns another handle of a store, for the schema that lists one of its tables: `S`, or a base of it.
#[must_use]
pub fn handle_for<B: crate::Schema, S: crate::Schema>(store: &crate::Store<S>) -> crate::Store<B> {
    crate::Store::of(std::sync::Arc::clone(&store.core))
}

/// Returns the table to which the keys of an index refer, if it is a reference.
#[must_use]
pub fn target_of<O: crate::Object>(index: &str) -> Option<&'static str> {
    let mut references = crate::object::reference::References::<O>::declared().into_iter();
    Some(references.find(|it| it.index == index)?.target_table)
}

/// Passes each key that an object has in an index.
pub fn for_each_key<O, K: ?Sized>(
    index: crate::Index<O, K>,
    object: &O,
    mut visit: impl FnMut(&K) + Send + Sync,
) {
    index.visit_keys(object, &mut |key, _| visit(key));
}
