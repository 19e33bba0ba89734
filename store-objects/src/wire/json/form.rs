//! JSON formats of values: text, booleans and bytes.

use std::marker::PhantomData;

use base64::Engine as _;
use base64::alphabet;
use base64::engine::general_purpose::{GeneralPurpose, STANDARD};
use base64::engine::{DecodePaddingMode, GeneralPurposeConfig};
use serde::de::{self, DeserializeOwned, Deserializer};
use serde::ser::{Serialize, Serializer};

/// A JSON format for values of type `T`.
pub(super) trait Form<T> {
    /// Writes a value.
    fn put<S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error>;

    /// Reads a value.
    fn take<'de, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error>;
}

/// A value with its format, to be written by serde.
pub(super) struct Formed<'a, F, T>(&'a T, PhantomData<F>);

impl<'a, F, T> Formed<'a, F, T> {
    pub(super) fn new(value: &'a T) -> Self {
        Self(value, PhantomData)
    }
}

impl<F: Form<T>, T> Serialize for Formed<'_, F, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        F::put(self.0, serializer)
    }
}

/// serde's own format, for strings and booleans.
pub(super) struct Plain;

impl<T: Serialize + DeserializeOwned> Form<T> for Plain {
    fn put<S: Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
        value.serialize(serializer)
    }

    fn take<'de, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
        T::deserialize(deserializer)
    }
}

/// Bytes in base64. Written in the standard alphabet with padding; read in the standard or URL-safe alphabet, with or
/// without padding.
pub(super) struct Base64;

/// Decodes the URL-safe alphabet. The standard alphabet is converted to it first.
const LENIENT: GeneralPurpose = GeneralPurpose::new(
    &alphabet::URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

impl Form<Vec<u8>> for Base64 {
    fn put<S: Serializer>(value: &Vec<u8>, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(value))
    }

    fn take<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        let text = <String as de::Deserialize>::deserialize(deserializer)?;
        LENIENT
            .decode(text.replace('+', "-").replace('/', "_"))
            .map_err(|error| de::Error::custom(format_args!("not base64: {error}")))
    }
}
