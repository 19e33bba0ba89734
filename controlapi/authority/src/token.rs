//! Join tokens: `SWMTKN-1-`, the digest of the root certificate, and a secret.

use ring::digest::{SHA256, digest};
use ring::hmac;
use ring::rand::{SecureRandom as _, SystemRandom};

/// Length of an encoded 32-byte digest, in characters.
const DIGEST_CHARS: usize = 50;
/// Length of the secret, in bytes.
const SECRET_BYTES: usize = 16;
/// Length of the encoded secret, in characters.
const SECRET_CHARS: usize = 25;

/// Returns a new join token for a root certificate in PEM.
///
/// # Panics
/// If the operating system provides no random numbers.
#[must_use]
pub fn join_token(root: &[u8], fips: bool) -> String {
    let mut secret = [0; SECRET_BYTES];
    SystemRandom::new()
        .fill(&mut secret)
        .expect("a token because the operating system provides random numbers");
    let digest = base36(digest(&SHA256, root).as_ref(), DIGEST_CHARS);
    let secret = base36(&secret, SECRET_CHARS);
    let kind = if fips { "SWMTKN-2-1" } else { "SWMTKN-1" };
    format!("{kind}-{digest}-{secret}")
}

/// Returns a token for the same root as `token`, whose secret is a signature of `message`. Only those who know `token` can compute it,
/// and it does not reveal `token`.
#[must_use]
pub fn derived_token(token: &str, message: &[u8]) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, token.as_bytes());
    let signature = hmac::sign(&key, message);
    let secret = base36(&signature.as_ref()[..SECRET_BYTES], SECRET_CHARS);
    let (root, _) = token.rsplit_once('-').unwrap_or_default();
    format!("{root}-{secret}")
}

/// Whether a client's token is the expected one, which must not be empty.
#[must_use]
pub fn is_same_token(expected: &str, token: &str) -> bool {
    // How long it takes to compare digests says nothing about the tokens.
    let digest = |text: &str| digest(&SHA256, text.as_bytes());
    !expected.is_empty() && digest(expected).as_ref() == digest(token).as_ref()
}

/// Whether a join token belongs to the cluster with this root certificate in PEM. `None` if the text is not a token.
#[must_use]
pub fn is_token_of(token: &str, root: &[u8]) -> Option<bool> {
    let parts = token.strip_prefix("SWMTKN-")?;
    let mut parts = parts.rsplit('-');
    let (secret, expected) = (parts.next()?, parts.next()?);
    let is_token = expected.len() == DIGEST_CHARS && secret.len() == SECRET_CHARS;
    is_token.then(|| base36(digest(&SHA256, root).as_ref(), DIGEST_CHARS) == expected)
}

/// Encodes a big-endian number in base 36, padded with zeros to `chars` characters.
fn base36(number: &[u8], chars: usize) -> String {
    let mut number = number.to_vec();
    let mut digits = vec![b'0'; chars];
    for digit in digits.iter_mut().rev() {
        let mut rest = 0_u16;
        for byte in &mut number {
            let value = rest << 8 | u16::from(*byte);
            *byte = u8::try_from(value / 36).expect("a byte because the rest is below 36");
            rest = value % 36;
        }
        let rest = u8::try_from(rest).expect("a digit because it is below 36");
        *digit = if rest < 10 {
            b'0' + rest
        } else {
            b'a' + rest - 10
        };
    }
    String::from_utf8(digits).expect("text because digits and letters are ASCII")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_encoded_in_base_36() {
        assert_eq!(base36(&[], 2), "00");
        assert_eq!(base36(&[35], 2), "0z");
        assert_eq!(base36(&[36], 2), "10");
        assert_eq!(base36(&[1, 0, 0], 4), "1ekg");
        // The largest numbers fit exactly.
        assert_eq!(
            base36(&[0xff; SECRET_BYTES], SECRET_CHARS),
            "f5lxx1zz5pnorynqglhzmsp33"
        );
        assert_eq!(&base36(&[0xff; 32], DIGEST_CHARS)[..3], "6dp");
    }

    #[test]
    fn a_token_contains_the_digest_of_its_root_and_a_new_secret() {
        let (one, two) = (join_token(b"root", false), join_token(b"root", false));
        assert_ne!(one, two);
        let digest = base36(digest(&SHA256, b"root").as_ref(), DIGEST_CHARS);
        assert!(one.starts_with(&format!("SWMTKN-1-{digest}-")), "{one}");
        assert_eq!(
            one.len(),
            "SWMTKN-1-".len() + DIGEST_CHARS + 1 + SECRET_CHARS
        );
        assert_eq!(is_token_of(&one, b"root"), Some(true));
        assert_eq!(is_token_of(&one, b"other"), Some(false));
        for text in ["", "SWMTKN-1-a-b", &one[1..], &one[..one.len() - 1]] {
            assert_eq!(is_token_of(text, b"root"), None, "{text}");
        }
        assert!(join_token(b"root", true).starts_with(&format!("SWMTKN-2-1-{digest}-")));
    }
}
