//! Watchers as tasks on two threads. A publication is delivered when every task has been woken and has received it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, Thread};

use tokio::runtime::{Builder, Runtime};

use super::{Id, Peer};

/// Number of threads, as in the Go program.
const THREADS: usize = 2;

pub(super) struct Tasks {
    count: usize,
    missing: Arc<Missing>,
    _runtime: Runtime,
}

/// Counts the tasks that have not received the event yet, and wakes the thread that waits for them.
struct Missing {
    tasks: AtomicUsize,
    publisher: Thread,
}

impl Tasks {
    /// Spawns `count` watchers of an ID as tasks. Only this thread publishes to them.
    pub(super) fn spawn<P: Peer>(peer: &P, id: Id, count: usize) -> Self {
        let runtime = Builder::new_multi_thread()
            .worker_threads(THREADS)
            .build()
            .expect("a runtime without timers and I/O only needs threads");
        let missing = Arc::new(Missing {
            tasks: AtomicUsize::new(0),
            publisher: thread::current(),
        });
        for _ in 0..count {
            let missing = Arc::clone(&missing);
            let took = move || {
                if missing.tasks.fetch_sub(1, Ordering::AcqRel) == 1 {
                    missing.publisher.unpark();
                }
            };
            drop(runtime.spawn(P::task(peer.watch(id), took)));
        }
        Self {
            count,
            missing,
            _runtime: runtime,
        }
    }

    /// Publishes, and waits until every task has received the event.
    pub(super) fn deliver(&self, publish: impl FnOnce()) {
        self.missing.tasks.store(self.count, Ordering::Release);
        publish();
        while self.missing.tasks.load(Ordering::Acquire) > 0 {
            thread::park();
        }
    }
}
