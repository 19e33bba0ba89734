//! Gives a forwarded command to the `Commands` of its type, so that a program may have several in a cluster as on any other log.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use proposer::{ClusterFuture, Handler};
use store_core::{Schema, Store};

use crate::message::{Answer, Request};

/// The answer to a command that this release cannot decode. Clients see it, so it leaves out the error of the decoder.
const NOT_KNOWN: &str = "the leader runs another release of the server, which does not know this command, or one of its \
    fields; try again after the upgrade";
const NO_EXECUTOR: &str = "the leader takes no commands of this type now; it may be starting or stopping, or run another release; \
    try again";

/// The name of a command's type, and the executor of one `Commands`.
type Entry = (&'static str, Weak<dyn Handler>);

/// The executors of one store, the oldest first.
#[derive(Default)]
pub(crate) struct Dispatcher(Mutex<Vec<Entry>>);

impl Dispatcher {
    /// Returns the dispatcher of a store. A new one takes the requests that its cluster forwards.
    pub(crate) fn of<S: Schema>(store: &Store<S>) -> Arc<Self> {
        let mut shared = store.dispatcher();
        if let Some(running) = shared.as_ref().and_then(|it| it.upgrade()?.downcast().ok()) {
            return running;
        }
        let new = Arc::new(Self::default());
        let weak: Weak<Self> = Arc::downgrade(&new);
        assert!(
            store
                .cluster()
                .is_none_or(|cluster| cluster.serve(weak.clone())),
            "this member has a handler of its own for forwarded requests, so it cannot take commands"
        );
        *shared = Some(weak);
        new
    }

    pub(crate) fn add(&self, entry: Entry) {
        self.entries().push(entry);
    }

    /// Whether a forwarded command must name its type.
    pub(crate) fn has_several_types(&self) -> bool {
        self.entries()
            .array_windows()
            .any(|[one, next]| one.0 != next.0)
    }

    fn entries(&self) -> MutexGuard<'_, Vec<Entry>> {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.retain(|(_, executor)| executor.strong_count() > 0);
        entries
    }
}

impl Handler for Dispatcher {
    fn answer(self: Arc<Self>, request: Vec<u8>) -> ClusterFuture<Vec<u8>> {
        let named = Request::type_of(&request);
        let entries = self.entries().clone();
        let mut fitting = entries
            .iter()
            .filter(|(name, _)| named.is_none_or(|it| it == *name));
        if let Some(executor) = fitting.find_map(|(_, executor)| executor.upgrade()) {
            return executor.answer(request);
        }
        tracing::warn!(
            "no `Commands` has the type of a forwarded command; unless this member is starting or stopping, install the same release \
            on all members"
        );
        let answer = Answer::Unavailable(NO_EXECUTOR.to_owned());
        Box::pin(std::future::ready(answer.encode()))
    }
}

/// Returns the answer to a command that this member cannot take.
pub(crate) fn not_known(cause: &str) -> Answer {
    tracing::warn!(
        cause,
        "cannot decode a command; install the same release on all members"
    );
    Answer::Unavailable(NOT_KNOWN.to_owned())
}
