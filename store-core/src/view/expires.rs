//! Objects with a time of expiry, and the queries that find those that are due.

use std::marker::PhantomData;
use std::time::SystemTime;

use crate::object::Object;
use crate::object::index::Index;
use crate::object::query::Query;
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::view::read::Read;

/// An object that can expire. `#[derive(Object)]` implements this trait for a struct with `#[expires]` before a field.
///
/// The store itself deletes nothing: an expired object stays visible until a transaction deletes it. The crate `store-service` has a loop
/// for that. Without it, call `store.delete_where(Session::expired(store.now()))` from time to time.
///
/// # Correctness
/// - [`Object::indexes`] lists [`Expires::BY_EXPIRY`], and the only key of an object in it is [`Expires::expires_at`].
#[diagnostic::on_unimplemented(
    message = "objects of `{Self}` do not expire",
    note = "put `#[expires]` before the field that has the time, such as a `SystemTime` or an `Option<SystemTime>`"
)]
pub trait Expires: Object {
    /// Finds objects by their time of expiry.
    const BY_EXPIRY: Index<Self, SystemTime>;

    /// Returns when this object expires; `None` if it never does.
    fn expires_at(&self) -> Option<SystemTime>;

    /// Returns a query for the objects that expire at `now` or before, the earliest first. It reads no other objects.
    #[must_use]
    fn expired(now: SystemTime) -> Query<Self> {
        Self::BY_EXPIRY.range(..=&now)
    }

    /// Returns the earliest time of expiry in a state, which may have passed. Takes O(log n).
    fn next_expiry<R: Read>(state: &R) -> Option<SystemTime>
    where
        Self: Kind<R::Schema>,
    {
        let mut earliest = state.find(Self::BY_EXPIRY.all().limit(1));
        earliest.next()?.expires_at()
    }
}

/// For `store-service`: the tables of a schema that implement [`Expires`]. [`schema!`](crate::schema!) implements it.
pub trait ExpiringTables {
    /// Visits those tables, including the inherited ones.
    fn visit_expiring(visitor: &mut impl ExpiringVisitor);
}

/// Receives the tables of [`ExpiringTables`].
pub trait ExpiringVisitor {
    /// Receives a table, with the schema that lists it.
    fn table<S: Schema, O: Kind<S> + Expires>(&mut self);
}

/// The table `O` of the schema `S`. Its own `visit` takes precedence over that of [`Lasting`] where its bounds hold.
#[derive(Debug)]
pub struct Listed<S, O>(PhantomData<(S, O)>);

impl<S: Schema, O: Kind<S> + Expires> Listed<S, O> {
    /// Visits the table.
    pub fn visit(visitor: &mut impl ExpiringVisitor) {
        visitor.table::<S, O>();
    }
}

/// The fallback of [`Listed`].
pub trait Lasting {
    /// Does nothing.
    fn visit(_: &mut impl ExpiringVisitor) {}
}

impl<S, O> Lasting for Listed<S, O> {}
