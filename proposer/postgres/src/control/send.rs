//! Sends requests, replies and notifications. A notification is only a hint: it has no content, and each instance also polls.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use proposer::{AbortReason, ForwardError};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout_at};

use crate::connection::{Connection, Session, Statement};
use crate::error::{Origin, Result};
use crate::mailbox::{Message, Work, kind};
use crate::options::POLL;
use crate::shared::{Shared, lock};
use crate::state::Mail;
use crate::tables::sql;

pub(super) const PURPOSE: &str = "mail";
/// How long an instance does without notifications after the server has refused one.
const MUTE_TIME: Duration = Duration::from_secs(30);

/// Returns the channel of a service. A notification there names the recipient of a message, or, with a minus, who has written to the log.
pub(super) fn channel(shared: &Shared) -> String {
    format!("statehouse_{:016x}", shared.seal().service)
}

struct Sender {
    shared: Arc<Shared>,
    session: Arc<Session>,
    /// When the server has last refused a notification, unless it has taken one since.
    muted: Option<Instant>,
}

/// Ends when the mailbox is closed, and everything is sent.
pub(super) async fn run(shared: Arc<Shared>, session: Arc<Session>) {
    let mut sender = Sender {
        shared,
        session,
        muted: None,
    };
    let mut has_failed = false;
    while has_failed || sender.await_work().await {
        has_failed = sender.send_batch(has_failed).await.is_err();
        if has_failed {
            if lock(&sender.shared.mailbox).is_closed() {
                return;
            }
            sleep(POLL).await;
        }
    }
}

impl Sender {
    /// Returns false if nothing will be sent any more.
    async fn await_work(&self) -> bool {
        loop {
            let work = lock(&self.shared.mailbox).work();
            match work {
                Work::Now => return true,
                Work::At(due) if due <= Instant::now() => return true,
                Work::At(due) => _ = timeout_at(due.into(), self.shared.sender.notified()).await,
                Work::None => self.shared.sender.notified().await,
                Work::Done => return false,
            }
        }
    }

    async fn send_batch(&mut self, has_failed: bool) -> Result {
        let shared = Arc::clone(&self.shared);
        // The other replies of a group may be ready, too.
        yield_now().await;
        let connection = self.session.connect().await;
        let (mut batch, has_news, makes_room) = {
            let mut mailbox = lock(&shared.mailbox);
            let now = Instant::now();
            let was_full = mailbox.room() == 0;
            (mailbox.take_batch(now), mailbox.take_hint(now), was_full)
        };
        if makes_room {
            shared.receiver.notify_one();
        }
        if has_failed && batch.is_empty() {
            // Only a message that is sent ends the problem. Nobody waits for this one.
            batch.push(Message {
                peer: shared.id,
                call: 0,
                kind: kind::REFUSAL,
                term: 0,
                content: Vec::new(),
                deadline: Instant::now(),
            });
        }
        let result = match &connection {
            Ok(connection) => self.send(connection, &batch, has_news).await,
            Err(error) => Err(error.clone()),
        };
        shared.decide(|state, now, _| state.note_mail(Mail::Send, result.as_ref().err(), now));
        let Err(error) = &result else { return result };
        let is_undelivered = connection.is_err() || error.origin == Origin::Statement;
        for message in batch {
            // A reply may arrive twice, but a request must not.
            if message.is_reply() {
                lock(&shared.mailbox).post(message);
                continue;
            }
            let call = lock(&shared.mailbox).end_call(message.call);
            if let Some(call) = call.filter(|_| is_undelivered) {
                let why = AbortReason::DatabaseUnavailable(error.what.clone()).to_string();
                _ = call.reply.send(Err(ForwardError::Undelivered(why)));
            }
        }
        result
    }

    /// Another program can fill the server's queue of notifications, or hold its lock. The messages then go without them.
    async fn send(&mut self, connection: &Connection, batch: &[Message], has_news: bool) -> Result {
        let shared = &self.shared;
        let mut refusal = None;
        if shared.target.can_listen() && self.muted.is_none_or(|since| since.elapsed() >= MUTE_TIME)
        {
            let peers = batch.iter().map(|message| message.peer);
            let hints: BTreeSet<_> = peers.chain(has_news.then_some(-shared.id)).collect();
            let hints: Vec<_> = hints.iter().map(i64::to_string).collect();
            let statement = insertion(shared, batch, Some(hints))?;
            match self.session.run_on(connection, statement).await {
                Err(error) if error.origin == Origin::Statement => refusal = Some(error),
                result => return result.map(|_| self.muted = None),
            }
        } else if batch.is_empty() {
            return Ok(());
        }
        self.session
            .run_on(connection, insertion(shared, batch, None)?)
            .await?;
        if let Some(error) = refusal
            && self.muted.replace(Instant::now()).is_none()
        {
            tracing::warn!(
                "the server refuses notifications, so each command waits for polls: {error}"
            );
        }
        Ok(())
    }
}

fn insertion(shared: &Shared, batch: &[Message], hints: Option<Vec<String>>) -> Result<Statement> {
    let column = |of: fn(&Message) -> i64| batch.iter().map(of).collect::<Vec<_>>().into();
    let sealed = batch.iter().map(|it| {
        let numbers = [it.peer, shared.id, it.call, it.kind, it.term];
        shared.seal().close(PURPOSE, &numbers, &it.content)
    });
    let mut parameters = vec![
        shared.id.into(),
        column(|it| it.peer),
        column(|it| it.call),
        column(|it| it.kind),
        column(|it| it.term),
        sealed.collect::<Result<Vec<_>>>()?.into(),
    ];
    let Some(hints) = hints else {
        return Ok(Statement::new(sql::SEND, parameters).frequent());
    };
    parameters.extend([channel(shared).into(), hints.into()]);
    Ok(Statement::new(sql::SEND_AND_NOTIFY, parameters).frequent())
}
