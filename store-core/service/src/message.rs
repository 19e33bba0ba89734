//! What members send each other for a command: `MessagePack` with names, so that later releases can add fields.

use std::borrow::Cow;
use std::sync::Arc;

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
    /// Whether the sender knows callers. No retry with a caller then finds its receipt.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_private: bool,
    /// The Rust name of the command's type, if the sender has `Commands` of several types.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) type_name: Option<String>,
    /// It travels in a [`Called`].
    #[serde(skip)]
    pub(crate) caller: Option<Arc<str>>,
    #[serde(with = "serde_bytes")]
    pub(crate) command: Vec<u8>,
}

/// A request with its caller. Release 0.2 would ignore one more field of the request, but cannot decode this.
#[derive(Serialize, Deserialize)]
struct Called<R> {
    caller: String,
    request: R,
}

impl Request {
    pub(crate) fn encode(&self) -> Vec<u8> {
        match self.caller.as_deref().map(str::to_owned) {
            Some(caller) => encode(&Called {
                caller,
                request: self,
            }),
            None => encode(self),
        }
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, rmp_serde::decode::Error> {
        rmp_serde::from_slice(bytes).or_else(|error| {
            let Called::<Self> { caller, request } =
                rmp_serde::from_slice(bytes).map_err(|_| error)?;
            let caller = Some(caller.into());
            Ok(Self { caller, ..request })
        })
    }

    /// Returns the [name of the type](Request::type_name) in an encoded request, without a copy of its command.
    pub(crate) fn type_of(bytes: &[u8]) -> Option<&str> {
        /// Reads both a request and a [`Called`].
        #[derive(Deserialize)]
        struct Named<'a> {
            type_name: Option<&'a str>,
            #[serde(borrow)]
            request: Option<Inner<'a>>,
        }
        #[derive(Deserialize)]
        struct Inner<'a> {
            type_name: Option<&'a str>,
        }
        let Named { type_name, request } = rmp_serde::from_slice(bytes).ok()?;
        type_name.or_else(|| request?.type_name)
    }

    /// Returns the ID under which the receipt is stored.
    pub(crate) fn receipt_id(&self) -> Option<Cow<'_, RequestId>> {
        let id = self.id.as_ref()?;
        let scoped = self.caller.as_ref().map(|caller| id.scoped_to(caller));
        Some(scoped.map_or(Cow::Borrowed(id), Cow::Owned))
    }

    /// Returns the ID that an earlier attempt had if the program did not name its callers then. No caller reaches the ID of another.
    pub(crate) fn former_id(&self) -> Option<&RequestId> {
        let id = self.id.as_ref();
        id.filter(|id| self.caller.is_some() && !id.is_scoped())
    }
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
            is_private: false,
            type_name: None,
            caller: None,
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
    fn a_request_with_a_caller_keeps_its_format_and_is_no_request_for_release_0_2() {
        let bytes = include_bytes!("../tests/fixtures/called-request-1");
        let request = Request::decode(bytes).unwrap();
        assert_eq!(request.receipt_id().unwrap().as_str(), r#""ant"r1"#);
        assert!(request.is_private && request.encode() == bytes);
        assert!(rmp_serde::from_slice::<Request>(bytes).is_err());
    }

    #[test]
    fn a_request_with_the_name_of_its_type_keeps_its_format() {
        let bytes = include_bytes!("../tests/fixtures/typed-request-1");
        let mut request = Request::decode(bytes).unwrap();
        assert_eq!(request.encode(), bytes);
        request.caller = Some("ant".into());
        for bytes in [bytes, &*request.encode()] {
            assert_eq!(Request::type_of(bytes), Some("jobs::Request"));
        }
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
