//! The caller's side of a command: finds the leader, retries while that is safe, and waits until the result can be read here.

use std::any::type_name;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use proposer::{Cluster, ForwardError};
use store_core::{Committed, Epoch, Kind, ProblemKind, Schema, Store, Version};
use tokio::time::timeout;

use crate::command::{CommandError, CommandOptions};
use crate::command_name::name_of;
use crate::command_stats::{CommandStats, Recorder};
use crate::command_thread::CommandThread;
use crate::context::ContextCommand;
use crate::dispatcher::Dispatcher;
use crate::evicted::Evicted;
use crate::executor::Executor;
use crate::fingerprint::is_repeated_by;
use crate::first_use::FirstUse;
use crate::message::{Answer, Decision, Excess, Outcome, Request, decode_value, encode_value};
use crate::receipt::Receipt;
use crate::refusal::Refusal;
use crate::request_id::RequestId;
use crate::result::decode_result;
use crate::turned_down::{Flaw, TurnedDown};

/// Pause between two attempts: short compared with an election.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Sends commands from any member to the leader, which applies each exactly once. Clones are cheap, and keep the store open.
///
/// ```
/// # use store_core::{Store, WriteTx, schema};
/// # use store_service::{Commands, ExecuteError, Failure, Receipt, RequestId, TypedCommand};
/// # schema! { struct Tables { Receipt } }
/// # #[derive(serde::Serialize, serde::Deserialize)]
/// # struct NextTicket;
/// # impl TypedCommand for NextTicket {
/// #     type Schema = Tables;
/// #     type Reply = u64;
/// #     type Error = String;
/// #     fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<u64, ExecuteError<String>> { Ok(tx.version().get()) }
/// # }
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Failure> {
/// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
/// let (commands, id) = (Commands::new(&store), RequestId::random());
/// let ticket = commands.send(&id, &NextTicket).await?.value;
/// assert_eq!(commands.send(&id, &NextTicket).await?.value, ticket); // A retry gets the first reply.
/// assert_ne!(commands.send(&RequestId::random(), &NextTicket).await?.value, ticket);
/// # Ok(())
/// # }
/// ```
///
/// `NextTicket` implements [`TypedCommand`](crate::TypedCommand); [the crate's front page](crate) shows how.
///
/// Create a `Commands` on every member, because the leader needs it to apply the commands that followers forward. If a store has
/// several of one type, the oldest gets those commands. With several types, a command names its Rust type, so keep those names while
/// releases are mixed.
///
/// Commands run on a thread of their own, so a slow command delays only other writers. On a `current_thread` runtime they share the
/// runtime's thread instead, so that tests stay deterministic and can pause the clock.
pub struct Commands<C: ContextCommand> {
    executor: Arc<Executor<C>>,
    recorder: Arc<Recorder>,
    turned_down: Arc<TurnedDown>,
    caller: Option<Arc<str>>,
}

/// The end of a call.
type Ended<C> =
    Result<Committed<<C as ContextCommand>::Reply>, CommandError<<C as ContextCommand>::Error>>;

/// What the attempts of a call have shown so far.
#[derive(Default)]
struct Attempts {
    /// Whether one has ended that may have applied the command.
    is_in_doubt: bool,
    is_running: bool,
    last_problem: Option<String>,
}

impl<C: ContextCommand<State = ()>> Commands<C>
where
    Receipt: Kind<C::Schema>,
{
    /// Starts to take commands for a store, with or without a cluster.
    ///
    /// # Panics
    /// Outside of a tokio runtime, or if no thread can be started.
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
        Self::with_state_and_options(store, (), options)
    }
}

