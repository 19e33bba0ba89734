//! The task of a mirror. It connects, publishes each whole result, and notices when the mirror goes stale.

use std::sync::Arc;
use std::time::Duration;

use reqwest::Method;
use reqwest::header::HeaderValue;
use store_core::Position;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use super::copy::{Copier, Decode, Objects, Step};
use super::freshness::{Freshness, PATIENCE};
use super::homecoming::Homecoming;
use crate::answer::{EVENTS, Failed, Prospect};
use crate::client::Client;
use crate::error::{ClientError, place};
use crate::retry::Retry;

/// It replaces the timeout of the user's HTTP client, which would cut each stream.
const STREAM_TIMEOUT: Duration = Duration::from_hours(24 * 365);

const NO_ANSWER: &str = "the server does not answer; if other requests work, a proxy buffers the stream, so turn that off";
const SILENT: &str = "the stream is silent; if each connection ends like this, a proxy buffers the stream, so turn that off";

/// What the task tells the user. The channel closes when the task has ended.
#[derive(Clone, Default)]
pub(super) struct State {
    pub(super) result: Option<(Objects, Position)>,
    pub(super) current_until: Option<Instant>,
    pub(super) error: Option<ClientError>,
    /// The last refusal, once no server has given a stream for a whole timeout after the first.
    pub(super) refusal: Option<ClientError>,
    /// Counts the changes of the objects and of whether they are current, and the refusals.
    pub(super) changes: u64,
}

pub(super) struct Task {
    path: String,
    decode: Decode,
    state: State,
    /// The ID of the event that has led to the result, if the feed is resumable.
    last_id: Option<Arc<str>>,
    /// When a server has first turned the request down, unless one has given a stream since.
    refused_since: Option<Instant>,
    user: watch::Sender<State>,
}

impl Task {
    pub(super) fn spawn(client: Client, path: String, decode: Decode) -> watch::Receiver<State> {
        let (user, state) = watch::channel(State::default());
        let task = Self {
            path,
            decode,
            state: State::default(),
            last_id: None,
            refused_since: None,
            user: user.clone(),
        };
        tokio::spawn(async move {
            tokio::select! {
                () = user.closed() => {}
                () = task.run(&client) => {}
            }
        });
        state
    }

    async fn run(mut self, client: &Client) {
        let mut retry = Retry::new(client);
        // Behind a balancer, the one URL may lead to another server after a failure.
        let mut has_failed = false;
        loop {
            let began = Instant::now();
            let homecoming = Homecoming::new(has_failed || !retry.is_at_home());
            let followed = self.follow(client, &mut retry, homecoming).await;
            has_failed = followed.is_err();
            let Err(failed) = followed else {
                retry.go_home();
                continue;
            };
            self.note_failure(&failed, client.0.options.timeout);
            if self.state.result.is_some() && failed.prospect != Prospect::Nothing {
                retry.note_lifetime(began.elapsed());
                retry.change_server(failed.retry_after);
                retry.pause().await;
            } else if !retry.go_on(&failed).await {
                return;
            }
        }
    }

    fn note_failure(&mut self, failed: &Failed, patience: Duration) {
        let is_refusal = failed.prospect == Prospect::AnotherServer && self.state.result.is_some();
        let is_news = self.state.error.is_none() || (is_refusal && self.refused_since.is_none());
        if is_news || failed.prospect == Prospect::Nothing {
            tracing::warn!("a mirror has no stream: {}", failed.error);
        }
        if is_refusal {
            let since = self.refused_since.get_or_insert_with(Instant::now);
            self.state.refusal = (since.elapsed() >= patience).then(|| failed.error.clone());
            self.state.changes += 1;
        } else if failed.prospect == Prospect::Nothing {
            self.state.refusal = None;
        }
        self.state.error = Some(failed.error.clone());
        self.publish(None);
    }

    /// Reads one connection until it fails, or the mirror can return to its first server.
    async fn follow(
        &mut self,
        client: &Client,
        retry: &mut Retry<'_>,
        mut homecoming: Homecoming,
    ) -> Result<(), Failed> {
        let url = retry.url(&self.path)?;
        let ended = |why| ClientError::Connection(format!("{}: {why}", place(&url)));
        let request = retry.request(Method::GET, url.clone()).await?;
        let mut request = request.timeout(STREAM_TIMEOUT);
        let mut resumed = None;
        if let Some(id) = self
            .last_id
            .as_deref()
            .and_then(|id| HeaderValue::from_str(id).ok())
        {
            request = request.header("last-event-id", id);
            resumed = self.state.result.clone().map(|(objects, _)| objects);
        }
        let (mut copier, mut freshness) = (
            Copier::new(&client.0.options, self.decode, resumed),
            Freshness::begin(),
        );
        let limit = self
            .state
            .result
            .as_ref()
            .map_or_else(|| retry.timeout(), |_| PATIENCE);
        let sent = Instant::now();
        let response = timeout(limit, client.open(request, EVENTS)).await;
        let mut response = response.map_err(|_| ended(NO_ANSWER))??;
        let delay = sent.elapsed();
        let mut dead_at = Instant::now() + PATIENCE;
        loop {
            let stale_at = self.state.current_until;
            let piece = tokio::select! {
                biased;
                () = homecoming.succeeded() => return Ok(()),
                piece = timeout_at(stale_at.unwrap_or(dead_at), response.chunk()) => piece,
            };
            match piece {
                Ok(piece) => {
                    let mut bytes = &*piece?.ok_or_else(|| ended("the stream has ended"))?;
                    while let Some(step) = copier.next(&mut bytes)? {
                        retry.note_answer();
                        let until = step.heartbeat.map(|it| freshness.heartbeat(it));
                        if until.is_some_and(|it| Freshness::is_handicapped(delay, it)) {
                            return Err(ended(
                                "the server has answered too late for a current mirror",
                            )
                            .into());
                        }
                        if until.flatten().is_some() {
                            client.0.note_version(step.position.version.get());
                        }
                        homecoming.consider(client, &self.path, self.decode, &step);
                        self.take(step, until.unwrap_or(self.state.current_until));
                    }
                    dead_at = Instant::now() + PATIENCE;
                }
                Err(_) if stale_at.is_some() => self.publish(None),
                Err(_) => return Err(ended(SILENT).into()),
            }
            if self.state.current_until.is_none() && freshness.may_have_drifted() {
                return Err(ended("the stream is stale").into());
            }
        }
    }

    fn take(&mut self, step: Step, current_until: Option<Instant>) {
        self.state.result = Some((step.objects, step.position));
        self.last_id = step.id;
        self.refused_since = None;
        self.state.refusal = None;
        self.state.changes += u64::from(step.heartbeat.is_none());
        self.publish(current_until);
    }

    fn publish(&mut self, current_until: Option<Instant>) {
        let (state, now) = (&mut self.state, Some(Instant::now()));
        let is_current = current_until > now;
        // The user may have seen the mirror go stale before this task has woken up.
        let stays_as_it_is = if is_current {
            state.current_until > now
        } else {
            state.current_until.is_none()
        };
        state.changes += u64::from(!stays_as_it_is);
        state.current_until = current_until.filter(|_| is_current);
        state.error.take_if(|_| is_current);
        // This frees the previous result after the channel's lock is released.
        drop(self.user.send_replace(state.clone()));
    }
}
