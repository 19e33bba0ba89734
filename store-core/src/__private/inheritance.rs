//! What [`schema!`](crate::schema!) implements and calls, so that one schema can extend another. Programs need only
//! [`BaseOf`](crate::BaseOf).
//!
//! An extension has the tables of its base first, at the same ordinals, and its own after them. The macro cannot see the entries of the
//! base, so each schema describes its tables with traits:
//!
//! | trait | says | gives |
//! |---|---|---|
//! | [`Lists`], [`Inherits`] | which tables a schema has, and which of them come from its base | [`Kind`](crate::Kind) for inherited tables |
//! | [`Extends`] | all bases of a schema | [`BaseOf`](crate::BaseOf) |

pub use crate::commit::base_of::Extends;
pub use crate::schema::extended::{Inherits, Lists, Schemas, may_list};
