//! Runs user code (wakers, `Drop`) so that a panic affects nothing else.
//!
//! A panic in one callback must not stop the others, nor the log thread that runs them. The process's panic hook has
//! already reported it.

use std::panic::{AssertUnwindSafe, catch_unwind};

/// Calls `act`, and catches a panic.
pub(crate) fn catch(act: impl FnOnce()) {
    let _panic = catch_unwind(AssertUnwindSafe(act));
}
