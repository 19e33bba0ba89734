//! The caller's side of a command: finds the leader, retries while that is safe, and waits until the result can be read here.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use proposer::ForwardError;
use store_core::{Committed, Epoch, Kind, Store, Version};
use tokio::time::timeout;

use crate::command::{COMMAND_BYTES_MAX, CallError, Command, CommandOptions};
use crate::command_thread::CommandThread;
use crate::executor::Executor;
use crate::fingerprint::is_repeated_by;
use crate::message::{Answer, Outcome, Request, decode_value, encode, encode_value};
use crate::receipt::Receipt;
use crate::request_id::RequestId;

/// Pause between two attempts: short compared with an election.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Applies commands from any member. Clones are cheap, and keep the store open.
///
/// Keep one on every member: while its member leads, it also applies the commands of the others.
///
/// Commands run on a thread of their own, so a slow command delays only other writers. On a `current_thread` runtime they share the
/// runtime's thread instead, so that tests stay deterministic and can pause the clock.
pub struct Commands<C: Command>(Arc<Executor<C>>);

/// What the attempts of a call have shown so far.
#[derive(Default)]
struct Attempts {
    /// Whether one has ended that may have applied the command.
    is_in_doubt: bool,
    is_running: bool,
    last_problem: Option<String>,
}

