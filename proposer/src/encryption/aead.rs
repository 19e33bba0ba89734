//! The primitives, all from `ring`: random numbers, HKDF-SHA256 and AES-256-GCM. Without the feature `encryption`, no key can be derived.

#![cfg_attr(
    not(feature = "encryption"),
    expect(unused_variables, reason = "only `ring` uses the arguments")
)]

use std::io;

#[cfg(feature = "encryption")]
use ring::{aead, hkdf, rand::SecureRandom as _};

pub(crate) type Nonce = [u8; 12];
pub(crate) type Tag = [u8; 16];

#[derive(Debug)]
pub(crate) struct Aead(
    #[cfg(feature = "encryption")] Box<aead::LessSafeKey>,
    #[cfg(not(feature = "encryption"))] !,
);

impl Aead {
    pub(crate) fn derive(key: &[u8], salt: &[u8], purpose: &str) -> io::Result<Self> {
        cfg_select! {
            feature = "encryption" => {
                let secret = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(key);
                let info = [purpose.as_bytes()];
                let key = secret.expand(&info, &aead::AES_256_GCM).map_err(io::Error::other)?;
                Ok(Self(Box::new(aead::LessSafeKey::new(key.into()))))
            }
            _ => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    pub(crate) fn seal(&self, nonce: Nonce, context: &[u8], text: &mut [u8]) -> io::Result<Tag> {
        cfg_select! {
            feature = "encryption" => {
                let nonce = aead::Nonce::assume_unique_for_key(nonce);
                let tag = self.0.seal_in_place_separate_tag(nonce, aead::Aad::from(context), text);
                tag.map_err(io::Error::other)?.as_ref().try_into().map_err(io::Error::other)
            }
            _ => match self.0 {},
        }
    }

    /// Decrypts a text that ends with its tag. Returns its length if it is authentic.
    pub(crate) fn open(&self, nonce: Nonce, context: &[u8], text: &mut [u8]) -> Option<usize> {
        cfg_select! {
            feature = "encryption" => {
                let nonce = aead::Nonce::assume_unique_for_key(nonce);
                Some(self.0.open_in_place(nonce, aead::Aad::from(context), text).ok()?.len())
            }
            _ => match self.0 {},
        }
    }
}

pub(crate) fn random<const N: usize>() -> io::Result<[u8; N]> {
    cfg_select! {
        feature = "encryption" => {
            let mut bytes = [0; N];
            ring::rand::SystemRandom::new().fill(&mut bytes).map_err(io::Error::other)?;
            Ok(bytes)
        }
        _ => Err(io::ErrorKind::Unsupported.into()),
    }
}
