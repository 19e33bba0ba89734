//! A field that stays encoded in memory.

mod forms;
mod input;

use std::any::type_name;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use proposer::DecodeError;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::object::caught::caught;
use crate::object::codec::fragile::{Fragile, OTHER_STOWED_TYPE};
use crate::object::codec::messagepack::{self, decode, encode_sorted, with_stack_for};
use crate::object::error::WriteError;
use crate::object::purpose::{self, Purpose};
use crate::object::{ROUND_TRIP_CHANGES_MAX, distance};

/// A field that holds a `T` as its encoding, which takes a fraction of the memory of a large struct.
///
/// A write only copies the bytes, and a clone shares them. Your program makes, reads and modifies the value explicitly. JSON, `Debug` and
/// digests show the `T`. The guide "Large objects" says when to use it, and [these rules](crate#stowed-fields) what it cannot do.
///
/// ```
/// # use store_core::Stowed;
/// let mut arguments = Stowed::new(&vec!["--quiet".to_owned()])?;
/// arguments.modify(|list| list.push("--fast".into()))?;
/// assert_eq!(arguments.get()?, ["--quiet", "--fast"]);
/// # Ok::<_, store_core::StowError>(())
/// ```
///
/// Two values are equal if they decode to the same `T`, as serde shows it. The order of a map's entries does not count. So `==` decodes
/// both values unless their bytes are the same, and `Hash` always decodes.
pub struct Stowed<T> {
    content: Content<T>,
    /// [`forms::canonical`], because `PartialEq` and `Hash` have no bounds on `T`.
    canonical: fn(&[u8], Purpose) -> Vec<u8>,
}

enum Content<T> {
    Encoded(Arc<[u8]>),
    /// The default of a `T` that refuses its own default. A program may still build on it, as on a plain field.
    Default(fn() -> T),
}

/// Why a [`Stowed`] value cannot be made or read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StowError {
    /// The value does not survive its encoding.
    #[error("a value of type `{of}` cannot be stowed: {cause}")]
    #[non_exhaustive]
    Unwritable {
        /// The name of the type.
        of: &'static str,
        /// The reason.
        cause: DecodeError,
    },
    /// The bytes are not a value of this type, usually because another release has written them.
    #[error(
        "a stowed value is no `{of}`: {cause}; its bytes are intact, so use a release that can read them, or replace the value"
    )]
    #[non_exhaustive]
    Unreadable {
        /// The name of the type.
        of: &'static str,
        /// The error of the decoder.
        cause: DecodeError,
    },
}

impl<T: Serialize + DeserializeOwned + Send> Stowed<T> {
    /// Encodes a value, and checks that it can be read back. This needs no transaction, so do it before yours if you can.
    ///
    /// The value changes as [in a table](crate::messagepack): for example, a skipped field gets its default. The entries of a `HashMap`, of
    /// a `HashSet`, of a flattened map, and of any other map of unknown length are sorted.
    ///
    /// # Errors
    /// If it cannot be encoded or decoded, has more than 1 023 levels, changes with every round trip, or would lose a `Some(None)`.
    pub fn new(value: &T) -> Result<Self, StowError> {
        Self::checked_by(value, Fragile::check_stored)
    }

    /// Like [`Stowed::new`], for a value that was decoded from stored data, which must open whatever it has.
    fn from_stored(value: &T) -> Result<Self, StowError> {
        Self::checked_by(value, |_, _| Ok(()))
    }

    fn checked_by(value: &T, check: Check) -> Result<Self, StowError> {
        let of = type_name::<T>();
        let bytes = purpose::with(Purpose::Storing, || caught(|| settled(value, check)));
        let bytes = bytes.map_err(|cause| StowError::Unwritable { of, cause })?;
        Ok(Self::of(Content::Encoded(bytes.into())))
    }

    /// Decodes the value. Nothing is cached, so keep the result if you need it twice.
    ///
    /// # Errors
    /// If another release has written a value that is no `T` in this one.
    pub fn get(&self) -> Result<T, StowError> {
        let of = type_name::<T>();
        let value = self.content.get();
        value.map_err(|cause| StowError::Unreadable { of, cause })
    }

