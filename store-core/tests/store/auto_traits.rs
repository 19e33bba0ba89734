//! Public types that must be `Send` and `Sync`.

use crate::support::{Job, LocalStore, Runner, job, store};
use store_core::plumbing::WaitFor;
use store_core::*;

#[test]
fn types_that_outlive_a_call_are_send_and_sync() {
    fn check<T: Send + Sync + 'static>() {}
    check::<Store<Runner>>();
    check::<Table<Job>>();
    check::<Snapshot<Runner>>();
    check::<Query<Job>>();
    check::<Watch<Runner>>();
    check::<Subscription<Runner>>();
    check::<EventBatch<Runner>>();
    check::<Pending<u8, CreateError>>();
    check::<WaitFor>();
    check::<TransactionError<CreateError>>();
    check::<BatchError<UpdateError>>();
    check::<RestoreStateError>();
    check::<WatchEnd>();
}

/// A multi-threaded runtime accepts only `Send` futures.
#[test]
fn futures_are_send() {
    fn check<T: Send>(_: &T) {}
    let store: LocalStore = store();
    check(&store.update_async(|tx| tx.create(job("a")).map(drop)));
    check(&store.wait_for(Version::new(1)));
}
