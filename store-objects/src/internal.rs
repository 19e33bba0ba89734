//! What our other crates need. It may change in any release.

pub mod image;
pub mod notes;
pub mod reserved;
