//! An *and* returns the same in any case, and costs what its most selective operand costs. These tests count the work instead of timing it.

mod bounds_and_lists;
mod checks;
mod grouping;
mod owned_rows;
mod watch_lists;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use proposer::Loopback;
use proposer::testing::{Random, for_each_seed};
use serde::{Deserialize, Serialize};
use store_core::{
    Index, Key, KeyBuf, KeyPage, Meta, Object, PageError, Query, QueryWork, Read as _, Store,
    Table, schema,
};

thread_local! {
    static READS: Cell<usize> = const { Cell::new(0) };
    /// The filters that were called, each with the number of its object.
    static FILTERED: RefCell<BTreeSet<(u32, u32)>> = const { RefCell::new(BTreeSet::new()) };
}

/// A query reads an object to encode one of its keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Counted<K>(K);

impl<K: Key> Key for Counted<K> {
    fn encode(&self, out: &mut KeyBuf) {
        READS.set(READS.get() + 1);
        self.0.encode(out);
    }
}

/// Returns the result of `work`, and how often it has read a key of an object. Unlike `QueryWork`, that counts each key, and the searches.
fn reads<T>(work: impl FnOnce() -> T) -> (T, usize) {
    let before = READS.get();
    (work(), READS.get() - before)
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(index = BY_TAGS)]
struct Item {
    #[key]
    id: Counted<String>,
    meta: Meta,
    #[unique]
    number: Counted<u32>,
    #[index]
    state: Counted<u32>,
    #[index]
    app: Counted<u32>,
    tags: Vec<Counted<u32>>,
}

const BY_TAGS: Index<Item, Counted<u32>> = Index::non_unique("tags", |item, keys| {
    READS.set(READS.get() + usize::from(item.tags.is_empty()));
    keys.extend(&item.tags);
});

schema! { struct Tables { Item } }

/// Some IDs begin with others, or share more bytes than a leaf needs to tell them from their neighbours.
fn id(number: u32) -> Counted<String> {
    let (group, rest) = (number / 8, number as usize % 8);
    Counted(format!("item-{group:05}{}", "-x".repeat(rest)))
}

fn item(number: u32, state: u32, app: u32, tags: &[u32]) -> Item {
    Item {
        id: id(number),
        meta: Meta::default(),
        number: Counted(number),
        state: Counted(state),
        app: Counted(app),
        tags: tags.iter().copied().map(Counted).collect(),
    }
}

fn numbers<'a>(items: impl IntoIterator<Item = &'a Arc<Item>>) -> Vec<u32> {
    items.into_iter().map(|item| item.number.0).collect()
}

/// Returns the size of a result and the work for it: of an iterator, and of one page of each kind that the query allows.
fn works(table: &Table<Item>, query: &Query<Item>) -> Vec<(usize, QueryWork)> {
    let mut rows = table.find(query.clone());
    let pages = [Table::page_after, Table::page_by_index]
        .map(|pager| pager(table, query.clone(), usize::MAX, None));
    let pages = pages
        .into_iter()
        .flatten()
        .map(|page| (page.objects.len(), page.work));
    pages
        .chain([(rows.by_ref().count(), rows.work())])
        .collect()
}

type Pager = fn(&Table<Item>, Query<Item>, usize, Option<&str>) -> Result<KeyPage<Item>, PageError>;

