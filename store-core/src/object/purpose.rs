//! Tells a stowed value why it is serialized or deserialized, and how deep it lies within other stowed values.
//!
//! It cannot ask the serializer: serde puts its own ones before flattened fields and tagged enums, and those always call themselves
//! readable.

#![cfg_attr(
    not(feature = "derive"),
    expect(dead_code, reason = "only a stowed value asks")
)]

use std::any::TypeId;
use std::cell::{Cell, RefCell};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use proposer::DecodeError;

use crate::object::nesting::{DEPTH_MAX, depth_of};

/// A stowed value within another one counts as this many levels, because working on it takes that much more stack than a struct.
const LEVELS_PER_VALUE: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The program's own serializer or deserializer runs, such as that of JSON. Its input is checked.
    Foreign,
    /// The store decodes an object, and only copies the bytes of its stowed values. A serializer that runs meanwhile is the program's.
    Decoding,
    /// The store encodes an object, and only copies the bytes of its stowed values.
    Storing,
    /// Like `Storing`, but a value that can be decoded shows its content, as a plain field does.
    Hashing,
    /// Like `Storing`, but two values show the same bytes only if they are equal.
    Comparing,
    /// Like `Comparing`, and the same stored bytes always show the same bytes. Some unequal values then do so, too.
    Digesting,
    /// Like `Storing`, but each value is decoded and stowed again.
    Renewing,
    /// Like `Storing`, and each value says that it exists.
    Searching,
    /// Like `Storing`, and each value says how to open it.
    Viewing,
}

#[derive(Clone, Copy)]
pub(in crate::object) struct Context {
    purpose: Purpose,
    /// The levels of the stowed values that are open.
    levels: usize,
}

thread_local! {
    static CONTEXT: Cell<Context> = const { Cell::new(Context { purpose: Purpose::Foreign, levels: 0 }) };
    /// Whether renewing has changed a value so far, or why the first one could not be read.
    static HAS_CHANGED: RefCell<Result<bool, DecodeError>> = const { RefCell::new(Ok(false)) };
    /// The sum of a hash of the type of each stowed value that this thread has serialized.
    static STOWED_TYPES: Cell<u64> = const { Cell::new(0) };
    static IS_FOUND: Cell<bool> = const { Cell::new(false) };
}

pub(in crate::object) fn current() -> Purpose {
    CONTEXT.get().purpose
}

pub(in crate::object) fn is_within_stowed() -> bool {
    CONTEXT.get().levels > 0
}

/// Runs a decoder of stored data, which takes the stowed values as they are.
#[cfg_attr(
    not(feature = "derive"),
    expect(unreachable_pub, reason = "only `messagepack` exports it")
)]
#[inline]
#[doc(hidden)]
pub fn decoding<R>(work: impl FnOnce() -> R) -> R {
    with(Purpose::Decoding, work)
}

/// Runs an encoder or a hash of an object, in which each stowed value counts as it does for `==`.
#[cfg_attr(
    not(feature = "derive"),
    expect(unreachable_pub, reason = "only `messagepack` exports it")
)]
#[doc(hidden)]
pub fn comparing<R>(work: impl FnOnce() -> R) -> R {
    with(Purpose::Comparing, work)
}

/// Runs one of the store's own serializers.
#[inline]
pub(in crate::object) fn storing<R>(work: impl FnOnce() -> R) -> R {
    let purpose = match current() {
        Purpose::Foreign | Purpose::Decoding => Purpose::Storing,
        kept => kept,
    };
    with(purpose, work)
}

/// Runs an encoder, in which each stowed value is as this release would stow it. Returns whether that has changed one.
///
/// # Errors
/// If one cannot be read.
pub(crate) fn renewing(encode: impl FnOnce()) -> Result<bool, DecodeError> {
    let outer = HAS_CHANGED.replace(Ok(false));
    with(Purpose::Renewing, encode);
    HAS_CHANGED.replace(outer)
}

/// Notes the result for one value. The encoder goes on after an error, because [`Encoding::encode`](crate::Encoding::encode) cannot fail.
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

/// Runs an encoder, and also returns a sum of the types of the stowed values that it has met.
#[inline]
pub(crate) fn with_stowed_types<R>(encode: impl FnOnce() -> R) -> (R, u64) {
    let before = STOWED_TYPES.get();
    (encode(), STOWED_TYPES.get().wrapping_sub(before))
}

pub(in crate::object) fn report_type(of: TypeId) {
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(of);
    STOWED_TYPES.set(STOWED_TYPES.get().wrapping_add(hash));
}

pub(in crate::object) fn report_found() {
    IS_FOUND.set(true);
}

#[inline]
pub(crate) fn with<R>(purpose: Purpose, work: impl FnOnce() -> R) -> R {
    let levels = CONTEXT.get().levels;
    Context { purpose, levels }.run(work)
}

impl Context {
    /// Returns the context for the content of a stowed value.
    ///
    /// # Errors
    /// If it is too deep together with the values around it. Each has only a limit of its own, so a chain could overflow any stack.
    pub(in crate::object) fn within(bytes: &[u8]) -> Result<Self, DecodeError> {
        let Self { purpose, levels } = CONTEXT.get();
        let levels = levels + depth_of(bytes);
        if levels > DEPTH_MAX {
            return Err(format!("it is nested more than {DEPTH_MAX} levels deep").into());
        }
        let levels = levels + LEVELS_PER_VALUE;
        Ok(Self { purpose, levels })
    }

    #[inline]
    pub(in crate::object) fn run<R>(self, work: impl FnOnce() -> R) -> R {
        /// Also works after a panic of the program's serializer.
        struct Restore(Context);

        impl Drop for Restore {
            #[inline]
            fn drop(&mut self) {
                CONTEXT.set(self.0);
            }
        }

        let _restore = Restore(CONTEXT.replace(self));
        work()
    }
}
