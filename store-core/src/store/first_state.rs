//! Whether a member of a cluster has a state yet, and waiting for its first one. Until then, its empty tables are not the truth.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::Ordering;
use std::task::Poll;

use proposer::{AbortReason, Cluster, Proposer, Version};

use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::store::Store;
use crate::wait::wait_for::{Closed, StateArrival, Versions};

impl<S: Schema, P: Proposer<Changes<S>>> Store<S, P> {
    /// Once this is true, it stays true, and every later snapshot has a state.
    pub(crate) fn has_state(&self) -> bool {
        self.inner.has_state.load(Ordering::Acquire) || self.ask_for_state()
    }

    #[cold]
    fn ask_for_state(&self) -> bool {
        let has_state = self.cluster().is_none_or(Cluster::has_state);
        self.inner.has_state.fetch_or(has_state, Ordering::Release);
        has_state
    }

    /// Returns a future that waits for the first state. It does not keep the store open.
    pub(super) fn state_arrival(&self) -> StateArrival {
        let store = self
            .clone()
            .retyped::<proposer::AnyProposer<_>>()
            .downgrade();
        // No store reaches this version, so the wait ends with the store.
        let mut end = Versions::wait_for(&self.shared().versions, Version::new(u64::MAX), || {
            Version::ZERO
        });
        let mut changed = None;
        Box::pin(poll_fn(move |context| {
            loop {
                let reason = AbortReason::Stopped;
                let store = store().ok_or(Closed { reason })?;
                // Subscribe before the check, so that no change is missed.
                changed = changed
                    .take()
                    .or_else(|| store.cluster().map(Cluster::changed));
                if store.has_state() {
                    return Poll::Ready(Ok(()));
                }
                if let Poll::Ready(ended) = Pin::new(&mut end).poll(context) {
                    return Poll::Ready(ended);
                }
                if changed
                    .take_if(|changed| changed.as_mut().poll(context).is_ready())
                    .is_none()
                {
                    return Poll::Pending;
                }
            }
        }))
    }
}
