//! What one pass over an object tells about its encoding, so that a write needs no further pass to find it out.

use std::cell::Cell;
use std::ptr;
use std::sync::Arc;

use crate::object::Object;

thread_local! {
    /// The address and the encoded size of the object whose change is being measured.
    static KNOWN: Cell<Option<(*const (), usize)>> = const { Cell::new(None) };
}

/// The result of [`Object::measure_encoding`]. The default value tells nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Measurement {
    /// The result of [`Object::encoded_len`].
    pub(crate) len: Option<usize>,
    /// Whether [`Object::check_decoded`] accepts every copy of the object.
    pub(crate) accepts_copies: bool,
}

impl Measurement {
    #[cfg(feature = "derive")]
    pub(crate) const fn of(len: usize, accepts_copies: bool) -> Self {
        Self {
            len: Some(len),
            accepts_copies,
        }
    }

    /// Runs `work`, in which [`encoded_len`] returns the measured size for this object without another pass.
    ///
    /// The size cannot be an argument: only the schema knows the size of a change, and programs implement its methods.
    pub(crate) fn reused_in<O>(self, object: &Arc<O>, work: impl FnOnce() -> usize) -> usize {
        /// Another object may get the address later, also after a panic.
        struct Forget;

        impl Drop for Forget {
            fn drop(&mut self) {
                KNOWN.set(None);
            }
        }

        KNOWN.set(self.len.map(|len| (Arc::as_ptr(object).cast(), len)));
        let _forget = Forget;
        work()
    }
}

/// Returns the size of an encoded object.
pub(crate) fn encoded_len<O: Object>(object: &Arc<O>) -> usize {
    match KNOWN.get() {
        Some((address, len)) if ptr::addr_eq(address, Arc::as_ptr(object)) => len,
        _ => object.encoded_len(),
    }
}
