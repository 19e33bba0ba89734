//! Writes the leader's proposals. The next row is sent before the last one is confirmed, because the server refuses it if that one fails.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesOrdered;
use proposer::AbortReason;
use proposer::erased::Proposal;
use tokio::time::timeout_at;

use super::Driver;
use crate::connection::{Answer, Connection, Statement};
use crate::state::intake::NO_LEADER;
use crate::state::questions::Mark;
use crate::state::{POLL, Shared, lock};
use crate::tables::entry;
use crate::tables::row::{Cursor, PART_BYTES, Reader, signed};
use crate::trouble::{Result, Trouble};

/// The rows in flight. With more, a near server gets smaller groups, and a distant one gains little.
const DEPTH: usize = 3;

struct Unconfirmed {
    cursor: Cursor,
    statement: Statement,
    /// The proposals that this row commits. It is empty unless the row ends an entry.
    group: Vec<Proposal>,
    /// The reads that its success answers.
    mark: Mark,
    made_at: Instant,
    attempts: u32,
}

/// An entry of which not all parts have a row yet.
struct Splitting {
    group: Vec<Proposal>,
    bytes: Vec<u8>,
    part: usize,
}

struct Pipeline {
    term: i64,
    /// The newest row, which may be unconfirmed.
    tip: Cursor,
    rows: VecDeque<Unconfirmed>,
    /// One for each of the first rows.
    answers: FuturesOrdered<Answer>,
    splitting: Option<Splitting>,
}

enum Event {
    Appended,
    /// The fence has refused the oldest row.
    Refused,
    /// Somebody has cancelled the wait for a standby. A repetition waits again.
    Warned,
    NewProposals,
}

impl Pipeline {
    fn fill(&mut self, shared: &Shared) -> Result {
        while self.rows.len() < DEPTH {
            if self.splitting.is_none() {
                let Some(group) = lock(&shared.intake).take() else {
                    break;
                };
                let bytes = entry::encode(&group.proposals, group.bytes);
                self.splitting = Some(Splitting {
                    group: group.proposals,
                    bytes,
                    part: 0,
                });
            }
            let Some(Splitting { group, bytes, part }) = &mut self.splitting else {
                break;
            };
            let rest = &bytes[*part * PART_BYTES..];
            let content = &rest[..rest.len().min(PART_BYTES)];
            let reached = group
                .last()
                .filter(|_| rest.len() <= PART_BYTES)
                .map(|last| last.id.version);
            let mark = lock(&shared.questions).mark();
            let (cursor, statement) = self.tip.append(
                (&shared.target, shared.seal()),
                self.term,
                (signed(*part), content),
                reached,
            )?;
            *part += 1;
            let group = self
                .splitting
                .take_if(|_| reached.is_some())
                .map(|it| it.group)
                .unwrap_or_default();
            self.tip = cursor;
            self.rows.push_back(Unconfirmed {
                cursor,
                statement,
                group,
                mark,
                made_at: Instant::now(),
                attempts: 0,
            });
        }
        Ok(())
    }

    /// Sends the rows that have no answer on its way, and waits.
    async fn next_event(&mut self, connection: &Connection, shared: &Shared) -> Result<Event> {
        connection.prepare(&self.rows[0].statement).await?;
        for row in self.rows.iter_mut().skip(self.answers.len()) {
            row.attempts += 1;
            self.answers
                .push_back(connection.send(row.statement.clone()));
        }
        let answer = tokio::select! {
            biased;
            Some(answer) = self.answers.next() => answer?,
            () = shared.work.notified(), if self.rows.len() < DEPTH => return Ok(Event::NewProposals),
        };
        let is_appended = answer.first().map(|row| row.try_get(0)).transpose()?;
        Ok(match is_appended {
            Some(true) if connection.take_warning() => Event::Warned,
            Some(true) => Event::Appended,
            _ => Event::Refused,
        })
    }

    /// Whether the server may have a row that commits a proposal.
    fn is_in_doubt(&self) -> bool {
        self.rows
            .iter()
            .any(|row| row.attempts > 0 && !row.group.is_empty())
    }

    fn into_proposals(self) -> Vec<Proposal> {
        let groups = self.rows.into_iter().map(|row| row.group);
        groups
            .chain(self.splitting.map(|it| it.group))
            .flatten()
            .collect()
    }
}

impl Driver<'_> {
    /// Returns when no proposal waits. If one cannot be committed, it drops all, and the term is over for this instance.
    pub(super) fn commit_queued(&mut self, term: i64) -> Result {
        let (shared, patience) = (self.shared, self.shared.target.options.timeout);
        let mut pipeline = Pipeline {
            term,
            tip: self.reader.cursor,
            rows: VecDeque::new(),
            answers: FuturesOrdered::new(),
            splitting: None,
        };
        // The server's time begins when there is a row to wait for. Encoding and applying a large entry do not count.
        let (mut deadline, mut pause) = (None, Duration::ZERO);
        let trouble = loop {
            if let Err(trouble) = pipeline.fill(shared) {
                break trouble;
            }
            if pipeline.rows.is_empty() {
                return Ok(());
            }
            let end = *deadline.get_or_insert_with(|| Instant::now() + patience);
            let event = async {
                pipeline
                    .next_event(self.session.connect().await?, shared)
                    .await
            };
            let event = self
                .runtime
                .block_on(async { timeout_at(end.into(), event).await });
            match event.unwrap_or_else(|_| Err(Trouble::timeout(patience))) {
                Ok(Event::NewProposals) => {}
                Ok(Event::Warned) => pipeline.answers = FuturesOrdered::new(),
                Ok(Event::Appended) => {
                    let row = pipeline.rows.pop_front().expect("an answer has a row");
                    self.confirm(row)?;
                    (deadline, pause) = (None, Duration::ZERO);
                }
                Ok(Event::Refused) => {
                    let is_in_doubt = pipeline.rows[0].attempts > 1 && pipeline.is_in_doubt();
                    // The next login tells if a setting was the cause.
                    self.session.close();
                    self.drop_proposals(pipeline.into_proposals(), is_in_doubt, &NO_LEADER);
                    return Ok(());
                }
                Err(trouble) => {
                    self.session.close();
                    pipeline.answers = FuturesOrdered::new();
                    if shared.is_stopping() || Instant::now() + pause + POLL >= end {
                        break trouble;
                    }
                    self.pause(std::mem::replace(&mut pause, POLL));
                }
            }
        };
        let (is_in_doubt, reason) = (
            pipeline.is_in_doubt(),
            AbortReason::DatabaseUnavailable(trouble.what.clone()),
        );
        self.drop_proposals(pipeline.into_proposals(), is_in_doubt, &reason);
        Err(trouble)
    }

    fn confirm(&mut self, row: Unconfirmed) -> Result {
        let shared = self.shared;
        self.reader = Reader::after(row.cursor);
        *lock(&shared.cursor) = row.cursor;
        lock(&shared.log_stats).record_flush(row.made_at.elapsed());
        self.recover();
        let ends_entry = !row.group.is_empty();
        self.apply(row.group)?;
        self.answer(row.mark);
        self.announce();
        if ends_entry {
            self.compactor.poll(shared, &self.replica, self.term);
        }
        Ok(())
    }
}
