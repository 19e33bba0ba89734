//! What three managers have in common with three members of etcd: they store values.

use std::path::PathBuf;

use prost::Message;
use stated_testing::create_config;
use stated_testing::managers::Manager;
use stated_testing::usage::Usage;
use store_objects::wire::select_by::By;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{SelectBy, WatchActionKind, WatchRequest};

/// Size of a value in bytes.
pub(crate) const VALUE_BYTES: usize = 256;

/// Three servers that elect a leader.
pub(crate) trait Members: 'static {
    /// The URI of the method that stores a value.
    const WRITE: &str;
    /// The URI of the method that opens a watch.
    const WATCH: &str;

    /// Returns the request that stores a value.
    fn value(number: u64) -> impl Message + 'static;

    /// Returns the request that watches the values whose names begin with `prefix`.
    fn watch(prefix: String) -> impl Message + 'static;

    fn socket(&self, server: usize) -> PathBuf;

    fn usage(&self, server: usize) -> Usage;

    /// Returns the server that leads.
    async fn leader(&self) -> Option<usize>;

    fn kill(&mut self, server: usize);

    fn start_again(&mut self, server: usize);
}

impl Members for [Manager; 3] {
    const WRITE: &str = "http://localhost/docker.swarmkit.v1.Control/CreateConfig";
    const WATCH: &str = "http://localhost/docker.swarmkit.v1.Watch/Watch";

    fn value(number: u64) -> impl Message + 'static {
        create_config(&number.to_string(), VALUE_BYTES)
    }

    fn watch(prefix: String) -> impl Message + 'static {
        let by = Some(By::NamePrefix(prefix));
        WatchRequest {
            entries: vec![WatchEntry {
                kind: "config".to_owned(),
                action: WatchActionKind::WatchActionCreate.into(),
                filters: vec![SelectBy { by }],
            }],
            ..WatchRequest::default()
        }
    }

    fn socket(&self, server: usize) -> PathBuf {
        self[server].server.socket().to_owned()
    }

    fn usage(&self, server: usize) -> Usage {
        self[server].server.usage()
    }

    async fn leader(&self) -> Option<usize> {
        let leader = self[0].leader().await?;
        let mut managers = self.iter();
        managers.position(|manager| manager.server.remote() == leader)
    }

    fn kill(&mut self, server: usize) {
        self[server].kill();
    }

    fn start_again(&mut self, server: usize) {
        self[server].start_again();
    }
}