impl<C: ContextCommand> Commands<C>
where
    Receipt: Kind<C::Schema>,
{
    /// Like [`Commands::new`], for commands that get this [state](crate::CommandContext::state) while this member leads.
    ///
    /// # Panics
    /// Like [`Commands::new`].
    #[must_use]
    pub fn with_state(store: &Store<C::Schema>, state: C::State) -> Self {
        Self::with_state_and_options(store, state, CommandOptions::default())
    }

    /// Like [`Commands::with_state`], with options.
    ///
    /// # Panics
    /// Like [`Commands::new`].
    #[must_use]
    pub fn with_state_and_options(
        store: &Store<C::Schema>,
        state: C::State,
        mut options: CommandOptions,
    ) -> Self {
        if let Some(max) = store.cluster().and_then(Cluster::forward_bytes_max) {
            options.fit_into(max);
        }
        let executor = Arc::new(Executor {
            store: store.clone(),
            state,
            evicted: Mutex::new(Evicted::new(options.retry_window)),
            options,
            thread: CommandThread::start(),
            dispatcher: Dispatcher::of(store),
        });
        let weak: Weak<Executor<C>> = Arc::downgrade(&executor);
        executor.dispatcher.add((type_name::<C>(), weak));
        Self {
            executor,
            recorder: Arc::new(Recorder::new()),
            turned_down: Arc::new(TurnedDown::new(
                store.reporter_of(ProblemKind::UnknownCommands),
            )),
            caller: None,
        }
    }

    /// Returns a clone whose commands have this [caller](crate::CommandContext::caller). Authenticate the caller first.
    ///
    /// Each caller has request IDs of its own, so none can read or block the receipts of another. A retry also finds the receipt that the
    /// same command has left while it was a `TypedCommand`. While release 0.2 leads, these calls end with [`CommandError::Unavailable`].
    ///
    /// This does not compile for a `TypedCommand`, which cannot see its caller.
    #[must_use]
    pub fn for_caller(&self, caller: &str) -> Self {
        const {
            assert!(
                C::SEES_CONTEXT,
                "a `TypedCommand` has no caller; implement `ContextCommand` instead"
            );
        }
        Self {
            caller: Some(caller.into()),
            ..self.clone()
        }
    }

    /// Applies a command **exactly once**. Returns when this member's store shows the changes.
    ///
    /// Retries if the leader is lost. A later call with the same ID, on any member, changes nothing. It returns the first reply or refusal, or
    /// an error once the receipt is [gone](CommandOptions::receipts_max). [`RequestId`] has the time limit for an ID from text.
    ///
    /// # Errors
    /// See [`CommandError`].
    ///
    /// # Cancel safety
    /// After the future is dropped, the command may still be applied. Call again with the same ID.
    pub async fn send(
        &self,
        id: &RequestId,
        command: &C,
    ) -> Result<Committed<C::Reply>, CommandError<C::Error>> {
        self.call_and_record(Some(id), command).await
    }

    /// Applies a command **at most once**, and stores no receipt. Returns when this member's store shows the changes.
    ///
    /// Use it for frequent messages, such as heartbeats.
    ///
    /// # Errors
    /// See [`CommandError`]. If the leader is lost during the call, the outcome is unknown.
    ///
    /// # Cancel safety
    /// After the future is dropped, the command may still be applied.
    pub async fn send_without_id(
        &self,
        command: &C,
    ) -> Result<Committed<C::Reply>, CommandError<C::Error>> {
        self.call_and_record(None, command).await
    }

    /// Returns the options that are in effect.
    #[must_use]
    pub fn options(&self) -> &CommandOptions {
        &self.executor.options
    }

    /// Returns statistics of the calls that this value and its clones have made.
    #[must_use]
    pub fn stats(&self) -> CommandStats {
        let store = &self.executor.store;
        let mut stats = self.recorder.stats().0.clone();
        stats.turned_down = self.turned_down.count();
        stats.oldest_receipt_age = store
            .try_view()
            .ok()
            .and_then(|view| Receipt::oldest_time(&view))
            .map(|time| store.now().duration_since(time).unwrap_or_default());
        stats
    }

    /// Like [`Commands::stats`], for each variant of the command that was sent, by its name in serde. They have no age of a receipt.
    #[must_use]
    pub fn stats_by_name(&self) -> BTreeMap<&'static str, CommandStats> {
        self.recorder.stats().1.clone()
    }

    async fn call_and_record(&self, id: Option<&RequestId>, command: &C) -> Ended<C> {
        let name = name_of(command);
        let call = self.recorder.begin(name);
        let mut attempts = Attempts::default();
        let ended = self.run(id.cloned(), command, &mut attempts).await;
        if let Some(cause) = ended.as_ref().err().and_then(CommandError::hidden_cause) {
            let request = id.map(RequestId::as_str);
            tracing::warn!(
                command = name,
                request,
                cause,
                "a command has no usable result"
            );
        }
        if let Some(error) = ended.as_ref().err().filter(|it| it.is_about_size()) {
            self.turned_down.log(&format!("{name}: {error}"));
        }
        let is_in_doubt = attempts.is_in_doubt || attempts.is_running;
        let ended = ended.map_err(|error| match error {
            CommandError::Unavailable(what) if is_in_doubt => CommandError::Unknown(what),
            CommandError::Failed { .. } if is_in_doubt => CommandError::Unknown(
                "an attempt got no answer, and the next one failed; the server's log has the cause"
                    .to_owned(),
            ),
            error @ (CommandError::OverQuota { .. }
            | CommandError::Unprotected { .. }
            | CommandError::ReplyTooLarge { .. }
            | CommandError::ChangesTooLarge { .. }
            | CommandError::TooManyChanges { .. })
                if is_in_doubt =>
            {
                CommandError::Unknown(format!(
                    "an attempt got no answer, and the next one was refused: {error}"
                ))
            }
            error => error,
        });
        call.end(ended.as_ref().err());
        ended
    }

    async fn run(&self, id: Option<RequestId>, command: &C, attempts: &mut Attempts) -> Ended<C> {
        let forked = self.executor.store.check_process();
        forked.map_err(|reason| CommandError::Unavailable(reason.to_string()))?;
        let command = encode_value(command).map_err(|error| CommandError::Failed {
            cause: format!("it cannot be encoded: {error}"),
        })?;
        let bytes = command.len() + self.caller.as_deref().map_or(0, str::len);
        let max = self.executor.options.command_bytes_max;
        if bytes > max {
            return Err(CommandError::TooLarge { bytes, max });
        }
        let may_be_retry = id.as_ref().is_some_and(RequestId::may_be_retry);
        let request = Request {
            id,
            since: 0,
            may_be_retry,
            is_private: C::SEES_CONTEXT,
            type_name: self
                .executor
                .dispatcher
                .has_several_types()
                .then(|| type_name::<C>().to_owned()),
            caller: self.caller.clone(),
            command,
        };
        let limit = self.executor.options.timeout;
        let ended = timeout(limit, self.retry(request, attempts)).await;
        ended.unwrap_or_else(|_| {
            let problem = attempts.last_problem.as_deref().unwrap_or("no answer");
            Err(CommandError::Unavailable(format!(
                "timeout after {limit:?}: {problem}"
            )))
        })
    }

    async fn retry(&self, mut request: Request, attempts: &mut Attempts) -> Ended<C> {
        let store = &self.executor.store;
        loop {
            let first_use = request.id.as_ref().map(RequestId::first_use);
            let current = store.view().version().get();
            request.since = first_use.map_or(current, |it| it.begin(current));
            attempts.is_running = true;
            let answer = self.attempt(&request).await;
            attempts.is_running = false;
            first_use
                .filter(|_| !answer.may_have_run())
                .inspect(|it| it.cancel());
            attempts.last_problem = Some(match answer {
                Answer::Done {
                    outcome,
                    version,
                    epoch,
                    refusal,
                } => {
                    attempts.is_in_doubt = true;
                    attempts.last_problem =
                        Some("this member has not received the result".to_owned());
                    let (version, epoch) = (Version::new(version), Epoch::new(epoch));
                    return self.read((outcome, refusal), version, epoch).await;
                }
                Answer::IdReused => {
                    attempts.last_problem =
                        Some("this member has not received the receipt of this ID".to_owned());
                    return self.read_receipt(&request).await;
                }
                Answer::OverQuota { size, quota } => {
                    return Err(CommandError::OverQuota { size, quota });
                }
                Answer::TooMuch(Excess::Bytes { size, max }) => {
                    return Err(CommandError::ChangesTooLarge { bytes: size, max });
                }
                Answer::TooMuch(Excess::Changes { changes, max }) => {
                    return Err(CommandError::TooManyChanges { changes, max });
                }
                Answer::TooMuch(Excess::Reply { size, max }) => {
                    return Err(CommandError::ReplyTooLarge { bytes: size, max });
                }
                Answer::Failed(cause) => return Err(CommandError::Failed { cause }),
                Answer::Unavailable(what) => return Err(unavailable::<C>(&request, what)),
                Answer::Forgotten if attempts.is_in_doubt => {
                    let what = "its receipt may be gone; read the state before you retry, and keep more receipts";
                    return Err(CommandError::Unknown(what.to_owned()));
                }
                Answer::Forgotten if first_use.is_some_and(FirstUse::may_have_run) => {
                    let version = store.view().version().get();
                    return Err(CommandError::ReceiptExpired { version });
                }
                Answer::Forgotten => {
                    "this member is behind the oldest receipt; keep more receipts".to_owned()
                }
                Answer::AlreadyRun => return Err(CommandError::AlreadyRun),
                Answer::Unprotected => {
                    let version = store.view().version().get();
                    return Err(CommandError::Unprotected { version });
                }
                Answer::Unknown(what) if request.id.is_none() => {
                    return Err(CommandError::Unknown(what));
                }
                Answer::Unknown(what) => {
                    attempts.is_in_doubt = true;
                    what
                }
                Answer::Retry(what) => what,
            });
            if let Ok(end) = timeout(RETRY_AFTER, store.closed()).await {
                return Err(CommandError::Unavailable(end.to_string()));
            }
        }
    }

    async fn attempt(&self, request: &Request) -> Answer {
        let store = &self.executor.store;
        let Some(cluster) = store.cluster().filter(|_| store.leading_term().is_none()) else {
            return self.executor.run(request.clone()).await;
        };
        match cluster.forward(request.encode()).await {
            Ok(answer) => Answer::decode(&answer).unwrap_or_else(|error| {
                Answer::Unknown(format!("the leader's answer cannot be decoded: {error}"))
            }),
            Err(ForwardError::Undelivered(what)) => Answer::Retry(what),
            Err(error) => Answer::Unknown(error.to_string()),
        }
    }

    /// Returns the outcome in the receipt that the leader has found, if it is that of this command from a release with fewer fields.
    ///
    /// The leader cannot tell if it runs that release, because it does not know the defaults of the new fields.
    async fn read_receipt(&self, request: &Request) -> Ended<C> {
        let (store, id) = (
            &self.executor.store,
            request.receipt_id().ok_or(CommandError::IdReused)?,
        );
        let (receipt, epoch) = loop {
            // A member that is being added may have forwarded the command.
            let view = store.partial_view();
            if let Some(receipt) = Receipt::find(&view, &id) {
                break (receipt, view.epoch());
            }
            let next = store.wait_for(view.version().next());
            drop(view);
            next.await
                .map_err(|closed| CommandError::Unavailable(closed.to_string()))?;
        };
        if !is_repeated_by::<C>(&receipt.command, &request.command) {
            return Err(CommandError::IdReused);
        }
        self.read(receipt.decision(), receipt.meta.version, epoch)
            .await
    }

    /// Returns an outcome once this member has its version.
    async fn read(&self, (outcome, refusal): Decision, version: Version, epoch: Epoch) -> Ended<C> {
        let store = &self.executor.store;
        if !store.try_view().is_ok_and(|view| view.version() >= version) {
            let reached = store.wait_for(version).await;
            reached.map_err(|closed| CommandError::Unknown(closed.to_string()))?;
        }
        match outcome {
            Outcome::Refused(text) => {
                let value = refusal.as_ref().map(|value| value.as_slice());
                Err(refused::<C::Schema, _>(text, value))
            }
            Outcome::Reply(bytes) => match decode_result::<C::Schema, _>(&bytes) {
                Ok(value) => Ok(Committed {
                    value,
                    version,
                    epoch,
                }),
                Err(cause) => Err(CommandError::UnreadableReply { cause }),
            },
        }
    }
}

