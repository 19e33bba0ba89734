//! Sends heartbeats, listens for notifications, reads letters, and runs the handlers.

use std::convert::Infallible;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak};
use std::time::Instant;

use futures_util::FutureExt as _;
use proposer::{ClusterFuture, ForwardError, Handler, Term};
use tokio::time::{sleep, timeout_at};
use tokio_postgres::Row;

use crate::connection::{Listener, Session, statement};
use crate::courier::outbox::{PURPOSE, channel};
use crate::state::mailbox::{BATCH_BYTES, BATCH_LETTERS, Letter, kind};
use crate::state::roster::millis;
use crate::state::{POLL, Shared, lock};
use crate::tables::row::signed;
use crate::tables::sql;
use crate::trouble::Result;

const OTHER_LEADER: &str = "the leader has changed";

pub(super) struct Inbox {
    shared: Arc<Shared>,
    session: Session,
    next_heartbeat: Instant,
    last_news: Instant,
}

impl Inbox {
    pub(super) fn new(shared: &Arc<Shared>) -> Self {
        let own = Arc::clone(shared);
        let listener = Listener {
            channel: channel(shared),
            receive: Arc::new(move |hint| take_hint(&own, hint)),
        };
        Self {
            shared: Arc::clone(shared),
            session: Session::new(
                &shared.target,
                Some(listener).filter(|_| shared.target.can_listen()),
            ),
            next_heartbeat: Instant::now(),
            last_news: Instant::now(),
        }
    }

    pub(super) async fn run(&mut self) -> Infallible {
        loop {
            let result = self.step().await;
            let what = result.as_ref().err().map(ToString::to_string);
            let before = std::mem::replace(
                &mut lock(&self.shared.roster).heartbeat_trouble,
                what.clone(),
            );
            match (what, before) {
                (Some(what), None) => {
                    tracing::warn!("cannot send heartbeats to the database; retrying: {what}");
                }
                (None, Some(_)) => tracing::info!("heartbeats reach the database again"),
                _ => {}
            }
            if result.is_err() {
                self.next_heartbeat = Instant::now();
                sleep(POLL).await;
            }
        }
    }

    async fn step(&mut self) -> Result {
        let shared = Arc::clone(&self.shared);
        if self.next_heartbeat <= Instant::now() {
            self.beat().await?;
        }
        self.retract().await?;
        let (age, letters, bytes) = (
            millis(shared.target.options.timeout),
            signed(BATCH_LETTERS),
            signed(BATCH_BYTES),
        );
        let rows = self
            .session
            .run(statement!(sql::RECEIVE, shared.id, age, letters, bytes))
            .await?;
        let mut bytes = 0;
        for row in &rows {
            bytes += deliver(&shared, row)?;
            self.last_news = Instant::now();
        }
        if rows.len() == BATCH_LETTERS || bytes >= BATCH_BYTES {
            return Ok(());
        }
        let end = (Instant::now() + shared.poll_pause(self.last_news)).min(self.next_heartbeat);
        if timeout_at(end.into(), shared.inbox.notified())
            .await
            .is_ok()
        {
            self.last_news = Instant::now();
        }
        Ok(())
    }

    async fn beat(&mut self) -> Result {
        let (shared, led) = (&self.shared, lock(&self.shared.intake).term().ok());
        // The lease counts from here, so a slow login must not shorten it.
        self.session.connect().await?;
        let sent = Instant::now();
        let (is_in_place, term) =
            shared.hear(sent, &self.session.run(shared.heartbeat()).await?)?;
        if led.is_some_and(|led| !is_in_place || led != Term::new(term.cast_unsigned())) {
            shared.tell_news();
        }
        self.next_heartbeat = sent + shared.target.options.heartbeat();
        Ok(())
    }

    /// Takes back the requests that a former leader has not read, so that their callers know the outcome.
    async fn retract(&mut self) -> Result {
        let (shared, options) = (&self.shared, &self.shared.target.options);
        let term = lock(&shared.roster).term;
        let (peers, calls) =
            lock(&shared.mailbox).give_up_before(term, Instant::now() + options.heartbeat());
        if calls.is_empty() {
            return Ok(());
        }
        let retract = statement!(
            sql::RETRACT,
            shared.id,
            peers,
            calls,
            kind::REQUEST,
            millis(options.timeout)
        );
        for row in self.session.run(retract).await? {
            reply(shared, row.try_get("call")?, Err(OTHER_LEADER.to_owned()));
        }
        Ok(())
    }

