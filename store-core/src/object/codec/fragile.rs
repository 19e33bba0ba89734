//! Finds the values that the derived encoding may change without an error, so that a write can refuse them.
//!
//! Only new values are checked. Stored data may have such values, for example from a default, and must still open.

const EMPTY_SOME: &str = "it has `Some` of a value that is encoded like `None`, such as `Some(None)` or `Some(Value::Null)`, and would be \
    read back as `None`; use an enum with a variant for each case, or write `None`";
const PRIVATE_NUMBER: &str = "it has a number of `serde_json` with the feature `arbitrary_precision`, which a build without that feature \
    would read as a map; store the JSON as a `String`, or turn the feature off. `cargo tree -e features -i serde_json` shows its source";
/// The refusal of a value whose stowed parts have other types after a round trip.
pub(crate) const OTHER_STOWED_TYPE: &str = "a stowed value would be read back as another type, because an untagged enum takes its first \
    stowed variant; stow the whole enum instead of its variants, which reads the same stored data";

/// What a pass over a value has met.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Fragile {
    /// How often it has `Some` of a value that is encoded as nil. Only a decoder of the program's can tell that from `None`.
    pub(crate) empty_somes: usize,
    /// Whether it has a number in the form that `serde_json` uses with `arbitrary_precision`.
    pub(crate) has_private_number: bool,
}

impl Fragile {
    /// Whether there is nothing to check.
    pub(crate) const fn is_none(self) -> bool {
        self.empty_somes == 0 && !self.has_private_number
    }

    /// Checks a value that is about to be stored. `copy` describes the result of encoding and decoding it.
    pub(crate) const fn check_stored(self, copy: Self) -> Result<(), &'static str> {
        if self.has_private_number {
            return Err(PRIVATE_NUMBER);
        }
        self.check_sent(copy)
    }

    /// Like [`Fragile::check_stored`], for a value that no later build reads.
    pub(crate) const fn check_sent(self, copy: Self) -> Result<(), &'static str> {
        if copy.empty_somes < self.empty_somes {
            return Err(EMPTY_SOME);
        }
        Ok(())
    }
}
