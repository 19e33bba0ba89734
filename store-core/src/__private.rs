//! What the code of our macros names. It may change in any release.

pub mod inheritance;

pub use crate::object::TypeVisitor;
pub use crate::object::codec::findings::Findings;
#[cfg(feature = "derive")]
pub use crate::object::codec::messagepack;
pub use crate::object::fit::tree::Tree;
#[cfg(feature = "derive")]
pub use crate::object::index_of::{IndexOf, UnreadableIndex};
pub use crate::object::key::point_in_time::PointInTime;
pub use crate::object::key::{KeyPart, UnsizedKeyPart};
#[cfg(feature = "derive")]
pub use crate::object::key_field::{KeyField, UnreadableKey};
pub use crate::schema::kind_def::ObjectType;
pub use crate::schema::targets;
pub use crate::view::expires::{ExpiringTables, ExpiringVisitor, Lasting, Listed};