    /// Removes this instance from the list.
    pub(super) async fn leave(&mut self) {
        _ = self
            .session
            .run(statement!(sql::LEAVE, self.shared.id))
            .await;
    }
}

/// Any client of the database can send a hint, so it only makes this instance look.
fn take_hint(shared: &Shared, hint: &str) {
    match hint.parse::<i64>() {
        Ok(recipient) if recipient == shared.id => {
            shared.inbox.notify_one();
            // The caller of a command waits for its transaction next.
            if lock(&shared.mailbox).has_calls() {
                shared.tell_news();
            }
        }
        Ok(writer) if writer < 0 && writer != -shared.id => shared.tell_news(),
        _ => {}
    }
}

fn reply(shared: &Shared, call: i64, result: std::result::Result<Vec<u8>, String>) {
    let call = lock(&shared.mailbox).end_call(call);
    if let Some(call) = call {
        _ = call.reply.send(result.map_err(ForwardError::Undelivered));
    }
}

/// Returns the stored size of the letter.
fn deliver(shared: &Arc<Shared>, row: &Row) -> Result<usize> {
    let [peer, call, kind, term] =
        ["sender", "call", "kind", "term"].map(|name| row.try_get::<_, i64>(name));
    let (peer, call, kind, term, stored) = (peer?, call?, kind?, term?, row.try_get("data")?);
    let content = match shared
        .seal()
        .open(PURPOSE, &[shared.id, peer, call, kind, term], stored)
    {
        Ok(content) => content.into_owned(),
        Err(flaw) => {
            tracing::warn!("dropping a damaged letter of instance {peer}: {flaw:?}");
            return Ok(stored.len());
        }
    };
    let deadline = Instant::now();
    match kind {
        kind::ANSWER => {
            reply(shared, call, Ok(content));
            if !shared.target.can_listen() {
                shared.tell_news();
            }
        }
        kind::REFUSAL => reply(
            shared,
            call,
            Err(String::from_utf8_lossy(&content).into_owned()),
        ),
        _ => serve(
            shared,
            Letter {
                peer,
                call,
                kind,
                term,
                content,
                deadline,
            },
        ),
    }
    Ok(stored.len())
}

/// Answers a request in a task of its own.
fn serve(shared: &Arc<Shared>, mut request: Letter) {
    let (shared, bytes) = (Arc::clone(shared), request.content.len());
    let post = move |shared: &Shared, mut letter: Letter, kind, content| {
        (letter.kind, letter.content) = (kind, content);
        letter.deadline = Instant::now() + shared.target.options.timeout;
        lock(&shared.mailbox).post(letter);
        shared.outbox.notify_one();
    };
    if !lock(&shared.mailbox).serving.add(bytes) {
        return post(
            &shared,
            request,
            kind::REFUSAL,
            b"too many requests wait at the leader".into(),
        );
    }
    tokio::spawn(async move {
        // After a panic, the caller's deadline reports that the outcome is unknown.
        let answer = match catch_unwind(AssertUnwindSafe(|| admit(&shared, &mut request))) {
            Ok(Ok(answer)) => AssertUnwindSafe(answer)
                .catch_unwind()
                .await
                .map(|it| (kind::ANSWER, it)),
            Ok(Err(why)) => Ok((kind::REFUSAL, why.into())),
            Err(panic) => Err(panic),
        };
        lock(&shared.mailbox).serving.remove(bytes);
        match answer {
            Ok((kind, content)) => post(&shared, request, kind, content),
            Err(_) => shared.outbox.notify_one(),
        }
    });
}

/// Gives a request to its handler, or says why none gets it.
fn admit(
    shared: &Shared,
    request: &mut Letter,
) -> std::result::Result<ClusterFuture<Vec<u8>>, &'static str> {
    let _admission = lock(&shared.admission);
    let handler: Option<Arc<dyn Handler>> = match request.kind {
        kind::REQUEST if shared.leading_term() != Some(Term::new(request.term.cast_unsigned())) => {
            return Err(OTHER_LEADER);
        }
        kind::REQUEST => lock(&shared.mailbox)
            .handler
            .as_ref()
            .and_then(Weak::upgrade),
        kind::COMPARISON => lock(&shared.mailbox)
            .comparer
            .as_ref()
            .and_then(Weak::upgrade)
            .map(|it| it as _),
        _ => {
            return Err(
                "the other instance runs an earlier release, which does not know this request",
            );
        }
    };
    let handler = handler.ok_or("the leader takes no commands yet")?;
    Ok(handler.answer(std::mem::take(&mut request.content)))
}
