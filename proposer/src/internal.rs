//! What our other crates need. It may change in any release.

pub mod ahead;
pub mod backup;
#[cfg(unix)]
pub mod files;
pub mod limits;
#[cfg(feature = "listen")]
pub mod listen;
pub mod pem;
pub mod saved_header;
pub mod threads;

#[cfg(all(unix, feature = "testing"))]
pub use files::simulated as power_loss;

pub use crate::advice::SALVAGE_ADVICE;
pub use crate::encryption::cipher;
pub use crate::sync::lock;
