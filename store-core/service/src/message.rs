//! What members send each other for a command: `MessagePack` with names, so that later releases can add fields.

use rmpv::Value;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use store_core::__private::messagepack;
use store_core::AbortReason;

use crate::failure::{caught, text};
use crate::request_id::RequestId;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) id: Option<RequestId>,
    /// No attempt that the caller knows of has committed at or before this version.
    pub(crate) since: u64,
    /// Whether there may be earlier attempts that the caller does not know of.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_be_retry: bool,
    #[serde(with = "serde_bytes")]
    pub(crate) command: Vec<u8>,
}

/// The result of a command: its encoded reply, or the text of its refusal.
///
/// The encoded value of a refusal is an optional field beside this one. Receipts are stored in that form, too.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Reply(#[serde(with = "serde_bytes")] Vec<u8>),
    Refused(String),
}

/// An outcome, and the encoded value if it is a refusal that has one.
pub(crate) type Decision = (Outcome, Option<ByteBuf>);

/// The result of one attempt.
#[derive(Serialize, Deserialize)]
pub(crate) enum Answer {
    Done {
        outcome: Outcome,
        version: u64,
        epoch: u64,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        refusal: Option<ByteBuf>,
    },
    IdReused,
    /// Not applied, because of the command.
    Failed(String),
    /// Not applied, and a retry needs an operator first.
    Unavailable(String),
    /// Not applied, but another attempt may succeed soon.
    Retry(String),
    /// Not applied, because receipts from after `since` are gone.
    Forgotten,
    /// Only with `may_be_retry`: not applied, because the ID has had a receipt.
    AlreadyRun,
    /// Only with `may_be_retry`: not applied, because the leader does not know all IDs of the retry window.
    Unprotected,
    Unknown(String),
    /// Not applied, because the state would grow beyond its quota.
    #[serde(skip)]
    OverQuota {
        size: u64,
        quota: u64,
    },
    /// Not applied, because it exceeds a limit. It travels as `Failed`, followed by the excess.
    #[serde(skip)]
    TooMuch(Excess),
}

/// The limit that a command exceeds.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Excess {
    Bytes { size: usize, max: usize },
    Changes { changes: usize, max: usize },
    Reply { size: usize, max: usize },
}

impl Excess {
    /// Returns the text for a caller that knows this only as a failure.
    pub(crate) fn cause(self) -> String {
        match self {
            Self::Bytes { size, max } => AbortReason::TooLarge { size, max }.to_string(),
            Self::Reply { size, max } => {
                format!("its reply has {size} bytes; the maximum is {max}")
            }
            Self::Changes { changes, max } => {
                AbortReason::TooManyChanges { changes, max }.to_string()
            }
        }
    }
}

/// A member rejects a variant that it does not know, but ignores bytes after an answer. `OverQuota` travels as `Unavailable`, followed by this.
#[derive(Serialize, Deserialize)]
struct QuotaNote {
    size: u64,
    quota: u64,
}

impl Answer {
    /// Whether this or an earlier attempt with the ID may have left a receipt.
    pub(crate) const fn may_have_run(&self) -> bool {
        matches!(
            self,
            Self::Done { .. } | Self::IdReused | Self::AlreadyRun | Self::Unknown(_)
        )
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let (known, note) = match *self {
            Self::OverQuota { size, quota } => {
                let text = AbortReason::OverQuota { size, quota }.to_string();
                (Self::Unavailable(text), encode(&QuotaNote { size, quota }))
            }
            Self::TooMuch(excess) => (Self::Failed(excess.cause()), encode(&excess)),
            _ => return encode(self),
        };
        [encode(&known), note].concat()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, rmp_serde::decode::Error> {
        let mut from = rmp_serde::Deserializer::from_read_ref(bytes);
        Ok(match Self::deserialize(&mut from)? {
            Self::Unavailable(_)
                if let Ok(QuotaNote { size, quota }) = QuotaNote::deserialize(&mut from) =>
            {
                Self::OverQuota { size, quota }
            }
            Self::Failed(_) if let Ok(excess) = Excess::deserialize(&mut from) => {
                Self::TooMuch(excess)
            }
            answer => answer,
        })
    }
}

pub(crate) fn encode(message: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec_named(message).expect("a message contains only numbers, text and bytes")
}

pub(crate) fn write(value: &Value) -> Vec<u8> {
    let mut bytes = Vec::new();
    rmpv::encode::write_value(&mut bytes, value).expect("a vector takes all bytes");
    bytes
}

/// Splits an encoded command, reply or refusal into the mark of the readable encoding, if it has one, and the `MessagePack` after it.
pub(crate) fn split_mark(bytes: &[u8]) -> (&[u8], &[u8]) {
    bytes.split_at(usize::from(
        bytes.starts_with(&[messagepack::readable::MARK]),
    ))
}

/// Encodes a command, a reply or a refusal. That runs the program's code, which may fail or panic.
pub(crate) fn encode_value<T: Serialize + DeserializeOwned + Send>(
    value: &T,
) -> Result<Vec<u8>, String> {
    caught(|| messagepack::encode_message(value).map_err(|error| text(&error)))
}

/// Decodes a command, a reply or a refusal. That runs the program's code, which may fail or panic.
pub(crate) fn decode_value<T: DeserializeOwned + Send>(bytes: &[u8]) -> Result<T, String> {
    let decode = || messagepack::decode(bytes).map_err(|error| text(&error));
    caught(|| messagepack::with_stack_for(bytes, decode))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_possible_retry_and_its_answers_keep_their_format() {
        let request = Request {
            id: "1".parse().ok(),
            since: 0,
            may_be_retry: true,
            command: vec![1],
        };
        let messages = [
            encode(&request),
            Answer::AlreadyRun.encode(),
            Answer::Unprotected.encode(),
        ];
        assert_eq!(
            messages.concat(),
            include_bytes!("../tests/fixtures/retry-messages-1")
        );
    }

    #[test]
    fn an_excess_keeps_its_format_and_release_0_2_11_reads_a_failure() {
        let answers = [
            Excess::Bytes { size: 9, max: 8 },
            Excess::Changes { changes: 7, max: 6 },
            Excess::Reply { size: 5, max: 4 },
        ]
        .map(|excess| {
            let (bytes, cause) = (Answer::TooMuch(excess).encode(), excess.cause());
            assert!(
                matches!(Answer::decode(&bytes), Ok(Answer::TooMuch(it)) if it.cause() == cause)
            );
            assert!(matches!(rmp_serde::from_slice(&bytes), Ok(Answer::Failed(it)) if it == cause));
            bytes
        });
        assert_eq!(
            answers[..2].concat(),
            include_bytes!("../tests/fixtures/excess-answers-1")
        );
        assert_eq!(
            answers[2],
            include_bytes!("../tests/fixtures/excess-reply-1")
        );
    }
}
