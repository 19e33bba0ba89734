//! Keys, encoded as order-preserving, prefix-free byte strings.
//!
//! Tables and indexes only see the encoded form, so one ordered data structure serves every key type. *Order-preserving*
//! means that encoded keys sort like the original values. *Prefix-free* means that no encoded key is a prefix of another.
//! So a compound key is the concatenation of its parts, and a prefix scan over its first part never finds other keys.
//!
//! Encodings: a string is its bytes, with `0x00` escaped as `0x00 0xff`, then `0x00 0x00`. An unsigned integer is
//! big-endian. So is a signed one, with the sign bit flipped. An array of bytes is its bytes. A tuple is its parts in order.
//! `None` is a 0, and `Some` a 1 before its value. `Reverse` inverts every bit of its value. A time is its seconds, then its nanoseconds.
//! `std_keys.rs` has addresses, characters and further integers, and `crate_keys.rs` the types of other crates.

mod crate_keys;
pub(crate) mod key_range;
pub(crate) mod key_set;
pub(crate) mod order;
pub(crate) mod point_in_time;
mod std_keys;

use std::cmp::Reverse;
use std::marker::PhantomData;
use std::time::Duration;

/// Maximum length of an encoded key, in bytes. Longer keys are rejected with an error.
///
/// 64 KiB is far more than any name needs, and limits the size of the pages that hold such keys.
pub const KEY_BYTES_MAX: usize = store_btree::KEY_BYTES_MAX;

/// Longest key that needs no heap allocation, in bytes: enough for an ID of 25 characters together with a name of 63.
const INLINE: usize = 94;

/// A buffer for an encoded key. Short keys are stored inline, without a heap allocation.
#[derive(Clone)]
pub struct KeyBuf(Form);

#[derive(Clone)]
enum Form {
    Inline {
        /// Bytes in use.
        len: u8,
        bytes: [u8; INLINE],
    },
    Spilled(Vec<u8>),
}

impl KeyBuf {
    /// Returns an empty buffer.
    #[must_use]
    pub const fn new() -> Self {
        Self(Form::Inline {
            len: 0,
            bytes: [0; INLINE],
        })
    }

    /// Returns an empty buffer for many concatenated keys.
    pub(crate) const fn for_many_keys() -> Self {
        Self(Form::Spilled(Vec::new()))
    }

    /// Returns the encoded form of a key.
    #[must_use]
    pub fn of<K: Key + ?Sized>(key: &K) -> Self {
        let mut buf = Self::new();
        key.encode(&mut buf);
        buf
    }

    /// Appends bytes unchanged. They must have a fixed length or already be prefix-free.
    pub fn push_raw(&mut self, bytes: &[u8]) {
        if let Some(room) = self.room(bytes.len()) {
            room.copy_from_slice(bytes);
        } else {
            self.spill().extend_from_slice(bytes);
        }
    }

    /// Appends bytes of any length, escaped and terminated, so that the result is prefix-free.
    #[inline]
    pub fn push_bytes(&mut self, bytes: &[u8]) {
        if has_zero(bytes) {
            self.push_prefix(bytes);
            self.push_raw(&[0, 0]);
        } else if let Some(room) = self.room(bytes.len() + 2) {
            // Unused bytes are zero, so the terminator is already there.
            room[..bytes.len()].copy_from_slice(bytes);
        } else {
            let spilled = self.spill();
            spilled.reserve(bytes.len() + 2);
            spilled.extend_from_slice(bytes);
            spilled.extend_from_slice(&[0, 0]);
        }
    }

    /// Extends the inline buffer by `more` bytes and returns them. Returns `None` if they do not fit.
    #[inline]
    fn room(&mut self, more: usize) -> Option<&mut [u8]> {
        let Form::Inline { len, bytes } = &mut self.0 else {
            return None;
        };
        let start = usize::from(*len);
        let room = bytes.get_mut(start..start + more)?;
        *len += u8::try_from(more).ok()?;
        Some(room)
    }

    /// Moves the content to the heap, if it is not there yet, and returns it.
    #[inline]
    fn spill(&mut self) -> &mut Vec<u8> {
        if let Form::Inline { .. } = self.0 {
            self.0 = Form::Spilled(self.as_slice().to_vec());
        }
        match &mut self.0 {
            Form::Spilled(bytes) => bytes,
            Form::Inline { .. } => unreachable!("it was just spilled"),
        }
    }

