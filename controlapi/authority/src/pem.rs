//! PEM texts (RFC 7468), parsed as leniently as Go does: text around the blocks and headers within them are skipped.
//!
//! The parser of the crate `pem` is not enough: it rejects a whole text for one invalid block, and a block for an empty line.

use ::pem::{EncodeConfig, LineEnding, Pem};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

/// The label of certificates.
pub(crate) const CERTIFICATE: &str = "CERTIFICATE";
/// The label of private keys in PKCS #8.
pub(crate) const PRIVATE_KEY: &str = "PRIVATE KEY";

/// A PEM block: its label and the decoded bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Block {
    pub(crate) label: String,
    pub(crate) bytes: Vec<u8>,
}

/// Returns the valid blocks of a text, in order.
pub(crate) fn blocks(text: &[u8]) -> Vec<Block> {
    let text = String::from_utf8_lossy(text);
    let mut rest = text.as_ref();
    let mut blocks = Vec::new();
    // Search backwards from each end marker. Forwards, each begin marker without an end would scan the rest of the text.
    while let Some((before, after)) = rest.split_once("-----END ") {
        let Some((label, after)) = after.split_once("-----") else {
            break;
        };
        rest = after;
        let begun = before.rsplit_once("-----BEGIN ");
        let Some((_, body)) = begun
            .and_then(|(_, begun)| begun.split_once("-----"))
            .filter(|(begun, _)| *begun == label)
        else {
            continue;
        };
        let encoded: String = body
            .lines()
            .filter(|line| !line.contains(':'))
            .flat_map(str::split_ascii_whitespace)
            .collect();
        if let Ok(bytes) = BASE64_STANDARD.decode(encoded) {
            blocks.push(Block {
                label: label.to_owned(),
                bytes,
            });
        }
    }
    blocks
}

/// Encodes a block.
pub(crate) fn encode(label: &str, bytes: &[u8]) -> Vec<u8> {
    let config = EncodeConfig::new().set_line_ending(LineEnding::LF);
    ::pem::encode_config(&Pem::new(label, bytes), config).into_bytes()
}

/// Returns the text with only its valid blocks, in a canonical format. So texts with the same certificates become equal,
/// and a text without PEM becomes empty.
pub(crate) fn normalized(text: &[u8]) -> Vec<u8> {
    blocks(text)
        .iter()
        .flat_map(|block| encode(&block.label, &block.bytes))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_around_the_blocks_is_ignored() {
        let bytes: Vec<u8> = (0..100).collect();
        let plain = encode("A B", &bytes);
        let text = String::from_utf8(plain.clone()).unwrap();
        assert!(text.lines().all(|line| line.len() <= 64));
        let decorated = text.replace("A B-----\n", "A B-----\nProc-Type: 4,x\nDEK-Info: y\n\n");
        let decorated = format!("\n\nfoo {decorated} \r\n bar\n{text}");
        let block = Block {
            label: "A B".to_owned(),
            bytes,
        };
        assert_eq!(blocks(decorated.as_bytes()), [block.clone(), block]);
        assert_eq!(
            normalized(decorated.as_bytes()),
            [&*plain, &*plain].concat()
        );
    }

    /// Regression: the parser scanned the whole text for each begin marker, which took minutes for a few megabytes.
    #[test]
    fn begins_without_an_end_are_skipped() {
        let text = "-----BEGIN A-----\n".repeat(100_000);
        assert_eq!(blocks(text.as_bytes()), []);
        let whole = [text.as_bytes(), &encode("A", b"x")].concat();
        assert_eq!(blocks(&whole).len(), 1);
    }

    #[test]
    fn a_text_without_valid_blocks_is_empty() {
        for text in [
            "",
            "junk",
            "-----BEGIN ",
            "-----BEGIN A-----",
            "-----BEGIN A-----\nAA==\n-----END B-----",
            "-----BEGIN A-----\n!\n-----END A-----",
        ] {
            assert_eq!(normalized(text.as_bytes()), b"", "{text}");
        }
        assert_eq!(normalized(b"\xff\xfe"), b"");
    }
}
