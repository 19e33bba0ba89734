//! Sends a command until its outcome is known, or no retry is safe.
//!
//! Receipts expire by their number, so no clock can tell whether a retry is safe. Instead, each attempt names a version from before the first
//! attempt that may have run. The leader runs the command only if it still has all receipts from after that version. That also stops an
//! attempt that the network has held back. A client without a recent version first asks for one, with an attempt that cannot run.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use store_core::{Committed, Position};
use store_service::internal::http_forms::{
    ASK, MAYBE_RETRY, Outcome, PATH, PATH_WITHOUT_ID, Reply, SINCE,
};
use store_service::internal::{FirstUse, check_finite};
use store_service::{ContextCommand, RequestId};

use crate::answer::{JSON, Prospect};
use crate::client::Client;
use crate::error::ClientError;
use crate::retry::Retry;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

/// A command as its client sees it. Each `TypedCommand` and `ContextCommand` is one. Implement it if your agent does not share the server's code.
pub trait RemoteCommand: Serialize + Sync {
    /// What an applied command returns.
    type Reply: DeserializeOwned;
    /// The type with which the command refuses.
    type Refusal: DeserializeOwned;

    /// Checks that the server would decode the same command. That takes the server's type.
    #[doc(hidden)]
    fn check(&self) -> Result<(), String> {
        Ok(())
    }
}

impl<C: ContextCommand> RemoteCommand for C {
    type Reply = C::Reply;
    type Refusal = C::Error;

    fn check(&self) -> Result<(), String> {
        let encoded = store_core::__private::messagepack::encode_message(self);
        encoded.map(drop).map_err(|error| error.to_string())
    }
}

/// Why a command has no reply, by what has become of it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError<E> {
    /// The command has refused the request, and changed nothing.
    #[error("{0}")]
    Refused(E),
    /// This call has certainly not applied the command, and never will.
    #[error("the command was not applied: {0}")]
    NotApplied(ClientError),
    /// The command may have been applied, or may still be.
    #[error("it is not known whether the command was applied: {0}")]
    Unknown(ClientError),
    /// The command was applied, but its reply does not fit the type.
    #[error("the command was applied, but its reply is unreadable: {0}")]
    UnreadableReply(ClientError),
}

/// The JSON of a reply with its position, or that of a refusal with its text.
enum Decision {
    Applied(Box<RawValue>, Position),
    Refused(Box<RawValue>, ClientError),
}

impl Client {
    /// Applies a command **exactly once**, and returns its reply with its version. The server must mount `command_route`.
    ///
    /// It retries with the same ID, on all servers, until the [timeout](crate::ClientOptions::timeout). A later call with the same ID
    /// gets the first reply, or [`SendError::Unknown`] once the receipt is gone. [`RequestId`] has the time limit for an ID from text.
    ///
    /// # Errors
    /// [`SendError`] says whether the command was applied.
    ///
    /// # Cancel safety
    /// After the future is dropped, the command may still be applied.
    pub async fn send<C: RemoteCommand>(
        &self,
        id: &RequestId,
        command: &C,
    ) -> Result<Committed<C::Reply>, SendError<C::Refusal>> {
        self.send_with(Some(id), command).await
    }

    /// Applies a command **at least once**, and leaves no receipt. The server must mount `command_route_without_id`.
    ///
    /// Use it for messages that are harmless to repeat, such as heartbeats. If the command changes nothing, it adds nothing to the log. The
    /// call retries like [`send`](Self::send), so the command may run several times, and the result is that of its last run.
    ///
    /// # Errors
    /// Like [`send`](Self::send).
    ///
    /// # Cancel safety
    /// After the future is dropped, the command may still be applied.
    pub async fn send_repeatable<C: RemoteCommand>(
        &self,
        command: &C,
    ) -> Result<Committed<C::Reply>, SendError<C::Refusal>> {
        self.send_with(None, command).await
    }

    async fn send_with<C: RemoteCommand>(
        &self,
        id: Option<&RequestId>,
        command: &C,
    ) -> Result<Committed<C::Reply>, SendError<C::Refusal>> {
        command
            .check()
            .map_err(|why| SendError::NotApplied(ClientError::Invalid(why)))?;
        let json = check_finite(command).and_then(|()| serde_json::to_vec(command));
        let json = json.map_err(|error| {
            SendError::NotApplied(ClientError::Invalid(format!(
                "it has no JSON form: {error}"
            )))
        })?;
        match self.decide(id, json).await {
            Ok(Decision::Applied(json, Position { epoch, version })) => {
                match serde_json::from_str(json.get()) {
                    Ok(value) => Ok(Committed {
                        value,
                        version,
                        epoch,
                    }),
                    Err(error) => Err(SendError::UnreadableReply(ClientError::undecodable(
                        "it", error,
                    ))),
                }
            }
            // A refusal of a newer release still has its text.
            Ok(Decision::Refused(json, text)) => Err(serde_json::from_str(json.get())
                .map_or(SendError::NotApplied(text), SendError::Refused)),
            Err((Outcome::Applied, error)) => Err(SendError::UnreadableReply(error)),
            Err((Outcome::Unknown, error)) => Err(SendError::Unknown(error)),
            Err((Outcome::NotApplied | Outcome::Refused, error)) => {
                Err(SendError::NotApplied(error))
            }
        }
    }

