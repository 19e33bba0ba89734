//! Objects: the values in tables, with their [keys](key), the [queries](query) on them, and their [encoding](codec).

pub(crate) mod caught;
pub(crate) mod codec;
pub(crate) mod compound;
pub(crate) mod error;
pub(crate) mod fnv;
pub(crate) mod index;
pub(crate) mod key;
pub(crate) mod meta;
pub(crate) mod nesting;
pub(crate) mod query;
pub(crate) mod reference;
#[cfg(feature = "derive")]
mod stored_field;
pub(crate) mod topic;

use std::any::Any;
use std::cell::RefCell;
use std::fmt;

use proposer::DecodeError;

use crate::object::codec::measurement::Measurement;
use crate::object::error::RuleError;
use crate::object::index::Indexes;
use crate::object::key::Key;
use crate::object::meta::Meta;
use crate::object::reference::References;

/// A value may change in this many round trips. A decoder may normalize a value to `None`, which a second trip turns into the default.
pub(crate) const ROUND_TRIP_CHANGES_MAX: usize = 4;

/// Maximum capacity of one of the [`BUFFERS`].
const BUFFER_BYTES_MAX: usize = 64 << 10;

thread_local! {
    /// For encoding one object or change, which happens several times for every write. The encoding of a change borrows a second one.
    static BUFFERS: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

/// A value that can be stored in a table.
///
/// The store encodes and decodes each object that is written, and keeps the decoded one. So the writer has the same object as every other
/// replica, and as itself after a restart. The store refuses an object that cannot be decoded, whose primary key changes on the way, that
/// changes again with every round trip, or whose copy [`Object::check_decoded`] refuses. It skips all this for a table that is
/// [exact](Object::ENCODING_IS_EXACT).
///
/// # Correctness
/// - No stored field changes through interior mutability, because the log would miss the change. The derive refuses such a field.
/// - The decoded value depends only on the bytes, and includes [`meta`](Object::meta). `jiff::ZonedDateTime` and `chrono::DateTime<Local>`
///   break this rule, because they read the machine's time zones. Store an instant beside the zone's name instead.
/// - Equal values have the same encoding. Otherwise equal replicas have different [digests](crate::Digest).
/// - Decoding does not swap fields or reverse lists. The store cannot tell that from a `HashMap` that comes back in another order, so it
///   takes two encodings for equal if they have the same bytes in any order.
pub trait Object: fmt::Debug + Send + Sync + Sized + 'static {
    /// The type of the primary key. Two keys are equal if and only if their encodings are. Errors show a key by `Debug`.
    type Key: Key + PartialEq + fmt::Debug + ?Sized;

    /// The table's name, at most 255 bytes, unique within a schema. Never change it, because logs and checkpoints contain it.
    const TABLE: &'static str;

    /// The version of the encoding, stored with every object.
    ///
    /// Increase it when you change [`Object::encode`] so that the previous release would misread the result.
    const FORMAT: u32 = 1;

    /// Promises that decoding an encoded object always succeeds and returns an equal one. The store then keeps objects as they are given.
    ///
    /// That saves time, and objects keep the parts that they share with others. Set it only if a test shows that it holds for every
    /// value: one object that cannot be decoded stops all other replicas. If the [`Schema`](crate::Schema) has an encoding of its own, the
    /// promise is about that one. `#[object(exact)]` sets this constant, and makes debug builds test the promise at each write.
    const ENCODING_IS_EXACT: bool = false;

    /// Set by the derive: the encoding is what serde writes for the type, as `MessagePack`.
    #[doc(hidden)]
    const IS_DERIVED: bool = false;

    /// Set by the derive: the stored name of the primary key, by which an error names an object that cannot be decoded.
    #[doc(hidden)]
    const KEY_FIELD: &'static str = "";

    /// For `store-service`: the table limits its own size, and does not count towards the quota. `#[object(outside_quota)]` sets it.
    #[doc(hidden)]
    const IS_OUTSIDE_QUOTA: bool = false;

    /// For `store-objects`: the path of the only schema that may list this table, because that schema has its rules and its encoding.
    #[doc(hidden)]
    const ONLY_SCHEMA: Option<&'static str> = None;

    /// Returns the primary key.
    fn key(&self) -> &Self::Key;

    /// Returns the version and times.
    fn meta(&self) -> Meta;

    /// Sets the version and times. The store calls this before it stores the object.
    fn set_meta(&mut self, meta: Meta);

    /// Lists the table's indexes besides the primary one. The default implementation lists none.
    fn indexes(list: &mut Indexes<Self>) {
        let _ = list;
    }

    /// Lists the indexes whose keys are primary keys of other objects. The default implementation lists none.
    fn references(list: &mut References<Self>) {
        let _ = list;
    }

    /// Checks that [`Object::encode`] can encode this object. The store calls this first, and rejects the object if it fails.
    ///
    /// # Errors
    /// If the object cannot be encoded. The default implementation accepts every object.
    fn check_encoding(&self) -> Result<(), RuleError> {
        Ok(())
    }

    /// Like [`Object::check_encoding`], but also returns what the check has found out, which saves a write further passes over the object.
    ///
    /// `#[derive(Object)]` implements this method. By hand, only forward it to an object whose encoding and checks you use unchanged.
    ///
    /// # Errors
    /// Like [`Object::check_encoding`], which the default implementation calls.
    fn measure_encoding(&self) -> Result<Measurement, RuleError> {
        self.check_encoding().map(|()| Measurement::default())
    }

    /// Set by the derive: does the work of [`Object::measure_encoding`] and [`Object::encode`] in one pass.
    #[doc(hidden)]
    fn encode_checked(&self, out: &mut Vec<u8>) -> Result<Measurement, RuleError> {
        self.measure_encoding().inspect(|_| self.encode(out))
    }

    /// Checks the copy that the store has decoded from this object's encoding, and would keep in its place. `decoded` is `None` if there
    /// is no such copy, for example because decoding has failed; the error then adds to that refusal.
    ///
    /// # Errors
    /// If the copy has lost something. The default implementation accepts every copy.
    fn check_decoded(&self, decoded: Option<&Self>) -> Result<(), RuleError> {
        let _ = decoded;
        Ok(())
    }

    /// Appends the encoded object, for the log and checkpoints. The encoding must include [`Object::meta`]; [`Meta::encode`] is
    /// one way.
    fn encode(&self, out: &mut Vec<u8>);

    /// Decodes an object.
    ///
    /// # Errors
    /// If the bytes are not an encoded object.
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError>;

    /// Decodes an object with an earlier [`Object::FORMAT`].
    ///
    /// # Errors
    /// If the bytes are not an encoded object of that format. The default implementation always fails.
    fn decode_older(format: u32, bytes: &[u8]) -> Result<Self, DecodeError> {
        let _ = bytes;
        let reads = Self::FORMAT;
        Err(format!("it has format {format}, this program only reads format {reads}").into())
    }

    /// Set by the derive: a hash for digests that does not depend on the order of the fields. With `None`, the encoding is hashed.
    #[doc(hidden)]
    fn content_hash(&self) -> Option<u128> {
        None
    }

    /// For `store-cli`. The derive says that serde can write and read the type.
    #[doc(hidden)]
    fn visit_type(visitor: &mut impl TypeVisitor) {
        visitor.encoded::<Self>();
    }

    /// Set by the derive: visits the fields, so that the engine can prefetch the memory that they own.
    #[doc(hidden)]
    fn for_each_field(&self, visit: impl FnMut(&dyn Any)) {
        let _ = visit;
    }

    /// Returns an object with the same key and otherwise as little as possible.
    ///
    /// On a full disk and in a large restore, the log stores it in place of a deleted object. It must differ from every stored object;
    /// leaving out [`Object::meta`] is enough. The default implementation returns `None`: the log always stores the whole object, so on
    /// a full disk the deletion of a large one may fail. The derive implements it with `#[object(tombstone)]`.
    fn tombstone(&self) -> Option<Self> {
        None
    }

    /// Returns the number of bytes that [`Object::encode`] appends. The store uses it to limit transactions and to split batches.
    fn encoded_len(&self) -> usize {
        with_buffer(|out| {
            self.encode(out);
            out.len()
        })
    }
}

