//! The content of a transaction, as a log sees it. A log only measures and encodes payloads; its replica decodes them.

use std::any::Any;
use std::error::Error;
use std::fmt;
use std::sync::Arc;

/// Why bytes could not be decoded.
pub type DecodeError = Box<dyn Error + Send + Sync>;

/// The changes of a transaction. A log holds them as an `Arc<dyn Payload>`.
///
/// # Correctness
/// - `encode` appends exactly `encoded_len` bytes, and the same bytes each time.
/// - `Replica::decode` turns these bytes into a payload that changes the state in the same way.
pub trait Payload: Any + Send + Sync {
    /// Returns the number of bytes that [`Payload::encode`] appends.
    fn encoded_len(&self) -> usize;

    /// Appends the encoded form.
    fn encode(&self, out: &mut Vec<u8>);

    /// Whether applying this payload makes the checkpoint larger.
    ///
    /// When the disk is full, a log rejects such payloads and reserves the remaining space for others, such as deletions. It calls
    /// this method only then.
    fn grows(&self) -> bool {
        true
    }

    /// Returns a smaller payload that changes the state in the same way, if there is one.
    ///
    /// When the disk is full, a log stores it instead of a payload that does not grow the state. The replica that made the
    /// proposal still gets the original.
    fn shortened(&self) -> Option<Arc<dyn Payload>> {
        None
    }

    /// Returns how many of the encoded bytes do not count towards the log's [limit](crate::Limits::payload_bytes_max). A log calls this
    /// only for a payload above its limit.
    ///
    /// A store exempts the largest object that a transaction deletes. So each stored object can be deleted, however large it has become.
    fn exempt_len(&self) -> usize {
        0
    }

    /// Returns the encoded size of the data that the payload keeps alive. A log counts it for its history in memory.
    ///
    /// A store's transaction also keeps the objects that it has replaced, which may be much larger than the new ones.
    fn kept_len(&self) -> usize {
        self.encoded_len()
    }
}

impl dyn Payload {
    /// Returns the encoded form.
    #[must_use]
    pub fn to_vec(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.encoded_len());
        self.encode(&mut bytes);
        bytes
    }

    /// Returns the payload with its type, if that is `T`.
    #[must_use]
    pub fn downcast_ref<T: Payload>(&self) -> Option<&T> {
        (self as &dyn Any).downcast_ref()
    }
}

impl fmt::Debug for dyn Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "<{} bytes>", self.encoded_len())
    }
}

/// Payloads are equal if their encoded forms are, whatever their types.
impl PartialEq for dyn Payload {
    fn eq(&self, other: &Self) -> bool {
        self.encoded_len() == other.encoded_len() && self.to_vec() == other.to_vec()
    }
}

impl Eq for dyn Payload {}

/// A payload that is still encoded, as a log reads it from its disk.
impl Payload for Vec<u8> {
    fn encoded_len(&self) -> usize {
        self.len()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }
}
