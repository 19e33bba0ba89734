//! The leader's side of a command: one attempt, in one transaction. It never forwards, so a command makes at most one hop.
//!
//! An attempt is valid only in the term in which it has arrived. It may wait long behind other commands, and its caller may meanwhile
//! have given up, and have read under another leader that nothing happened.

use std::any::TypeId;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use proposer::{ClusterFuture, Handler, Term};
use store_core::__private::messagepack::unknown_field;
use store_core::internal::{COMMITS, correction};
use store_core::{AbortReason, Committed, Kind, Store, TransactionError, Version, WriteTx};
use tracing::Instrument as _;

use crate::command::CommandOptions;
use crate::command_name::name_of;
use crate::command_thread::CommandThread;
use crate::context::{CommandContext, ContextCommand};
use crate::dispatcher::{Dispatcher, not_known};
use crate::evicted::{Evicted, Id};
use crate::failure::{caught, text};
use crate::fingerprint::{Fingerprint, Fingerprints, is_repeated_by};
use crate::message::{Answer, Decision, Excess, Outcome, Request, decode_value};
use crate::receipt::Receipt;
use crate::request_id::RequestId;
use crate::result::encode_result;

/// The member that has made a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Local,
    Forwarded,
}

pub(crate) struct Executor<C: ContextCommand> {
    pub(crate) store: Store<C::Schema>,
    pub(crate) state: C::State,
    pub(crate) options: CommandOptions,
    /// Runs the commands. A slow one would delay heartbeats on the log's thread, and reads on a worker of the program's runtime.
    pub(crate) thread: CommandThread,
    /// Locked only within a transaction, so nothing waits for it.
    pub(crate) evicted: Mutex<Evicted>,
    /// Gives it the commands that other members forward.
    pub(crate) dispatcher: Arc<Dispatcher>,
}

impl<C: ContextCommand> Executor<C>
where
    Receipt: Kind<C::Schema>,
{
    /// Applies a command of this member.
    pub(crate) async fn run(self: &Arc<Self>, request: Request) -> Answer {
        let (this, term) = (Arc::clone(self), self.store.leading_term());
        let task = self
            .thread
            .run(async move { this.execute(&request, Origin::Local, term).await });
        task.await
            .unwrap_or_else(|error| Answer::Unknown(error.to_string()))
    }

    /// `term` is the one that this member led when the request arrived.
    async fn execute(&self, request: &Request, origin: Origin, term: Option<Term>) -> Answer {
        // A receipt counts even if this release cannot decode its command, so the error waits.
        let command = decode_value::<C>(&request.command);
        // A command of this member has no other fields than its type.
        let forwarded = command
            .as_ref()
            .ok()
            .filter(|it| origin == Origin::Forwarded && !it.drops_unknown_fields());
        let unknown = forwarded.and_then(|command| unknown_field(&request.command, command));
        let (state, caller) = (&self.state, request.caller.as_deref());
        let context = CommandContext { state, caller };
        let apply = |tx: &mut WriteTx<'_, C::Schema>, sorted| {
            let command = command.as_ref().map_err(|cause| not_known(cause))?;
            if let Some(field) = &unknown {
                return Err(not_known(&format!("its field `{field}` is unknown")));
            }
            caught(|| {
                Ok(apply(
                    command,
                    tx,
                    &context,
                    sorted,
                    self.options.reply_bytes_max,
                ))
            })
            .map_err(Answer::Failed)?
        };
        let identity = request.receipt_id().map(|id| {
            (
                id,
                Fingerprints::of(&request.command, command.as_ref().ok()),
            )
        });
        let identity = identity.as_ref();
        let (mut known_limit, mut is_trimmed) = (None, true);
        let mut decide = |tx: &mut WriteTx<'_, C::Schema>| {
            known_limit = tx.bytes_max();
            if self.store.leading_term() != term {
                return Err(Answer::Retry("the leader has changed".to_owned()));
            }
            let Some((id, fingerprint)) = identity else {
                return Ok((apply(tx, None)?, None));
            };
            if let Some(receipt) = self.earlier_run(tx, request, id, fingerprint, term)? {
                return Ok((receipt.decision(), Some(receipt.meta.version)));
            }
            let sorted = Some(fingerprint.sorted).filter(|sorted| *sorted != fingerprint.stored);
            let decision = apply(tx, sorted)?;
            let added = Receipt::add(
                tx,
                (id, request.is_private && caller.is_none()),
                fingerprint.stored,
                decision.clone(),
                &self.options,
                &mut self.evicted(),
            );
            is_trimmed = added.map_err(|error| Answer::Failed(text(&error)))?;
            Ok((decision, None))
        };
        let span = tracing::debug_span!(
            target: COMMITS,
            "command",
            name = command.as_ref().ok().map(name_of),
            caller,
            request = request.id.as_ref().map(RequestId::as_str)
        );
        // The size of the receipt is known only after the command, and a cascade must leave room for it.
        let ended = self
            .store
            .update_mut_async(|tx| tx.fit_cascades(&mut decide));
        match ended.instrument(span).await {
            // The log has now told its limit, so the next attempt deletes only the receipts that fit.
            Err(TransactionError::Aborted(reason @ AbortReason::TooLarge { max, .. }))
                if known_limit.is_none_or(|known| known > max) =>
            {
                Answer::Retry(reason.to_string())
            }
            ended => {
                if ended.is_ok() && !is_trimmed {
                    self.trim().await;
                }
                answer(ended)
            }
        }
    }

    /// Returns the receipt of an earlier attempt, or `None` if the command has certainly not run.
    fn earlier_run(
        &self,
        tx: &WriteTx<'_, C::Schema>,
        request: &Request,
        id: &RequestId,
        fingerprint: &Fingerprints,
        term: Option<Term>,
    ) -> Result<Option<Arc<Receipt>>, Answer> {
        let is_same = |receipt: &Receipt| {
            fingerprint.contains(&receipt.command) || fingerprint.sorted == receipt.sorted_command()
        };
        if let Some(receipt) = Receipt::find(tx, id) {
            return is_same(&receipt)
                .then_some(Some(receipt))
                .ok_or(Answer::IdReused);
        }
        // Everyone has shared those IDs, so another command with this one may be that of another caller.
        let former = request.former_id().and_then(|id| Receipt::find(tx, id));
        let former = former.filter(|it| {
            !it.is_private && (is_same(it) || is_repeated_by::<C>(&it.command, &request.command))
        });
        if former.is_none() {
            let former = request.former_id().map(|id| (id, false));
            for (id, is_private) in former.into_iter().chain([(id, true)]) {
                let id = Id {
                    text: id.as_str(),
                    is_private,
                };
                Receipt::check_unused(tx, request, id, (term, tx.epoch()), &mut self.evicted())?;
            }
        }
        Ok(former)
    }

    fn evicted(&self) -> MutexGuard<'_, Evicted> {
        self.evicted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Deletes old receipts that did not fit beside a command.
    async fn trim(&self) {
        let trimmed = self.store.update_async(|tx| {
            // Another leader may have evicted receipts since the command.
            Receipt::catch_up(
                tx,
                (self.store.leading_term(), tx.epoch()),
                &mut self.evicted(),
            );
            Receipt::trim(tx, &self.options, &mut self.evicted())
        });
        if let Err(error) = trimmed.await {
            tracing::warn!("cannot delete an old receipt; the next command tries again: {error}");
        }
    }
}

