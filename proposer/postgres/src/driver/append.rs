//! Makes and sends the statements for the rows of the state's pipeline, and reports their answers in order.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use proposer::erased::Proposal;
use tokio::time::timeout_at;

use crate::connection::{Answer, Connection, Session, Statement};
use crate::error::{Error, Result};
use crate::shared::{Shared, lock};
use crate::state::Appended;
use crate::tables::entry;
use crate::tables::row::NewRow;

#[derive(Default)]
pub(super) struct Appender {
    /// The entry whose parts are getting their rows.
    entry: Vec<u8>,
    /// One for each unconfirmed row, with the time at which it was made.
    statements: VecDeque<(Statement, Instant)>,
    /// One for each of the first statements, on this connection.
    answers: FuturesOrdered<Answer>,
    connection: Option<Arc<Connection>>,
    /// The number of those answers, including one that has just arrived.
    sent: usize,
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
        let statement = statement.map_err(|error| Error::incompatible(error.what))?;
        self.statements.push_back((statement, Instant::now()));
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
        if matches!(result, Appended::Committed) {
            let (_, made) = self.statements.pop_front().expect("an answer has a row");
            lock(&shared.log_stats).record_flush(made.elapsed());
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

    /// Returns `None` if the driver is woken first.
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
            let late = || {
                shared
                    .dialer
                    .failure()
                    .unwrap_or_else(|| Error::timeout(options.timeout))
            };
            let connected = timeout_at(deadline.into(), session.connect()).await;
            self.connection = Some(connected.map_err(|_| late())??);
        }
        let connection = self.connection.clone().expect("it was just opened");
        // A connection that was open before may have died unnoticed.
        let limit = if connection.opened < since {
            options.attempt()
        } else {
            options.timeout
        };
        let exchange = async {
            connection.prepare(&self.statements[0].0).await?;
            for (statement, _) in self.statements.range(self.answers.len().min(rows)..rows) {
                self.answers.push_back(connection.send(statement.clone()));
            }
            self.sent = self.answers.len();
            let answer = tokio::select! {
                biased;
                Some(answer) = self.answers.next() => answer?,
                () = shared.driver.notified(), if takes_more => return Ok(None),
            };
            let is_appended = answer.first().map(|row| row.try_get(0)).transpose()?;
            Ok(Some(match is_appended {
                Some(true) if connection.take_warning() => Appended::Cancelled { sent: self.sent },
                Some(true) => Appended::Committed,
                _ => Appended::Refused,
            }))
        };
        let result = timeout_at((since + limit).into(), exchange).await;
        result.unwrap_or_else(|_| Err(Error::timeout(limit)))
    }
}
