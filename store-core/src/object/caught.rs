//! Runs the program's encoders, decoders and index functions, whose panics are errors of the value.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use proposer::{DecodeError, Version};

/// Turns a panic of the program's encoder or decoder into an error.
pub(crate) fn caught<T>(code: impl FnOnce() -> Result<T, DecodeError>) -> Result<T, DecodeError> {
    match catch_unwind(AssertUnwindSafe(code)) {
        Ok(result) => result,
        Err(panic) => Err(panicked(&*panic)),
    }
}

/// Runs code that puts the objects of a version into a table. A panic becomes an error that names both.
pub(crate) fn indexing<T>(
    table: &str,
    version: Version,
    code: &mut dyn FnMut() -> Result<T, String>,
) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(code)).unwrap_or_else(|panic| {
        let cause = panicked(&*panic);
        Err(format!(
            "table `{table}` cannot index an object of version {version}: {cause}; correct the function of its index or its key"
        ))
    })
}

fn panicked(panic: &(dyn Any + Send)) -> DecodeError {
    let formatted = panic.downcast_ref::<String>().map(String::as_str);
    let text = formatted.or_else(|| panic.downcast_ref().copied());
    format!("its code panicked: {}", text.unwrap_or("no message")).into()
}
