//! The deprecated form of commands, whose refusals are text. It is a thin layer over the typed form, with the same messages and receipts.

#![expect(deprecated, reason = "this file implements the deprecated items")]

use serde::Serialize;
use serde::de::DeserializeOwned;
use store_core::{Committed, Kind, Schema, WriteTx};

use crate::command::{COMMAND_BYTES_MAX, CommandError, TypedCommand};
use crate::commands::Commands;
use crate::failure::{Failure, text};
use crate::message::Excess;
use crate::receipt::Receipt;
use crate::refusal::ExecuteError;
use crate::request_id::RequestId;

/// A [`TypedCommand`] that refuses with the text of any error, even an error of the store.
///
/// During an upgrade, a member that still uses this trait gets the text of each typed refusal. A member that uses `TypedCommand` gets
/// [`CommandError::UnreadableRefusal`] for a refusal that has only a text. So it does for a receipt that has passed through the saved state
/// of a member with release 0.2.2. [`Refusal::from_text`](crate::Refusal::from_text) can convert such texts.
#[doc(hidden)]
#[deprecated(
    since = "0.2.3",
    note = "implement `TypedCommand`: add `type Error`, and rename `apply` to `execute`"
)]
pub trait Command: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The tables. They must include [`Receipt`].
    type Schema: Schema;
    /// What the caller gets.
    type Reply: Serialize + DeserializeOwned + Send;

    /// Makes the changes, like [`TypedCommand::execute`].
    ///
    /// # Errors
    /// An error undoes the changes, and the caller gets its text as [`CallError::Refused`].
    fn apply(&self, tx: &mut WriteTx<'_, Self::Schema>) -> Result<Self::Reply, Failure>;
}

#[doc(hidden)]
#[diagnostic::do_not_recommend]
impl<C: Command> TypedCommand for C {
    type Schema = C::Schema;
    type Reply = C::Reply;
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, C::Schema>) -> Result<C::Reply, ExecuteError<String>> {
        Ok(self.apply(tx).map_err(|error| text(&error))?)
    }
}

/// Why a call returns no reply. Except after [`Unknown`](CallError::Unknown) and [`Unreadable`](CallError::Unreadable), this call has not
/// applied the command and never will.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[doc(hidden)]
#[deprecated(since = "0.2.3", note = "`Commands::send` returns a `CommandError`")]
pub enum CallError {
    /// [`Command::apply`] returned an error, whose text this is, up to 4 KiB. A retry with the same ID gets the same error.
    #[error("{0}")]
    Refused(String),
    /// The ID belongs to a command with other content. That command was applied or refused, so only a new command may get a new ID.
    #[error(
        "the request ID was already used for another command; if this is a retry, the first request was decided, so do not send it again"
    )]
    IdReused,
    /// The command panicked, or it or its reply cannot be encoded or decoded, or exceeds a limit.
    #[error("the command failed: {0}")]
    Failed(String),
    /// The cluster cannot take the command now. A retry is safe.
    #[error("the command was not applied: {0}")]
    Unavailable(String),
    /// The command may be applied, now or later. A retry is safe only with the same ID, while the receipt is kept.
    #[error("it is not known whether the command was applied: {0}")]
    Unknown(String),
    /// The command was applied, but this program cannot decode the reply.
    #[error(
        "the command was applied, but its reply cannot be decoded: {0}; install the leader's release here, too"
    )]
    Unreadable(String),
}

impl<C: Command> Commands<C>
where
    Receipt: Kind<C::Schema>,
{
    /// Applies a command at most once, like [`Commands::send_without_id`].
    ///
    /// # Errors
    /// See [`CallError`].
    #[doc(hidden)]
    #[deprecated(since = "0.2.3", note = "use `send_without_id`")]
    pub async fn call(&self, command: &C) -> Result<Committed<C::Reply>, CallError> {
        self.send_without_id(command).await.map_err(call_error)
    }

    /// Applies a command exactly once, like [`Commands::send`].
    ///
    /// # Errors
    /// See [`CallError`].
    #[doc(hidden)]
    #[deprecated(since = "0.2.3", note = "use `send`")]
    pub async fn call_with_id(
        &self,
        id: &RequestId,
        command: &C,
    ) -> Result<Committed<C::Reply>, CallError> {
        self.send(id, command).await.map_err(call_error)
    }
}

fn call_error(error: CommandError<String>) -> CallError {
    match error {
        CommandError::Refused(text) | CommandError::UnreadableRefusal { text, .. } => {
            CallError::Refused(text)
        }
        CommandError::IdReused => CallError::IdReused,
        CommandError::TooLarge { bytes } => CallError::Failed(format!(
            "it has {bytes} bytes; the maximum is {COMMAND_BYTES_MAX}"
        )),
        CommandError::ChangesTooLarge { bytes: size, max } => {
            CallError::Failed(Excess::Bytes { size, max }.cause())
        }
        CommandError::TooManyChanges { changes, max } => {
            CallError::Failed(Excess::Changes { changes, max }.cause())
        }
        CommandError::OverLimit { bytes, max } => {
            CallError::Failed(format!("it has {bytes} bytes; the maximum is {max}"))
        }
        CommandError::ReplyTooLarge { bytes: size, max } => {
            CallError::Failed(Excess::Reply { size, max }.cause())
        }
        CommandError::Failed { cause } => CallError::Failed(cause),
        CommandError::Unavailable(what) => CallError::Unavailable(what),
        error @ CommandError::OverQuota { .. } => CallError::Unavailable(error.to_string()),
        error @ (CommandError::ReceiptExpired { .. }
        | CommandError::AlreadyRun
        | CommandError::Unprotected { .. }) => CallError::Unknown(error.to_string()),
        CommandError::Unknown(what) => CallError::Unknown(what),
        CommandError::UnreadableReply { cause } => CallError::Unreadable(cause),
    }
}