impl<C: ContextCommand> Clone for Commands<C> {
    fn clone(&self) -> Self {
        Self {
            executor: Arc::clone(&self.executor),
            recorder: Arc::clone(&self.recorder),
            turned_down: Arc::clone(&self.turned_down),
            caller: self.caller.clone(),
        }
    }
}

impl<C: ContextCommand> fmt::Debug for Commands<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Commands")
            .field("options", &self.executor.options)
            .finish_non_exhaustive()
    }
}

/// Returns the version of a linearizable read, from which a remote client can count its attempts. For `store-inspect`.
///
/// # Errors
/// Only [`CommandError::Unavailable`].
#[doc(hidden)]
pub async fn latest_version<C: ContextCommand>(
    commands: &Commands<C>,
) -> Result<Version, CommandError<C::Error>> {
    let limit = commands.executor.options.timeout;
    match timeout(limit, commands.executor.store.view_latest()).await {
        Ok(Ok(view)) => Ok(view.version()),
        Ok(Err(error)) => Err(CommandError::Unavailable(error.to_string())),
        Err(_) => Err(CommandError::Unavailable(format!(
            "no read has succeeded within {limit:?}"
        ))),
    }
}

/// Returns the version that this member has committed. For `store-inspect`.
#[doc(hidden)]
#[must_use]
pub fn own_version<C: ContextCommand>(commands: &Commands<C>) -> Version {
    commands.executor.store.view().version()
}

