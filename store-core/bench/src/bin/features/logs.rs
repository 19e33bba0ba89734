//! The logs on which a store can run. The replicas of a cluster share this process and its disk.

use std::net::TcpListener;
use std::path::Path;

use proposer_testing::PostgresServer;
use statehouse::postgres::Database;
use statehouse::prelude::*;
use statehouse::raft::{Authority, MemberId, Raft};

use crate::model::Tables;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Log {
    Memory,
    Members,
    Postgres,
}

/// The replicas of one empty store.
pub(crate) struct Replicas {
    /// The leader comes first.
    pub(crate) stores: Vec<Store<Tables>>,
    _server: Option<PostgresServer>,
}

impl Log {
    /// Returns `None` if the machine lacks the programs of `PostgreSQL`.
    pub(crate) fn open(self, dir: &Path) -> Option<Replicas> {
        let (mut stores, server) = match self {
            Self::Memory => (vec![Store::new(Loopback::new()).unwrap()], None),
            Self::Members => (members(dir), None),
            Self::Postgres => {
                let server = PostgresServer::start("shared_buffers = 1GB\nmax_wal_size = 4GB")?;
                (instances(&server), Some(server))
            }
        };
        stores[0].view_latest().wait().unwrap();
        stores.sort_by_key(|store| store.leading_term().is_none());
        Some(Replicas {
            stores,
            _server: server,
        })
    }
}

fn members(dir: &Path) -> Vec<Store<Tables>> {
    let free_address = || {
        TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap()
            .to_string()
    };
    let first = [1, 2, 3].map(|id| (MemberId::new(id), free_address()));
    let authority = Authority::open(dir.join("authority.key")).unwrap();
    let open = |(id, _): &(MemberId, String)| {
        let dir = dir.join(format!("member-{id}"));
        authority.certify(&dir).unwrap();
        let log = Raft::builder(*id).members(&first).dir(dir).open_or_create();
        Store::new(log.unwrap()).unwrap()
    };
    first.iter().map(open).collect()
}

fn instances(server: &PostgresServer) -> Vec<Store<Tables>> {
    server.sql("alter role postgres password 'bench'");
    let url = format!(
        "postgres://postgres:bench@127.0.0.1:{}/postgres",
        server.port()
    );
    let database = || Database::new(&url, "workloads").unwrap();
    vec![
        Store::new(database().create()).unwrap(),
        Store::new(database().open()).unwrap(),
    ]
}
