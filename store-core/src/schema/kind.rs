//! Kinds: the object types of a schema, and their rules.

use std::sync::Arc;

use crate::engine::TableDef;
use crate::object::Object;
use crate::object::error::RuleError;
use crate::schema::Schema;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::ObjectType;
use crate::schema::tables::StateView;

/// An object kind of a schema. The [`schema!`](crate::schema!) macro implements this trait.
///
/// A kind with its own rules implements [`Rules`] manually. The kinds of a schema are also kinds of every schema that extends it.
pub trait Kind<S: Schema>: Object {
    /// The position of the kind in its schema.
    const ORDINAL: usize;

    /// Returns the operations of the store on this kind.
    #[doc(hidden)]
    fn object_type() -> &'static ObjectType;

    /// Puts an object into the enum of the schema, as [`Store::restore_objects`](crate::Store::restore_objects) takes it.
    fn wrap(object: Arc<Self>) -> S::Any {
        let any = DynObject::new::<S, Self>(object).to_any::<S>();
        any.expect("the enum of a schema has each of its kinds")
    }

    /// Returns the definition of the table.
    fn table() -> &'static TableDef<Self>;
}

/// The schema `S` lists this table itself, instead of having it from its base. [`schema!`](crate::schema!) implements this trait.
#[diagnostic::on_unimplemented(
    message = "the store would never check these rules, because the schema `{S}` does not list `{Self}`",
    note = "implement `Rules` for the schema that lists the table `with rules`; an extension cannot add rules to a table of its base",
    note = "if the schema is a type parameter, add `where Self: ListedIn<{S}>`"
)]
pub trait ListedIn<S> {}

/// Rules for changes of a kind, in addition to unique keys.
///
/// To implement this trait for a table, list it as `Job with rules` in [`schema!`](crate::schema!), which has an example.
///
/// A rule sees the transaction before the change. The store checks the rules first, before all other conditions; for a deletion,
/// after it has found the object and checked its [references](crate::plumbing::References). In a cascade, a rule sees the deletions before its own.
/// The store also asks about deletions that it only tries, so a rule must have no side effects. Replicas do not check rules again.
///
/// The rules of a table belong to the schema that lists it. A schema that extends that one cannot replace them, or add to them.
pub trait Rules<S: Schema>: Object + ListedIn<S> {
    /// Checks a change.
    ///
    /// # Errors
    /// If the change violates a rule.
    fn check(change: &Checked<'_, Self>, state: &StateView<'_, S>) -> Result<(), RuleError> {
        let _ = (change, state);
        Ok(())
    }
}

/// A change that [`Rules`] check.
#[derive(Debug)]
pub enum Checked<'a, O> {
    /// Creates this object.
    Create(&'a O),
    /// Replaces the object with the same key by this one, if there is one.
    Update(&'a O),
    /// Deletes this stored object.
    Delete(&'a O),
}

impl<'a, O> Checked<'a, O> {
    /// Returns the same change of a part of the object.
    pub(super) fn map<P>(&self, part: impl FnOnce(&'a O) -> &'a P) -> Checked<'a, P> {
        match *self {
            Self::Create(object) => Checked::Create(part(object)),
            Self::Update(object) => Checked::Update(part(object)),
            Self::Delete(object) => Checked::Delete(part(object)),
        }
    }
}
