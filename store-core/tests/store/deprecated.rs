//! Deprecated methods do what their replacements do.

use std::assert_matches;

use proposer::Loopback;
use store_core::{Changes, Followed, HistoryError, Store, Watch};

use crate::support::*;

#[test]
fn a_store_that_names_its_log_opens_and_resumes_watches() {
    let other: Store<Runner, Loopback<Changes<Runner>>> = Store::open(Loopback::new()).unwrap();
    let store = Store::open_with(Loopback::new(), options())
        .unwrap()
        .erase();
    let first = create(&store, [job("a")]);
    let position = store.view().position();
    let second = create(&store, [job("b")]);

    let mut follow = store.follow_from(position, Watch::everything());
    assert_matches!(follow.recv(), Ok(Followed::Changes(batch)) if batch.version() == second);
    let resumed = store.watch_from_version(first, Watch::everything());
    assert_eq!(resumed.unwrap().recv().unwrap().version(), second);

    let mut saved = Vec::new();
    other.save(&mut saved).unwrap();
    store.restore(saved.as_slice()).unwrap();
    let gone = store.watch_from_version(second, Watch::everything());
    assert_matches!(gone, Err(HistoryError::Compacted { .. }));
}
