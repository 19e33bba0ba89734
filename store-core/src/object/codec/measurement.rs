//! What one pass over an object tells about its encoding, so that a write needs no further pass to find it out.

use crate::object::codec::fragile::Fragile;

/// The result of [`Object::measure_encoding`](crate::Object::measure_encoding). The default value tells nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Measurement {
    /// The result of [`Object::encoded_len`].
    pub(crate) len: Option<usize>,
    /// Whether [`Object::check_decoded`] accepts every copy of the object.
    pub(crate) accepts_copies: bool,
    pub(crate) fragile: Fragile,
}

impl Measurement {
    #[cfg(feature = "derive")]
    pub(crate) const fn of(len: usize, accepts_copies: bool, fragile: Fragile) -> Self {
        Self {
            len: Some(len),
            accepts_copies,
            fragile,
        }
    }
}
