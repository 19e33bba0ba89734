//! Makes and sends the statements for the rows of the state's pipeline, and reports their answers in order.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use futures_util::StreamExt as _;
use futures_util::future::OptionFuture;
use futures_util::stream::FuturesOrdered;
use proposer::Proposal;
use tokio::time::timeout_at;

use crate::connection::{Answer, Connection, Session, Statement, notice_closed, statement};
use crate::error::{Error, Result};
use crate::options::POLL;
use crate::shared::{Shared, lock};
use crate::state::Appended;
use crate::tables::entry;
use crate::tables::row::{NewRow, StoredRow};

#[derive(Default)]
pub(super) struct Appender {
    /// The entry whose parts are getting their rows.
    entry: Vec<u8>,
    /// One for each unconfirmed row, with the time at which it was made, and the row for the repair.
    statements: VecDeque<(Statement, Instant, Option<StoredRow>)>,
    /// One for each of the first statements, on this connection.
    answers: FuturesOrdered<Answer>,
    connection: Option<Arc<Connection>>,
    /// The number of those answers, including one that has just arrived.
    sent: usize,
    /// After a quiet time, a gateway may have forgotten the connection. The answer to this statement, which goes just ahead of the first
    /// row, tells that from a slow commit.
    probe: Option<Answer>,
    last_commit: Option<Instant>,
}

impl Appender {
    pub(super) fn encode(
        &mut self,
        shared: &Shared,
        row: &NewRow,
        entry: Option<(Vec<Proposal>, usize)>,
    ) -> Result {
        if let Some((proposals, bytes)) = entry {
            self.entry = entry::encode(&proposals, bytes);
            if self.entry.len() != bytes {
                return Err(Error::incompatible(
                    "the encoding of a transaction does not have the length that it states",
                ));
            }
        }
        // The row is in the pipeline, so the instance cannot go on without it.
        let statement = row.statement(&shared.target, shared.seal(), &self.entry);
        let (statement, stored) = statement.map_err(|error| Error::incompatible(error.what))?;
        self.statements
            .push_back((statement, Instant::now(), stored));
        if row.is_last {
            self.entry = Vec::new();
        }
        Ok(())
    }

    /// Carries out [`Action::Append`](crate::state::Action::Append).
    pub(super) async fn append(
        &mut self,
        shared: &Shared,
        session: &Session,
        rows: usize,
        since: Instant,
        takes_more: bool,
    ) {
        let result = match self
            .exchange(shared, session, rows, since, takes_more)
            .await
        {
            Ok(None) => return,
            Ok(Some(result)) => result,
            Err(error) => {
                if let Some(connection) = &self.connection {
                    session.note_failed_commit(connection, &error);
                }
                Appended::Failed {
                    error,
                    sent: self.sent,
                }
            }
        };
        self.probe = None;
        if matches!(result, Appended::Committed(_)) {
            let (_, made, _) = self.statements.pop_front().expect("an answer has a row");
            lock(&shared.log_stats).record_flush(made.elapsed());
            self.last_commit = Some(Instant::now());
        } else {
            self.answers = FuturesOrdered::new();
        }
        if matches!(result, Appended::Refused) {
            // The next login tells if a setting was the cause.
            session.close();
        }
        self.sent = self.answers.len();
        if self.answers.is_empty() {
            self.connection = None;
        }
        if !shared.decide(|state, now, effects| state.count_append(result, now, effects)) {
            *self = Self::default();
        }
    }

    /// Returns `None` if the probe is answered first, or the driver is woken.
    async fn exchange(
        &mut self,
        shared: &Shared,
        session: &Session,
        rows: usize,
        since: Instant,
        takes_more: bool,
    ) -> Result<Option<Appended>> {
        let options = &shared.target.options;
        let deadline = since + options.timeout;
        if self.connection.is_none() {
            // A row that was never sent is aborted, and not unknown.
            notice_closed().await;
            let late = || {
                shared
                    .dialer
                    .failure()
                    .unwrap_or_else(|| Error::timeout(options.timeout))
            };
            let connected = timeout_at(deadline.into(), session.connect()).await;
            let connection = self.connection.insert(connected.map_err(|_| late())??);
            if connection.opened < since && self.last_commit.is_none_or(|it| it + POLL < since) {
                self.probe = Some(connection.send(statement!("select 1")));
            }
        }
        let connection = self.connection.clone().expect("it was just opened");
        let limit = if self.probe.is_some() {
            options.attempt()
        } else {
            options.timeout
        };
        let exchange = async {
            connection.prepare(&self.statements[0].0).await?;
            for (statement, ..) in self.statements.range(self.answers.len().min(rows)..rows) {
                self.answers.push_back(connection.send(statement.clone()));
            }
            self.sent = self.answers.len();
            let answer = tokio::select! {
                biased;
                Some(answer) = OptionFuture::from(self.probe.as_mut()) => {
                    self.probe = None;
                    return answer.map(|_| None);
                }
                Some(answer) = self.answers.next() => answer?,
                () = shared.appender.notified(), if takes_more => return Ok(None),
            };
            let is_appended = answer.first().map(|row| row.try_get(0)).transpose()?;
            Ok(Some(match is_appended {
                Some(true) if connection.take_warning() => Appended::Cancelled { sent: self.sent },
                Some(true) => Appended::Committed(self.statements[0].2.take()),
                _ => Appended::Refused,
            }))
        };
        let result = timeout_at((since + limit).into(), exchange).await;
        result.unwrap_or_else(|_| Err(Error::timeout(limit)))
    }
}
