//! Replaces the state with a backup that arrives in parts.

use std::cell::Cell;
use std::io::{self, Read};

use controlapi::Refusal;
use controlapi::internal::{TOO_LARGE, keep_access};
use controlapi_rpc::statehouse::{RestoreRequest, RestoreResponse, WARNINGS_HEADER};
use controlapi_rules::{Code, Invalid};
use proposer::{AbortReason, RestoreError};
use prost::bytes::{Buf as _, Bytes};
use stated_manager::bootstrap::{bootstrap, is_complete};
use store_core::{RestoreStateError, Store, TransactionError, WriteTx};
use store_objects::{IdSource, Orchestration};
use tokio::runtime::Handle;
use tokio::task::spawn_blocking;
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Streaming};

use super::harm;
use crate::term::Validity;

/// Restores a backup once all parts have arrived.
pub(super) async fn restore(
    store: Store<Orchestration>,
    request: Request<Streaming<RestoreRequest>>,
) -> Result<Response<RestoreResponse>, Refusal> {
    let before = asks_for_warnings(&request).then(|| store.view());
    let parts = Parts::new(request.into_inner()).chain(EndInTerm(Validity::current()));
    off_thread(move || {
        let unused = Cell::default();
        let version = store.restore_amended(parts, &amend(&unused)).map_err(refusal)?;
        let restored = store.view();
        // A program without a server may have saved a state that lacks the objects of a cluster.
        if !is_complete(&restored)
            && let Err(error) = bootstrap(&store, &IdSource::new())
        {
            return Err(Refusal::Unforeseen(format!(
                "the state was restored as version {version}, but lacks the objects of a cluster; restore it again: {error}"
            )));
        }
        tracing::info!(%version, "restored a backup");
        let mut response = Response::new(RestoreResponse {
            version: version.get(),
        });
        if let Some(before) = before {
            add_warnings(&mut response, &[harm::warnings(&before, &restored), unused.take()].concat());
        }
        Ok(response)
    })
    .await?
}

/// Returns the function that gives a backup the present access. It leaves its warnings in `warnings`.
pub(super) fn amend(
    warnings: &Cell<Vec<String>>,
) -> impl Fn(&WriteTx<'_, Orchestration>, &mut WriteTx<'_, Orchestration>) -> Result<(), String> {
    |present, saved| {
        warnings.set(harm::of_unused_access(present, saved));
        keep_access(present, saved).map_err(|refusal| refusal.to_string())
    }
}

/// Clients must ask, because most of them refuse large headers.
pub(super) fn asks_for_warnings<T>(request: &Request<T>) -> bool {
    request.metadata().get_bin(WARNINGS_HEADER).is_some()
}

pub(super) fn add_warnings<T>(response: &mut Response<T>, warnings: &[String]) {
    let lines = MetadataValue::from_bytes(warnings.join("\n").as_bytes());
    response.metadata_mut().insert_bin(WARNINGS_HEADER, lines);
}

/// Runs work that blocks, or that takes time in proportion to the state.
pub(super) async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Refusal> {
    let ended = spawn_blocking(work).await;
    ended.map_err(|error| Refusal::Unforeseen(error.to_string()))
}

pub(super) fn refusal(error: RestoreStateError) -> Refusal {
    match error {
        RestoreStateError::Saved(RestoreError::Io(error)) => error
            .downcast()
            .unwrap_or_else(|error| RestoreError::Io(error).into()),
        RestoreStateError::Saved(error) => error.into(),
        RestoreStateError::Transaction(TransactionError::Aborted(AbortReason::TooLarge {
            size,
            max,
        })) => too_large(size, max),
        RestoreStateError::Transaction(TransactionError::Aborted(reason)) => {
            Refusal::Aborted(reason)
        }
        RestoreStateError::Transaction(TransactionError::Unknown { version, reason }) => {
            Refusal::OutcomeUnknown { version, reason }
        }
        other => Refusal::Unforeseen(other.to_string()),
    }
}

/// Replaces the log's advice to split the transaction.
pub(super) fn too_large(size: usize, max: usize) -> Refusal {
    let advice = format!(
        "the backup needs {size} bytes of the log, which takes {max} at most; nothing was changed. Stop the managers, and run `stated restore FILE` with an empty state directory"
    );
    Invalid::new(Code::ResourceExhausted { size, max }, TOO_LARGE)
        .advise(advice)
        .into()
}

/// The end of a backup, which fails if the term of the request is over. The store reads it last, right before its transaction.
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

    use std::assert_matches;

    use super::*;
    use crate::term::tests::leading;

    #[test]
    fn a_checkpoint_that_arrives_across_an_election_is_not_restored() {
        let ((store, elect), mut saved) = (leading(), Vec::new());
        store.save(&mut saved).unwrap();
        let arrive = || Read::chain(&*saved, EndInTerm(Validity::at_arrival(&store, None)));
        let arriving = arrive();
        elect();
        let refused = refusal(store.restore(arriving).unwrap_err());
        assert_matches!(refused, Refusal::Aborted(AbortReason::NotLeader { .. }));
        store.restore(arrive()).unwrap();
    }
}
