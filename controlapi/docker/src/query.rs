//! The parameters of a request.

use std::time::Duration;

use store_objects::wire::Version;

use crate::error::{Error, Result};
use crate::filters::Filters;

pub(crate) struct Query(Vec<(String, String)>);

impl Query {
    pub(crate) fn parse(text: &str) -> Self {
        Self(
            form_urlencoded::parse(text.as_bytes())
                .into_owned()
                .collect(),
        )
    }

    /// Returns the first value of a parameter; empty if there is none.
    pub(crate) fn text(&self, name: &str) -> &str {
        let found = self.0.iter().find(|(key, _)| key == name);
        found.map_or("", |(_, value)| value)
    }

    pub(crate) fn flag(&self, name: &str) -> Result<bool> {
        flag(name, self.text(name))
    }

    pub(crate) fn filters(&self) -> Result<Filters> {
        Filters::parse(self.text("filters"))
    }

    /// Returns the version of the object that an update is based on.
    pub(crate) fn version(&self, kind: &str) -> Result<Version> {
        let text = self.text("version");
        let index = text.parse().map_err(|_| {
            Error::invalid(format!(
                "invalid {kind} version '{text}'; pass its Version.Index as the parameter version"
            ))
        })?;
        Ok(Version { index })
    }

    /// Returns a time since 1970, which is given in seconds with an optional fraction.
    pub(crate) fn time(&self, name: &str) -> Result<Option<Duration>> {
        let text = self.text(name);
        if text.is_empty() {
            return Ok(None);
        }
        let (seconds, fraction) = text.split_once('.').unwrap_or((text, ""));
        match (seconds.parse::<i64>(), format!("{fraction:0<9.9}").parse()) {
            (Ok(seconds), Ok(nanos)) => {
                Ok(Some(Duration::new(seconds.try_into().unwrap_or(0), nanos)))
            }
            _ => Err(Error::invalid(format!(
                "invalid value for {name}: {text}; give the seconds since 1970"
            ))),
        }
    }
}

/// Reads a truth value in any spelling that Docker's clients use.
pub(crate) fn flag(name: &str, text: &str) -> Result<bool> {
    match &*text.to_ascii_lowercase() {
        "" | "0" | "f" | "false" | "no" | "none" => Ok(false),
        "1" | "t" | "true" | "yes" => Ok(true),
        _ => Err(Error::invalid(format!(
            "invalid value for {name}: {text}; use true or false"
        ))),
    }
}
