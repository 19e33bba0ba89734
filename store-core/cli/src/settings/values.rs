//! Parses the values of flags and variables.

use std::fmt;

use proposer::MemberId;

use crate::Result;

/// A text that may contain a password. Parsing it never fails, because clap would quote the text in its error.
#[derive(Clone)]
pub(super) struct Secret(
    #[cfg_attr(
        not(feature = "postgres"),
        expect(dead_code, reason = "only that log reads it")
    )]
    pub(super) String,
);

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(hidden)")
    }
}

/// Returns the name of a variable for clap, unless the variable is empty. clap would parse the empty text, and not use the default.
pub(crate) fn variable(name: &'static str) -> Option<&'static str> {
    let is_empty = std::env::var_os(name).is_some_and(|value| value.is_empty());
    (!is_empty).then_some(name)
}

/// A flag that is empty counts as not set.
pub(crate) fn given(text: Option<&str>) -> Option<&str> {
    text.filter(|text| !text.is_empty())
}

pub(crate) fn member(text: &str) -> Result<(MemberId, String)> {
    let (id, address) = text.trim().split_once('=').ok_or("write ID=HOST:PORT")?;
    Ok((MemberId::new(id.parse()?), address.to_owned()))
}