    /// Decodes the value, changes it, and stows it again. Returns the result of `change`.
    ///
    /// If the value has fields of a later release, the store adds them again when you update its object.
    ///
    /// # Errors
    /// Like [`Stowed::get`] and [`Stowed::new`]. The value is then unchanged.
    pub fn modify<R>(&mut self, change: impl FnOnce(&mut T) -> R) -> Result<R, StowError> {
        let mut value = self.get()?;
        let result = change(&mut value);
        *self = Self::new(&value)?;
        Ok(result)
    }

    const fn of(content: Content<T>) -> Self {
        let canonical = forms::canonical::<T>;
        Self { content, canonical }
    }
}

impl<T> Stowed<T> {
    /// No encoded value is empty, so the empty slice stands for the default.
    fn bytes(&self) -> &[u8] {
        match &self.content {
            Content::Encoded(bytes) => bytes,
            Content::Default(_) => &[],
        }
    }

    fn canonical(&self, purpose: Purpose) -> Vec<u8> {
        (self.canonical)(self.bytes(), purpose)
    }
}

impl<T: DeserializeOwned + Send> Content<T> {
    fn get(&self) -> Result<T, DecodeError> {
        match self {
            Self::Encoded(bytes) => read(bytes),
            Self::Default(make) => Ok(make()),
        }
    }
}

fn read<T: DeserializeOwned + Send>(bytes: &[u8]) -> Result<T, DecodeError> {
    caught(|| with_stack_for(bytes, || decode(bytes)))
}

/// Compares what a value has with what its decoded copy has.
type Check = fn(Fragile, Fragile) -> Result<(), &'static str>;

/// Encodes and decodes a value until it no longer changes.
fn settled<T: Serialize + DeserializeOwned + Send>(
    value: &T,
    check: Check,
) -> Result<Vec<u8>, DecodeError> {
    let (encoded, within) = purpose::with_stowed_types(|| encode_sorted(value));
    let (mut bytes, given) = encoded?;
    // Sorting may visit a value several times, so the comparison needs plain passes.
    let types_in = |value: &T| purpose::with_stowed_types(|| messagepack::check(value)).1;
    for _ in 0..=ROUND_TRIP_CHANGES_MAX {
        let copy: T =
            read(&bytes).map_err(|error| format!("its encoding cannot be decoded: {error}"))?;
        let (again, kept) = encode_sorted(&copy)?;
        // A collection that cannot be sorted may never come back in the same order.
        if distance(&bytes, &again) == 0 {
            check(given, kept)?;
            if within != 0 && types_in(value) != types_in(&copy) {
                return Err(OTHER_STOWED_TYPE.into());
            }
            return Ok(again);
        }
        bytes = again;
    }
    Err("it changes each time that it is encoded and decoded".into())
}

impl<T> Clone for Stowed<T> {
    fn clone(&self) -> Self {
        let content = match &self.content {
            Content::Encoded(bytes) => Content::Encoded(Arc::clone(bytes)),
            Content::Default(make) => Content::Default(*make),
        };
        Self { content, ..*self }
    }
}

impl<T> PartialEq for Stowed<T> {
    fn eq(&self, other: &Self) -> bool {
        self.bytes() == other.bytes()
            || self.canonical(Purpose::Comparing) == other.canonical(Purpose::Comparing)
    }
}

impl<T> Eq for Stowed<T> {}

impl<T> Hash for Stowed<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.canonical(Purpose::Digesting).hash(state);
    }
}

/// If the default value of `T` cannot be stowed, it can still be read and modified, and the store refuses an object that has it.
impl<T: Default + Serialize + DeserializeOwned + Send> Default for Stowed<T> {
    fn default() -> Self {
        Self::new(&T::default()).unwrap_or_else(|_| Self::of(Content::Default(T::default)))
    }
}

impl<T: fmt::Debug + DeserializeOwned + Send> fmt::Debug for Stowed<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.content.get() {
            Ok(value) => value.fmt(f),
            Err(error) => write!(f, "<{} unreadable bytes: {error}>", self.bytes().len()),
        }
    }
}

impl From<StowError> for WriteError {
    fn from(error: StowError) -> Self {
        Self::Other(error.into())
    }
}
