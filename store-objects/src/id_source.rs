//! Generates ids.

use std::fmt;
use std::sync::Arc;

/// Random bytes per id. About 129 bits of them remain in the id.
const RANDOM_BYTES: usize = 17;
/// Length of an id in characters.
const ID_CHARS: usize = 25;

type Fill = dyn Fn(&mut [u8; RANDOM_BYTES]) + Send + Sync;

/// Generates ids of 25 characters from `0-9a-z`, like SwarmKit (`identity/randomid.go`).
///
/// Clones share the source.
#[derive(Clone)]
pub struct IdSource {
    fill: Arc<Fill>,
}

impl IdSource {
    /// Returns a source of random ids. They are unique and cannot be guessed.
    #[must_use]
    pub fn new() -> Self {
        Self::from_bytes(os_random)
    }

    /// Returns a source that generates ids from these bytes, for tests and simulations.
    #[must_use]
    pub fn from_bytes(fill: impl Fn(&mut [u8; RANDOM_BYTES]) + Send + Sync + 'static) -> Self {
        Self {
            fill: Arc::new(fill),
        }
    }

    /// Returns a new id.
    ///
    /// # Panics
    /// If the operating system provides no random numbers.
    #[must_use]
    pub fn next(&self) -> String {
        let mut bytes = [0; RANDOM_BYTES];
        (self.fill)(&mut bytes);
        id_of(bytes)
    }
}

impl Default for IdSource {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for IdSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("IdSource")
    }
}

fn os_random(bytes: &mut [u8; RANDOM_BYTES]) {
    getrandom::fill(bytes).expect("random numbers because the operating system has started");
}

/// Converts the bytes, as a big-endian number, to base 36, and returns digits 2 to 26.
///
/// Sets the highest bit first, so that the number always has 27 digits. That makes the first digit nearly constant, so it is
/// left out; the last one is not needed.
fn id_of(mut bytes: [u8; RANDOM_BYTES]) -> String {
    const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
    bytes[0] |= 0x80;
    let mut digits = [0; ID_CHARS + 2];
    for nine in digits.rchunks_mut(9) {
        // Long division. The remainder has the next nine digits, starting with the last.
        const DIVISOR: u64 = 36_u64.pow(9);
        let mut remainder = 0;
        for byte in &mut bytes {
            let part = remainder << 8 | u64::from(*byte);
            *byte = u8::try_from(part / DIVISOR)
                .expect("a byte because the remainder is below the divisor");
            remainder = part % DIVISOR;
        }
        for digit in nine.iter_mut().rev() {
            *digit = DIGITS[(remainder % 36) as usize];
            remainder /= 36;
        }
    }
    debug_assert_eq!(
        bytes, [0; RANDOM_BYTES],
        "a number of 136 bits has 27 digits"
    );
    digits[1..=ID_CHARS]
        .iter()
        .copied()
        .map(char::from)
        .collect()
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn ids_consist_of_the_digits_of_the_number() {
        // 2^135 and 2^136 - 1 are 1hvy0lj3x0b883f8e30fyp21728 and 2zrw1727u0mgg6ugs60vxe42e4f in base 36.
        assert_eq!(id_of([0; RANDOM_BYTES]), "hvy0lj3x0b883f8e30fyp2172");
        assert_eq!(id_of([0xff; RANDOM_BYTES]), "zrw1727u0mgg6ugs60vxe42e4");
    }

    #[test]
    fn ids_have_25_characters_and_differ() {
        let source = IdSource::new();
        let ids: HashSet<_> = (0..1_000).map(|_| source.next()).collect();
        assert_eq!(ids.len(), 1_000);
        for id in ids {
            assert_eq!(id.len(), 25);
            assert!(
                id.bytes()
                    .all(|byte| byte.is_ascii_digit() || byte.is_ascii_lowercase()),
                "{id}"
            );
        }
    }

    #[test]
    fn the_same_bytes_give_the_same_id() {
        let source = IdSource::from_bytes(|bytes| bytes.fill(7));
        assert_eq!(source.next(), source.next());
    }
}
