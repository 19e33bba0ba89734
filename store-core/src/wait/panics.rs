//! Runs user code (wakers, `Drop`, encoders) so that a panic affects nothing else.
//!
//! A panic in one callback must not stop the others, nor the log thread that runs them. The process's panic hook has
//! already reported it.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use proposer::DecodeError;

/// Calls `act`, and catches a panic.
pub(crate) fn catch(act: impl FnOnce()) {
    let _panic = catch_unwind(AssertUnwindSafe(act));
}

/// Turns a panic of the program's encoder or decoder into an error.
pub(crate) fn caught<T>(code: impl FnOnce() -> Result<T, DecodeError>) -> Result<T, DecodeError> {
    match catch_unwind(AssertUnwindSafe(code)) {
        Ok(result) => result,
        Err(panic) => Err(panicked(&*panic)),
    }
}

fn panicked(panic: &(dyn Any + Send)) -> DecodeError {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    let text = formatted.or_else(|| panic.downcast_ref().copied());
    format!("its code panicked: {}", text.unwrap_or("no message")).into()
}
