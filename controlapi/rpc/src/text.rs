//! Decodes a text as editors and shells save it.

use std::io;

/// Returns a text without its byte order mark, and with `\n` for every kind of line end, as YAML defines them.
///
/// Reads UTF-8, and UTF-16 with a mark, which the operator `>` of Windows PowerShell writes.
///
/// # Errors
/// For any other encoding, because guessing it could change a password.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    let text = text
        .trim_start_matches('\u{feff}')
        .replace("\r\n", "\n")
        .replace('\r', "\n");
    // No text has a null character. UTF-32 has many, and so has UTF-16 without a mark.
    let is_wrong = |char| char == '\0' || is_malformed && char == char::REPLACEMENT_CHARACTER;
    let Some(end) = text.find(is_wrong) else {
        return Ok(text);
    };
    let line = text[..end].split('\n').count();
    let error = format!(
        "line {line} is not text in UTF-8, or in UTF-16 with a byte order mark; save the file as UTF-8"
    );
    Err(io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_way_to_save_a_text_gives_the_same_text() {
        let text = "# Grüße \u{1f600} \u{fffd}\n\na: 1\n";
        for end in ["\n", "\r\n", "\r"] {
            let plain = text.replace('\n', end);
            let marked = format!("\u{feff}{plain}");
            for bytes in [
                plain.into_bytes(),
                marked.as_bytes().to_vec(),
                marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            ] {
                assert_eq!(decode(&bytes).unwrap(), text, "{bytes:?}");
            }
        }
    }

    #[test]
    fn another_encoding_is_refused_with_its_line() {
        for (bytes, line) in [
            (&b"a: 1\r# Gr\xfc\xdfe"[..], "line 2 "),
            (b"\xff\xfe\0\0a\0\0\0", "line 1 "),
            (b"a\0\n\0", "line 1 "),
            (b"\xff\xfea\0\n\0b", "line 2 "),
            (b"\xff\xfea\0\n\0\0\xd8", "line 2 "),
        ] {
            let error = decode(bytes).unwrap_err().to_string();
            assert!(error.starts_with(line), "{bytes:?}: {error}");
        }
    }
}
