//! How [`schema!`](crate::schema!) checks at compile time that a schema has the target of each `#[references]`.
//!
//! The macro names the function `__require_targets` of each table. The derive gives a table with references its own, which has the bound
//! [`Target`] for each target. The compiler takes the function of [`NoTargets`] only if there is no other.

use crate::schema::Schema;
use crate::schema::kind::Kind;

/// The schema `S` has this table.
#[diagnostic::on_unimplemented(
    message = "a table refers to `{Self}`, which is not a table of the schema `{S}`",
    label = "this schema lacks `{Self}`",
    note = "list `{Self}` in the schema, or extend a schema that has it"
)]
pub trait Target<S> {}

#[diagnostic::do_not_recommend]
impl<S: Schema, O: Kind<S>> Target<S> for O {}

/// Serves all tables without derived references.
pub trait NoTargets {
    /// Requires nothing.
    fn __require_targets<S>() {}
}

impl<O> NoTargets for O {}
