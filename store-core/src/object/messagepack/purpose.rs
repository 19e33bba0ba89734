//! Tells a stowed value why it is serialized.
//!
//! It cannot ask the serializer: serde puts its own ones before flattened fields and tagged enums, and those always call themselves
//! readable.

use std::cell::{Cell, RefCell};

use proposer::DecodeError;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::object) enum Purpose {
    /// The program's own serializer runs, such as that of JSON.
    Foreign,
    /// The store encodes or hashes an object.
    Storing,
    /// Like `Storing`, but each value is decoded and stowed again.
    Renewing,
    /// Like `Storing`, and each value says that it exists.
    Searching,
}

thread_local! {
    static PURPOSE: Cell<Purpose> = const { Cell::new(Purpose::Foreign) };
    /// Whether renewing has changed a value so far, or why the first one could not be read.
    static HAS_CHANGED: RefCell<Result<bool, DecodeError>> = const { RefCell::new(Ok(false)) };
    static IS_FOUND: Cell<bool> = const { Cell::new(false) };
}

pub(in crate::object) fn current() -> Purpose {
    PURPOSE.get()
}

/// Runs one of the store's own serializers.
#[inline]
pub(in crate::object) fn storing<R>(work: impl FnOnce() -> R) -> R {
    match current() {
        kept @ (Purpose::Renewing | Purpose::Searching) => with(kept, work),
        Purpose::Foreign | Purpose::Storing => with(Purpose::Storing, work),
    }
}

/// Runs an encoder, in which each stowed value is as this release would stow it. Returns whether that has changed one.
///
/// # Errors
/// If one cannot be read.
pub(crate) fn renewing(encode: impl FnOnce()) -> Result<bool, DecodeError> {
    HAS_CHANGED.set(Ok(false));
    with(Purpose::Renewing, encode);
    HAS_CHANGED.replace(Ok(false))
}

/// Notes the result for one value. The encoder goes on after an error, because [`Object::encode`](crate::Object::encode) cannot fail.
pub(in crate::object) fn report(has_changed: Result<bool, DecodeError>) {
    HAS_CHANGED.with_borrow_mut(|all| {
        if let Ok(earlier) = *all {
            *all = has_changed.map(|own| earlier || own);
        }
    });
}

/// Runs an encoder, and returns whether it has met a stowed value.
pub(crate) fn meets_stowed(encode: impl FnOnce()) -> bool {
    IS_FOUND.set(false);
    with(Purpose::Searching, encode);
    IS_FOUND.get()
}

pub(in crate::object) fn report_found() {
    IS_FOUND.set(true);
}

#[inline]
fn with<R>(purpose: Purpose, work: impl FnOnce() -> R) -> R {
    /// Also works after a panic of the program's serializer.
    struct Restore(Purpose);

    impl Drop for Restore {
        #[inline]
        fn drop(&mut self) {
            PURPOSE.set(self.0);
        }
    }

    let _restore = Restore(PURPOSE.replace(purpose));
    work()
}
