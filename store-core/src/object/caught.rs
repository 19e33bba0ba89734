//! Runs the program's encoders and decoders, whose panics are errors of the value.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use proposer::DecodeError;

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