/// Returns the objects of all pages, and their tokens. `None` if the query cannot be read in these pages.
fn all_pages(
    pager: Pager,
    table: &Table<Item>,
    query: &Query<Item>,
    size: usize,
) -> Option<(Vec<u32>, Vec<String>)> {
    let (mut found, mut tokens) = (Vec::new(), Vec::<String>::new());
    loop {
        let page = match pager(
            table,
            query.clone(),
            size,
            tokens.last().map(String::as_str),
        ) {
            Err(PageError::IndexOrder { .. }) => return None,
            page => page.unwrap(),
        };
        found.extend(numbers(&page.objects));
        match page.next {
            Some(token) => tokens.push(token),
            None => return Some((found, tokens)),
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Field {
    Id,
    Number,
    State,
    App,
    Tags,
}

impl Field {
    fn keys(self, item: &Item) -> Vec<u32> {
        match self {
            Self::Id | Self::Number => vec![item.number.0],
            Self::State => vec![item.state.0],
            Self::App => vec![item.app.0],
            Self::Tags => item.tags.iter().map(|tag| tag.0).collect(),
        }
    }

    /// A range of one number becomes a single key.
    fn query(self, Range { start, end }: Range<u32>) -> Query<Item> {
        let index = match self {
            Self::Id if end == start + 1 => return Query::key(&id(start)),
            Self::Id => return Query::key_range(&id(start)..&id(end)),
            Self::Number => Item::BY_NUMBER,
            Self::State => Item::BY_STATE,
            Self::App => Item::BY_APP,
            Self::Tags => BY_TAGS,
        };
        if end == start + 1 {
            index.eq(&Counted(start))
        } else {
            index.range(&Counted(start)..&Counted(end))
        }
    }
}

/// The naive model of a query.
#[derive(Clone, Debug)]
enum Model {
    Keys(Field, Range<u32>),
    /// The first operand is scanned.
    And(Vec<Self>),
    Or(Vec<Self>),
    Not(Box<Self>),
    /// Accepts the objects whose number is no multiple of this one.
    Filter(u32),
}

impl Model {
    fn matches(&self, item: &Item) -> bool {
        match self {
            Self::Keys(field, range) => field.keys(item).iter().any(|key| range.contains(key)),
            Self::And(all) => all.iter().all(|it| it.matches(item)),
            Self::Or(any) => any.iter().any(|it| it.matches(item)),
            Self::Not(model) => !model.matches(item),
            Self::Filter(of) => !item.number.0.is_multiple_of(*of),
        }
    }

    /// `items` are in the order of their IDs.
    fn find<'a>(&self, items: &'a [Arc<Item>]) -> Vec<&'a Arc<Item>> {
        let mut found: Vec<_> = match self {
            Self::And(all) => all[0].find(items),
            Self::Or(any) => any.iter().flat_map(|it| it.find(items)).collect(),
            _ => items.iter().collect(),
        };
        let mut seen = BTreeSet::new();
        found.retain(|item| self.matches(item) && seen.insert(item.number.0));
        if let Self::Keys(field, range) = self {
            found.sort_by_cached_key(|item| {
                field
                    .keys(item)
                    .into_iter()
                    .filter(|key| range.contains(key))
                    .min()
            });
        }
        found
    }

    /// If `is_plain`, an *and* can only scan its first operand, because the others are negated twice.
    fn query(&self, is_plain: bool) -> Query<Item> {
        let not = |query| Query::all().and_not(query);
        match self {
            Self::Keys(field, range) => field.query(range.clone()),
            Self::And(all) => all[1..]
                .iter()
                .fold(all[0].query(is_plain), |query, other| {
                    let other = other.query(is_plain);
                    if is_plain {
                        query.and_not(not(other))
                    } else {
                        query.and(other)
                    }
                }),
            Self::Or(any) => Query::any_of(any.iter().map(|it| it.query(is_plain))),
            Self::Not(model) => not(model.query(is_plain)),
            &Self::Filter(of) => Query::all().filter(move |item: &Item| {
                READS.set(READS.get() + 1);
                FILTERED.with_borrow_mut(|seen| seen.insert((of, item.number.0)));
                !item.number.0.is_multiple_of(of)
            }),
        }
    }
}

const ITEMS: u32 = 1_200;
/// The last objects of some tables have this many further tags. Finding the place of such an object in a scan computes them all.
const MANY_TAGS: u32 = 40;

struct Generator(Random);

impl Generator {
    fn below(&mut self, end: u32) -> u32 {
        u32::try_from(self.0.below(end as usize)).unwrap()
    }

    /// Each number is half as likely as the one before.
    fn skewed(&mut self) -> u32 {
        self.0.number().trailing_zeros().min(9)
    }

    fn item(&mut self, number: u32, tags_max: u32) -> Arc<Item> {
        // The objects of a state are adjacent, and those of an app are spread.
        let state = if self.0.one_in(50) {
            self.skewed()
        } else {
            (ITEMS / (number + 1)).ilog2()
        };
        let mut tags: Vec<_> = (0..self.below(tags_max + 1))
            .map(|_| self.skewed())
            .collect();
        if tags_max > 1 && number > ITEMS - ITEMS / 8 {
            tags.extend(100..100 + MANY_TAGS);
        }
        Arc::new(item(number, state, self.skewed(), &tags))
    }

    /// Returns a table that was loaded and then changed, and its objects.
    fn table(&mut self) -> (Table<Item>, Vec<Arc<Item>>) {
        let [before, after] = [(); 2].map(|()| 1 + 2 * self.below(2));
        let mut items: Vec<_> = (0..ITEMS).map(|number| self.item(number, before)).collect();
        let mut table = Table::from_objects(items.iter().cloned()).unwrap();
        for (number, item) in (0..).zip(&mut items) {
            if item.tags.len() > 1 || self.0.one_in(3) {
                *item = self.item(number, after);
                if self.0.one_in(2) {
                    table.delete(&item.id).unwrap();
                    table.create(Arc::clone(item)).unwrap();
                } else {
                    table.update(Arc::clone(item)).unwrap();
                }
            }
        }
        table.check_invariants();
        (table, items)
    }

    fn field(&mut self) -> Field {
        let fields = [
            Field::Id,
            Field::Number,
            Field::State,
            Field::App,
            Field::Tags,
        ];
        fields[self.0.below(fields.len())]
    }

    /// Returns a range, a list of ranges, or two bounds, all of one field.
    fn keys(&mut self) -> Model {
        let field = self.field();
        match self.below(8) {
            0 => Model::Or((0..self.below(12)).map(|_| self.range(field)).collect()),
            1 => Model::And(vec![self.range(field), self.range(field)]),
            _ => self.range(field),
        }
    }

    fn model(&mut self) -> Model {
        if self.0.one_in(8) {
            self.indexed(2)
        } else {
            self.and(2)
        }
    }

    fn range(&mut self, field: Field) -> Model {
        let (start, len) = match field {
            Field::Id | Field::Number => (self.below(ITEMS), 1 << self.below(12)),
            _ if self.0.one_in(3) => (self.skewed(), 2 + self.skewed()),
            _ => (self.skewed() + self.skewed(), 1),
        };
        Model::Keys(field, start..start + len)
    }

    /// Returns a query that indexes can answer.
    fn indexed(&mut self, depth: u32) -> Model {
        match self.below(8) {
            0 if depth > 0 => self.and(depth - 1),
            1 | 2 if depth > 0 => Model::Or(
                (0..self.below(4))
                    .map(|_| self.indexed(depth - 1))
                    .collect(),
            ),
            _ => self.keys(),
        }
    }

    fn and(&mut self, depth: u32) -> Model {
        let mut all = vec![self.indexed(depth)];
        for _ in 0..=self.skewed() {
            all.push(match self.below(8) {
                0 => Model::Filter(2 + self.below(50)),
                1 => Model::Not(Box::new(self.indexed(depth))),
                2 => Model::Or(vec![self.keys(), Model::Filter(1)]),
                _ => self.indexed(depth),
            });
        }
        Model::And(all)
    }
}

/// Checks the result of one way to read a query, and its work and its filters against those of a plain scan.
fn check<T: PartialEq + std::fmt::Debug>(
    model: &Model,
    what: &str,
    expected: &T,
    read: impl Fn(Query<Item>) -> T,
) {
    let [(plain, plain_filtered), (work, filtered)] = [true, false].map(|is_plain| {
        let query = model.query(is_plain);
        let (found, work) = reads(|| read(query));
        assert_eq!(found, *expected, "{what} of {model:?}");
        (work, FILTERED.take())
    });
    assert!(
        work <= 3 * plain + 20 + MANY_TAGS as usize,
        "{what} of {model:?}: {work} reads, but a plain scan takes {plain}"
    );
    assert!(
        filtered.is_subset(&plain_filtered),
        "{what} of {model:?}: a filter sees further objects"
    );
}

#[test]
fn a_random_query_finds_what_the_model_finds_with_bounded_work() {
    for_each_seed(
        "cargo test --workspace --test store a_random_query",
        6,
        |seed| {
            let mut random = Generator(Random::new(seed));
            let (table, items) = random.table();
            for _ in 0..40 {
                let model = random.model();
                let (mut expected, reverse) = (numbers(model.find(&items)), random.0.one_in(2));
                let mut by_id = expected.clone();
                by_id.sort_unstable();
                if reverse {
                    expected.reverse();
                    by_id.reverse();
                }
                let turned = |query: Query<Item>| if reverse { query.rev() } else { query };
                let (limit, size) = (
                    1 << random.below(6),
                    1 + expected.len() / (1 + random.0.below(20)),
                );
                let first = expected[..limit.min(expected.len())].to_vec();
                check(&model, "all", &expected, |query| {
                    numbers(table.find(turned(query)))
                });
                check(&model, "the first", &first, |query| {
                    numbers(table.find(turned(query).limit(limit)))
                });
                check(&model, "the count", &expected.len(), |query| {
                    table.count(query)
                });
                let pages =
                    |pager, query| all_pages(pager, &table, &turned(query), size).map(|it| it.0);
                check(&model, "the pages", &Some(expected), |query| {
                    pages(Table::page_by_index, query)
                });
                let by_id = pages(Table::page_after, model.query(true)).and(Some(by_id));
                FILTERED.take();
                check(&model, "the pages by key", &by_id, |query| {
                    pages(Table::page_after, query)
                });
            }
        },
    );
}

/// The 40 newest objects wait (0), and the others are done (1). An app has 40 objects. Two tags each have a tenth.
fn skewed(len: u32) -> impl Iterator<Item = Item> {
    (0..len).map(move |number| {
        let state = u32::from(number + 40 < len);
        item(
            number,
            state,
            number % (len / 40),
            &[number % 10, 10 + number % 11],
        )
    })
}

fn skewed_store(len: u32) -> Store<Tables> {
    store_of(skewed(len))
}

fn random_store(random: &mut Generator) -> Store<Tables> {
    let (_, items) = random.table();
    store_of(items.into_iter().map(Arc::unwrap_or_clone))
}

fn store_of(items: impl Iterator<Item = Item>) -> Store<Tables> {
    let store = Store::new(Loopback::new()).unwrap();
    for items in items.collect::<Vec<_>>().chunks(200) {
        store
            .update(|tx| {
                items
                    .iter()
                    .try_for_each(|item| tx.create(item.clone()).map(drop))
            })
            .unwrap();
    }
    store
}

/// Queries whose first operand is the larger one, each with the number of entries that it may read.
fn badly_ordered(len: u32) -> [(Query<Item>, usize); 7] {
    let (done, app) = (
        || Field::State.query(1..2),
        |app| Field::App.query(app..app + 1),
    );
    let newest = || Field::Number.query(len - 80..len);
    [
        (done().and(app(7)), 40),
        (Field::Tags.query(3..4).and(Field::State.query(0..1)), 40),
        (done().and(newest()), 80),
        (done().filter(|_| true).and(app(7).or(app(9))), 80),
        (Field::Tags.query(0..5).and(app(3)), 40),
        (done().or(Field::State.query(0..1)).and(app(7)), 2 * 40),
        (Field::Number.query(0..len).and(Query::key(&id(len / 2))), 1),
    ]
}

#[test]
fn the_work_of_an_and_depends_only_on_its_smallest_operand() {
    const LEN: u32 = 8_000;
    let store = skewed_store(LEN);
    let table = Table::from_objects(skewed(LEN).map(Arc::new)).unwrap();
    for (query, smallest) in badly_ordered(LEN) {
        // An entry may cost the keys of two indexes and the primary key, and a scan rejects up to two batches first.
        let bound = 5 * smallest + 160;
        for query in [query.clone(), query.rev()] {
            for (_, work) in works(&table, &query) {
                assert!(
                    work.entries.max(work.objects) <= 3 * smallest + 160,
                    "{query:?}: {work:?}"
                );
            }
            let work = [
                reads(|| table.find(query.clone()).count()).1,
                reads(|| table.find(query.clone()).next()).1,
                reads(|| table.count(query.clone())).1,
                reads(|| table.page_after(query.clone(), 100, None)).1,
                reads(|| table.page_by_index(query.clone(), 100, None)).1,
            ];
            assert!(
                work.iter().all(|work| *work <= bound),
                "{query:?}: {work:?} reads"
            );
        }
    }
    for (query, smallest) in badly_ordered(LEN) {
        let (before, query) = (store.view(), query.rev());
        let expected = numbers(before.find(query.clone()));
        let (deleted, work) = reads(|| store.delete_where(query.clone()).unwrap());
        assert_eq!(
            (deleted.count, store.view().count(query.clone())),
            (expected.len(), 0)
        );
        // A deletion, too, encodes the keys of its object.
        assert!(work <= 25 * smallest + 160, "{query:?}: {work} reads");
        let restore = |tx: &mut store_core::WriteTx<'_, Tables>| {
            before
                .find(query.clone())
                .try_for_each(|item| tx.create(Item::clone(item)).map(drop))
        };
        store.update(restore).unwrap();
    }
}

