//! Calls of `Store::modify_async`, whose closure runs before the lock, on a state that may be outdated.

use std::cell::Cell;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use proposer::testing::Random;
use store_core::{Event, TransactionError, UpdateError};

use crate::simulation::history::CLIENT;
use crate::simulation::log::Log;
use crate::simulation::member_store::SimStore;
use crate::simulation::report::Report;
use crate::support::Worker;

const AFTER: &str = " modified after ";

/// Submits a change of a client's object, which notes the version that the closure has seen. It waits only briefly for the outcome,
/// because the future would keep a killed store open.
pub(crate) fn submit(store: &SimStore, log: &Log, random: &mut Random, report: &Report) {
    let client = format!("{CLIENT}{}", random.below(3));
    let ticks = Cell::new(random.one_in(2).then(|| random.below(60) as u64));
    let call = store.modify_async::<Worker>(&client, |worker| {
        // The log continues while the closure first runs.
        ticks.take().into_iter().for_each(|ticks| log.pass(ticks));
        worker.host = format!("{client}{AFTER}{}", worker.meta.version);
    });
    let (mut call, mut context) = (pin!(call), Context::from_waker(Waker::noop()));
    let mut outcome = call.as_mut().poll(&mut context);
    if outcome.is_pending() && random.one_in(4) {
        log.pass(60);
        outcome = call.poll(&mut context);
    }
    if let Poll::Ready(Err(TransactionError::Rejected(error @ UpdateError::OutOfSequence { .. }))) =
        outcome
    {
        report.note(format!("`modify` has not run its closure again: {error}"));
    }
}

/// Returns whether a change in the log is such a call that has seen the object which it replaces. Returns `None` for another change.
pub(crate) fn has_seen_old_object(event: &Event) -> Option<bool> {
    let (_, seen) = event.object().of::<Worker>()?.host.split_once(AFTER)?;
    Some(seen == event.old()?.meta().version.to_string())
}
