//! How the tables of a base become tables of a schema that extends it.
//!
//! Invariant: a table has the same ordinal, indexes and rules in every extension as in the schema that lists it.

use std::sync::Arc;

use crate::engine::TableDef;
use crate::object::Object;
use crate::object::error::RuleError;
use crate::schema::kind::{Checked, Kind, KindDef};
use crate::schema::tables::Tables;
use crate::schema::{Schema, kind_of};

/// A schema that extends another one.
pub trait Extended: Schema {
    /// The schema that it extends.
    type Base: Schema;

    /// Wraps an object of the base.
    fn wrap(object: <Self::Base as Schema>::Any) -> Self::Any;

    /// Returns the object, if its table belongs to the base.
    fn unwrap(object: &Self::Any) -> Option<&<Self::Base as Schema>::Any>;
}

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
/// It repeats the items of [`Kind`]. If `Kind` asked `S::Base` for them, a table that no schema lists would make the compiler recurse.
pub trait Inherits<S: Schema, O: Object> {
    /// Implements [`Kind::ORDINAL`].
    const ORDINAL: usize;

    /// Implements [`Kind::wrap`].
    fn wrap(object: Arc<O>) -> S::Any;

    /// Implements [`Kind::unwrap`].
    fn unwrap(object: &S::Any) -> Option<&Arc<O>>;

    /// Implements [`Kind::table`].
    fn table() -> &'static TableDef<O>;
}

/// The first `N` kinds of the implementing schema, as kinds of the extension `S`.
pub trait FirstKinds<S: Schema, const N: usize> {
    /// Appends them in order.
    fn push(kinds: &mut Vec<KindDef<S>>);
}

#[diagnostic::do_not_recommend]
impl<S: Schema, O: Object> Kind<S> for O
where
    Schemas: Inherits<S, O>,
{
    const ORDINAL: usize = <Schemas as Inherits<S, O>>::ORDINAL;

    fn wrap(object: Arc<Self>) -> S::Any {
        <Schemas as Inherits<S, O>>::wrap(object)
    }

    fn unwrap(object: &S::Any) -> Option<&Arc<Self>> {
        <Schemas as Inherits<S, O>>::unwrap(object)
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

/// Returns all kinds of an extension whose base has `N`.
#[must_use]
pub fn kinds<S, const N: usize>(own: &[KindDef<S>]) -> Vec<KindDef<S>>
where
    S: Extended<Base: FirstKinds<S, N>>,
{
    let mut kinds = Vec::new();
    S::Base::push(&mut kinds);
    kinds.extend_from_slice(own);
    kinds
}

/// Returns the operations for an inherited kind. The base checks its rules.
#[must_use]
pub const fn inherited<S: Extended, O: Kind<S>>() -> KindDef<S> {
    KindDef::with_rules::<O>(check_rules_of_base::<S>)
}

fn check_rules_of_base<S: Extended>(
    change: &Checked<'_, S::Any>,
    tables: &Tables<S>,
) -> Result<(), RuleError> {
    let change = change.map(|object| S::unwrap(object).expect("the base has this kind"));
    let (Checked::Create(object) | Checked::Update(object) | Checked::Delete(object)) = change;
    (kind_of::<S::Base>(object).check_rules)(&change, &tables.seen_by_base())
}