#[test]
fn the_ranges_of_an_or_count_their_rejections_together() {
    let table = Table::from_objects(skewed(8_000).map(Arc::new)).unwrap();
    let apps = Query::any_of((0..200).map(|app| Field::App.query(app..app + 1)));
    for other in [
        Field::Number.query(7_000..7_100),
        Field::Id.query(7_000..7_100),
    ] {
        let query = apps.clone().and(other);
        for query in [query.clone(), query.rev()] {
            for (found, work) in works(&table, &query) {
                assert!(
                    found == 100 && work.has_sorted && work.objects < 1_000,
                    "{work:?}"
                );
            }
        }
    }
}

#[test]
fn objects_with_many_keys_delay_a_sort_but_do_not_prevent_it() {
    let many: Vec<_> = (0..100).map(|tag| 2 * tag).collect();
    let tags = |number| if number < 40 { &many[..] } else { &many[..1] };
    let items = (0..20_000).map(|number| Arc::new(item(number, 0, 0, tags(number))));
    let table = Table::from_objects(items).unwrap();
    let scans = [
        Field::Tags.query(0..1),
        Field::Tags.query(0..2),
        Field::Tags.query(0..1).or(Field::App.query(1..2)),
    ];
    for scan in scans {
        // The scan finds its first object after 200 rejections. By then, a sort is due, and it would compute 4 000 keys.
        let soon = Field::Number
            .query(0..40)
            .or(Field::Number.query(19_799..19_800));
        let first = scan.clone().and(soon).rev().limit(1);
        let (found, work) = reads(|| numbers(table.find(first)));
        assert!(found == [19_799] && work < 1_400, "{scan:?}: {work} reads");

        let all = scan.clone().and(Field::Number.query(0..40)).rev();
        let (found, work) = reads(|| table.count(all));
        assert!(found == 40 && work < 16_000, "{scan:?}: {work} reads");
    }
}

