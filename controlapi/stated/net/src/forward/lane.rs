//! Sorts forwarded requests by the settings that their connection needs. HTTP/2 has one window size for all streams of a connection.

use std::time::Duration;

use stated_manager::cluster::STREAM_WINDOW;
use tonic::transport::Endpoint;

use super::one_task::OneTask;
use crate::requests::{has_response_stream, is_stream};

/// The window for a response of one message. Every object fits, so the leader never waits for the follower.
const RESPONSE_WINDOW: u32 = 2 << 20;
/// Timeout for the answer to a ping, which may wait behind an upload, or behind a burst of requests on the leader. Requests do not wait
/// this long for a dead leader, because they end as soon as another manager leads.
const PING_TIMEOUT: Duration = Duration::from_secs(10);

/// A group of requests that share connections only with each other.
#[derive(Clone, Copy, Debug)]
pub(super) enum Lane {
    /// Small requests of one message, such as heartbeats and most writes.
    Calls,
    /// Large requests, and requests that are streams. On a slow network, they would delay the heartbeats.
    Uploads,
    /// The streams that workers keep open.
    Sessions,
    /// Subscriptions to logs. Their connections are replaced often, and a session would keep each of them open.
    Logs,
}

impl Lane {
    pub(super) const COUNT: usize = 4;

    /// Returns the lane of a request whose message has this many bytes.
    pub(super) fn of(path: &str, bytes: usize) -> Self {
        if path.starts_with("/docker.swarmkit.v1.Logs/") {
            Self::Logs
        } else if has_response_stream(path) {
            Self::Sessions
        } else if is_stream(path) || bytes > STREAM_WINDOW as usize {
            Self::Uploads
        } else {
            Self::Calls
        }
    }

    /// Whether the responses are streams, which stay with the leader until their client reads them.
    pub(super) const fn has_response_streams(self) -> bool {
        matches!(self, Self::Sessions | Self::Logs)
    }

    /// Returns the number of requests after which a connection takes no new ones.
    ///
    /// h2 never refunds its budget for the small frames that arrive after a cancellation. A response of one message loses at most 256
    /// bytes of it in this way, and a stream of logs up to 400 KiB. The budget is 1 GiB.
    pub(super) const fn requests_in_life(self) -> usize {
        match self {
            Self::Logs => 1 << 10,
            Self::Calls | Self::Uploads | Self::Sessions => 1 << 20,
        }
    }

    /// Adds the settings of this lane.
    pub(super) fn configure(self, endpoint: Endpoint) -> Endpoint {
        let endpoint = endpoint.keep_alive_timeout(PING_TIMEOUT);
        match self {
            Self::Calls => endpoint
                .initial_stream_window_size(RESPONSE_WINDOW)
                .executor(OneTask::spawn()),
            Self::Uploads => endpoint.initial_stream_window_size(RESPONSE_WINDOW),
            Self::Sessions | Self::Logs => endpoint,
        }
    }
}
