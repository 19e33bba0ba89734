//! Keeps the bytes of the derived objects that this thread has just encoded, so that later steps take those bytes or their length.
//!
//! The bytes cannot be an argument of these steps: only the schema knows how a change is encoded, and programs implement its methods. So
//! this is a cache, and a step that misses it encodes the object again.
//!
//! The calls come in this order. Another order costs time, but gives the same bytes.
//!
//! | when | call | effect |
//! |---|---|---|
//! | a transaction begins, or a follower decodes one | [`Scope::open`] | bytes are kept from now on. A log that needs no bytes opens no scope |
//! | each write | [`check_and_keep`] | adds an entry. Only this newest entry is sure to be found |
//! | | [`forget`] | removes it again, if a decoded copy replaces the object |
//! | | [`with_measurement`] | lets [`encoded_len`] know the size of that object, also without a scope |
//! | after the last write | [`sort`] | lets all entries be found |
//! | | [`has`], [`encode`], [`encoded_len`] | read the entries, for the log and the quota |
//! | the scope is dropped | | empties the cache |
//!
//! Invariant: an entry has the encoding of the object at its address. Its weak reference keeps other objects from that address, and keeps
//! the object from being changed in place.

use std::any::Any;
use std::cell::Cell;
use std::marker::PhantomData;
use std::ops::Range;
use std::sync::{Arc, MutexGuard, Weak};

use crate::object::codec::measurement::Measurement;
use crate::object::error::RuleError;
use crate::object::{BUFFER_BYTES_MAX, Object};

/// Above this size, the cache begins again, so that it does not hold a copy of a large transaction.
pub(crate) const KEPT_BYTES_MAX: usize = 16 << 20;

thread_local! {
    static KEPT: Cell<Option<Box<Kept>>> = const { Cell::new(None) };
    static OPEN_SCOPES: Cell<usize> = const { Cell::new(0) };
}

#[derive(Default)]
struct Kept {
    bytes: Vec<u8>,
    entries: Vec<Entry>,
    /// The address and the size of the object that [`with_measurement`] borrows.
    measured: Option<(usize, usize)>,
}

struct Entry {
    object: Weak<dyn Any>,
    bytes: Range<usize>,
}

/// Lets its thread keep bytes. Another thread that borrows a transaction keeps none, because nothing would empty its cache.
///
/// Like the guard of a lock, it is `Sync`, but not `Send`.
pub(crate) struct Scope(PhantomData<MutexGuard<'static, ()>>);

impl Scope {
    #[inline]
    pub(crate) fn open() -> Self {
        OPEN_SCOPES.set(OPEN_SCOPES.get() + 1);
        Self(PhantomData)
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        OPEN_SCOPES.set(OPEN_SCOPES.get() - 1);
        with_kept(Kept::clear);
    }
}

#[inline]
pub(crate) fn is_open() -> bool {
    OPEN_SCOPES.get() > 0
}

/// Lends the cache. It is absent meanwhile, because a program's encoder may write to another store.
#[inline]
fn with_kept<T>(work: impl FnOnce(&mut Kept) -> T) -> T {
    /// Puts the cache back, also if an encoder panics. The transaction may go on after that.
    struct Lent(Option<Box<Kept>>);

    impl Drop for Lent {
        #[inline]
        fn drop(&mut self) {
            let _ = KEPT.try_with(|cell| cell.set(self.0.take()));
        }
    }

    // A thread that ends has no cache any more, but the destructors of its other variables may still write.
    let mut lent = Lent(KEPT.try_with(Cell::take).ok().flatten());
    work(lent.0.get_or_insert_default())
}

impl Kept {
    fn clear(&mut self) {
        self.bytes.clear();
        self.entries.clear();
        if self.bytes.capacity() > BUFFER_BYTES_MAX {
            *self = Self::default();
        }
    }

    /// Finds the newest entry, and after [`sort`] all others.
    fn find(&self, address: usize) -> Option<&[u8]> {
        let newest = self.entries.last().filter(|it| it.address() == address);
        let entry = newest.or_else(|| {
            let at = self.entries.binary_search_by_key(&address, Entry::address);
            self.entries.get(at.ok()?)
        })?;
        Some(&self.bytes[entry.bytes.clone()])
    }
}

impl Entry {
    fn address(&self) -> usize {
        self.object.as_ptr().addr()
    }
}

/// Checks that an object can be encoded, and keeps its bytes if it is derived.
///
/// A schema with an encoding of its own may never call [`Object::encode`], so only the derived one is known to work.
pub(crate) fn check_and_keep<O: Object>(object: &Arc<O>) -> Result<Measurement, RuleError> {
    if !O::IS_DERIVED || !is_open() {
        return object.measure_encoding();
    }
    with_kept(|kept| {
        if kept.bytes.len() > KEPT_BYTES_MAX {
            kept.clear();
        }
        let start = kept.bytes.len();
        let result = object.encode_checked(&mut kept.bytes);
        if result.is_ok() {
            let (object, bytes) = (Arc::downgrade(object), start..kept.bytes.len());
            kept.entries.push(Entry { object, bytes });
        } else {
            kept.bytes.truncate(start);
        }
        result
    })
}

/// Forgets an object, if it has the last bytes.
pub(crate) fn forget<O>(object: &Arc<O>) {
    if !is_open() {
        return;
    }
    with_kept(|kept| {
        let (address, end) = (Arc::as_ptr(object).addr(), kept.bytes.len());
        let is_last = |entry: &mut Entry| entry.address() == address && entry.bytes.end == end;
        if let Some(entry) = kept.entries.pop_if(is_last) {
            kept.bytes.truncate(entry.bytes.start);
        }
    });
}

/// Makes all objects that were kept so far available.
pub(crate) fn sort() {
    with_kept(|kept| kept.entries.sort_unstable_by_key(Entry::address));
}

pub(crate) fn has<O: Object>(object: &Arc<O>) -> bool {
    read(object, |_| ()).is_some()
}

/// Appends an encoded object.
pub(crate) fn encode<O: Object>(object: &Arc<O>, out: &mut Vec<u8>) {
    if read(object, |bytes| out.extend_from_slice(bytes)).is_none() {
        object.encode(out);
    }
}

/// Returns the size of an encoded object.
pub(crate) fn encoded_len<O: Object>(object: &Arc<O>) -> usize {
    let address = Arc::as_ptr(object).addr();
    let known = with_kept(|kept| match kept.measured {
        Some((measured, len)) if measured == address => Some(len),
        _ => kept.find(address).map(<[u8]>::len),
    });
    known.unwrap_or_else(|| object.encoded_len())
}

/// Runs `work`, in which [`encoded_len`] returns the measured size of this object without another pass.
pub(crate) fn with_measurement<O>(
    object: &Arc<O>,
    measured: Measurement,
    work: impl FnOnce() -> usize,
) -> usize {
    /// Another object may get the address later, also after a panic.
    struct Forget;

    impl Drop for Forget {
        #[inline]
        fn drop(&mut self) {
            with_kept(|kept| kept.measured = None);
        }
    }

    let _forget = measured.len.map(|len| {
        with_kept(|kept| kept.measured = Some((Arc::as_ptr(object).addr(), len)));
        Forget
    });
    work()
}

fn read<O: Object, T>(object: &Arc<O>, read: impl FnOnce(&[u8]) -> T) -> Option<T> {
    (O::IS_DERIVED && is_open())
        .then(|| with_kept(|kept| kept.find(Arc::as_ptr(object).addr()).map(read)))?
}
