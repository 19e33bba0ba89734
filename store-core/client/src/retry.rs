//! Chooses the server and the time of each attempt.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use reqwest::Url;
use tokio::time::{Instant, sleep};

use crate::answer::Prospect;
use crate::client::Client;
use crate::error::ClientError;

/// The pause doubles between these bounds. The upper one is about as long as an election.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// The attempts of one call.
pub(crate) struct Retry<'a> {
    client: &'a Client,
    server: usize,
    began: Instant,
    pause: Duration,
    /// How many servers in a row have turned the request down.
    rejections: usize,
}

impl<'a> Retry<'a> {
    pub(crate) fn new(client: &'a Client) -> Self {
        Self {
            client,
            server: client.0.preferred.load(Relaxed),
            began: Instant::now(),
            pause: PAUSE_MIN,
            rejections: 0,
        }
    }

    /// Returns the URL of a path, which may have a query, on the server of this attempt.
    pub(crate) fn url(&self, path: &str) -> Result<Url, ClientError> {
        let base = self.client.0.servers[self.server]
            .as_str()
            .trim_end_matches('/');
        // A URL would drop these parts in silence.
        let is_plain = path.starts_with('/') && !path.contains(['#', '\t', '\r', '\n']);
        let url = Url::parse(&format!("{base}{path}"))
            .ok()
            .filter(|_| is_plain);
        url.ok_or_else(|| {
            ClientError::Invalid(format!(
                "the path {path:?} must begin with `/`, and its parts must be percent-encoded"
            ))
        })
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
    pub(crate) async fn go_on(&mut self, prospect: Prospect) -> bool {
        self.rejections = match prospect {
            Prospect::Waiting => 0,
            Prospect::AnotherServer => self.rejections + 1,
            Prospect::Nothing => return false,
        };
        self.change_server();
        // An attempt without enough time would only make the outcome unknown.
        let goes_on =
            self.rejections < self.client.0.servers.len() && self.time_left() > self.pause * 2;
        if goes_on {
            self.pause().await;
        }
        goes_on
    }

    /// Later calls avoid the failed server, too.
    pub(crate) fn change_server(&mut self) {
        let next = (self.server + 1) % self.client.0.servers.len();
        _ = self
            .client
            .0
            .preferred
            .compare_exchange(self.server, next, Relaxed, Relaxed);
        self.server = next;
    }

    /// Waits for a random time, so that many clients do not come back at once.
    pub(crate) async fn pause(&mut self) {
        sleep(self.pause.mul_f64(0.5 + fastrand::f64() / 2.0)).await;
        self.pause = PAUSE_MAX.min(self.pause * 2);
    }

    /// Returns to the shortest pause if the failed connection had lasted longer than the longest one.
    pub(crate) fn note_lifetime(&mut self, lifetime: Duration) {
        if lifetime > PAUSE_MAX {
            self.pause = PAUSE_MIN;
        }
    }
}
