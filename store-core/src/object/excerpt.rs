//! Shortens an error that quotes its input. The errors of serde quote a wrong value whole, however large it is.

/// The beginning of such an error says what is wrong, and its end says what was expected, and where.
const HEAD_BYTES: usize = 200;
const TAIL_BYTES: usize = 400;

/// Returns the text without control characters, and without its middle if it is long.
#[must_use]
pub fn excerpt(text: &str) -> String {
    let printable = |part: &str| part.replace(char::is_control, "\u{fffd}");
    if text.len() <= HEAD_BYTES + TAIL_BYTES {
        return printable(text);
    }
    let head = &text[..text.floor_char_boundary(HEAD_BYTES)];
    let tail = &text[text.ceil_char_boundary(text.len() - TAIL_BYTES)..];
    format!("{}…{}", printable(head), printable(tail))
}
