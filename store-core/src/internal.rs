//! What our other crates need. It may change in any release.

pub mod offline;
#[cfg(all(debug_assertions, feature = "derive"))]
pub mod precompiled;

pub use crate::commit::loan::Loan;
pub use crate::commit::sweep::Sweep;
pub use crate::saved::progress::Progress;