    /// Appends the escaped bytes without the terminator: the common prefix of all keys that start with `bytes`.
    pub fn push_prefix(&mut self, bytes: &[u8]) {
        if !has_zero(bytes) {
            return self.push_raw(bytes);
        }
        let mut rest = bytes;
        while let Some(at) = rest.iter().position(|byte| *byte == 0) {
            self.push_raw(&rest[..at]);
            self.push_raw(&[0, 0xff]);
            rest = &rest[at + 1..];
        }
        self.push_raw(rest);
    }

    /// Returns the bytes.
    #[must_use]
    #[inline]
    pub fn as_slice(&self) -> &[u8] {
        match &self.0 {
            Form::Inline { len, bytes } => &bytes[..usize::from(*len)],
            Form::Spilled(bytes) => bytes,
        }
    }

    /// Returns the size of its heap allocation, in bytes.
    pub(crate) const fn allocated(&self) -> usize {
        match &self.0 {
            Form::Inline { .. } => 0,
            Form::Spilled(bytes) => bytes.capacity(),
        }
    }

    /// Empties the buffer.
    pub fn clear(&mut self) {
        match &mut self.0 {
            Form::Inline { .. } => *self = Self::new(),
            Form::Spilled(bytes) => bytes.clear(),
        }
    }

    /// Inverts every bit from the byte at `start` on.
    fn invert_from(&mut self, start: usize) {
        let bytes = match &mut self.0 {
            Form::Inline { len, bytes } => &mut bytes[..usize::from(*len)],
            Form::Spilled(bytes) => bytes,
        };
        for byte in &mut bytes[start..] {
            *byte = !*byte;
        }
    }

    /// Appends a copy of the first `len` bytes.
    pub(crate) fn repeat(&mut self, len: usize) {
        self.spill().extend_from_within(..len);
    }

    /// Returns the smallest byte string that is greater than every string with this prefix. Returns `None` if there is
    /// none.
    pub(crate) fn after(&self) -> Option<Self> {
        let bytes = self.as_slice();
        let last = bytes.iter().rposition(|byte| *byte < u8::MAX)?;
        let mut after = Self::new();
        after.push_raw(&bytes[..last]);
        after.push_raw(&[bytes[last] + 1]);
        Some(after)
    }
}

/// Whether any byte is zero. Checks eight bytes at a time, because it runs for every key and rarely finds one.
#[inline]
fn has_zero(bytes: &[u8]) -> bool {
    const LOW: u64 = u64::from_ne_bytes([0x01; 8]);
    const HIGH: u64 = u64::from_ne_bytes([0x80; 8]);
    let zeros = |chunk: &[u8; 8]| {
        let chunk = u64::from_ne_bytes(*chunk);
        chunk.wrapping_sub(LOW) & !chunk & HIGH
    };
    let Some(last) = bytes.last_chunk() else {
        return bytes.contains(&0);
    };
    let (chunks, _) = bytes.as_chunks();
    let mut found = zeros(last);
    for chunk in chunks {
        found |= zeros(chunk);
    }
    found != 0
}

impl From<&[u8]> for KeyBuf {
    fn from(bytes: &[u8]) -> Self {
        let mut buf = Self::new();
        buf.push_raw(bytes);
        buf
    }
}

impl Default for KeyBuf {
    fn default() -> Self {
        Self::new()
    }
}

impl std::fmt::Debug for KeyBuf {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.as_slice().escape_ascii())
    }
}

/// A type that objects can be looked up by.
///
/// Strings, bytes, `bool`, `char`, integers (also `NonZero`), times, durations, and IP and socket addresses are keys. So are options,
/// tuples and the `Reverse` of keys. The features `chrono`, `time`, `jiff`, `ipnet` and `uuid` add the times, dates, networks and IDs of
/// those crates. For any other type, wrap it and implement this trait, as the guide "Coming from SQL" does for a float.
///
/// # Correctness
/// - *Order-preserving*: `a < b` exactly if the encoded form of `a` is smaller than that of `b`.
/// - *Prefix-free*: no encoded value is a prefix of another.
/// - Page tokens contain encoded keys. If a release of your program changes an encoding that you have written by hand, raise the
///   [format](crate::Encoding::FORMAT) of the tables that use it, so that the tokens of the other release are refused.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a key",
    label = "this type cannot be a key",
    note = "for a point in time, a date, a network or an ID of `chrono`, `time`, `jiff`, `ipnet` or `uuid`, enable the feature of that name in `statehouse` or `store-core`",
    note = "for your own type, add `#[derive(Key)]`; for any other, write an `Index` that computes a key, or wrap it and implement `Key`, \
            as the guide \"Coming from SQL\" does for a float"
)]
pub trait Key {
    /// Appends the encoded form.
    fn encode(&self, out: &mut KeyBuf);

