//! Encrypts page tokens. The store's token has the keys of a page's last object, which a map may hide.
//!
//! A sealed token is `s`, and then this in base64url: a nonce of 12 bytes, and the store's token, padded with spaces and encrypted with
//! ChaCha20-Poly1305. The nonce is an HMAC of the padded token. So one page always has the same token, by which a client notices a repeat.

use std::sync::{Arc, LazyLock};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac::{self, HMAC_SHA256};
use ring::rand::{SystemRandom, generate};

use crate::error::HttpError;

const SEALED: char = 's';
/// The padding hides the length of the keys. One block has room for about 80 bytes of them.
const BLOCK_BYTES: usize = 192;

static OF_PROCESS: LazyLock<Arc<Seal>> = LazyLock::new(|| {
    let secret = generate::<[u8; 32]>(&SystemRandom::new());
    let secret = secret.expect("the operating system provides random numbers");
    Arc::new(Seal::new(&secret.expose()))
});

pub(crate) struct Seal {
    cipher: LessSafeKey,
    nonces: hmac::Key,
}

impl Seal {
    pub(crate) fn new(secret: &[u8]) -> Self {
        let secret = hmac::Key::new(HMAC_SHA256, secret);
        let derive = |purpose: &str| hmac::sign(&secret, purpose.as_bytes());
        let cipher = UnboundKey::new(&CHACHA20_POLY1305, derive("page token: cipher").as_ref());
        Self {
            cipher: LessSafeKey::new(cipher.expect("a hash has the size of a key")),
            nonces: hmac::Key::new(HMAC_SHA256, derive("page token: nonces").as_ref()),
        }
    }

    /// Returns the seal whose random secret lasts as long as this process.
    pub(crate) fn of_process() -> Arc<Self> {
        Arc::clone(&OF_PROCESS)
    }

    pub(crate) fn close(&self, token: String) -> String {
        let mut bytes = token.into_bytes();
        bytes.resize(bytes.len().next_multiple_of(BLOCK_BYTES), b' ');
        let hash = hmac::sign(&self.nonces, &bytes);
        let nonce = hash.as_ref().first_chunk();
        let nonce = *nonce.expect("a hash is longer than a nonce");
        self.cipher
            .seal_in_place_append_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::empty(),
                &mut bytes,
            )
            .expect("a token is far below the limit of the cipher");
        let text = URL_SAFE_NO_PAD.encode([&nonce[..], &bytes].concat());
        format!("{SEALED}{text}")
    }

    /// Returns the store's token. Fails unless this seal has closed it.
    pub(crate) fn open(&self, token: &str) -> Result<String, HttpError> {
        let open = || {
            let mut bytes = URL_SAFE_NO_PAD.decode(token.strip_prefix(SEALED)?).ok()?;
            let (nonce, sealed) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
            let nonce = Nonce::assume_unique_for_key(*nonce);
            let padded = self
                .cipher
                .open_in_place(nonce, Aad::empty(), sealed)
                .ok()?;
            Some(str::from_utf8(padded).ok()?.trim_end().to_owned())
        };
        open().ok_or_else(|| {
            HttpError::bad_request(
                "the page token is damaged, or comes from another server or an earlier run; start again without a token. \
                 Servers accept each other's tokens if the program calls `Feed::page_secret`",
            )
        })
    }
}

pub(crate) fn is_sealed(token: &str) -> bool {
    token.starts_with(SEALED)
}
