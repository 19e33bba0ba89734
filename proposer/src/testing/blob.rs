//! A payload of arbitrary bytes.

use std::sync::Arc;

use crate::Payload;

/// A payload of arbitrary bytes. Clones share them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blob(Arc<[u8]>);

impl Blob {
    /// Returns `len` pseudorandom bytes that depend on `seed`.
    #[must_use]
    pub fn new(seed: u64, len: usize) -> Self {
        let mut number = seed;
        let byte = |_| {
            // Knuth's MMIX multiplier. Any multiplier that fills the high bits would do.
            number = number
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            number.to_be_bytes()[0]
        };
        Self((0..len).map(byte).collect())
    }

    /// Returns the encoded form of any payload.
    #[must_use]
    pub fn of(payload: &dyn Payload) -> Self {
        match payload.downcast_ref::<Self>() {
            Some(blob) => blob.clone(),
            None => Self(payload.to_vec().into()),
        }
    }
}

impl From<&[u8]> for Blob {
    fn from(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }
}

impl From<Blob> for Arc<dyn Payload> {
    fn from(blob: Blob) -> Self {
        Arc::new(blob)
    }
}

impl AsRef<[u8]> for Blob {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Payload for Blob {
    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    /// An empty payload represents a deletion.
    fn grows(&self) -> bool {
        !self.0.is_empty()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }
}