    /// Appends what determines the order of this type and may differ in another release: the variants and fields of derived keys, and
    /// the directions. The result does not depend on the value.
    #[doc(hidden)]
    fn describe_order(&self, _out: &mut KeyBuf) {}

    /// The same without a value. A function that an unsized key could offer would rule out `dyn Key`.
    #[doc(hidden)]
    fn describe_order_of_type(_out: &mut KeyBuf)
    where
        Self: Sized,
    {
    }

    /// Decodes the key with which `bytes` begin, and skips it. Returns `None` if they end early, or if this type has no decoding.
    #[doc(hidden)]
    fn take_encoded_key(_bytes: &mut &[u8]) -> Option<Self>
    where
        Self: Sized,
    {
        None
    }
}

/// Lets `#[derive(Key)]` describe the order of a field. The compiler takes the function of [`UnsizedKeyPart`] only if there is no other.
#[doc(hidden)]
#[derive(Debug)]
pub struct KeyPart<K: ?Sized>(PhantomData<K>);

impl<K: Key> KeyPart<K> {
    /// Describes the part that has this position in its key.
    pub fn describe(position: u8, out: &mut KeyBuf) {
        let start = out.as_slice().len();
        K::describe_order_of_type(out);
        if order::has_direction(&out.as_slice()[start..]) {
            out.push_raw(&order::record(position));
        }
    }
}

/// Completes [`KeyPart`] for a last field such as `str`.
#[doc(hidden)]
pub trait UnsizedKeyPart {
    fn describe(_position: u8, _out: &mut KeyBuf) {}
}

impl<K: ?Sized> UnsizedKeyPart for KeyPart<K> {}

/// Completes the implementation of [`Key`] for a type that consists of other keys.
macro_rules! ordered_by {
    ($($part:ident $at:tt),+) => {
        fn describe_order(&self, out: &mut KeyBuf) {
            Self::describe_order_of_type(out);
        }

        fn describe_order_of_type(out: &mut KeyBuf) {
            $(KeyPart::<$part>::describe($at, out);)+
        }
    };
}

/// A key that supports prefix queries.
pub trait PrefixKey: Key {
    /// The type of a prefix.
    type Prefix: ?Sized;

    /// Appends the bytes that every encoded key with this prefix starts with, and no other key.
    fn encode_prefix(prefix: &Self::Prefix, out: &mut KeyBuf);
}

impl Key for str {
    fn encode(&self, out: &mut KeyBuf) {
        out.push_bytes(self.as_bytes());
    }
}

impl PrefixKey for str {
    type Prefix = str;

    fn encode_prefix(prefix: &str, out: &mut KeyBuf) {
        out.push_prefix(prefix.as_bytes());
    }
}

impl Key for String {
    fn encode(&self, out: &mut KeyBuf) {
        self.as_str().encode(out);
    }

    fn take_encoded_key(bytes: &mut &[u8]) -> Option<Self> {
        Self::from_utf8(Vec::take_encoded_key(bytes)?).ok()
    }
}

impl PrefixKey for String {
    type Prefix = str;

    fn encode_prefix(prefix: &str, out: &mut KeyBuf) {
        str::encode_prefix(prefix, out);
    }
}

impl Key for [u8] {
    fn encode(&self, out: &mut KeyBuf) {
        out.push_bytes(self);
    }
}

impl PrefixKey for [u8] {
    type Prefix = [u8];

    fn encode_prefix(prefix: &[u8], out: &mut KeyBuf) {
        out.push_prefix(prefix);
    }
}

impl Key for Vec<u8> {
    fn encode(&self, out: &mut KeyBuf) {
        self.as_slice().encode(out);
    }

    fn take_encoded_key(bytes: &mut &[u8]) -> Option<Self> {
        let mut key = Self::new();
        loop {
            let zero = bytes.iter().position(|byte| *byte == 0)?;
            key.extend_from_slice(bytes.split_off(..zero)?);
            if bytes.split_off(..2)? == [0, 0] {
                return Some(key);
            }
            key.push(0);
        }
    }
}

impl PrefixKey for Vec<u8> {
    type Prefix = [u8];

    fn encode_prefix(prefix: &[u8], out: &mut KeyBuf) {
        <[u8]>::encode_prefix(prefix, out);
    }
}

/// An array needs no terminator, because its length is fixed.
impl<const N: usize> Key for [u8; N] {
    fn encode(&self, out: &mut KeyBuf) {
        out.push_raw(self);
    }

