//! A value that is encoded once, however many subscribers send it.

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use crate::Topics;

/// A shared value with its encoded form, which is computed on first use. Clones share both.
///
/// As an event of a [`Queue`](crate::Queue), it has the topics and keys of its value.
pub struct Encoded<T> {
    inner: Arc<Inner<T>>,
}

struct Inner<T> {
    value: T,
    bytes: OnceLock<Arc<[u8]>>,
}

impl<T> Encoded<T> {
    /// Wraps a value, without encoding it.
    #[must_use]
    pub fn new(value: T) -> Self {
        let bytes = OnceLock::new();
        Self {
            inner: Arc::new(Inner { value, bytes }),
        }
    }

    /// Returns the encoded form. Only the first call encodes, so every caller must pass an equivalent `encode`.
    ///
    /// # Blocking
    /// Waits while another thread encodes the same value.
    pub fn bytes(&self, encode: impl FnOnce(&T) -> Vec<u8>) -> &Arc<[u8]> {
        self.inner
            .bytes
            .get_or_init(|| encode(&self.inner.value).into())
    }
}

impl<T> Deref for Encoded<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.inner.value
    }
}

impl<T> Clone for Encoded<T> {
    fn clone(&self) -> Self {
        Self {
            inner: Arc::clone(&self.inner),
        }
    }
}

impl<T: fmt::Debug> fmt::Debug for Encoded<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Encoded").field(&self.inner.value).finish()
    }
}

impl<T: Topics> Topics for Encoded<T> {
    type Topic = T::Topic;

    fn topics(&self, visit: &mut dyn FnMut(Self::Topic)) {
        self.inner.value.topics(visit);
    }

    fn keys_in(&self, dimension: usize, visit: &mut dyn FnMut(&[u8])) {
        self.inner.value.keys_in(dimension, visit);
    }
}
