//! Messages that several owners share in memory.

use std::fmt;
use std::ops::{Deref, DerefMut};
#[cfg(feature = "store")]
use std::sync::Weak;
use std::sync::{Arc, OnceLock};

use prost::bytes::{Buf, BufMut};
use prost::encoding::{DecodeContext, WireType};
use prost::{DecodeError, Message};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A message in memory that several others can contain without a copy.
///
/// Use it like the message itself: it dereferences to the message, and a change copies the message first if others share
/// it. Cloning only increments a reference count.
///
/// All tasks of a service share its spec, labels and networks, which are their largest parts, so a task takes a fraction of
/// the memory that copies would need. The versions of a node share its description and certificate, and those of a service
/// its specs, so an update of other parts copies neither.
///
/// Encoding a message while others share it caches the encoding, so that each shared part is encoded only once. Messages
/// with a single owner do not cache theirs, because it would only take memory.
///
/// ```
/// use store_objects::wire::{Task, TaskSpec, Shared};
/// let spec = Shared::new(TaskSpec { force_update: 1, ..TaskSpec::default() });
/// let first = Task { spec: Some(spec.clone()), ..Task::default() };
/// let mut second = first.clone();
/// assert!(Shared::is_same(&spec, second.spec.as_ref().unwrap()));
/// second.spec.as_mut().unwrap().force_update = 2;
/// assert_eq!(first.spec.unwrap().force_update, 1);
/// ```
pub struct Shared<M>(Arc<Inner<M>>);

struct Inner<M> {
    message: M,
    /// Cached encoding. Equal messages have equal encodings.
    encoded: OnceLock<Box<[u8]>>,
}

impl<M> Inner<M> {
    const fn new(message: M) -> Self {
        Self {
            message,
            encoded: OnceLock::new(),
        }
    }
}

/// Does not copy the cached encoding, because a copy is made only to change it.
impl<M: Clone> Clone for Inner<M> {
    fn clone(&self) -> Self {
        Self::new(self.message.clone())
    }
}

/// A weak reference to a [`Shared`] message.
#[cfg(feature = "store")]
pub(super) struct WeakShared<M>(Weak<Inner<M>>);

#[cfg(feature = "store")]
impl<M> WeakShared<M> {
    pub(super) fn is_in_use(&self) -> bool {
        self.0.strong_count() > 0
    }

    pub(super) fn upgrade(&self) -> Option<Shared<M>> {
        self.0.upgrade().map(Shared)
    }
}

impl<M> Shared<M> {
    /// Returns the message; clone it to share it.
    #[must_use]
    pub fn new(message: M) -> Self {
        Self(Arc::new(Inner::new(message)))
    }

    /// Whether two are the same message in memory. Equal messages can be different ones.
    #[must_use]
    pub fn is_same(a: &Self, b: &Self) -> bool {
        Arc::ptr_eq(&a.0, &b.0)
    }

    /// Returns the message. Copies it only if others share it.
    #[must_use]
    pub fn into_inner(this: Self) -> M
    where
        M: Clone,
    {
        Arc::unwrap_or_clone(this.0).message
    }

    #[cfg(feature = "store")]
    pub(super) fn downgrade(this: &Self) -> WeakShared<M> {
        WeakShared(Arc::downgrade(&this.0))
    }
}

impl<M: Message> Shared<M> {
    /// Returns the encoding of the message, and caches it.
    #[inline(never)]
    pub(super) fn encoded(this: &Self) -> &[u8] {
        let encode = || this.0.message.encode_to_vec().into_boxed_slice();
        this.0.encoded.get_or_init(encode)
    }

    /// Returns the encoding if it is cached, or if other owners could use it too.
    fn encoded_if_shared(this: &Self) -> Option<&[u8]> {
        let is_shared = || Arc::strong_count(&this.0) > 1;
        (this.0.encoded.get().is_some() || is_shared()).then(|| Self::encoded(this))
    }
}

impl<M> Deref for Shared<M> {
    type Target = M;

    fn deref(&self) -> &M {
        &self.0.message
    }
}

/// Copies the message first if others share it.
impl<M: Clone> DerefMut for Shared<M> {
    #[inline(never)]
    fn deref_mut(&mut self) -> &mut M {
        let inner = Arc::make_mut(&mut self.0);
        inner.encoded = OnceLock::new();
        &mut inner.message
    }
}

impl<M> From<M> for Shared<M> {
    fn from(message: M) -> Self {
        Self::new(message)
    }
}

impl<M> Clone for Shared<M> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<M: Default> Default for Shared<M> {
    fn default() -> Self {
        Self::new(M::default())
    }
}

impl<M: PartialEq> PartialEq for Shared<M> {
    #[inline(never)]
    fn eq(&self, other: &Self) -> bool {
        Self::is_same(self, other) || **self == **other
    }
}

impl<M: fmt::Debug> fmt::Debug for Shared<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.message.fmt(f)
    }
}

impl<M: Message + Clone> Message for Shared<M> {
    #[inline(never)]
    fn encode_raw(&self, buf: &mut impl BufMut) {
        match Self::encoded_if_shared(self) {
            Some(encoded) => buf.put_slice(encoded),
            None => self.0.message.encode_raw(buf),
        }
    }

    #[inline(never)]
    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buf: &mut impl Buf,
        ctx: DecodeContext,
    ) -> Result<(), DecodeError> {
        (**self).merge_field(tag, wire_type, buf, ctx)
    }

    #[inline(never)]
    fn encoded_len(&self) -> usize {
        Self::encoded_if_shared(self).map_or_else(|| self.0.message.encoded_len(), <[u8]>::len)
    }

    fn clear(&mut self) {
        (**self).clear();
    }
}

impl<M: Serialize> Serialize for Shared<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.message.serialize(serializer)
    }
}

impl<'de, M: Deserialize<'de>> Deserialize<'de> for Shared<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        M::deserialize(deserializer).map(Self::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::Annotations;

    /// For example, no other node has the same description as one decoded from a checkpoint.
    #[test]
    fn only_shared_messages_cache_their_encoding() {
        let name = "a".to_owned();
        let message = Annotations {
            name,
            ..Annotations::default()
        };
        let mut one = Shared::new(message.clone());
        let is_kept = |one: &Shared<_>| one.0.encoded.get().is_some();
        assert_eq!(one.encode_to_vec(), message.encode_to_vec());
        assert!(!is_kept(&one));

        let other = one.clone();
        assert_eq!(one.encoded_len(), message.encoded_len());
        assert!(is_kept(&one));
        drop(other);
        assert_eq!(one.encode_to_vec(), message.encode_to_vec());

        one.name.push('b');
        assert!(!is_kept(&one));
        assert_eq!(one.encoded_len(), message.encoded_len() + 1);
    }
}
