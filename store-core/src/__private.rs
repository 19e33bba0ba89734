//! What the code of our macros names. It may change in any release.

pub mod inheritance;

pub use crate::object::TypeVisitor;
#[cfg(feature = "derive")]
pub use crate::object::codec::messagepack;
pub use crate::object::key::point_in_time::PointInTime;
pub use crate::object::key::{KeyPart, UnsizedKeyPart};
pub use crate::schema::targets;
