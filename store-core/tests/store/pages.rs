//! Pages by key: what they return while others write, and what a client can do with a token.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use proposer_journal::{Journal, JournalOptions};
use proptest::prelude::*;
use store_core::{KeyPage, PageError, Query, Read, Snapshot, Store, WriteError};

use crate::support::*;

const TAGS: [&str; 3] = ["blue", "blue-green", "red"];

/// A job, or the deletion of one.
type Write = (u8, Option<(u8, Vec<usize>, i64)>);

fn writes(count: usize) -> impl Strategy<Value = Vec<Write>> {
    let fields = (0..3_u8, prop::collection::vec(0..3_usize, 0..4), 0..4_i64);
    let write = (0..24_u8, prop::option::weighted(0.85, fields));
    prop::collection::vec(write, 0..count)
}

fn apply(store: &LocalStore, writes: &[Write]) {
    let written = store.update(|tx| {
        for (id, fields) in writes {
            let id = format!("{id:02}");
            let Some((worker, tags, priority)) = fields else {
                let _missing = tx.delete::<Job>(&id);
                continue;
            };
            tx.upsert(Job {
                worker: Some(format!("w{worker}")),
                tags: tags.iter().map(|tag| TAGS[*tag].to_owned()).collect(),
                priority: *priority,
                ..job(&id)
            })?;
        }
        Ok::<_, WriteError>(())
    });
    written.unwrap();
}

/// The queries that `page_after` takes, and with `by_index` also ranges of indexes.
fn query(by_index: bool) -> impl Strategy<Value = Query<Job>> {
    let leaf = (0..if by_index { 7 } else { 5 }, 0..3_u8).prop_map(|(kind, n)| match kind {
        0 => Query::all(),
        1 => Query::key_range(&format!("0{n}")..&format!("1{n}")),
        2 => BY_WORKER.eq(&format!("w{n}")),
        3 => BY_TAG.eq(TAGS[usize::from(n)]),
        4 => BY_NAME.eq(&format!("name-1{n}")),
        5 => BY_TAG.prefix("blue"),
        _ => BY_PRIORITY.range(&i64::from(n)..),
    });
    let tree = leaf.prop_recursive(3, 8, 3, |inner| {
        prop_oneof![
            3 => prop::collection::vec(inner.clone(), 2..4).prop_map(Query::any_of),
            1 => (inner.clone(), inner.clone()).prop_map(|(a, b)| a.and(b)),
            1 => (inner.clone(), inner.clone()).prop_map(|(a, b)| a.and_not(b)),
            1 => inner.prop_map(|query| query.filter(|job| job.priority != 1)),
        ]
    });
    (tree, any::<bool>()).prop_map(|(query, rev)| if rev { query.rev() } else { query })
}

/// Reads all pages, with one transaction after each. Returns the IDs, and the states that were read.
fn read_pages(
    store: &LocalStore,
    between: &[Vec<Write>],
    query: &Query<Job>,
    page: impl Fn(&Snapshot<Runner>, Query<Job>, Option<&str>) -> KeyPage<Job>,
) -> (Vec<String>, Vec<Snapshot<Runner>>) {
    let (mut returned, mut views, mut token) = (Vec::new(), Vec::new(), None);
    let mut between = between.iter();
    loop {
        let view = store.view();
        let KeyPage { objects, next, .. } = page(&view, query.clone(), token.as_deref());
        let matching: Vec<_> = view.find(query.clone()).collect();
        assert!(objects.iter().all(|job| matching.contains(&job)));
        returned.extend(objects.iter().map(|job| job.id.clone()));
        views.push(view);
        token = next;
        if token.is_none() {
            return (returned, views);
        }
        between.next().inspect(|writes| apply(store, writes));
    }
}

