//! The errors that a command returns: refusals, which are meant for the caller, and failures, which are not.

use std::fmt;

use serde::Serialize;
use serde::de::DeserializeOwned;
use store_core::{CreateError, DeleteError, RuleError, StowError, UpdateError, WriteError};

use crate::failure::Failure;
use crate::store_refusal::StoreRefusal;

/// The type with which a command refuses a request, usually [`StoreRefusal`] or an enum. The caller gets the value as
/// [`CommandError::Refused`](crate::CommandError::Refused), on any member and at every retry.
///
/// A refusal is encoded like a reply, and has the same [limit](crate::CommandOptions::reply_bytes_max). Its text, up to 4 KiB, travels
/// with it for members that cannot decode it.
pub trait Refusal:
    Serialize + DeserializeOwned + fmt::Display + fmt::Debug + Send + Sync + 'static
{
    /// Recognizes the text of a refusal that another release has made with another type, or with none. By default, it recognizes nothing,
    /// and the caller gets [`CommandError::UnreadableRefusal`](crate::CommandError::UnreadableRefusal).
    #[must_use]
    fn from_text(_text: &str) -> Option<Self> {
        None
    }

    /// Converts an error of the store that the command has returned. By default, it converts none, and the command fails.
    #[must_use]
    fn from_store(_refusal: StoreRefusal) -> Option<Self> {
        None
    }

    /// Returns the HTTP status of the refusal. Default: 409, "Conflict".
    fn http_status(&self) -> u16 {
        409
    }
}

impl Refusal for StoreRefusal {
    fn from_store(refusal: StoreRefusal) -> Option<Self> {
        Some(refusal)
    }

    fn http_status(&self) -> u16 {
        match self {
            Self::NotFound { .. } => 404,
            Self::Exists { .. } | Self::Taken { .. } | Self::InUse { .. } | Self::Stale { .. } => {
                409
            }
            Self::MissingTarget { .. } | Self::Invalid { .. } => 422,
        }
    }
}

/// For commands that never refuse, or whose callers only show the reason. The text is cut after 4 KiB.
impl Refusal for String {
    fn from_text(text: &str) -> Option<Self> {
        Some(text.to_owned())
    }
}

/// Why a command was refused or has failed. In both cases, its changes are rolled back.
///
/// `?` converts the command's [`Refusal`] to `Refused`, and the errors of a transaction to `Failed`. For any other error, use
/// `.map_err(Failure::from)?`. If [`Refusal::from_store`] accepts an error of the transaction, the caller gets that refusal instead.
#[derive(Debug, thiserror::Error)]
pub enum ExecuteError<E> {
    /// The command has decided against the request. A receipt keeps that decision.
    #[error("{0}")]
    Refused(E),
    /// Something has happened that the command does not expect. The caller gets [`CommandError::Failed`](crate::CommandError::Failed), and
    /// a retry runs the command again.
    #[error(transparent)]
    Failed(Failure),
}

impl<E: Refusal> ExecuteError<E> {
    /// Returns the refusal that the caller gets, or the failure.
    ///
    /// `?` cannot convert the errors of the store itself, because its `From` implementations also exist for types that are no refusals.
    pub(crate) fn into_refusal(self) -> Result<E, Failure> {
        match self {
            Self::Refused(refusal) => Ok(refusal),
            Self::Failed(error) => StoreRefusal::of(&error)
                .and_then(E::from_store)
                .ok_or(error),
        }
    }
}

impl<E: Refusal> From<E> for ExecuteError<E> {
    fn from(refusal: E) -> Self {
        Self::Refused(refusal)
    }
}

macro_rules! failures {
    ($($error:ty),+) => {$(
        impl<E> From<$error> for ExecuteError<E> {
            fn from(error: $error) -> Self {
                Self::Failed(error.into())
            }
        }
    )+};
}

failures!(
    Failure,
    CreateError,
    UpdateError,
    DeleteError,
    WriteError,
    RuleError,
    StowError
);