impl<C: Command> Commands<C>
where
    Receipt: Kind<C::Schema>,
{
    /// Starts to take commands for a store, with or without a cluster.
    ///
    /// # Panics
    /// Outside of a tokio runtime, if no thread can be started, or if this member of a cluster already has its `Commands`.
    #[must_use]
    pub fn new(store: &Store<C::Schema>) -> Self {
        Self::with_options(store, CommandOptions::default())
    }

    /// Like [`Commands::new`], with options.
    ///
    /// # Panics
    /// Like [`Commands::new`].
    #[must_use]
    pub fn with_options(store: &Store<C::Schema>, options: CommandOptions) -> Self {
        let executor = Arc::new(Executor {
            store: store.clone(),
            options,
            thread: CommandThread::start(),
        });
        if let Some(cluster) = store.cluster() {
            let handler = Arc::downgrade(&executor);
            assert!(
                cluster.serve(handler),
                "this member already takes commands; clone its `Commands`"
            );
        }
        Self(executor)
    }

    /// Applies a command **at most once**, and stores no receipt. Returns when this member's store shows the changes.
    ///
    /// # Errors
    /// See [`CallError`]. If the leader is lost during the call, the outcome is unknown.
    ///
    /// # Cancel safety
    /// After the future is dropped, the command may still be applied.
    pub async fn call(&self, command: &C) -> Result<Committed<C::Reply>, CallError> {
        self.run(None, command).await
    }

    /// Applies a command **exactly once**. Returns when this member's store shows the changes.
    ///
    /// Retries if the leader is lost. A later call with the same ID, on any member, returns the first outcome and changes nothing, as long
    /// as the receipt is [kept](CommandOptions::receipts_max). After that, the ID counts as new.
    ///
    /// # Errors
    /// See [`CallError`].
    ///
    /// # Cancel safety
    /// After the future is dropped, the command may still be applied. Call again with the same ID.
    pub async fn call_with_id(
        &self,
        id: &RequestId,
        command: &C,
    ) -> Result<Committed<C::Reply>, CallError> {
        self.run(Some(id.clone()), command).await
    }

    async fn run(
        &self,
        id: Option<RequestId>,
        command: &C,
    ) -> Result<Committed<C::Reply>, CallError> {
        let command = encode_value(command)
            .map_err(|error| CallError::Failed(format!("it cannot be encoded: {error}")))?;
        if command.len() > COMMAND_BYTES_MAX {
            return Err(CallError::Failed(format!(
                "it has {} bytes; the maximum is {COMMAND_BYTES_MAX}",
                command.len()
            )));
        }
        let (limit, mut attempts) = (self.0.options.timeout, Attempts::default());
        let ended = timeout(
            limit,
            self.retry(
                Request {
                    id,
                    since: 0,
                    command,
                },
                &mut attempts,
            ),
        )
        .await;
        let ended = ended.unwrap_or_else(|_| {
            let problem = attempts.last_problem.as_deref().unwrap_or("no answer");
            Err(CallError::Unavailable(format!(
                "timeout after {limit:?}: {problem}"
            )))
        });
        match ended {
            Err(CallError::Unavailable(what) | CallError::Failed(what))
                if attempts.is_in_doubt || attempts.is_running =>
            {
                Err(CallError::Unknown(what))
            }
            ended => ended,
        }
    }

    async fn retry(
        &self,
        mut request: Request,
        attempts: &mut Attempts,
    ) -> Result<Committed<C::Reply>, CallError> {
        let store = &self.0.store;
        loop {
            if !attempts.is_in_doubt {
                request.since = store.view().version().get();
            }
            attempts.is_running = true;
            let answer = self.attempt(&request).await;
            attempts.is_running = false;
            attempts.last_problem = Some(match answer {
                Answer::Done {
                    outcome,
                    version,
                    epoch,
                } => {
                    attempts.is_in_doubt = true;
                    attempts.last_problem =
                        Some("this member has not received the result".to_owned());
                    return self
                        .read(outcome, Version::new(version), Epoch::new(epoch))
                        .await;
                }
                Answer::IdReused => {
                    attempts.last_problem =
                        Some("this member has not received the receipt of this ID".to_owned());
                    return self.read_receipt(&request).await;
                }
                Answer::Failed(what) => return Err(CallError::Failed(what)),
                Answer::Unavailable(what) => return Err(CallError::Unavailable(what)),
                Answer::Forgotten if attempts.is_in_doubt => {
                    let what = "its receipt may be gone; read the state before you retry, and keep more receipts";
                    return Err(CallError::Unknown(what.to_owned()));
                }
                Answer::Forgotten => {
                    "this member is behind the oldest receipt; keep more receipts".to_owned()
                }
                Answer::Unknown(what) if request.id.is_none() => {
                    return Err(CallError::Unknown(what));
                }
                Answer::Unknown(what) => {
                    attempts.is_in_doubt = true;
                    what
                }
                Answer::Retry(what) => what,
            });
            if let Ok(end) = timeout(RETRY_AFTER, store.closed()).await {
                return Err(CallError::Unavailable(end.to_string()));
            }
        }
    }

    async fn attempt(&self, request: &Request) -> Answer {
        let cluster = self.0.store.cluster();
        let Some(cluster) = cluster.filter(|cluster| cluster.leading_term().is_none()) else {
            return self.0.run(request.clone()).await;
        };
        match cluster.forward(encode(request)).await {
            Ok(answer) => rmp_serde::from_slice(&answer).unwrap_or_else(|error| {
                Answer::Unknown(format!("the leader's answer cannot be decoded: {error}"))
            }),
            Err(ForwardError::Undelivered(what)) => Answer::Retry(what),
            Err(error @ ForwardError::Outdated(_)) => Answer::Unavailable(error.to_string()),
            Err(error) => Answer::Unknown(error.to_string()),
        }
    }

    /// Returns the outcome in the receipt that the leader has found, if it is that of this command from a release with fewer fields.
    ///
    /// The leader cannot tell if it runs that release, because it does not know the defaults of the new fields.
    async fn read_receipt(&self, request: &Request) -> Result<Committed<C::Reply>, CallError> {
        let (store, id) = (
            &self.0.store,
            request.id.as_ref().ok_or(CallError::IdReused)?,
        );
        let (receipt, epoch) = loop {
            let view = store.view();
            if let Some(receipt) = Receipt::find(&view, id) {
                break (receipt, view.epoch());
            }
            let next = store.wait_for(view.version().next());
            drop(view);
            next.await
                .map_err(|closed| CallError::Unavailable(closed.to_string()))?;
        };
        if !is_repeated_by::<C>(&receipt.command, &request.command) {
            return Err(CallError::IdReused);
        }
        self.read(receipt.outcome.clone(), receipt.meta.version, epoch)
            .await
    }

    /// Returns an outcome once this member has its version.
    async fn read(
        &self,
        outcome: Outcome,
        version: Version,
        epoch: Epoch,
    ) -> Result<Committed<C::Reply>, CallError> {
        if self.0.store.view().version() < version {
            let reached = self.0.store.wait_for(version).await;
            reached.map_err(|closed| CallError::Unknown(closed.to_string()))?;
        }
        match outcome {
            Outcome::Refused(text) => Err(CallError::Refused(text)),
            Outcome::Reply(bytes) => match decode_value(&bytes) {
                Ok(value) => Ok(Committed {
                    value,
                    version,
                    epoch,
                }),
                Err(error) => Err(CallError::Unreadable(error)),
            },
        }
    }
}

impl<C: Command> Clone for Commands<C> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<C: Command> fmt::Debug for Commands<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Commands")
            .field("options", &self.0.options)
            .finish_non_exhaustive()
    }
}
