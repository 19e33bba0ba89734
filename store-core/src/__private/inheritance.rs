//! What [`schema!`](crate::schema!) implements and calls, so that one schema can extend another. Programs need only
//! [`BaseOf`](crate::BaseOf).
//!
//! An extension has the tables of its base first, at the same ordinals, and its own after them. The macro cannot see the entries of the
//! base, so each schema describes its tables with traits:
//!
//! | trait | says | gives |
//! |---|---|---|
//! | [`Extended`] | which base an extension has | the encoding, and the rules of inherited tables |
//! | [`Lists`], [`Inherits`] | which tables a schema has, and which of them come from its base | [`Kind`](crate::Kind) for inherited tables |
//! | [`FirstKinds`] | the order of the tables | [`Schema::kinds`](crate::Schema::kinds) |
//! | [`Extends`] | all bases of a schema | [`BaseOf`](crate::BaseOf) |

pub use crate::commit::base_of::Extends;
pub use crate::schema::extended::{
    Extended, FirstKinds, Inherits, Lists, Schemas, inherited, kinds, may_list,
};
pub use crate::schema::extended_codec::{
    decode_changes, encode_changes, encoded_change_len, read_record, write_record,
};
pub use crate::schema::is_retired;