/// Returns the IDs that the query finds in every state.
fn throughout<'a>(views: &'a [Snapshot<Runner>], query: &Query<Job>) -> Vec<&'a str> {
    let mut counts = BTreeMap::new();
    for id in views.iter().flat_map(|view| ids(view.find(query.clone()))) {
        *counts.entry(id).or_insert(0) += 1;
    }
    counts.retain(|_, count| *count == views.len());
    counts.into_keys().collect()
}

/// Gives a token another scan and key, and the checksum that goes with them.
fn forged(token: &str, scan: u32, key: &[u8]) -> String {
    let fingerprint = u32::from_str_radix(&token[1..9], 16).unwrap();
    let mut bytes = [&fingerprint.to_be_bytes(), &scan.to_be_bytes(), key].concat();
    bytes.extend(crc32fast::hash(&bytes).to_be_bytes());
    let digits: Vec<_> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("k{}", digits.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(100), ..ProptestConfig::default() })]

    #[test]
    fn an_object_that_matches_throughout_is_returned_once_however_it_changes(
        first in writes(40), between in prop::collection::vec(writes(8), 6), query in query(false), size in 0..4_usize
    ) {
        let store = store();
        apply(&store, &first);
        let (returned, views) = read_pages(&store, &between, &query, |view, query, token| {
            let page = view.page_after(query, size, token).unwrap();
            assert!(page.objects.len() <= size.max(1) && (page.next.is_none() || page.objects.len() == size.max(1)));
            page
        });
        let is_reversed = format!("{query:?}").contains("reverse: true");
        prop_assert!(returned.is_sorted_by(|a, b| if is_reversed { a > b } else { a < b }), "{:?}", returned);
        for id in throughout(&views, &query) {
            prop_assert!(returned.iter().any(|other| other == id), "{} is missing in {:?}", id, returned);
        }
    }

    #[test]
    fn by_index_the_objects_that_keep_their_keys_come_once_and_in_the_order_of_find(
        first in writes(40), between in prop::collection::vec(writes(4), 4), query in query(true), size in 1..4_usize
    ) {
        let store = store();
        apply(&store, &first);
        let (mut returned, views) =
            read_pages(&store, &between, &query, |view, query, token| view.page_by_index(query, size, token).unwrap());
        let stays = |id: &str| between.iter().flatten().all(|(written, _)| format!("{written:02}") != id);
        let mut expected = ids(views[0].find(query));
        expected.retain(|id| stays(id));
        returned.retain(|id| stays(id));
        prop_assert_eq!(returned, expected);
    }

    #[test]
    fn no_token_leads_out_of_its_query(
        first in writes(40), by_key in query(false), by_index in query(true), scan in prop_oneof![0..4_u32, any::<u32>()],
        key in prop::collection::vec(prop::sample::select(b"\0\x01012w\x80\xff".as_slice()), 0..10),
        damage in any::<(prop::sample::Index, char)>(), garbage in "k?[0-9a-f]{0,40}|.{0,40}",
    ) {
        type Pager = fn(&Snapshot<Runner>, Query<Job>, usize, Option<&str>) -> Result<KeyPage<Job>, PageError>;
        let store = store();
        apply(&store, &first);
        let view = store.view();
        for (query, page) in [(by_key, Read::page_after as Pager), (by_index, Read::page_by_index)] {
            let page = |size, token: Option<&str>| page(&view, query.clone(), size, token);
            prop_assert_eq!(page(1, Some(&garbage)).unwrap_err(), PageError::Malformed(garbage.clone()));
            let Some(token) = page(1, None).unwrap().next else { continue };

            let inside: Vec<_> = view.find(query.clone()).collect();
            let objects = page(usize::MAX, Some(&forged(&token, scan, &key))).unwrap().objects;
            prop_assert!(objects.iter().all(|job| inside.contains(&job)));

            let at = damage.0.index(token.len());
            for damaged in [format!("{}{}{}", &token[..at], damage.1, &token[at + 1..]), token[..at].to_owned()] {
                prop_assert!(damaged == token || matches!(page(1, Some(&damaged)), Err(PageError::Malformed(_))));
            }
        }
    }
}

