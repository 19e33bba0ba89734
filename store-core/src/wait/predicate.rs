//! Detects deadlocks in the predicates of watches.
//!
//! Predicates run on the committing thread. If one waited for a commit of the same store, that thread would wait for itself. So
//! the attempt panics instead. The queue catches the panic and ends only that watch.

use std::cell::Cell;

thread_local! {
    /// The address of the store whose predicates are running on this thread; 0 if there are none.
    static STORE: Cell<usize> = const { Cell::new(0) };
}

/// Marks that this thread is running the predicates of a store's watches, until it is dropped.
pub(crate) struct Running {
    before: usize,
}

impl Running {
    pub(crate) fn of<T>(store: &T) -> Self {
        let before = STORE.replace(address(store));
        Self { before }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        STORE.set(self.before);
    }
}

/// Panics if this thread is running a predicate of the store's watches.
pub(crate) fn refuse<T>(store: &T, what: &str) {
    assert_ne!(
        STORE.get(),
        address(store),
        "a store was {what} by the predicate of one of its watches. That would be a deadlock, because predicates run on the \
         committing thread. Do it where the events are received instead"
    );
}

fn address<T>(of: &T) -> usize {
    std::ptr::from_ref(of).addr()
}
