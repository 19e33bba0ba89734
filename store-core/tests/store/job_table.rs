//! The table of a job queue: compound indexes, an enum as a key, expiry, and a rule that refuses deletions.

use std::assert_matches;
use std::cmp::Reverse;
use std::ops::Bound;
use std::time::{Duration, SystemTime};

use proposer::Loopback;
use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use store_core::{
    Checked, CreateError, DeleteError, Expires, Key, Meta, Object, Query, Read, RuleError, Rules,
    Schema, StateView, Store, schema,
};

use crate::support::options;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Key)]
enum State {
    Ready,
    Running,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[index(tenant, state, desc(priority), due, name = QUEUE)]
#[index(desc(due), tenant)]
struct Job {
    #[key]
    id: u32,
    meta: Meta,
    tenant: String,
    state: State,
    priority: u8,
    #[index]
    #[expires]
    due: Option<SystemTime>,
}

#[derive(Debug)]
struct Tables;
schema! { enum AnyObject for Tables { Job with rules } }
impl Schema for Tables {
    type Any = AnyObject;
}

impl Rules<Tables> for Job {
    fn check(change: &Checked<'_, Self>, _: &StateView<'_, Tables>) -> Result<(), RuleError> {
        match change {
            Checked::Delete(job) if job.state == State::Running => Err(RuleError::new("it runs")),
            _ => Ok(()),
        }
    }
}

fn at(seconds: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)
}

fn store_with(jobs: &[(&str, State, u8, Option<u64>)]) -> Store<Tables> {
    let store = Store::with_options(Loopback::new(), options()).unwrap();
    let created = store.update(|tx| {
        for (id, &(tenant, state, priority, due)) in (0..).zip(jobs) {
            let (meta, tenant, due) = (Meta::default(), tenant.to_owned(), due.map(at));
            tx.create(Job {
                id,
                meta,
                tenant,
                state,
                priority,
                due,
            })?;
        }
        Ok::<_, CreateError>(())
    });
    created.unwrap();
    store
}

proptest! {
    #![proptest_config(ProptestConfig { cases: crate::support::cases(64), ..ProptestConfig::default() })]

    #[test]
    fn a_prefix_of_any_length_finds_its_objects_in_the_order_of_the_other_parts(
        jobs in prop::collection::vec((
            prop::sample::select(["", "a", "a\0", "ab"].as_slice()),
            prop::sample::select([State::Ready, State::Running].as_slice()),
            prop::sample::select([0, 1, u8::MAX].as_slice()),
            prop::option::of(0..2_u64),
        ), 1..40),
        bounds in any::<(Bound<bool>, Bound<bool>)>(),
    ) {
        let view = store_with(&jobs).view();
        let mut sorted: Vec<_> = view.find(Query::<Job>::all()).collect();
        sorted.sort_by_key(|job| (job.tenant.clone(), job.state, Reverse(job.priority), job.due, job.id));
        let check = |query, accept: &dyn Fn(&Job) -> bool| {
            let found: Vec<_> = view.find::<Job>(query).map(|job| job.id).collect();
            let expected: Vec<_> = sorted.iter().filter(|job| accept(job)).map(|job| job.id).collect();
            assert_eq!(found, expected);
        };
        let (tenant, state, priority, due) = jobs[0];
        let (one, due) = (|| Job::QUEUE.with(tenant), due.map(at));
        let two = |job: &Job| job.tenant == tenant && job.state == state;
        check(one().all(), &|job| job.tenant == tenant);
        check(one().with(state).all(), &two);
        check(one().with(state).with(Reverse(priority)).all(), &|job| two(job) && job.priority == priority);
        let whole = one().with(state).with(Reverse(priority)).with(due).all();
        prop_assert!(view.page_after(whole.clone(), 1, None).is_ok());
        check(whole, &|job| two(job) && job.priority == priority && job.due == due);

        let end = |bound: Bound<bool>| bound.map(|is_high| Reverse(if is_high { u8::MAX } else { 0 }));
        let bounds = (end(bounds.0), end(bounds.1));
        check(one().with(state).range((bounds.0.as_ref(), bounds.1.as_ref())), &|job| {
            two(job) && std::ops::RangeBounds::contains(&bounds, &Reverse(job.priority))
        });
        let by_due: Vec<_> = view.find(Job::BY_DUE_AND_TENANT.all()).map(|job| job.due).collect();
        prop_assert!(by_due.len() == jobs.len() && by_due.is_sorted_by(|a, b| a >= b));
    }
}

#[test]
fn expired_objects_come_earliest_first() {
    let store =
        store_with(&[Some(30), None, Some(10), Some(20)].map(|due| ("a", State::Ready, 0, due)));
    let view = store.view();
    let expired: Vec<_> = view.find(Job::expired(at(20))).map(|job| job.id).collect();
    assert_eq!(expired, [2, 3]);
    assert_eq!(Job::next_expiry(&view), Some(at(10)));

    assert_eq!(
        store.delete_where(Job::expired(store.now())).unwrap().count,
        3
    );
    assert_eq!(Job::next_expiry(&store.view()), None);
}

#[test]
fn a_transaction_has_one_time_from_the_clock_of_the_store() {
    let store = store_with(&[("a", State::Ready, 0, None)]);
    // The clock of the tests advances with each call.
    let next = store.now() + Duration::from_secs(1);
    let times = store.update(|tx| {
        let before = tx.now();
        let job = tx.modify(&0, |job: &mut Job| job.priority = 1)?;
        Ok::<_, store_core::UpdateError>([Some(before), job.meta.updated, Some(tx.now())])
    });
    assert_eq!(times.unwrap().value, [Some(next); 3]);
}

#[test]
fn a_refused_deletion_undoes_its_portion() {
    let store = store_with(&[State::Ready, State::Running].map(|state| ("a", state, 0, None)));
    let left = store.update(|tx| {
        let refused = tx.delete_portion(Query::<Job>::all());
        assert_matches!(refused, Err(DeleteError::Rule(_)));
        Ok::<_, DeleteError>((tx.len::<Job>(), tx.changes().len()))
    });
    assert_eq!(left.unwrap().value, (2, 0));
    let error = store.delete_where(Query::<Job>::all()).unwrap_err();
    assert_eq!(error.cause.to_string(), "it runs");
    assert_eq!(store.view().len::<Job>(), 2);
}
