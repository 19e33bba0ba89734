//! Ends the work for one request at its first query on a member without a state, as `?` would after `try_view`.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

/// The payload with which a query unwinds.
struct Left;

thread_local! {
    static IS_CAUGHT: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work`, and returns `None` at a query that would panic for the lack of a state. It unwinds without the panic hook.
pub(crate) fn catch<T>(work: impl FnOnce() -> T) -> Option<T> {
    let outer = IS_CAUGHT.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_CAUGHT.set(outer);
    match result {
        Err(panic) if !panic.is::<Left>() => resume_unwind(panic),
        result => result.ok(),
    }
}

/// Returns only if no caller catches the lack of a state.
pub(super) fn leave_if_caught() {
    if IS_CAUGHT.get() {
        resume_unwind(Box::new(Left));
    }
}
