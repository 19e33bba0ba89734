//! An instance whose server can be exchanged.

use std::time::Duration;

use proposer::Key;
use proposer_postgres::{Database, PostgresOptions};
use proposer_testing::{Flow, PostgresServer, Proxy};

use crate::ledger::{Ledger, Written, try_write, write};
use crate::service::get;
use crate::support::{Site, until};

/// An instance that reaches the server through a proxy of its own.
pub(crate) struct Pod {
    pub(crate) store: Ledger,
    pub(crate) proxy: Proxy,
}

/// Returns the encrypted log behind a port.
pub(crate) fn database_at(site: &Site, port: u16) -> Database {
    site.database_at(&site.url_at(port)).key(Key::from([1; 32]))
}

impl Pod {
    pub(crate) fn open(site: &Site, options: PostgresOptions) -> Self {
        Self::at(site, &site.server, options)
    }

    pub(crate) fn at(site: &Site, server: &PostgresServer, options: PostgresOptions) -> Self {
        let proxy = Proxy::new(server.port(), Duration::ZERO);
        site.add_host(server, proxy.port());
        let database = database_at(site, proxy.port());
        let store = Ledger::new(database.options(options).open()).unwrap();
        Self { store, proxy }
    }

    /// Creates the log with the line `kept`, and leads it.
    pub(crate) fn first(site: &Site, options: PostgresOptions) -> Self {
        drop(Ledger::new(database_at(site, site.server.port()).create()).unwrap());
        let pod = Self::open(site, options);
        write(&pod.store, "kept");
        pod
    }

    pub(crate) fn cut_off(&self) {
        self.proxy.set(Flow::Refused);
        self.proxy.cut();
    }

    pub(crate) fn move_to(&self, server: &PostgresServer) {
        self.proxy.switch_to(server.port());
        self.proxy.set(Flow::Open);
    }

    #[track_caller]
    pub(crate) fn await_write(&self, text: &str) -> proposer::Version {
        until("a write", || match try_write(&self.store, text) {
            Written::At(version) => Some(version),
            _ => None,
        })
    }

    #[track_caller]
    pub(crate) fn assert_repaired(&self, versions: u64) {
        let metrics = get(&self.store, "/metrics").1;
        let line = format!("store_repaired_versions_total {versions}\n");
        assert!(metrics.contains(&line), "{metrics}");
    }
}
