//! What the first pass over a new object has met, and so which checks its decoded copy needs.

use crate::object::codec::fragile::Fragile;

/// The default asks for [`check_decoded`](crate::Encoding::check_decoded), and for nothing else.
#[derive(Clone, Copy, Debug, Default)]
pub struct Findings {
    /// Whether `check_decoded` would accept every copy of the object.
    pub(crate) accepts_copies: bool,
    pub(crate) fragile: Fragile,
}
