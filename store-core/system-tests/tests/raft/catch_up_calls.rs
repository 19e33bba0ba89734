//! A replica of the user's own gets both calls around the first catch-up, or neither. A takeover made only the second.

use std::io;
use std::sync::{Arc, Mutex};

use proposer::{
    AbortReason, Applied, DecodeError, LogPosition, Outcome, Payload, Peer, Proposal,
    Proposer as _, Replica, RestoreError, Term,
};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{InProcess, Raft};
use store_core::Store;

use crate::support::*;

#[derive(Default)]
struct Calls(Mutex<Vec<&'static str>>);

impl Replica for Calls {
    fn begin_catch_up(&self) {
        self.0.lock().unwrap().push("begin");
    }

    fn end_catch_up(&self) -> Result<(), String> {
        self.0.lock().unwrap().push("end");
        Ok(())
    }

    fn apply(&self, _: Proposal) -> Applied {
        Applied::Accepted
    }

    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        Ok(Arc::new(bytes.to_vec()))
    }

    fn settle(&self, _: Outcome) {}

    fn lead(&self, _: Term) {}

    fn follow(&self, _: Option<Peer>) {}

    fn end(&self, _: AbortReason) {}

    fn log_position(&self) -> LogPosition {
        LogPosition::default()
    }

    fn save(&self, _: &mut dyn io::Write) -> io::Result<LogPosition> {
        Ok(LogPosition::default())
    }

    fn restore(&self, _: &mut dyn io::Read) -> Result<LogPosition, RestoreError> {
        Ok(LogPosition::default())
    }
}

#[test]
fn the_calls_come_in_pairs_during_a_takeover() {
    let (dirs, network) = (
        [(); 2].map(|()| tempfile::tempdir().unwrap()),
        InProcess::new(),
    );
    let journal = Journal::open_or_create(&dirs[0], JournalOptions::default()).unwrap();
    Store::<Jobs>::new(journal).unwrap().close();
    let list = [(ONE, "one"), (TWO, "two")];
    let members = [0, 1].map(|at| {
        let (id, address) = list[at];
        let member = Raft::builder(id)
            .members(&list)
            .dir(&dirs[at])
            .take_over_from(ONE);
        let raft = member
            .transport(network.member(address))
            .open_or_create()
            .unwrap();
        let calls = Arc::new(Calls::default());
        raft.start(calls.clone()).unwrap();
        (raft, calls)
    });
    for ((raft, calls), expected) in members.iter().zip([&[][..], &["begin", "end"]]) {
        until("a read", || raft.catch_up().wait().ok());
        assert_eq!(*calls.0.lock().unwrap(), expected);
    }
}
