//! The limits of a response, which the inspector's API and the handlers for queries share.

use std::sync::Arc;

use store_core::{Object, PageError, Schema, Snapshot};

use crate::error::HttpError;

const ROWS_DEFAULT: usize = 50;
pub(crate) const ROWS_MAX: usize = 1_000;
/// A page takes no further object once its objects have this size.
pub(crate) const PAGE_BYTES: usize = 4 << 20;

/// Returns the number of objects for a page, from the parameter `limit`.
pub(crate) fn rows(limit: Option<usize>) -> Result<usize, HttpError> {
    match limit.unwrap_or(ROWS_DEFAULT) {
        rows @ 1..=ROWS_MAX => Ok(rows),
        _ => Err(HttpError::bad_request(format!(
            "`limit` must be between 1 and {ROWS_MAX}"
        ))),
    }
}

/// Returns how many of the objects fit into one page. The first always fits.
pub(crate) fn fitting<'a, O: Object>(objects: impl IntoIterator<Item = &'a Arc<O>>) -> usize {
    let mut bytes = 0;
    let fits = |object: &&Arc<O>| {
        let has_room = bytes < PAGE_BYTES;
        bytes += object.encoded_len();
        has_room
    };
    objects.into_iter().take_while(fits).count()
}

/// Refuses to serve the empty tables of a member that has no state.
pub(crate) fn require_state<S: Schema>(view: &Snapshot<S>) -> Result<(), PageError> {
    view.has_state().then_some(()).ok_or(PageError::NoState)
}