impl<C: ContextCommand> Handler for Executor<C>
where
    Receipt: Kind<C::Schema>,
{
    fn answer(self: Arc<Self>, request: Vec<u8>) -> ClusterFuture<Vec<u8>> {
        let (this, term) = (Arc::clone(&self), self.store.leading_term());
        let task = self.thread.spawn(async move {
            if correction::is_request(&request) {
                return correction::answer(&this.store, &request).await;
            }
            Answer::encode(&match Request::decode(&request) {
                Ok(request) => this.execute(&request, Origin::Forwarded, term).await,
                Err(error) => not_known(&text(&error)),
            })
        });
        let stopped = |_| Answer::Unknown("the leader is stopping".to_owned()).encode();
        Box::pin(async move { task.await.unwrap_or_else(stopped) })
    }
}

fn apply<C: ContextCommand>(
    command: &C,
    tx: &mut WriteTx<'_, C::Schema>,
    context: &CommandContext<'_, C::State>,
    sorted: Option<Fingerprint>,
    max: usize,
) -> Result<Decision, Answer> {
    match tx.step(|tx| command.execute_with(tx, context)) {
        Ok(reply) => Ok((
            Outcome::Reply(encode_result::<C::Schema, _>(&reply, "reply", sorted, max)?),
            None,
        )),
        Err(error) => {
            let refusal = error
                .into_refusal()
                .map_err(|error| Answer::Failed(text(&error)))?;
            let is_text = TypeId::of::<C::Error>() == TypeId::of::<String>();
            let value =
                (!is_text).then(|| encode_result::<C::Schema, _>(&refusal, "refusal", sorted, max));
            Ok((
                Outcome::Refused(text(&refusal)),
                value.transpose()?.map(Into::into),
            ))
        }
    }
}

/// Converts the end of a transaction. Its value is the decision and, for a repeated command, the version of the first run.
fn answer(
    ended: Result<Committed<(Decision, Option<Version>)>, TransactionError<Answer>>,
) -> Answer {
    use AbortReason::{NoSpace, OverQuota, TooLarge, TooManyChanges};
    match ended {
        Ok(Committed {
            value: ((outcome, refusal), first),
            version,
            epoch,
        }) => Answer::Done {
            outcome,
            version: first.unwrap_or(version).get(),
            epoch: epoch.get(),
            refusal,
        },
        Err(TransactionError::Rejected(answer)) => answer,
        Err(TransactionError::Aborted(reason)) => match reason {
            TooLarge { size, max } => Answer::TooMuch(Excess::Bytes { size, max }),
            TooManyChanges { changes, max } => Answer::TooMuch(Excess::Changes { changes, max }),
            OverQuota { size, quota } => Answer::OverQuota { size, quota },
            NoSpace { .. } => Answer::Unavailable(reason.to_string()),
            _ => Answer::Retry(reason.to_string()),
        },
        Err(TransactionError::Unknown { reason, .. }) => Answer::Unknown(reason.to_string()),
        Err(_) => Answer::Unknown("the transaction has no outcome".to_owned()),
    }
}
