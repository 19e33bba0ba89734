//! Chooses the server and the time of each attempt.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use reqwest::header::CONNECTION;
use reqwest::{Method, RequestBuilder, Url};
use store_service::internal::http_forms::FOLLOWER;
use tokio::time::{Instant, sleep_until};

use crate::answer::{Failed, JSON, Prospect};
use crate::client::{Client, HOME};
use crate::error::ClientError;
use crate::leader::has_role;

/// The pause doubles between these bounds. The upper one is about as long as an election.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// A wrong `Retry-After` must not silence a mirror for hours.
const RETRY_AFTER_MAX: Duration = Duration::from_mins(5);

/// The attempts of one call. If it is dropped during an attempt, later calls begin at the next server, because this one may be frozen.
pub(crate) struct Retry<'a> {
    client: &'a Client,
    server: usize,
    began: Instant,
    pause: Duration,
    /// How many servers in a row have turned the request down.
    rejections: usize,
    /// For each server, the time before which it wants no attempt.
    closed_until: Vec<Instant>,
    is_waiting: bool,
}

impl<'a> Retry<'a> {
    pub(crate) fn new(client: &'a Client) -> Self {
        Self {
            client,
            server: client.0.preferred.load(Relaxed),
            began: Instant::now(),
            pause: PAUSE_MIN,
            rejections: 0,
            closed_until: vec![Instant::now(); client.0.servers.len()],
            is_waiting: false,
        }
    }

    /// Like [`Retry::new`], but begins at the leader if that is known.
    pub(crate) fn of_command(client: &'a Client) -> Self {
        let mut retry = Self::new(client);
        retry.server = client.0.search.server.load(Relaxed);
        retry
    }

    pub(crate) const fn is_at_home(&self) -> bool {
        self.server == HOME
    }

    pub(crate) const fn go_home(&mut self) {
        self.server = HOME;
    }

    /// Returns the URL of a path on the server of this attempt.
    pub(crate) fn url(&self, path: &str) -> Result<Url, ClientError> {
        self.client.0.url(self.server, path)
    }

    /// Begins an attempt. Returns its request, with the user's headers.
    pub(crate) async fn request(
        &mut self,
        method: Method,
        url: Url,
    ) -> Result<RequestBuilder, Failed> {
        let headers = self
            .client
            .own_headers(self.client.0.options.attempt_timeout)
            .await?;
        self.is_waiting = true;
        Ok(self.client.0.http.request(method, url).headers(headers))
    }

    /// Sends the request of an attempt, and returns the body of a successful answer.
    pub(crate) async fn read_json(&mut self, request: RequestBuilder) -> Result<Vec<u8>, Failed> {
        let body = self.client.read_json(request.timeout(self.timeout())).await;
        self.note_answer();
        body
    }

    /// Like [`Retry::read_json`], for a command with this path.
    pub(crate) async fn read_reply(
        &mut self,
        mut request: RequestBuilder,
        path: &str,
    ) -> Result<Vec<u8>, Failed> {
        let (client, server) = (self.client, self.server);
        if client.0.search.reconnects.swap(false, Relaxed) {
            request = request.header(CONNECTION, "close");
        }
        let request = request.timeout(self.timeout());
        let read = async {
            let answer = client.open(request, JSON).await?;
            if has_role(&answer, FOLLOWER) {
                client.seek_leader(server, path);
            }
            Ok(client.read_body(answer).await?)
        };
        let body = read.await;
        self.note_answer();
        body
    }

    /// Notes that the server of this attempt is not frozen.
    pub(crate) const fn note_answer(&mut self) {
        self.is_waiting = false;
    }

    /// Returns how long this attempt may take.
    pub(crate) fn timeout(&self) -> Duration {
        self.time_left().min(self.client.0.options.attempt_timeout)
    }

    fn time_left(&self) -> Duration {
        self.client
            .0
            .options
            .timeout
            .saturating_sub(self.began.elapsed())
    }

    /// Prepares the attempt after a failure. Returns false if there is to be none.
    pub(crate) async fn go_on(&mut self, failed: &Failed) -> bool {
        self.note_answer();
        self.rejections = match failed.prospect {
            Prospect::Waiting => 0,
            Prospect::AnotherServer => self.rejections + 1,
            Prospect::Nothing => return false,
        };
        self.change_server(failed.retry_after);
        // An attempt without enough time would only make the outcome unknown.
        let closed = self.closed_until[self.server].saturating_duration_since(Instant::now());
        let goes_on = self.rejections < self.client.0.servers.len()
            && self.time_left() > closed + self.pause * 2;
        if goes_on {
            self.pause().await;
        }
        goes_on
    }

    /// Chooses the next server that is open, or else the one that opens first. Later calls avoid the failed server, too.
    pub(crate) fn change_server(&mut self, retry_after: Duration) {
        let now = Instant::now();
        let count = self.closed_until.len();
        self.closed_until[self.server] = now + retry_after.min(RETRY_AFTER_MAX);
        let others = (1..=count).map(|step| (self.server + step) % count);
        let next = others
            .min_by_key(|it| self.closed_until[*it].max(now))
            .unwrap_or(self.server);
        for first in [&self.client.0.preferred, &self.client.0.search.server] {
            _ = first.compare_exchange(self.server, next, Relaxed, Relaxed);
        }
        self.server = next;
        self.note_answer();
    }

    /// Waits until the server is open, and then for a random time, so that many clients do not come back at once.
    pub(crate) async fn pause(&mut self) {
        let open = self.closed_until[self.server].max(Instant::now());
        sleep_until(open + self.pause.mul_f64(0.5 + fastrand::f64() / 2.0)).await;
        self.pause = PAUSE_MAX.min(self.pause * 2);
    }

    /// Returns to the shortest pause if the failed connection had lasted longer than the longest one.
    pub(crate) fn note_lifetime(&mut self, lifetime: Duration) {
        if lifetime > PAUSE_MAX {
            self.pause = PAUSE_MIN;
        }
    }
}

impl Drop for Retry<'_> {
    fn drop(&mut self) {
        if self.is_waiting {
            self.change_server(Duration::ZERO);
        }
    }
}
