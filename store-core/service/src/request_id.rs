//! The ID by which a cluster recognizes a repeated command.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Room for a UUID after the name of a client.
const BYTES_MAX: usize = 128;

/// The idempotency key of a request: any text of 1 to 128 bytes.
///
/// All clients share one namespace of IDs. If they do not trust each other, prefix each ID with the client's name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct RequestId(String);

/// A text is not a [`RequestId`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a request ID must have 1 to {BYTES_MAX} bytes, but this one has {0}")]
pub struct InvalidRequestId(usize);

impl RequestId {
    /// Returns an ID of 128 random bits.
    ///
    /// # Panics
    /// If the operating system provides no random numbers.
    #[must_use]
    pub fn random() -> Self {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).expect("the operating system provides random numbers");
        Self(format!("{:032x}", u128::from_le_bytes(bytes)))
    }

    /// Returns the text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for RequestId {
    type Error = InvalidRequestId;

    fn try_from(text: String) -> Result<Self, InvalidRequestId> {
        match text.len() {
            1..=BYTES_MAX => Ok(Self(text)),
            bytes => Err(InvalidRequestId(bytes)),
        }
    }
}

impl FromStr for RequestId {
    type Err = InvalidRequestId;

    fn from_str(text: &str) -> Result<Self, InvalidRequestId> {
        text.to_owned().try_into()
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
