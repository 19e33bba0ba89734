//! Decodes a text as editors and shells save it.

use std::io;

/// Returns a text without its byte order mark, and with `\n` for every kind of line end, as YAML defines them.
///
/// Reads UTF-8, and UTF-16, which the operator `>` of Windows PowerShell writes.
///
/// # Errors
/// For any other encoding, because guessing it could change a password.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    // Without a mark, YAML recognizes UTF-16 by its first character, which must be ASCII.
    let (text, is_valid) = match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => utf16(bytes, u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => utf16(bytes, u16::from_be_bytes),
        _ => {
            let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
            (valid.to_owned(), valid.len() == bytes.len())
        }
    };
    let text = text
        .trim_start_matches('\u{feff}')
        .replace("\r\n", "\n")
        .replace('\r', "\n");
    // No text has this character. UTF-32 has many.
    let end = text.find('\0');
    if is_valid && end.is_none() {
        return Ok(text);
    }
    let line = text[..end.unwrap_or(text.len())].split('\n').count();
    let error = format!("line {line} is not text in UTF-8 or UTF-16; save the file as UTF-8");
    Err(io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Describes the first character that looks like a space or like nothing, as in texts from web pages. It may explain a syntax error.
///
/// `lines_before` is the number of lines that precede the text in its file.
#[must_use]
pub fn hidden_character(text: &str, lines_before: usize) -> Option<String> {
    for (at, line) in text.lines().enumerate() {
        for char in line.chars() {
            let name = match char {
                '\u{a0}' | '\u{2007}' | '\u{202f}' => "a no-break space",
                '\u{200b}' | '\u{2060}' | '\u{feff}' => "an invisible character",
                _ if char.is_whitespace() && !char.is_ascii() => "an unusual space",
                _ => continue,
            };
            return Some(format!(
                "line {} has {name} (U+{:04X}): type that line again with normal spaces",
                lines_before + at + 1,
                u32::from(char)
            ));
        }
    }
    None
}

/// Returns the text up to the first mistake, and whether there is none.
fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> (String, bool) {
    let (pairs, _) = bytes.as_chunks();
    let chars = char::decode_utf16(pairs.iter().copied().map(unit));
    let text: String = chars.map_while(Result::ok).collect();
    let is_valid = 2 * text.encode_utf16().count() == bytes.len();
    (text, is_valid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_to_save_a_text_gives_the_same_text() {
        let text = "# Grüße \u{1f600}\n\na: 1\n";
        for mark in ["", "\u{feff}"] {
            for end in ["\n", "\r\n", "\r"] {
                let saved = mark.to_owned() + &text.replace('\n', end);
                for bytes in [
                    saved.as_bytes().to_vec(),
                    saved.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                    saved.encode_utf16().flat_map(u16::to_be_bytes).collect(),
                ] {
                    assert_eq!(decode(&bytes).unwrap(), text, "{bytes:?}");
                }
            }
        }
    }

    #[test]
    fn another_encoding_is_refused_with_its_line() {
        for (bytes, line) in [
            (&b"a: 1\r# Gr\xfc\xdfe"[..], "line 2 "),
            (b"\xff\xfe\0\0a\0\0\0", "line 1 "),
            (b"a\0\n\0b", "line 2 "),
            (b"a\0\n\0\0\xd8", "line 2 "),
        ] {
            let error = decode(bytes).unwrap_err().to_string();
            assert!(error.starts_with(line), "{bytes:?}: {error}");
        }
    }
}
