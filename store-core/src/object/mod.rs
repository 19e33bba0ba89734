//! Objects: the values in tables, with their [keys](key), the [queries](query) on them, and their [encoding].

pub(crate) mod caught;
pub(crate) mod codec;
pub(crate) mod compound;
pub(crate) mod encoding;
pub(crate) mod erased;
pub(crate) mod error;
pub(crate) mod excerpt;
pub(crate) mod fit;
pub(crate) mod fnv;
pub(crate) mod index;
#[cfg(feature = "derive")]
pub(crate) mod index_of;
pub(crate) mod key;
#[cfg(feature = "derive")]
pub(crate) mod key_field;
pub(crate) mod meta;
pub(crate) mod nesting;
pub(crate) mod purpose;
pub(crate) mod query;
pub(crate) mod reference;
#[cfg(feature = "derive")]
mod stored_field;
pub(crate) mod topic;

use std::any::Any;
use std::cell::RefCell;
use std::fmt;

use crate::object::encoding::Encoding;
use crate::object::index::Indexes;
use crate::object::key::Key;
use crate::object::meta::Meta;
use crate::object::reference::References;

/// A value may change in this many round trips. A decoder may normalize a value to `None`, which a second trip turns into the default.
pub(crate) const ROUND_TRIP_CHANGES_MAX: usize = 4;

/// Maximum capacity of one of the [`BUFFERS`].
const BUFFER_BYTES_MAX: usize = 64 << 10;

thread_local! {
    /// Empty buffers for encoding one object. They only save allocations.
    static BUFFERS: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

/// A value that can be stored in a table: its key, its version and its indexes. Its [`Encoding`] says how it is stored.
///
/// # Correctness
/// No stored field changes through interior mutability, because the log would miss the change. The derive refuses such a field.
pub trait Object: Encoding + fmt::Debug + Send + Sync + Sized + 'static {
    /// The type of the primary key. Two keys are equal if and only if their encodings are. Errors show a key by `Debug`.
    type Key: Key + PartialEq + fmt::Debug + ?Sized;

    /// The table's name, at most 255 bytes, unique within a schema. Never change it, because logs and checkpoints contain it.
    const TABLE: &'static str;

    /// For `store-service`: the table limits its own size, and does not count towards the quota. `#[object(outside_quota)]` sets it.
    #[doc(hidden)]
    const IS_OUTSIDE_QUOTA: bool = false;

    /// For `store-objects`: the path of the only schema that may list this table, because that schema has its rules and its framing.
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

    /// For `store-cli` and `store-inspect`. The derive says that serde can write and read the type.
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
}

/// Receives the types of tables. Unlike a function in each `KindDef`, it costs no compile time until a program uses it.
#[doc(hidden)]
pub trait TypeVisitor {
    /// Receives a type with an encoding of its own.
    fn encoded<O: Object>(&mut self);

    /// Receives a type with `#[derive(Object)]`.
    #[cfg(feature = "derive")]
    fn derived<O: Object + serde::Serialize + serde::de::DeserializeOwned>(&mut self);

    /// Receives the type of the key field, right after its derived table, if serde can read that type.
    #[cfg(feature = "derive")]
    fn key<O: Object, K: serde::de::DeserializeOwned + std::borrow::Borrow<O::Key>>(&mut self) {}

    /// Receives an index of a derived table, if serde can write and read its keys.
    #[cfg(feature = "derive")]
    fn index<O: Object, K>(&mut self, _: index::Index<O, K>)
    where
        K: Key + serde::Serialize + ToOwned<Owned: serde::de::DeserializeOwned> + ?Sized + 'static,
    {
    }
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
