//! Shortens an error that quotes its input. The errors of serde quote a wrong value whole, however large it is.

/// The beginning of such an error says what is wrong, and its end says what was expected, and where.
const HEAD_BYTES: usize = 200;
const TAIL_BYTES: usize = 400;

/// Whether a character would control a terminal, or the direction in which it shows a line.
#[must_use]
pub const fn is_unprintable(it: char) -> bool {
    it.is_control()
        || matches!(it, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns the text without control characters, and without its middle if it is long.
#[must_use]
pub fn excerpt(text: &str) -> String {
    let printable = |part: &str| part.replace(is_unprintable, "\u{fffd}");
    if text.len() <= HEAD_BYTES + TAIL_BYTES {
        return printable(text);
    }
    let head = &text[..text.floor_char_boundary(HEAD_BYTES)];
    let tail = &text[text.ceil_char_boundary(text.len() - TAIL_BYTES)..];
    format!("{}…{}", printable(head), printable(tail))
}
