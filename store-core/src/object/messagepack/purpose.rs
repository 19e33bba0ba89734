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
}

thread_local! {
    static PURPOSE: Cell<Purpose> = const { Cell::new(Purpose::Foreign) };
    /// The first value that could not be renewed.
    static FAILURE: RefCell<Option<DecodeError>> = const { RefCell::new(None) };
}

pub(in crate::object) fn current() -> Purpose {
    PURPOSE.get()
}

/// Runs one of the store's own serializers.
#[inline]
pub(in crate::object) fn storing<R>(work: impl FnOnce() -> R) -> R {
    match current() {
        Purpose::Renewing => with(Purpose::Renewing, work),
        Purpose::Foreign | Purpose::Storing => with(Purpose::Storing, work),
    }
}

/// Runs an encoder, in which each stowed value is as this release would stow it.
///
/// # Errors
/// If one cannot be read.
pub(crate) fn renewing(encode: impl FnOnce()) -> Result<(), DecodeError> {
    FAILURE.set(None);
    with(Purpose::Renewing, encode);
    FAILURE.take().map_or(Ok(()), Err)
}

/// Notes a failure for [`renewing`]. The encoder must go on, because [`Object::encode`](crate::Object::encode) cannot fail.
pub(in crate::object) fn report(error: DecodeError) {
    FAILURE.with_borrow_mut(|first| _ = first.get_or_insert(error));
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
