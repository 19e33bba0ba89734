//! Replaces the state with a saved one that arrives in parts.

use std::io::{self, Read};

use control_core::Refusal;
use control_rpc::statehouse::RestoreRequest;
use controlapi_manager::bootstrap::{bootstrap, is_complete};
use proposer::RestoreError;
use prost::bytes::{Buf as _, Bytes};
use store_core::{RestoreStateError, Store, TransactionError, Version};
use store_objects::{IdSource, Orchestration};
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tonic::Streaming;

use crate::term::Validity;

/// Restores a saved state once all parts have arrived, and returns the new version.
pub(super) async fn restore(
    store: Store<Orchestration>,
    parts: Streaming<RestoreRequest>,
) -> Result<Version, Refusal> {
    let parts = Parts::new(parts).chain(EndInTerm(Validity::current()));
    let restoring = spawn_blocking(move || {
        let restored = store.restore(parts).map_err(refusal)?;
        // A program without a server may have saved a state that lacks the objects of a cluster.
        if !is_complete(&store.view())
            && let Err(error) = bootstrap(&store, &IdSource::new())
        {
            return Err(Refusal::Unforeseen(format!(
                "the state was restored as version {restored}, but lacks the objects of a cluster; restore it again: {error}"
            )));
        }
        Ok(restored)
    });
    let restored = restoring.await;
    restored.map_err(|error| Refusal::Unforeseen(error.to_string()))?
}

fn refusal(error: RestoreStateError) -> Refusal {
    match error {
        RestoreStateError::Saved(RestoreError::Io(error)) => error
            .downcast()
            .unwrap_or_else(|error| RestoreError::Io(error).into()),
        RestoreStateError::Saved(error) => error.into(),
        RestoreStateError::Transaction(TransactionError::Aborted(reason)) => {
            Refusal::Aborted(reason)
        }
        RestoreStateError::Transaction(TransactionError::Unknown { version, reason }) => {
            Refusal::OutcomeUnknown { version, reason }
        }
        other => Refusal::Unforeseen(other.to_string()),
    }
}

/// The end of a saved state, which fails if the term of the request is over. The store reads it last, right before its transaction.
struct EndInTerm(Option<Validity>);

impl Read for EndInTerm {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        let checked = self.0.as_ref().map_or(Ok(()), Validity::check);
        checked.map(|()| 0).map_err(io::Error::other)
    }
}

/// Reads the parts one after the other.
pub(super) struct Parts {
    stream: Streaming<RestoreRequest>,
    runtime: Handle,
    /// What is left of the last part.
    part: Bytes,
}

impl Parts {
    pub(super) fn new(stream: Streaming<RestoreRequest>) -> Self {
        Self {
            stream,
            runtime: Handle::current(),
            part: Bytes::new(),
        }
    }
}

impl Read for Parts {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.part.is_empty() {
            let next = self.runtime.block_on(self.stream.message());
            match next.map_err(io::Error::other)? {
                Some(next) => self.part = next.data,
                None => return Ok(0),
            }
        }
        let bytes = buffer.len().min(self.part.len());
        self.part.copy_to_slice(&mut buffer[..bytes]);
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use proposer::AbortReason;

    use super::*;
    use crate::term::tests::leading;

    #[test]
    fn a_saved_state_that_arrives_across_an_election_is_not_restored() {
        let ((store, elect), mut saved) = (leading(), Vec::new());
        store.save(&mut saved).unwrap();
        let arrive = || Read::chain(&*saved, EndInTerm(Validity::at_arrival(&store, None)));
        let arriving = arrive();
        elect();
        let refused = refusal(store.restore(arriving).unwrap_err());
        assert!(
            matches!(refused, Refusal::Aborted(AbortReason::NotLeader { .. })),
            "{refused}"
        );
        store.restore(arrive()).unwrap();
    }
}
