//! Sends letters and notifications. A notification is only a hint: it has no content, and each instance also polls.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use proposer::{AbortReason, ForwardError};
use tokio::time::{sleep, timeout_at};

use crate::connection::{Session, Statement, statement};
use crate::state::mailbox::Letter;
use crate::state::{POLL, Shared, lock};
use crate::tables::sql;
use crate::trouble::Result;

pub(super) const PURPOSE: &str = "mail";

/// Returns the channel of a service. A notification there names the recipient of a letter, or, with a minus, who has written to the log.
pub(super) fn channel(shared: &Shared) -> String {
    format!("statehouse_{:016x}", shared.seal().service)
}

/// Ends when the mailbox is closed, and everything is sent.
pub(super) async fn run(shared: Arc<Shared>) {
    let mut session = Session::new(&shared.target, None);
    while await_letters(&shared).await {
        let connected = session.connect().await.map(drop);
        let (batch, has_hint) = {
            let (mut mailbox, now) = (lock(&shared.mailbox), Instant::now());
            (mailbox.take_batch(now), mailbox.take_hint(now))
        };
        let undelivered = match connected.and_then(|()| send(&shared, &batch, has_hint)) {
            Ok(statement) => match session.run(statement).await {
                Ok(_) => continue,
                Err(_) => None,
            },
            Err(trouble) => Some(AbortReason::DatabaseUnavailable(trouble.what).to_string()),
        };
        for letter in batch {
            // A reply may arrive twice, but a request must not.
            if letter.is_reply() {
                lock(&shared.mailbox).post(letter);
                continue;
            }
            let call = lock(&shared.mailbox).end_call(letter.call);
            if let Some((call, why)) = call.zip(undelivered.clone()) {
                _ = call.reply.send(Err(ForwardError::Undelivered(why)));
            }
        }
        if lock(&shared.mailbox).is_closed {
            return;
        }
        sleep(POLL).await;
    }
}

/// Returns false if nothing will be sent any more.
async fn await_letters(shared: &Shared) -> bool {
    loop {
        let (has_letters, hint_due, is_done) = {
            let mailbox = lock(&shared.mailbox);
            (
                mailbox.has_letters(),
                mailbox.hint_due,
                mailbox.is_closed && mailbox.serving.is_empty(),
            )
        };
        match hint_due {
            _ if has_letters => return true,
            Some(due) if due <= Instant::now() => return true,
            Some(due) => _ = timeout_at(due.into(), shared.outbox.notified()).await,
            None if is_done => return false,
            None => shared.outbox.notified().await,
        }
    }
}

fn send(shared: &Shared, batch: &[Letter], has_hint: bool) -> Result<Statement> {
    let column = |of: fn(&Letter) -> i64| batch.iter().map(of).collect::<Vec<_>>();
    let sealed = batch.iter().map(|letter| {
        let numbers = [
            letter.peer,
            shared.id,
            letter.call,
            letter.kind,
            letter.term,
        ];
        shared.seal().close(PURPOSE, &numbers, &letter.content)
    });
    let hints = batch
        .iter()
        .map(|letter| letter.peer)
        .chain(has_hint.then_some(-shared.id));
    let hints: BTreeSet<_> = hints.filter(|_| shared.target.can_listen()).collect();
    Ok(statement!(
        sql::SEND,
        shared.id,
        column(|it| it.peer),
        column(|it| it.call),
        column(|it| it.kind),
        column(|it| it.term),
        sealed.collect::<Result<Vec<_>>>()?,
        channel(shared),
        hints.iter().map(i64::to_string).collect::<Vec<_>>(),
    ))
}
