//! The forms that a field of a message can have as a member of an object. The tables in `objects/` name them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_types::Duration;

use super::read::FromJson;
use super::value::Value;
use super::write::{Object, ToJson};
use crate::error::{Error, Result};

/// Left out if it is empty. The default form.
pub(crate) struct OmitEmpty;

impl OmitEmpty {
    pub(crate) fn write(out: &mut Object<'_>, name: &'static str, value: &impl ToJson) {
        out.put(name, value);
    }

    pub(crate) fn read<T: FromJson>(json: &Value, name: &str) -> Result<T> {
        json.get(name)
    }
}

/// Written even if it is empty.
pub(crate) struct Always;

impl Always {
    pub(crate) fn write(out: &mut Object<'_>, name: &'static str, value: &impl ToJson) {
        out.always(name, value);
    }

    pub(crate) fn read<T: FromJson>(json: &Value, name: &str) -> Result<T> {
        json.get(name)
    }
}

/// A message that Docker always has: a missing one is an empty one.
pub(crate) struct Present;

impl Present {
    #[expect(clippy::ref_option, reason = "tables pass references to fields")]
    pub(crate) fn write<T: ToJson + Default>(
        out: &mut Object<'_>,
        name: &'static str,
        value: &Option<T>,
    ) {
        match value {
            Some(value) => out.always(name, value),
            None => out.always(name, &T::default()),
        }
    }
}

/// A duration that is left out if it is zero, and stored as zero if it is left out.
pub(crate) struct NonZero;

impl NonZero {
    #[expect(clippy::ref_option, reason = "tables pass references to fields")]
    pub(crate) fn write(out: &mut Object<'_>, name: &'static str, value: &Option<Duration>) {
        out.put(name, &value.filter(|value| *value != Duration::default()));
    }

    pub(crate) fn read(json: &Value, name: &str) -> Result<Option<Duration>> {
        json.get(name).map(Some)
    }
}

/// Bytes in base64.
pub(crate) struct Base64;

impl Base64 {
    pub(crate) fn write(out: &mut Object<'_>, name: &'static str, value: &[u8]) {
        out.put(name, &STANDARD.encode(value));
    }

    /// Ignores line breaks, as Go does: the program `base64` writes them.
    pub(crate) fn read(json: &Value, name: &str) -> Result<Vec<u8>> {
        json.get_with(name, |json| {
            let text = String::read(json)?.replace(['\r', '\n'], "");
            STANDARD.decode(text).map_err(|_| {
                Error::invalid("illegal base64 data; use the standard alphabet, with padding")
            })
        })
    }
}

/// Bytes that are a text, such as PEM.
pub(crate) struct Text;

impl Text {
    pub(crate) fn write(out: &mut Object<'_>, name: &'static str, value: &[u8]) {
        out.put(name, &*String::from_utf8_lossy(value));
    }

    pub(crate) fn read(json: &Value, name: &str) -> Result<Vec<u8>> {
        json.get(name).map(String::into_bytes)
    }
}

/// The words for the numbers of an enum.
pub(crate) struct Words {
    /// The beginning of the error for an unknown word.
    refusal: &'static str,
    /// A number is written as its first word. The empty word reads as 0 unless it is listed.
    words: &'static [(i32, &'static str)],
}

impl Words {
    pub(crate) const fn new(refusal: &'static str, words: &'static [(i32, &'static str)]) -> Self {
        Self { refusal, words }
    }

    /// For an enum that no request contains.
    pub(crate) const fn shown(words: &'static [(i32, &'static str)]) -> Self {
        Self::new("", words)
    }

    pub(crate) fn word(&self, number: i32) -> &'static str {
        let found = self.words.iter().find(|(known, _)| *known == number);
        found.map_or("", |(_, word)| word)
    }

    pub(crate) fn number(&self, word: &str) -> Result<i32> {
        match self
            .words
            .iter()
            .find(|(_, known)| known.eq_ignore_ascii_case(word))
        {
            Some((number, _)) => Ok(*number),
            None if word.is_empty() => Ok(0),
            None => {
                let known = self.words.iter().map(|(_, word)| *word);
                let known: Vec<_> = known.filter(|word| !word.is_empty()).collect();
                Err(Error::invalid(format!(
                    "{} {word:?}; use one of {}",
                    self.refusal,
                    known.join(", ")
                )))
            }
        }
    }

    #[expect(
        clippy::trivially_copy_pass_by_ref,
        reason = "tables pass references to fields"
    )]
    pub(crate) fn write(&self, out: &mut Object<'_>, name: &'static str, number: &i32) {
        out.put(name, self.word(*number));
    }

    pub(crate) fn read(&self, json: &Value, name: &str) -> Result<i32> {
        json.get_with(name, |json| self.number(&String::read(json)?))
    }
}
