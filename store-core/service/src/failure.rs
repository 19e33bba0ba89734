//! Errors and panics of the program's own code.

use std::any::Any;
use std::error::Error;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Any error of a reconcile function, or an unexpected error of a command. `?` converts errors to it, and `into` converts text.
pub type Failure = Box<dyn Error + Send + Sync>;

/// Maximum size of an error's text that is stored or sent, in bytes.
const TEXT_BYTES_MAX: usize = 4 << 10;

/// Returns the text of an error, within its limit.
pub(crate) fn text(error: &(impl ToString + ?Sized)) -> String {
    let mut text = error.to_string();
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    text
}

/// Runs the program's code, and turns a panic into an error.
pub(crate) fn caught<T>(code: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(code))
        .unwrap_or_else(|panic| Err(format!("it panicked: {}", panic_text(&*panic))))
}

/// Returns the message of a panic.
pub(crate) fn panic_text(panic: &(dyn Any + Send)) -> String {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    text(
        formatted
            .or_else(|| panic.downcast_ref().copied())
            .unwrap_or("no message"),
    )
}