#[test]
fn a_shortcut_does_not_make_a_transaction_read_more_entries() {
    let done = || Field::State.query(1..2);
    let few = |query: Query<Item>| query.filter(|item| item.number.0.is_multiple_of(1_000));
    for (other, expected) in [
        (Field::Number.query(6_000..7_900), 2),
        (Field::Id.query(1_000..8_000), 7),
    ] {
        let store = skewed_store(8_000);
        let mut deletion = pin!(store.delete_where_async(few(done().and(other))));
        let mut context = Context::from_waker(Waker::noop());
        let deleted = loop {
            let (polled, work) = reads(|| deletion.as_mut().poll(&mut context));
            assert!(work < 2_200, "{work} reads in one transaction");
            if let Poll::Ready(deleted) = polled {
                break deleted.unwrap();
            }
        };
        assert_eq!(
            (deleted.count, store.view().len::<Item>()),
            (expected, 8_000 - expected)
        );
    }
}

#[test]
fn single_keys_are_intersected_and_ranges_counted_without_reading_objects() {
    let mut table = Table::from_objects(skewed(8_000).map(Arc::new)).unwrap();
    // These IDs are so short that the leaves store them whole.
    let short = |mut item: Item| {
        item.id.0 = format!("{:04}", item.number.0);
        Arc::new(item)
    };
    let tagged = Table::from_objects(skewed(8_000).map(short)).unwrap();
    let both = Field::Tags.query(3..4).and(Field::Tags.query(13..14));
    let (found, work) = reads(|| tagged.count(both));
    assert!(found == 73 && work < 80, "{found} objects, {work} reads");

    let apps = Field::App.query(20..180);
    let (found, work) = reads(|| table.count(apps));
    assert!(
        found == 160 * 40 && work <= 4,
        "{found} objects, {work} reads"
    );
    // An object with two keys in the range counts once.
    assert_eq!(table.count(Field::Tags.query(0..99)), 8_000);
    for item in skewed(8_000) {
        table
            .update(Arc::new(Item {
                tags: item.tags[1..].to_vec(),
                ..item
            }))
            .unwrap();
    }
    let tags = Field::Tags.query(0..99);
    let (found, work) = reads(|| table.count(tags));
    assert!(found == 8_000 && work <= 4, "{found} objects, {work} reads");
}

