//! The ID by which a cluster recognizes a repeated command.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;
use std::sync::Arc;

use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize, Serializer};

use crate::first_use::FirstUse;

/// Room for a UUID after the name of a client.
const BYTES_MAX: usize = 128;

/// The idempotency key of a request: any text of 1 to 128 bytes.
///
/// Each [caller](crate::Commands::for_caller) has IDs of its own. All senders without a caller share theirs.
///
/// An ID and its clones remember the version of their first use, so a retry with them never runs twice, however late it is. An ID that
/// was parsed or deserialized may already be a retry. Its earlier uses count only within the
/// [retry window](crate::CommandOptions::retry_window). Two IDs are equal if their texts are.
#[derive(Clone, Deserialize)]
#[serde(try_from = "String")]
pub struct RequestId {
    text: String,
    first_use: Arc<FirstUse>,
    /// Whether the text may have been used before this value was made.
    may_be_retry: bool,
}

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
        Self::of(format!("{:032x}", u128::from_le_bytes(bytes))).assume_new()
    }

    /// Promises that no command has had this text yet, as for a [random](Self::random) ID. The leader then never refuses the ID as
    /// [unprotected](crate::CommandError::Unprotected). Do not call it for a retry, which could then run twice.
    #[must_use]
    pub const fn assume_new(mut self) -> Self {
        self.may_be_retry = false;
        self
    }

    /// Returns the text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// For `store-inspect`: returns the same text with a version from before a remote client's first attempt.
    #[doc(hidden)]
    #[must_use]
    pub fn used_since(&self, version: u64, may_be_retry: bool) -> Self {
        let id = Self {
            may_be_retry,
            ..Self::of(self.text.clone())
        };
        id.first_use.begin(version);
        id
    }

    /// For `store-client`.
    #[doc(hidden)]
    #[must_use]
    pub fn first_use(&self) -> &FirstUse {
        &self.first_use
    }

    /// For `store-client`.
    #[doc(hidden)]
    #[must_use]
    pub const fn may_be_retry(&self) -> bool {
        self.may_be_retry
    }

    /// Returns the ID of a caller's receipt: `"ant"r1`, as programs for release 0.2.14 have made it, or a hash if that is too long.
    pub(crate) fn scoped_to(&self, caller: &str) -> Self {
        let text = format!("{caller:?}{}", self.text);
        Self::of(if text.len() > BYTES_MAX {
            format!("\"{}", hex::encode(digest(&SHA256, text.as_bytes())))
        } else {
            text
        })
    }

    /// Whether it looks like a result of [`RequestId::scoped_to`].
    pub(crate) fn is_scoped(&self) -> bool {
        self.text.starts_with('"')
    }

    fn of(text: String) -> Self {
        Self {
            text,
            first_use: Arc::default(),
            may_be_retry: true,
        }
    }
}

impl PartialEq for RequestId {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for RequestId {}

impl Hash for RequestId {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

impl Serialize for RequestId {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&self.text)
    }
}

impl fmt::Debug for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RequestId").field(&self.text).finish()
    }
}

impl TryFrom<String> for RequestId {
    type Error = InvalidRequestId;

    fn try_from(text: String) -> Result<Self, InvalidRequestId> {
        match text.len() {
            1..=BYTES_MAX => Ok(Self::of(text)),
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
        self.text.fmt(f)
    }
}
