//! A service whose commands append to a list, and its members in this process.

use std::sync::Arc;

use proposer_raft::{InProcess, MemberId, Raft, RaftOptions, Storage};
use serde::{Deserialize, Serialize};
use store_core::{Changes, Meta, Object, Read as _, Schema, Store, WriteTx, schema};
use store_service::{CommandOptions, Commands, ExecuteError, Receipt, TypedCommand};

use crate::support::{PATIENCE, until};

pub(crate) const FIRST: [(MemberId, &str); 3] = [
    (MemberId::new(1), "a"),
    (MemberId::new(2), "b"),
    (MemberId::new(3), "c"),
];

#[derive(Debug, Serialize, Deserialize, Object)]
pub(crate) struct Line {
    /// Counts from 0, without gaps.
    #[key]
    pub(crate) number: u64,
    pub(crate) text: String,
    pub(crate) meta: Meta,
}

#[derive(Debug)]
pub(crate) struct Ledger;
schema! { pub(crate) enum AnyObject for Ledger { Line, Receipt } }
impl Schema for Ledger {
    type Any = AnyObject;
}

/// Appends a line, and returns a fencing token.
#[derive(Serialize, Deserialize)]
pub(crate) struct Append(pub(crate) String);

impl TypedCommand for Append {
    type Schema = Ledger;
    type Reply = u64;
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Ledger>) -> Result<u64, ExecuteError<String>> {
        tx.create(Line {
            number: tx.len::<Line>() as u64,
            text: self.0.clone(),
            meta: Meta::default(),
        })?;
        assert!(self.0 != "panic", "as ordered");
        Ok(tx.version().get())
    }
}

pub(crate) struct Member {
    pub(crate) raft: Arc<Raft<Changes<Ledger>>>,
    pub(crate) store: Store<Ledger>,
}

impl Member {
    pub(crate) fn start(network: &InProcess, place: usize, storage: Storage) -> Self {
        let (id, address) = FIRST[place];
        let raft = Raft::from_list(
            id,
            &FIRST,
            network.member(address),
            storage,
            RaftOptions::default(),
        );
        let raft = Arc::new(raft.unwrap());
        Self {
            store: Store::new(Arc::clone(&raft)).unwrap(),
            raft,
        }
    }

    pub(crate) fn three(network: &InProcess) -> [Self; 3] {
        [0, 1, 2].map(|place| Self::start(network, place, Storage::in_memory().unwrap()))
    }

    pub(crate) fn commands(&self) -> Commands<Append> {
        let mut options = CommandOptions::default();
        options.timeout = PATIENCE;
        Commands::with_options(&self.store, options)
    }
}

/// Waits for a leader, and returns its place.
pub(crate) fn leader(members: &[Member]) -> usize {
    until("a leader", || {
        members
            .iter()
            .position(|member| member.raft.leading_term().is_some())
    })
}