/// Clients keep tokens over an upgrade, and the members of a cluster may run different releases.
#[test]
fn the_page_tokens_are_those_of_release_0_2_10() {
    let table = Table::from_objects(skewed(2_000).map(Arc::new)).unwrap();
    let mut lines = String::new();
    for (query, _) in badly_ordered(2_000) {
        for query in [query.clone(), query.rev()] {
            for pager in [Table::page_after, Table::page_by_index] {
                let tokens = all_pages(pager, &table, &query, 19).unwrap_or_default().1;
                tokens
                    .iter()
                    .try_for_each(|token| writeln!(lines, "{token}"))
                    .unwrap();
            }
        }
    }
    assert_eq!(lines, include_str!("../fixtures/page-tokens-0.2.10.txt"));
}

/// Returns a line for each of many random queries: the size of its result, and a checksum of its objects, pages and tokens.
fn recording() -> String {
    let mut lines = String::new();
    for seed in 0..4 {
        let mut random = Generator(Random::new(seed));
        let (table, _) = random.table();
        for _ in 0..100 {
            let query = random.model().query(false);
            let query = if random.0.one_in(2) {
                query.rev()
            } else {
                query
            };
            let (count, found) = (
                table.count(query.clone()),
                numbers(table.find(query.clone())),
            );
            let pages = [Table::page_after, Table::page_by_index]
                .map(|pager| all_pages(pager, &table, &query, 1 + count / 5));
            let sum = crc32fast::hash(format!("{found:?} {pages:?}").as_bytes());
            writeln!(lines, "{count} {sum:08x}").unwrap();
        }
    }
    lines
}

#[test]
fn results_and_tokens_are_those_of_release_0_2_11() {
    assert_eq!(recording(), include_str!("../fixtures/queries-0.2.11.txt"));
}
