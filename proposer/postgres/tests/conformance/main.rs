//! The suites of `proposer::testing`, with a direct connection and behind a pooler.
#![cfg(unix)]

mod site;

use std::cell::Cell;

use proposer::testing::{self, Replicas};
use proposer::{CompactionLimit, Key};
use proposer_postgres::{Database, Postgres};
use proposer_testing::{Flow, Proxy};

use crate::site::{Site, calm, hasty, site};

/// Returns a function that creates the tables, and opens them from then on.
fn reopening(database: Database) -> impl Fn() -> Postgres {
    let exists = Cell::new(false);
    move || {
        if exists.replace(true) {
            database.open()
        } else {
            database.create()
        }
    }
}

#[test]
fn an_instance_keeps_the_contract() {
    let site = site!();
    testing::conformance(|| site.another().database().create());
}

#[test]
fn an_instance_keeps_its_log() {
    testing::durability(reopening(site!().database()));
}

#[test]
fn an_instance_keeps_its_encrypted_state_when_the_log_is_compacted() {
    let (site, mut options) = (site!(), calm());
    options.compaction = CompactionLimit::Fixed(4_000);
    testing::durability(reopening(
        site.database().options(options).key(Key::from([1; 32])),
    ));
}

struct Trio {
    site: Site,
    proxies: [Proxy; 3],
    parameters: &'static str,
}

impl Trio {
    fn new(site: Site, port: u16, parameters: &'static str) -> Self {
        let proxies = [(); 3].map(|()| Proxy::new(port, std::time::Duration::ZERO));
        Self {
            site,
            proxies,
            parameters,
        }
    }
}

impl Replicas for Trio {
    type Log = Postgres;

    fn open(&self, replica: usize) -> Self::Log {
        let url = self.site.url_at(self.proxies[replica].port()) + self.parameters;
        let database = self.site.database_at(&url).options(hasty());
        if replica == 0 {
            database.create()
        } else {
            database.open()
        }
    }

    fn set_cut_off(&self, replica: usize, is_cut_off: bool) {
        self.proxies[replica].set(if is_cut_off { Flow::Silent } else { Flow::Open });
    }
}

#[test]
fn three_instances_keep_the_contract() {
    let site = site!();
    testing::replication(|| Trio::new(site.another(), site.server.port(), ""));
}

/// The pool has fewer connections than the instances. A pooler that the URL does not declare only slows the instances down.
#[test]
fn three_instances_keep_the_contract_behind_a_pooler() {
    let site = site!();
    let Some(pooler) = site.server.pooler(&site.name, 3) else {
        return;
    };
    for parameters in ["?pgbouncer=true", ""] {
        testing::replication(|| {
            site.sql(&format!(
                "drop schema {0} cascade; create schema authorization {0}",
                site.name
            ));
            Trio::new(site.clone(), pooler.port, parameters)
        });
    }
}
