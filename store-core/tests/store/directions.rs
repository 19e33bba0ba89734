//! Page tokens of keys with a `Reverse`, whose stored values are those of the plain key.

use std::cmp::Reverse;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use store_core::{Index, Key, Meta, Object, PageError, Query, Table};

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(desc(rank), id)]
struct Job {
    #[key]
    id: u8,
    meta: Meta,
    rank: u8,
}

#[derive(Key)]
struct Pair<A, B>(A, B);

/// Returns a table of eight jobs whose index "order" has this key, and the query for that index.
macro_rules! ordered {
    (|$job:ident| $key:expr) => {{
        let index = Index::<Job, _>::non_unique("order", |$job, keys| keys.push(&$key));
        let mut table = jobs();
        table.add_index(index).unwrap();
        (table, index.all())
    }};
}

type Ordered = (Table<Job>, Query<Job>);

fn jobs() -> Table<Job> {
    let job = |id| {
        Arc::new(Job {
            id,
            meta: Meta::default(),
            rank: id,
        })
    };
    Table::from_objects((0..8).map(job)).unwrap()
}

/// Reads two jobs with one release, and the rest with another. Returns the number of jobs.
fn continued((old, first): &Ordered, (new, second): &Ordered) -> Result<usize, PageError> {
    let token = old.page_by_index(first.clone(), 2, None)?.next;
    Ok(2 + new
        .page_by_index(second.clone(), 99, token.as_deref())?
        .objects
        .len())
}

/// Regression: after `Reverse<u8>` had become `u8`, the list ended after two of eight jobs.
#[test]
fn a_token_of_another_direction_is_refused() {
    let groups: [Vec<Ordered>; 4] = [
        vec![ordered!(|job| job.rank), ordered!(|job| Reverse(job.rank))],
        vec![
            ordered!(|job| Some(job.rank)),
            ordered!(|job| Some(Reverse(job.rank))),
            ordered!(|job| Reverse(Some(job.rank))),
        ],
        vec![
            ordered!(|job| (job.rank, job.id)),
            ordered!(|job| (Reverse(job.rank), job.id)),
            ordered!(|job| (job.rank, Reverse(job.id))),
            ordered!(|job| Reverse((job.rank, job.id))),
        ],
        vec![
            ordered!(|job| Pair(Reverse(job.rank), job.id)),
            ordered!(|job| Pair(job.rank, Reverse(job.id))),
        ],
    ];
    for group in &groups {
        for (from, old) in group.iter().enumerate() {
            for (to, new) in group.iter().enumerate() {
                let expected = if from == to {
                    Ok(8)
                } else {
                    Err(PageError::OtherRelease)
                };
                assert_eq!(continued(old, new), expected, "from {from} to {to}");
            }
        }
    }
}

#[test]
fn the_hash_of_a_descending_index_is_that_of_its_fields() {
    let token = jobs()
        .page_by_index(Job::BY_RANK_AND_ID.all(), 2, None)
        .unwrap()
        .next;
    let order = format!("o{:08x}", crc32fast::hash(b"rank-id+"));
    assert!(token.unwrap().starts_with(&order));
}
