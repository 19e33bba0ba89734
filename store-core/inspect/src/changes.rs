//! The source of all streams: the items of a watch, and heartbeats between them.
//!
//! Invariant: a heartbeat follows a recent [`Check`], and all changes up to the version of that check.

use std::time::Duration;

use axum::body::Body;
use futures_util::future::{BoxFuture, Shared, select};
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt as _, StreamExt as _};
use store_core::{EventBatch, Follow, Followed, Position, Schema, Version};
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// The interval of heartbeats. Together with [`CHECK_TIME`], it is below the 14 s that a client waits for a heartbeat.
const HEARTBEAT: Duration = Duration::from_secs(5);
/// The time limit of a check, which outlasts an election. An older check proves nothing.
pub(crate) const CHECK_TIME: Duration = Duration::from_secs(8);
/// A watch learns of a commit just after the snapshots do, and is not woken unless the commit matches.
const PROGRESS_POLL: Duration = Duration::from_millis(10);
/// A larger transaction, such as a restore, is sent as a reset: one message could otherwise contain the whole table.
const CHANGES_MAX: usize = 1_000;

/// Completes when the program wants its streams to end.
pub(crate) type Stop = Shared<BoxFuture<'static, ()>>;

/// What a member has found out about its own state.
#[derive(Clone, Copy)]
pub(crate) enum Check {
    /// No member had a later version when the check began.
    Latest(Version),
    /// The member has made no read, so the heartbeat only keeps the connection open.
    Skipped,
}

pub(crate) enum Item<S: Schema> {
    Followed(Followed<S>),
    /// With the time at which its check began.
    Heartbeat(Instant),
}

pub(crate) struct Source<S: Schema> {
    follow: Follow<S>,
    /// The position up to which everything was returned.
    pub(crate) position: Option<Position>,
    checks: BoxStream<'static, (Instant, Check)>,
    /// The check that waits for its heartbeat, and when it began.
    due: Option<(Instant, Check)>,
}

impl<S: Schema> Source<S> {
    /// The first check begins after `delay`. A check that returns `None` ends the source.
    pub(crate) fn new<F: Future<Output = Option<Check>> + Send>(
        follow: Follow<S>,
        delay: Duration,
        check: impl Fn() -> F + Send + 'static,
    ) -> Self {
        let checks = stream::unfold(
            (Instant::now() + delay, check),
            |(time, check)| async move {
                sleep_until(time).await;
                let (began, checking) = (Instant::now(), check());
                let checked = timeout(CHECK_TIME, checking).await.ok()??;
                Some(((began, checked), (began + HEARTBEAT, check)))
            },
        );
        Self {
            follow: follow.memory_only(),
            position: None,
            checks: checks.boxed(),
            due: None,
        }
    }

    /// Continues with another watch.
    pub(crate) fn restart(&mut self, follow: Follow<S>) {
        (self.follow, self.position) = (follow.memory_only(), None);
    }

    /// Returns `None` if the watch has ended, or a check has failed.
    pub(crate) async fn next(&mut self) -> Option<Item<S>> {
        loop {
            self.due.take_if(|(began, _)| began.elapsed() > CHECK_TIME);
            if let Some((began, check)) = self.due {
                self.position = self.follow.progress().or(self.position);
                let reached = self.position.map(|position| position.version);
                let has_caught_up = match check {
                    Check::Latest(version) => reached >= Some(version),
                    Check::Skipped => true,
                };
                if has_caught_up {
                    self.due = None;
                    return Some(Item::Heartbeat(began));
                }
            }
            tokio::select! {
                biased;
                checked = self.checks.next(), if self.due.is_none() => self.due = Some(checked?),
                next = self.follow.recv_async() => {
                    let next = next.ok()?;
                    self.position = Some(next.position());
                    return Some(Item::Followed(next));
                }
                () = sleep(PROGRESS_POLL), if self.due.is_some() => {}
            }
        }
    }
}

/// Returns a response with only the changes, for a client that reads pages after each reset. `message` gets the changes up to a position,
/// or `None` for a reset.
///
/// The response reads the watch only as fast as the client does. A client that falls behind the watch's buffer gets a reset.
pub(crate) fn body<S: Schema>(
    follow: Follow<S>,
    message: impl Fn(Position, Option<&EventBatch<S>>) -> String + Send + 'static,
) -> Body {
    // The lines show the member's own state, also without a quorum.
    let check = || async { Some(Check::Skipped) };
    Body::from_stream(stream::unfold(
        (
            Source::new(follow.skipping_ahead(), HEARTBEAT, check),
            message,
        ),
        move |(mut source, message)| async move {
            let text = match source.next().await? {
                Item::Followed(Followed::Changes(batch)) if batch.events().len() <= CHANGES_MAX => {
                    message(batch.position(), Some(&batch))
                }
                Item::Followed(other) => message(other.position(), None),
                Item::Heartbeat(_) => "\n".to_owned(),
            };
            Some((Ok::<_, !>(text), (source, message)))
        },
    ))
}

/// Returns a signal that completes with the first of two.
pub(crate) fn either(one: Stop, other: BoxFuture<'static, ()>) -> Stop {
    select(one, other).map(drop).boxed().shared()
}