fn of_worker(id: &str, worker: &str) -> Job {
    let worker = Some(worker.to_owned());
    Job { worker, ..job(id) }
}

#[test]
fn a_token_of_another_query_is_refused() {
    let store = store();
    create(&store, ["a", "b"].map(|id| of_worker(id, "mine")));
    let view = store.view();
    let token = |query| view.page_after::<Job>(query, 1, None).unwrap().next;
    let (mine, all) = (token(BY_WORKER.eq("mine")), token(Query::all()));
    let (mine, all) = (mine.as_deref(), all.as_deref());
    for refused in [
        view.page_after(BY_WORKER.eq("theirs"), 1, mine).map(drop),
        view.page_after(BY_TAG.eq("mine"), 1, mine).map(drop),
        view.page_after(BY_WORKER.eq("mine").rev(), 1, mine)
            .map(drop),
        view.page_by_index(BY_WORKER.eq("mine"), 1, mine).map(drop),
        view.page_after(Query::<Worker>::all(), 1, all).map(drop),
    ] {
        assert_eq!(refused, Err(PageError::OtherQuery));
    }
    let long = forged(
        all.unwrap(),
        0,
        &vec![b'a'; 2 * store_core::KEY_BYTES_MAX + 1],
    );
    let error = view.page_after(Query::<Job>::all(), 1, Some(&long));
    assert_eq!(
        error.unwrap_err(),
        PageError::Malformed(long[..80].to_owned())
    );
}

#[test]
fn a_query_whose_pages_could_miss_an_object_is_refused() {
    let view = store().view();
    let error = |query| view.page_after::<Job>(query, 1, None).unwrap_err();
    let index = "priority";
    assert_eq!(error(BY_PRIORITY.all()), PageError::IndexOrder { index });
    let either = BY_TAG.eq("red").or(BY_PRIORITY.range(&1..));
    assert_eq!(error(either), PageError::IndexOrder { index });
}

/// Clients keep tokens over an upgrade, so the text is fixed.
#[test]
fn a_token_works_after_a_restart_and_in_a_transaction() {
    const TOKEN: &str = "kc562593c0000000062000029ab4bc2";
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        Store::<Runner>::new(
            Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap(),
        )
        .unwrap()
    };
    let store = open();
    create(&store, ["a", "b", "c"].map(|id| of_worker(id, "w")));
    let first = store.view().page_after(BY_WORKER.eq("w"), 2, None);
    assert_eq!(first.unwrap().next.unwrap(), TOKEN);
    drop(store);

    let second = open().update(|tx| {
        tx.delete::<Job>(&"b".to_owned()).unwrap();
        tx.page_after(BY_WORKER.eq("w"), 2, Some(TOKEN))
    });
    let second = second.unwrap().value;
    assert_eq!((ids(second.objects.iter()), second.next), (vec!["c"], None));
}

#[test]
fn a_page_does_not_read_the_previous_ones() {
    let store = store();
    create(
        &store,
        (0..1_000).map(|n| of_worker(&format!("{n:03}"), ["w0", "w1"][n % 2])),
    );
    let (view, reads) = (store.view(), Arc::new(AtomicUsize::new(0)));
    let counter = Arc::clone(&reads);
    let query = BY_WORKER.any_of(["w0", "w1"]).filter(move |_| {
        counter.fetch_add(1, Ordering::Relaxed);
        true
    });
    for page in [Snapshot::<Runner>::page_after, Snapshot::page_by_index] {
        let mut token = None;
        for _ in 0..100 {
            token = page(&view, query.clone(), 10, token.as_deref())
                .unwrap()
                .next;
            assert!(reads.swap(0, Ordering::Relaxed) <= 11);
        }
        assert_eq!(token, None);
    }
}
