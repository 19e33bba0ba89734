//! A combined query obeys each order and limit that it accepts, in reads and in deletions. The compiler refuses a limit in an operand.

use std::panic::{AssertUnwindSafe, catch_unwind};

use proposer::Loopback;
use proposer::testing::{Random, for_each_seed};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Query, Read as _, Store, schema};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Build {
    #[key]
    id: usize,
    meta: Meta,
    #[index]
    tenant: usize,
    #[index]
    time: usize,
}

schema! { struct Tables { Build } }

const BUILDS: usize = 24;

fn build(id: usize) -> Build {
    Build {
        id,
        meta: Meta::default(),
        tenant: id % 3,
        time: id * 7 % BUILDS,
    }
}

fn builds() -> Store<Tables> {
    let store = Store::new(Loopback::new()).unwrap();
    let all: Vec<_> = (0..BUILDS).map(build).collect();
    store
        .batch_each(&all, |tx, it| tx.create(it.clone()).map(drop))
        .unwrap();
    store
}

/// A query, and what it means.
struct Modelled {
    /// `None` if combining has panicked.
    query: Option<Query<Build>>,
    /// The result in its forward order.
    ids: Vec<usize>,
    is_reversed: bool,
    /// Whether an operand has an order that the result cannot have.
    is_ambiguous: bool,
}

fn range(random: &mut Random) -> Modelled {
    let mut ids: Vec<_> = (0..BUILDS).collect();
    let query = if random.one_in(2) {
        let tenant = random.below(3);
        ids.retain(|id| build(*id).tenant == tenant);
        Build::BY_TENANT.eq(&tenant)
    } else {
        let start = random.below(BUILDS);
        ids.retain(|id| build(*id).time >= start);
        ids.sort_by_key(|id| build(*id).time);
        Build::BY_TIME.range(&start..)
    };
    Modelled {
        query: Some(query),
        ids,
        is_reversed: false,
        is_ambiguous: false,
    }
}

fn combined(random: &mut Random, depth: usize) -> Modelled {
    let mut whole = if depth == 0 {
        range(random)
    } else {
        combined(random, depth - 1)
    };
    if depth > 0 {
        let depth = random.below(depth);
        let other = combined(random, depth);
        let operator = random.below(3);
        let join = [Query::and, Query::or, Query::and_not][operator];
        let both = whole.query.take().zip(other.query);
        whole.query =
            both.and_then(|(one, other)| catch_unwind(AssertUnwindSafe(|| join(one, other))).ok());
        whole.is_ambiguous |= other.is_ambiguous || (other.is_reversed && operator != 2);
        match operator {
            0 => whole.ids.retain(|id| other.ids.contains(id)),
            1 => {
                let earlier = whole.ids.clone();
                whole
                    .ids
                    .extend(other.ids.iter().filter(|id| !earlier.contains(id)));
            }
            _ => whole.ids.retain(|id| !other.ids.contains(id)),
        }
    }
    if random.one_in(4) {
        whole.query = whole.query.map(Query::rev);
        whole.is_reversed ^= true;
    }
    whole
}

#[test]
fn a_combined_query_finds_and_deletes_what_its_model_says_or_is_refused() {
    for_each_seed(
        "cargo test --workspace --test store combined_queries",
        3,
        |seed| {
            let mut random = Random::new(seed);
            for _ in 0..200 {
                let depth = random.below(4);
                let Modelled {
                    query,
                    mut ids,
                    is_reversed,
                    is_ambiguous,
                } = combined(&mut random, depth);
                assert_eq!(query.is_none(), is_ambiguous, "{query:?}");
                let Some(query) = query else { continue };
                let limit = random.below(BUILDS);
                if is_reversed {
                    ids.reverse();
                }
                ids.truncate(limit);
                let (store, query) = (builds(), query.limit(limit));
                let found: Vec<_> = store.view().find(query.clone()).map(|it| it.id).collect();
                assert_eq!(found, ids, "{query:?}");
                assert_eq!(store.view().count(query.clone()), ids.len(), "{query:?}");

                assert_eq!(store.delete_where(query.clone()).unwrap().count, ids.len());
                let is_deleted = |id| store.view().get::<Build>(&id).is_none();
                assert!(
                    (0..BUILDS).all(|id| is_deleted(id) == ids.contains(&id)),
                    "{query:?}"
                );
            }
        },
    );
}

/// This query returned the oldest build of the tenant.
#[test]
#[should_panic(expected = "put the operand with the order first")]
fn the_order_of_a_later_operand_is_refused() {
    _ = Build::BY_TENANT.eq(&1).and(Build::BY_TIME.all().rev());
}

#[test]
fn the_advice_of_that_refusal_finds_the_newest_build() {
    let newest = Build::BY_TIME
        .all()
        .and(Build::BY_TENANT.eq(&1))
        .rev()
        .limit(1);
    assert!(builds().view().find(newest).map(|it| it.time).eq([22]));
}
