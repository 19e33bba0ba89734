//! How the tables of a base become tables of a schema that extends it.
//!
//! Invariant: a table has the same ordinal, indexes, rules and framing in every extension as in the schema that lists it.

use crate::engine::TableDef;
use crate::object::Object;
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::schema::kind_def::ObjectType;

/// The type that implements relations between schemas.
///
/// The compiler infers an unknown parameter of a trait from its only implementation, but never the implementing type. So a bound on this
/// type lets it infer a schema as long as the program has no extension of that schema.
#[derive(Debug)]
pub enum Schemas {}

/// The implementing schema has the table `O`, and passes it on to the extension `S`.
///
/// The bound names `S` so that it contains a type of the extension's crate. Otherwise, the compiler would assume that the base may gain
/// any table of a third crate, and the extension could not list such a table.
pub trait Lists<O, S> {}

/// The extension `S` has the table `O` from its base.
///
/// It repeats the items of [`Kind`]. If `Kind` asked the base of `S` for them, a table that no schema lists would make the compiler recurse.
pub trait Inherits<S: Schema, O: Object> {
    /// Implements [`Kind::ORDINAL`].
    const ORDINAL: usize;

    /// Implements [`Kind::object_type`].
    fn object_type() -> &'static ObjectType;

    /// Implements [`Kind::table`].
    fn table() -> &'static TableDef<O>;
}

#[diagnostic::do_not_recommend]
impl<S: Schema, O: Object> Kind<S> for O
where
    Schemas: Inherits<S, O>,
{
    const ORDINAL: usize = <Schemas as Inherits<S, O>>::ORDINAL;

    fn object_type() -> &'static ObjectType {
        <Schemas as Inherits<S, O>>::object_type()
    }

    fn table() -> &'static TableDef<Self> {
        <Schemas as Inherits<S, O>>::table()
    }
}

/// Whether the schema with this path may list a table.
#[must_use]
pub const fn may_list<O: Object>(schema: &str) -> bool {
    match O::ONLY_SCHEMA {
        // `==` is not available in a constant.
        Some(only) => only.eq_ignore_ascii_case(schema),
        None => true,
    }
}
