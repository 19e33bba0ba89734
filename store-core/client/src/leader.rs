//! Moves commands to the leader. The client asks its servers in the background, so no command waits for one that is down.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use reqwest::Response;
use store_service::internal::http_forms::{LEADER, ROLE};
use tokio::time::Instant;

use crate::client::Client;

/// A server that takes longer to say that it leads is no better than a follower.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) fn has_role(answer: &Response, role: &str) -> bool {
    answer.headers().get(ROLE).is_some_and(|it| it == role)
}

impl Client {
    /// Notes that a server has forwarded the command with this path.
    pub(crate) fn seek_leader(&self, follower: usize, path: &str) {
        let search = &self.0.search;
        if search.server.load(Relaxed) != follower || !search.begin(Instant::now()) {
            return;
        }
        if self.0.servers.len() == 1 {
            return search.reconnects.store(true, Relaxed);
        }
        let (client, path) = (self.clone(), path.to_owned());
        tokio::spawn(async move {
            let others = (0..client.0.servers.len()).filter(|it| *it != follower);
            let mut probes: FuturesUnordered<_> =
                others.map(|it| client.probe(it, &path)).collect();
            while let Some(answer) = probes.next().await {
                if let Some(leader) = answer {
                    return client.0.search.server.store(leader, Relaxed);
                }
            }
        });
    }

    /// Returns a server if it leads. The request has no body, so no release runs it, and its refusal has the role.
    async fn probe(&self, server: usize, path: &str) -> Option<usize> {
        let request = self.0.http.post(self.0.url(server, path).ok()?);
        let headers = self.own_headers(PROBE_TIMEOUT).await.ok()?;
        let answer = request
            .headers(headers)
            .body("")
            .timeout(PROBE_TIMEOUT)
            .send()
            .await;
        has_role(&answer.ok()?, LEADER).then_some(server)
    }
}