    fn take_encoded_key(bytes: &mut &[u8]) -> Option<Self> {
        bytes.split_off(..N)?.try_into().ok()
    }
}

impl<K: Key + ?Sized> Key for &K {
    fn encode(&self, out: &mut KeyBuf) {
        (**self).encode(out);
    }

    fn describe_order(&self, out: &mut KeyBuf) {
        (**self).describe_order(out);
    }
}

impl Key for bool {
    fn encode(&self, out: &mut KeyBuf) {
        out.push_raw(&[u8::from(*self)]);
    }

    fn take_encoded_key(bytes: &mut &[u8]) -> Option<Self> {
        Some(u8::take_encoded_key(bytes)? != 0)
    }
}

macro_rules! unsigned {
    ($($int:ty),+) => {$(
        impl Key for $int {
            fn encode(&self, out: &mut KeyBuf) {
                out.push_raw(&self.to_be_bytes());
            }

            fn take_encoded_key(bytes: &mut &[u8]) -> Option<Self> {
                Key::take_encoded_key(bytes).map(Self::from_be_bytes)
            }
        }
    )+};
}

macro_rules! signed {
    ($($int:ty),+) => {$(
        impl Key for $int {
            fn encode(&self, out: &mut KeyBuf) {
                // Flipping the sign bit sorts negative numbers first.
                out.push_raw(&(self ^ <$int>::MIN).to_be_bytes());
            }

            fn take_encoded_key(bytes: &mut &[u8]) -> Option<Self> {
                Some(Self::from_be_bytes(Key::take_encoded_key(bytes)?) ^ Self::MIN)
            }
        }
    )+};
}

unsigned!(u8, u16, u32, u64, u128);
signed!(i8, i16, i32, i64, i128);

impl Key for Duration {
    fn encode(&self, out: &mut KeyBuf) {
        (self.as_secs(), self.subsec_nanos()).encode(out);
    }
}

/// `None` comes before every value.
impl<K: Key> Key for Option<K> {
    fn encode(&self, out: &mut KeyBuf) {
        self.is_some().encode(out);
        if let Some(key) = self {
            key.encode(out);
        }
    }

    fn take_encoded_key(bytes: &mut &[u8]) -> Option<Self> {
        if bool::take_encoded_key(bytes)? {
            K::take_encoded_key(bytes).map(Some)
        } else {
            Some(None)
        }
    }

    ordered_by!(K 0);
}

/// The greatest value comes first.
impl<K: Key> Key for Reverse<K> {
    fn encode(&self, out: &mut KeyBuf) {
        // Two prefix-free keys differ in a byte that both have, so inverting the bytes reverses their order.
        let start = out.as_slice().len();
        self.0.encode(out);
        out.invert_from(start);
    }

    fn describe_order(&self, out: &mut KeyBuf) {
        Self::describe_order_of_type(out);
    }

    fn describe_order_of_type(out: &mut KeyBuf) {
        K::describe_order_of_type(out);
        out.push_raw(&order::record(order::REVERSED));
    }
}

macro_rules! tuples {
    ($(($($part:ident $at:tt),+))+) => {$(
        impl<$($part: Key),+> Key for ($($part),+) {
            fn encode(&self, out: &mut KeyBuf) {
                $(self.$at.encode(out);)+
            }

            fn take_encoded_key(bytes: &mut &[u8]) -> Option<Self> {
                Some(($($part::take_encoded_key(bytes)?),+))
            }

            ordered_by!($($part $at),+);
        }
    )+};
}

tuples! {
    (A 0, B 1)
    (A 0, B 1, C 2)
    (A 0, B 1, C 2, D 3)
    (A 0, B 1, C 2, D 3, E 4)
    (A 0, B 1, C 2, D 3, E 4, F 5)
    (A 0, B 1, C 2, D 3, E 4, F 5, G 6)
    (A 0, B 1, C 2, D 3, E 4, F 5, G 6, H 7)
}

/// A prefix of a pair is its first part.
impl<A: Key, B: Key> PrefixKey for (A, B) {
    type Prefix = A;

    fn encode_prefix(prefix: &A, out: &mut KeyBuf) {
        prefix.encode(out);
    }
}

/// A prefix of a triple is its first part, or the first two: `(a, None)` or `(a, Some(b))`.
impl<A: Key, B: Key, C: Key> PrefixKey for (A, B, C) {
    type Prefix = (A, Option<B>);

    fn encode_prefix((first, second): &Self::Prefix, out: &mut KeyBuf) {
        first.encode(out);
        if let Some(second) = second {
            second.encode(out);
        }
    }
}
