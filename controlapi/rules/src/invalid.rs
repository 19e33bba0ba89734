//! [`Invalid`]: a validation error.
//!
//! Clients match on SwarmKit's texts, so each error begins with exactly that text. Details for people follow after `; `:
//! the field, and what it may contain.
//!
//! Independent of gRPC: the `status` module converts a [`Code`] to a status code.

use std::fmt;

/// The kind of a validation error, named like its gRPC status code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Code {
    /// The request is invalid in any state of the cluster.
    InvalidArgument,
    /// Only the cluster itself may do this, not its users.
    PermissionDenied,
    /// An object or a backup is too large.
    ResourceExhausted {
        /// Its size in bytes.
        size: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// This API does not support the request.
    Unimplemented,
}

/// The request has invalid content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invalid {
    code: Code,
    text: String,
    field: Option<String>,
    advice: Option<String>,
}

impl Invalid {
    /// Returns an error with this code and text.
    pub fn new(code: Code, text: impl Into<String>) -> Self {
        Self {
            code,
            text: text.into(),
            field: None,
            advice: None,
        }
    }

    /// Returns an error with the code `InvalidArgument`.
    pub fn argument(text: impl Into<String>) -> Self {
        Self::new(Code::InvalidArgument, text)
    }

    /// Sets the invalid field, as a path within the request: `spec.task.container.image`.
    #[must_use]
    pub fn at(mut self, field: impl Into<String>) -> Self {
        self.field = Some(field.into());
        self
    }

    /// Adds a prefix to the text.
    pub(crate) fn behind(mut self, prefix: &str) -> Self {
        self.text.insert_str(0, prefix);
        self
    }

    /// Sets what would be valid.
    #[must_use]
    pub fn advise(mut self, advice: impl Into<String>) -> Self {
        self.advice = Some(advice.into());
        self
    }

    /// Returns the kind of error.
    #[must_use]
    pub fn code(&self) -> Code {
        self.code
    }

    /// Returns SwarmKit's text, without the details added here.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the path of the invalid field, if there is only one.
    #[must_use]
    pub fn field(&self) -> Option<&str> {
        self.field.as_deref()
    }

    /// Returns what would be valid, if the text does not say so.
    #[must_use]
    pub fn advice(&self) -> Option<&str> {
        self.advice.as_deref()
    }
}

impl fmt::Display for Invalid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        match (&self.field, &self.advice) {
            (Some(field), Some(advice)) => write!(f, "; {field}: {advice}"),
            (Some(addition), None) | (None, Some(addition)) => write!(f, "; {addition}"),
            (None, None) => Ok(()),
        }
    }
}

impl std::error::Error for Invalid {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_begins_with_swarmkits_text() {
        let refusal = Invalid::argument("invalid argument");
        assert_eq!(refusal.to_string(), "invalid argument");
        let refusal = refusal.at("spec");
        assert_eq!(refusal.to_string(), "invalid argument; spec");
        let refusal = refusal.advise("must be given");
        assert_eq!(refusal.to_string(), "invalid argument; spec: must be given");
        assert_eq!(refusal.text(), "invalid argument");
    }
}
