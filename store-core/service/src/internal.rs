//! What our other crates need. It may change in any release.

pub mod http_forms;

pub use crate::commands::{latest_version, leads, note_turned_down, own_version};
pub use crate::comparison::tracked::{ReachedState, TrackedState};
pub use crate::finite::check_finite;
pub use crate::first_use::FirstUse;
pub use crate::log_limit::LogLimit;
pub use crate::turned_down::Flaw;
