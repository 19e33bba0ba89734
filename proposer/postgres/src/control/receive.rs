//! Reads the mail, gives each reply to its caller, and runs the handlers.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Weak};
use std::time::Instant;

use futures_util::FutureExt as _;
use proposer::{ClusterFuture, ForwardError, Handler};
use tokio::time::{sleep, timeout};
use tokio_postgres::Row;

use crate::connection::{Session, statement};
use crate::control::send::PURPOSE;
use crate::error::Result;
use crate::mailbox::{BATCH_BYTES, Message, kind};
use crate::options::{POLL, millis};
use crate::shared::{Shared, lock};
use crate::state::{Mail, State};
use crate::tables::row::signed;
use crate::tables::sql;

const OTHER_LEADER: &str = "the leader has changed";

pub(super) async fn run(shared: &Arc<Shared>, session: &Session) -> ! {
    let mut last_news = Instant::now();
    // When the last statement has begun that has left no message behind.
    let mut emptied = last_news;
    loop {
        let began = Instant::now();
        let result = receive(shared, session).await;
        if !matches!(result, Ok(Received::Nothing)) {
            last_news = Instant::now();
        }
        let pause = shared.decide(|state, now, effects| {
            state.note_mail(Mail::Receive, result.as_ref().err(), now);
            if matches!(result, Ok(Received::All | Received::Part)) {
                state.note_work(emptied, now, effects);
            }
            state.mail_pause(now - last_news)
        });
        match result {
            Ok(Received::Nothing | Received::All) => emptied = began,
            Ok(Received::Part) => continue,
            Ok(Received::NoRoom) => {}
            Err(_) => sleep(POLL).await,
        }
        if timeout(pause, shared.receiver.notified()).await.is_ok() {
            last_news = Instant::now();
        }
    }
}

enum Received {
    Nothing,
    All,
    /// More may be waiting.
    Part,
    NoRoom,
}

/// Requests stay in the table while there is no room for their replies.
async fn receive(shared: &Arc<Shared>, session: &Session) -> Result<Received> {
    retract(shared, session).await?;
    let room = lock(&shared.mailbox).room();
    if room == 0 {
        return Ok(Received::NoRoom);
    }
    let age = millis(shared.target.options.timeout);
    let receive = statement!(
        sql::RECEIVE,
        shared.id,
        age,
        signed(room),
        signed(BATCH_BYTES)
    );
    let rows = session.run(receive.frequent()).await?;
    let mut bytes = 0;
    for row in &rows {
        bytes += deliver(shared, row)?;
    }
    Ok(match rows.len() {
        0 => Received::Nothing,
        count if count == room || bytes >= BATCH_BYTES => Received::Part,
        _ => Received::All,
    })
}

/// Takes back the requests that a former leader has not read, so that their callers know the outcome.
async fn retract(shared: &Shared, session: &Session) -> Result {
    let options = &shared.target.options;
    let (term, _) = shared.look(State::newest_term);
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
    for row in session.run(retract).await? {
        reply(shared, row.try_get("call")?, Err(OTHER_LEADER.to_owned()));
    }
    Ok(())
}

/// Any client of the database can send a hint, so it only makes this instance look.
pub(super) fn take_hint(shared: &Shared, hint: &str) {
    let has_news = match hint.parse::<i64>() {
        Ok(recipient) if recipient == shared.id => {
            shared.receiver.notify_one();
            // The caller of a command waits for its transaction next.
            lock(&shared.mailbox).has_calls()
        }
        Ok(writer) => writer < 0 && writer != -shared.id,
        Err(_) => false,
    };
    shared.decide(|state, now, effects| {
        state.note_hint(now);
        if has_news {
            state.hear_news(effects);
        }
    });
}

fn reply(shared: &Shared, call: i64, result: std::result::Result<Vec<u8>, String>) {
    let call = lock(&shared.mailbox).end_call(call);
    if let Some(call) = call {
        if call.is_for_leader() {
            shared.decide(|state, now, _| state.note_reply(true, now));
        }
        _ = call.reply.send(result.map_err(ForwardError::Undelivered));
    }
}

/// Returns the stored size of the message.
fn deliver(shared: &Arc<Shared>, row: &Row) -> Result<usize> {
    let peer = row.try_get("sender")?;
    let call = row.try_get("call")?;
    let kind = row.try_get("kind")?;
    let term = row.try_get("term")?;
    let stored = row.try_get("data")?;
    let content = match shared
        .seal()
        .open(PURPOSE, &[shared.id, peer, call, kind, term], stored)
    {
        Ok(content) => content.into_owned(),
        Err(flaw) => {
            tracing::warn!("dropping a damaged message of instance {peer}: {flaw:?}");
            return Ok(stored.len());
        }
    };
    match kind {
        kind::REPLY => {
            reply(shared, call, Ok(content));
            if !shared.target.can_listen() {
                shared.hear_news();
            }
        }
        kind::REFUSAL => reply(
            shared,
            call,
            Err(String::from_utf8_lossy(&content).into_owned()),
        ),
        _ => {
            let deadline = Instant::now();
            serve(
                shared,
                Message {
                    peer,
                    call,
                    kind,
                    term,
                    content,
                    deadline,
                },
            );
        }
    }
    Ok(stored.len())
}

/// Answers a request in a task of its own.
fn serve(shared: &Arc<Shared>, mut message: Message) {
    let shared = Arc::clone(shared);
    let reservation = lock(&shared.mailbox).reserve(message.content.len());
    tokio::spawn(async move {
        let admitted = catch_unwind(AssertUnwindSafe(|| admit(&shared, &mut message)));
        shared.decide(|state, _, _| state.end_admission());
        // After a panic, the caller's deadline reports that the outcome is unknown.
        let reply = match admitted {
            Ok(Ok(reply)) => AssertUnwindSafe(reply)
                .catch_unwind()
                .await
                .ok()
                .map(|it| (kind::REPLY, it)),
            Ok(Err(why)) => Some((kind::REFUSAL, why.into())),
            Err(_) => None,
        };
        let reply = reply.map(|(kind, content)| Message {
            kind,
            content,
            deadline: Instant::now() + shared.target.options.timeout,
            ..message
        });
        lock(&shared.mailbox).reply(reservation, reply);
        shared.sender.notify_one();
    });
}

/// Gives a request to its handler, or says why none gets it.
fn admit(
    shared: &Shared,
    request: &mut Message,
) -> std::result::Result<ClusterFuture<Vec<u8>>, &'static str> {
    let handler: Option<Arc<dyn Handler>> = match request.kind {
        kind::REQUEST
            if !shared.decide(|state, now, _| state.begin_admission(request.term, now)) =>
        {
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
