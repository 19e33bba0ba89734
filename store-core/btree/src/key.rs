//! Keys: byte strings, in lexicographic order.

/// Maximum length of a key that an object provides, in bytes. The key of an entry may consist of two such keys.
pub const KEY_BYTES_MAX: usize = 64 * 1024;

/// Returns the length of the common prefix of two byte strings.
#[cfg_attr(not(debug_assertions), inline)]
#[must_use]
pub fn common_prefix_len(a: &[u8], b: &[u8]) -> usize {
    let (words, others) = (a.as_chunks().0, b.as_chunks().0);
    for (at, (word, other)) in words.iter().zip(others).enumerate() {
        let differ = u64::from_le_bytes(*word) ^ u64::from_le_bytes(*other);
        if differ != 0 {
            return 8 * at + (differ.trailing_zeros() / 8) as usize;
        }
    }
    let whole = 8 * words.len().min(others.len());
    let rest = a[whole..].iter().zip(&b[whole..]);
    whole + rest.take_while(|(a, b)| a == b).count()
}
