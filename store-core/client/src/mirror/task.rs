//! The task of a mirror. It connects, publishes each whole result, and notices when the mirror goes stale.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use reqwest::header::HeaderValue;
use store_core::Position;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use super::copy::{Copier, Decode, Objects, Step};
use super::freshness::{Freshness, PATIENCE};
use crate::answer::{EVENTS, Failed, Prospect};
use crate::client::Client;
use crate::error::{ClientError, place};
use crate::retry::Retry;

/// It replaces the timeout of the user's HTTP client, which would cut each stream.
const STREAM_TIMEOUT: Duration = Duration::from_hours(24 * 365);

/// What the task tells the user. The channel closes when the task has ended.
#[derive(Clone, Default)]
pub(super) struct State {
    pub(super) result: Option<(Objects, Position)>,
    pub(super) current_until: Option<Instant>,
    pub(super) error: Option<ClientError>,
    /// Counts the changes of the objects, and of whether they are current.
    pub(super) changes: u64,
}

pub(super) struct Task {
    path: String,
    decode: Decode,
    state: State,
    /// The ID of the event that has led to the result, if the feed is resumable.
    last_id: Option<Arc<str>>,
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
        loop {
            let began = Instant::now();
            let Err(failed) = self.follow(client, &retry).await;
            if self.state.error.is_none() || failed.prospect == Prospect::Nothing {
                tracing::warn!("a mirror has no stream: {}", failed.error);
            }
            self.state.error = Some(failed.error);
            self.publish(None);
            if self.state.result.is_some() && failed.prospect != Prospect::Nothing {
                retry.note_lifetime(began.elapsed());
                retry.change_server();
                retry.pause().await;
            } else if !retry.go_on(failed.prospect).await {
                return;
            }
        }
    }

    /// Reads one connection until it fails.
    async fn follow(&mut self, client: &Client, retry: &Retry<'_>) -> Result<Infallible, Failed> {
        let url = retry.url(&self.path)?;
        let ended = |why| ClientError::Connection(format!("{}: {why}", place(&url)));
        let (mut request, mut resumed) =
            (client.0.http.get(url.clone()).timeout(STREAM_TIMEOUT), None);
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
        let response = timeout(limit, client.open(request, EVENTS)).await;
        let mut response = response.map_err(|_| ended("the server does not answer"))??;
        let mut dead_at = Instant::now() + PATIENCE;
        loop {
            let stale_at = self.state.current_until;
            match timeout_at(stale_at.unwrap_or(dead_at), response.chunk()).await {
                Ok(piece) => {
                    let mut bytes = &*piece?.ok_or_else(|| ended("the stream has ended"))?;
                    while let Some(step) = copier.next(&mut bytes)? {
                        self.take(step, &mut freshness);
                    }
                    dead_at = Instant::now() + PATIENCE;
                }
                Err(_) if stale_at.is_some() => self.publish(None),
                Err(_) => return Err(ended("the stream is silent").into()),
            }
            if self.state.current_until.is_none() && freshness.may_have_drifted() {
                return Err(ended("the stream is stale").into());
            }
        }
    }

    fn take(&mut self, step: Step, freshness: &mut Freshness) {
        (self.state.result, self.last_id) = (Some((step.objects, step.position)), step.id);
        self.state.changes += u64::from(step.heartbeat.is_none());
        self.publish(step.heartbeat.map_or(self.state.current_until, |elapsed| {
            freshness.heartbeat(elapsed)
        }));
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
