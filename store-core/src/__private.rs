//! What the code of our macros names. It may change in any release.

pub mod inheritance;
pub mod targets;

pub use crate::object::TypeVisitor;
pub use crate::object::key::{KeyPart, UnsizedKeyPart};
#[cfg(feature = "derive")]
pub use crate::object::messagepack;
pub use crate::object::point_in_time::PointInTime;
