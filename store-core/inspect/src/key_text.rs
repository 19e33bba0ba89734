//! Keys as text, in addresses and in JSON.

use std::borrow::Borrow as _;

use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};

use crate::json;

/// Returns a string as it is, and any other key as JSON.
pub(crate) fn key_text<K: Serialize + ?Sized>(key: &K) -> String {
    KeyText::of(key).text
}

#[derive(PartialEq)]
pub(crate) struct KeyText {
    pub(crate) text: String,
    is_string: bool,
}

impl KeyText {
    pub(crate) fn of<K: Serialize + ?Sized>(key: &K) -> Self {
        let (text, is_string) = match json::to_value(key) {
            Ok(Value::String(text)) => (text, true),
            Ok(other) => (other.to_string(), false),
            // A `Value` holds no number of more than 64 bits, but a text does.
            Err(_) => (
                json::to_string(key).unwrap_or_else(|_| json::to_value_or_error(key).to_string()),
                false,
            ),
        };
        Self { text, is_string }
    }

    /// Whether it is a string such as `80`, whose text a key of another JSON type can have, too.
    pub(crate) fn is_ambiguous_string(&self) -> bool {
        self.is_string
            && !self.text.starts_with('"')
            && serde_json::from_str::<IgnoredAny>(&self.text).is_ok()
    }
}

/// Reads what [`key_text`] returns.
pub(crate) fn parse_key<K>(text: &str) -> serde_json::Result<K::Owned>
where
    K: Serialize + ToOwned<Owned: DeserializeOwned> + ?Sized,
{
    // Some types, such as `Bytes`, accept a string although their own text is a list.
    let has_text = |key: &K::Owned| key_text::<K>(key.borrow()) == text;
    match (
        serde_json::from_value(json!(text)),
        serde_json::from_str(text),
    ) {
        (Ok(string), Ok(json)) if !has_text(&string) && has_text(&json) => Ok(json),
        (Err(_), Ok(json)) => Ok(json),
        (string, _) => string,
    }
}