/// Counts and logs a request that has not become a call. `why` must have none of its values. For `store-inspect`.
#[doc(hidden)]
pub fn note_turned_down<C: ContextCommand>(commands: &Commands<C>, flaw: Flaw, why: &str) {
    commands.turned_down.note(flaw, why);
}

/// Returns whether this member leads; `None` without a cluster. For `store-inspect`.
#[doc(hidden)]
#[must_use]
pub fn leads<C: ContextCommand>(commands: &Commands<C>) -> Option<bool> {
    let store = &commands.executor.store;
    store.cluster().map(|_| store.leading_term().is_some())
}

/// Returns the error for a command that the leader could not take. No retry helps if this release cannot decode it either.
fn unavailable<C: ContextCommand>(request: &Request, what: String) -> CommandError<C::Error> {
    match decode_value::<C>(&request.command) {
        Ok(_) => CommandError::Unavailable(what),
        Err(error) => CommandError::Failed {
            cause: format!(
                "the leader cannot decode it: {error}. Correct the serde attributes of the command"
            ),
        },
    }
}

/// Returns the error for a refusal with this text and encoded value.
fn refused<S: Schema, E: Refusal>(text: String, value: Option<&[u8]>) -> CommandError<E> {
    let decoded = match value {
        Some(value) => decode_result::<S, _>(value)
            .map_err(|error| format!("its refusal cannot be decoded: {error}")),
        None => Err("its refusal has only a text".to_owned()),
    };
    match decoded.or_else(|cause| E::from_text(&text).ok_or(cause)) {
        Ok(refusal) => CommandError::Refused(refusal),
        Err(cause) => CommandError::UnreadableRefusal { text, cause },
    }
}
