//! Shortens the texts of a status so that they fit into its headers.

/// Maximum length of a text in a status, in bytes.
///
/// By default, gRPC clients reject more than 8 KiB of headers, with an error that does not name the cause. A status uses
/// two headers. One contains the message, whose length percent-encoding can triple. The other contains the details: they
/// repeat the message, have up to two more texts, and grow by a third in base64.
pub const TEXT_BYTES_MAX: usize = 1_000;

/// The parts of a longer text to keep. Clients match on the beginning; the end says what to do.
const BEGINNING_BYTES: usize = 700;
const END_BYTES: usize = 200;

/// Returns the text. If it is longer than [`TEXT_BYTES_MAX`], replaces the middle by the number of bytes left out.
#[must_use]
pub fn shortened(text: String) -> String {
    if text.len() <= TEXT_BYTES_MAX {
        return text;
    }
    let beginning = &text[..text.floor_char_boundary(BEGINNING_BYTES)];
    let end = &text[text.ceil_char_boundary(text.len() - END_BYTES)..];
    let cut = text.len() - beginning.len() - end.len();
    format!("{beginning}... ({cut} bytes left out) ...{end}")
}
