//! What the check of an object tells about its encoding, so that a write needs no further pass to find it out.

/// The result of [`Object::measure_encoding`](crate::Object::measure_encoding). The default value tells nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Measurement {
    /// Whether [`Object::check_decoded`](crate::Object::check_decoded) accepts every copy of the object.
    pub(crate) accepts_copies: bool,
}