    async fn decide(
        &self,
        id: Option<&RequestId>,
        json: Vec<u8>,
    ) -> Result<Decision, (Outcome, ClientError)> {
        let mut retry = Retry::of_command(self);
        let mut outcome = Outcome::NotApplied;
        let path = path(id).map_err(|error| (outcome, error))?;
        let first_use = id.map(RequestId::first_use);
        // While this is false, no attempt with a version can have run, so the next one may have a newer version.
        let may_have_run = || first_use.is_some_and(FirstUse::may_have_run);
        let (mut known, is_recent) = self.0.version();
        let mut asks = id.is_some() && !is_recent && !may_have_run();
        let mut may_hurry = true;
        loop {
            let url = retry.url(&path).map_err(|error| (outcome, error))?;
            let counted = first_use.filter(|_| !asks);
            let since = counted.map(|it| it.begin(known));
            let attempt = async {
                // A proxy may repeat a PUT on another server, and would then hide the attempt that has run.
                let request = retry.request(Method::POST, url).await?;
                let mut request = match since {
                    Some(since) => request.header(SINCE, since),
                    None if asks => request.header(SINCE, ASK),
                    None => request,
                };
                if id.is_some_and(RequestId::may_be_retry) {
                    request = request.header(MAYBE_RETRY, "true");
                }
                retry
                    .read_reply(request.header(CONTENT_TYPE, JSON).body(json.clone()), &path)
                    .await
            };
            let mut failed = match attempt.await {
                Ok(body) => {
                    return self
                        .read_reply(&body)
                        .map_err(|error| (Outcome::Unknown, error));
                }
                Err(failed) => failed,
            };
            let problem = failed.problem.take().unwrap_or_default();
            match problem.outcome {
                Some(Outcome::Refused) => {
                    return Ok(Decision::Refused(
                        problem.refusal.unwrap_or_default(),
                        failed.error,
                    ));
                }
                Some(Outcome::Applied) => return Err((Outcome::Applied, failed.error)),
                Some(Outcome::NotApplied) => counted.into_iter().for_each(FirstUse::cancel),
                None if !failed.may_have_run => counted.into_iter().for_each(FirstUse::cancel),
                // No route runs a question that it turns down. So a wrong URL or token usually ends here.
                None if asks && failed.is_turned_down => {}
                // This may be the error page of a proxy whose server has died. One more round tells that from a wrong URL.
                None if failed.is_turned_down && outcome != Outcome::Unknown => {
                    outcome = Outcome::Unknown;
                    failed.prospect = Prospect::Waiting;
                }
                // A route that ignores the header runs each attempt, so the question for a version leaves a doubt, too.
                Some(Outcome::Unknown) | None => outcome = Outcome::Unknown,
            }
            // Each answer proves that no earlier question has run.
            let is_answered = asks && problem.since.is_some();
            if problem.since.is_some() && !asks && may_have_run() {
                // The receipt of an earlier attempt may be gone, perhaps of one from an earlier call.
                outcome = Outcome::Unknown;
            } else if let Some(newer) = problem.since {
                self.0.note_version(newer);
                known = newer;
                failed.prospect = Prospect::Waiting;
                // If a version is too old twice, that server lags.
                if !asks && std::mem::take(&mut may_hurry) {
                    continue;
                }
            }
            if is_answered {
                asks = false;
                outcome = Outcome::NotApplied;
                continue;
            }
            if !retry.go_on(&failed).await {
                return Err((outcome, advise(failed.error, id.is_some())));
            }
        }
    }

    fn read_reply(&self, body: &[u8]) -> Result<Decision, ClientError> {
        const WHAT: &str = "the answer as one of `command_route`";
        let reply: Reply<_> =
            serde_json::from_slice(body).map_err(|error| ClientError::undecodable(WHAT, error))?;
        let position: Position = reply
            .position
            .parse()
            .map_err(|error| ClientError::undecodable(WHAT, error))?;
        self.0.note_version(position.version.get());
        Ok(Decision::Applied(reply.value, position))
    }
}

fn path(id: Option<&RequestId>) -> Result<String, ClientError> {
    let Some(id) = id else {
        return Ok(PATH_WITHOUT_ID.to_owned());
    };
    match id.as_str() {
        "." | ".." => Err(ClientError::Invalid(format!(
            "a URL cannot contain the request ID `{id}`; choose another"
        ))),
        id => Ok(format!("{PATH}{}", utf8_percent_encode(id, ESCAPED))),
    }
}

fn advise(mut error: ClientError, has_id: bool) -> ClientError {
    if let ClientError::Status {
        status: 404 | 405,
        code: None,
        detail,
        ..
    } = &mut error
    {
        let route = if has_id {
            "`command_route`"
        } else {
            "`command_route_without_id`"
        };
        detail.extend(["; check the URL, and that the server mounts ", route]);
    }
    error
}