/// Receives the types of tables. Unlike a function in each `KindDef`, it costs no compile time until a program uses it.
#[doc(hidden)]
pub trait TypeVisitor {
    /// Receives a type with an encoding of its own.
    fn encoded<O: Object>(&mut self);

    /// Receives a type with `#[derive(Object)]`.
    #[cfg(feature = "derive")]
    fn derived<O: Object + serde::Serialize + serde::de::DeserializeOwned>(&mut self);
}

/// Lends an empty buffer, whose memory the thread uses again.
pub(crate) fn with_buffer<T>(work: impl FnOnce(&mut Vec<u8>) -> T) -> T {
    work(&mut LentBuffer::take().0)
}

/// Goes back to its thread when it is dropped.
struct LentBuffer(Vec<u8>);

impl LentBuffer {
    #[cfg_attr(not(debug_assertions), inline)]
    fn take() -> Self {
        // A thread that ends has no buffers any more, but the destructors of its other variables may still write.
        let kept = BUFFERS.try_with(|buffers| buffers.borrow_mut().pop());
        let mut buffer = kept.ok().flatten().unwrap_or_default();
        buffer.clear();
        Self(buffer)
    }
}

impl Drop for LentBuffer {
    #[cfg_attr(not(debug_assertions), inline)]
    fn drop(&mut self) {
        if self.0.capacity() <= BUFFER_BYTES_MAX {
            let buffer = std::mem::take(&mut self.0);
            let _ = BUFFERS.try_with(|buffers| buffers.borrow_mut().push(buffer));
        }
    }
}

/// Returns the number of bytes that only one of two encodings has, whatever their order. So the order of a `HashMap` does not count.
pub(crate) fn distance(one: &[u8], other: &[u8]) -> usize {
    if one == other {
        return 0;
    }
    let mut surplus = [0_isize; 256];
    for (bytes, step) in [(one, 1), (other, -1)] {
        for byte in bytes {
            surplus[usize::from(*byte)] += step;
        }
    }
    surplus.into_iter().map(isize::unsigned_abs).sum()
}

/// Returns a primary key as errors show it: like `Debug`, but without the quotes of a string.
pub(crate) fn key_text(key: &(impl fmt::Debug + ?Sized)) -> String {
    let text = format!("{key:?}");
    let unquoted = text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'));
    unquoted.map(str::to_owned).unwrap_or(text)
}
