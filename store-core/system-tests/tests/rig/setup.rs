//! The settings of a process of the service, and the code that opens its log.

use std::path::PathBuf;

use proposer::{CompactionLimit, Key};
use proposer_postgres::{Database, PostgresOptions};
use proposer_raft::{Connection, Identity, RaftOptions, Tls, Transport, TransportFuture};
use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::store::{Position, Schema};

use crate::sabotage::Part;
use crate::support::{hasty, until};

/// The environment variable with the [`Setup`].
pub(crate) const SETUP: &str = "INSTANCE_SETUP";
/// The limit on open files. Clients get three quarters of them.
pub(crate) const FILES: u64 = 512;
pub(crate) const MEMBERS: [(MemberId, &str); 3] = [
    (MemberId::new(1), "a"),
    (MemberId::new(2), "b"),
    (MemberId::new(3), "c"),
];
const COMPACTION: CompactionLimit = CompactionLimit::Fixed(300_000);

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Setup {
    /// Only an instance on PostgreSQL has one.
    pub(crate) url: String,
    pub(crate) schema: String,
    pub(crate) is_encrypted: bool,
    pub(crate) repairs: bool,
    pub(crate) name: String,
    pub(crate) member: Option<Member>,
    pub(crate) socket: PathBuf,
    pub(crate) data: PathBuf,
    pub(crate) http_port: u16,
    /// Whether it has only the tables and the command of the previous release.
    pub(crate) is_partial: bool,
    pub(crate) receipts_max: Option<usize>,
    /// How far its last process has followed the lines.
    pub(crate) followed: Option<Position>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) place: usize,
    pub(crate) identity: PathBuf,
    /// The port at which it listens, and those that lead to the others, in the order of [`MEMBERS`].
    pub(crate) ports: [u16; 3],
}

impl Setup {
    pub(crate) fn options(&self) -> PostgresOptions {
        let mut options = hasty();
        options.name.clone_from(&self.name);
        // The large lines reach this within seconds. With much less, a start on a busy machine loses each checkpoint before it has loaded it.
        options.compaction = CompactionLimit::Fixed(8_000_000);
        options.repair_window.take_if(|_| !self.repairs);
        // The last leader must reach the new server within a lease, on a busy machine, too.
        options.lease *= 3;
        options
    }

    pub(crate) fn key(&self) -> Option<Key> {
        self.is_encrypted.then(|| Key::from([1; 32]))
    }

    pub(crate) fn database_at(&self, url: &str) -> Database {
        let database = Database::new(url, &self.schema).unwrap();
        let key = self.key();
        key.into_iter()
            .fold(database.options(self.options()), Database::key)
    }

    pub(crate) fn open<S: Schema>(&self) -> Result<Store<S>, StartError> {
        if let Some(member) = &self.member {
            let address = ([127, 0, 0, 1], member.ports[member.place]).into();
            let tls = Tls::bind(address, None, &Identity::read(&member.identity).unwrap());
            let addresses = member.ports.map(|port| format!("127.0.0.1:{port}"));
            let raft = Raft::builder(MEMBERS[member.place].0)
                .members(&MEMBERS)
                .options(RaftOptions::default().with_compaction_bytes(COMPACTION))
                .transport(Routed(tls.unwrap(), member.place, addresses))
                .dir(&self.data);
            let raft = self
                .key()
                .iter()
                .fold(raft, proposer_raft::RaftBuilder::key);
            return Store::new(raft.open_or_create()?);
        }
        if self.url.is_empty() {
            let options = JournalOptions::default().with_compaction_bytes(COMPACTION);
            return Store::new(match self.key() {
                Some(key) => Journal::open_or_create_encrypted(&self.data, options, &key),
                None => Journal::open_or_create(&self.data, options),
            }?);
        }
        until("a start", || {
            match Store::new(self.database_at(&self.url).open()) {
                Err(StartError::Database {
                    problem: proposer::DatabaseProblem::Unavailable,
                    ..
                }) => None,
                opened => Some(opened),
            }
        })
    }
}

/// Reaches each other member through a proxy.
struct Routed(Tls, usize, [String; 3]);

impl Transport for Routed {
    fn address(&self) -> String {
        MEMBERS[self.1].1.to_owned()
    }

    fn connect<'a>(&'a self, address: &'a str) -> TransportFuture<'a, Connection> {
        let place = MEMBERS.iter().position(|it| it.1 == address).unwrap();
        self.0.connect(&self.2[place])
    }

    fn accept(&self) -> TransportFuture<'_, TransportFuture<'static, Connection>> {
        Box::pin(async {
            tokio::select! {
                accepted = self.0.accept() => accepted,
                never = Part::Network.keep_tripping() => never,
            }
        })
    }
}
