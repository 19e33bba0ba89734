//! A schema on a server, and options for tests. `store-system-tests` includes this file, too.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proposer_postgres::{Database, PostgresOptions};
use proposer_testing::PostgresServer;

pub(crate) const PATIENCE: Duration = Duration::from_mins(1);
pub(crate) const PASSWORD: &str = "open-sesame";
pub(crate) const SETTINGS: &str = "max_connections = 200\nshared_buffers = 32MB";

/// Returns a [`Site`] on the shared server, or on one of its own. Without a server, it ends the test as skipped.
macro_rules! site {
    () => {
        $crate::site::site!(shared)
    };
    ($kind:ident) => {
        match $crate::site::Site::$kind() {
            Some(site) => site,
            None => return,
        }
    };
}
pub(crate) use site;

/// An empty schema, and a role that owns nothing else. Both have the same name.
#[derive(Clone)]
pub(crate) struct Site {
    pub(crate) server: Arc<PostgresServer>,
    pub(crate) name: String,
}

/// No election or timeout happens, however slow the machine is.
pub(crate) fn calm() -> PostgresOptions {
    let mut options = PostgresOptions::default();
    (options.lease, options.timeout) = (PATIENCE, PATIENCE);
    options
}

/// For tests that wait for an election or a timeout.
pub(crate) fn hasty() -> PostgresOptions {
    let mut options = PostgresOptions::default();
    (options.lease, options.timeout) = (Duration::from_secs(1), Duration::from_secs(5));
    options
}

impl Site {
    pub(crate) fn shared() -> Option<Self> {
        static SERVER: Mutex<Option<Arc<PostgresServer>>> = Mutex::new(None);
        let mut server = SERVER.lock().unwrap();
        if server.is_none() {
            *server = Some(Arc::new(PostgresServer::start(SETTINGS)?));
        }
        server.clone().map(Self::on)
    }

    pub(crate) fn on(server: Arc<PostgresServer>) -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name = format!("site{}", COUNT.fetch_add(1, Relaxed));
        server.sql(&format!(
            "create role {name} login password '{PASSWORD}'; create schema authorization {name}"
        ));
        Self { server, name }
    }

    /// Returns another site on the same server.
    pub(crate) fn another(&self) -> Self {
        Self::on(Arc::clone(&self.server))
    }

    pub(crate) fn url_at(&self, port: u16) -> String {
        format!(
            "postgres://{}:{PASSWORD}@127.0.0.1:{port}/postgres",
            self.name
        )
    }

    pub(crate) fn url(&self) -> String {
        self.url_at(self.server.port())
    }

    pub(crate) fn database_at(&self, url: &str) -> Database {
        Database::new(url, &self.name).unwrap().options(calm())
    }

    pub(crate) fn database(&self) -> Database {
        self.database_at(&self.url())
    }

    /// Runs statements in the schema, as the superuser.
    #[track_caller]
    pub(crate) fn sql(&self, statements: &str) -> String {
        self.server
            .sql(&format!("set search_path = {}; {statements}", self.name))
    }
}
