//! Ends the work for one request at its first query on a member without a state, as `?` would after `try_view`.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use crate::store::read::NoState;

thread_local! {
    static IS_CAUGHT: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work`, and leaves it at a query that would panic for the lack of a state. It unwinds without the panic hook.
///
/// # Errors
/// After such a query.
pub fn catch_no_state<T>(work: impl FnOnce() -> T) -> Result<T, NoState> {
    let outer = IS_CAUGHT.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_CAUGHT.set(outer);
    result.map_err(|cause| match cause.downcast::<NoState>() {
        Ok(no_state) => *no_state,
        Err(panic) => resume_unwind(panic),
    })
}

/// Returns only if no caller catches the lack of a state.
pub(super) fn leave_if_caught() {
    if IS_CAUGHT.get() {
        resume_unwind(Box::new(NoState));
    }
}
