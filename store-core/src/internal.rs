//! What our other crates need. It may change in any release.

pub mod json_fields;
pub mod offline;

pub use crate::commit::loan::Loan;
pub use crate::commit::sweep::Sweep;
pub use crate::saved::progress::Progress;
pub use crate::schema::logged::payload;
