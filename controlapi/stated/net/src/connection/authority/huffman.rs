//! Counts the characters of Huffman-coded strings (RFC 7541, appendix B).

/// Number of characters per code length, in bits.
///
/// This defines the complete code, because it is canonical: codes of the same length are consecutive numbers, and continue
/// after those of the previous length.
const CODES: [u32; 31] = [
    0, 0, 0, 0, 0, 10, 26, 32, 6, 0, 5, 3, 2, 6, 2, 3, 0, 0, 0, 3, 8, 13, 26, 29, 12, 4, 15, 19,
    29, 0, 4,
];

/// Returns the decoded length of a string.
pub(super) fn decoded_len(text: &[u8]) -> usize {
    let mut characters = 0;
    // The bits of the current character so far, their number, and the first code of this length.
    let (mut bits, mut length, mut first) = (0, 0, 0);
    for byte in text {
        for bit in (0..8).rev() {
            first = (first + CODES[length]) << 1;
            bits = bits << 1 | u32::from(*byte >> bit & 1);
            length += 1;
            if bits - first < CODES[length] {
                characters += 1;
                (bits, length, first) = (0, 0, 0);
            }
        }
    }
    characters
}
