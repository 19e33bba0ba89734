//! Each row of "Changing a table" against each value that passes between two releases of a program: page tokens, positions, digests and
//! backups. The tests of `store-service` do the same for receipts and replies.

use std::assert_matches;
use std::collections::BTreeMap;
use std::sync::Arc;

use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{
    Checked, Followed, Index, Key, Kind, Meta, Object, PageError, Query, Read, RuleError, Rules,
    Schema, Snapshot, StateView, Store, Watch, check_backup, schema,
};

const JOBS: u16 = 6;

/// The job of a release.
trait Job: Object {
    fn number(&self) -> u16;
    /// A query on the index that the rows change.
    fn by_index() -> Query<Self>;
}

/// Declares a release. The field `number` identifies a job in all of them.
macro_rules! release {
    ($name:ident: $(#[$on_job:meta])* $job:ident { $($fields:tt)* } by $index:expr, in { $($tables:tt)* } $($items:tt)*) => {
        mod $name {
            use super::*;

            #[derive(Debug, Serialize, Deserialize, Object)]
            $(#[$on_job])*
            pub(super) struct $job { $($fields)*, pub(super) number: u16, pub(super) meta: Meta }

            impl super::Job for $job {
                fn number(&self) -> u16 {
                    self.number
                }

                fn by_index() -> Query<Self> {
                    $index.all()
                }
            }

            pub(super) type Row = $job;
            schema! { pub(super) struct Tables { $($tables)* } $($items)* }
        }
    };
}

/// Declares types for keys.
macro_rules! keys {
    ($($item:item)+) => {$(
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Key)]
        $item
    )+};
}

keys! {
    enum Protocol { Http, Tcp }
    enum Swapped { Tcp, Http }
    enum Renamed { #[serde(rename = "Http")] Web, Tcp }
    enum More { Grpc, Http, Tcp }
    struct Spot { rack: u8, shelf: u8 }
    struct Turned { shelf: u8, rack: u8 }
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct Tool {
    #[key]
    id: u64,
    meta: Meta,
}

release! { first: Job {
    #[key] pub(super) id: (Protocol, u16), #[index] pub(super) spot: Option<Spot>, pub(super) size: u8
} by Job::BY_SPOT, in { Job } }

release! { fields: Job { size: u8, #[index] spot: Option<Spot>, #[key] id: (Protocol, u16) } by Job::BY_SPOT, in { Job } }
release! { variants: Job { #[key] id: (Swapped, u16), #[index] spot: Option<Spot>, size: u8 } by Job::BY_SPOT, in { Job } }
release! { key_fields: Job { #[key] id: (Protocol, u16), #[index] spot: Option<Turned>, size: u8 } by Job::BY_SPOT, in { Job } }
release! { rust_names: #[object(table = "job")] Task {
    #[key] id: (Renamed, u16), #[index] spot: Option<Spot>, #[serde(rename = "size")] weight: u8
} by Task::BY_SPOT, in { Task } }
release! { added: Job {
    #[key] id: (Protocol, u16), #[index] spot: Option<Spot>, size: u8, note: Option<u8>, #[serde(default)] args: Vec<u8>
} by Job::BY_SPOT, in { Job } }
release! { aliased: #[object(format = 2)] Job {
    #[key] id: (Protocol, u16), #[index] spot: Option<Spot>, #[serde(alias = "size")] weight: u8
} by Job::BY_SPOT, in { Job } }
release! { removed: #[object(format = 2, dropped(size))] Job {
    #[key] id: (Protocol, u16), #[index] spot: Option<Spot>
} by Job::BY_SPOT, in { Job } }
release! { wider: #[object(format = 2)] Job {
    #[key] id: (Protocol, u64), #[index] spot: Option<Spot>, size: u8
} by Job::BY_SPOT, in { Job } }
release! { more: Job { #[key] id: (More, u16), #[index] spot: Option<Spot>, size: u8 } by Job::BY_SPOT, in { Job } }
release! { converted: #[object(format = 2, older(1 = first::Job))] Job {
    #[key] pub(super) id: (Protocol, u16), #[index] pub(super) spot: u8
} by Job::BY_SPOT, in { Job } }
release! { kinds: Job { #[key] id: (Protocol, u16), #[index] spot: Option<Spot>, size: u8 } by Job::BY_SPOT, in { Tool, Job with rules } }
release! { moved: #[object(table = "by_number")] Job {
    #[key] id: u8, #[index] size: u8
} by Job::BY_SIZE, in { Job, first::Job as Old } }
release! { retired: Job {
    #[key] id: (Protocol, u16), #[index] spot: Option<Spot>, size: u8
} by Job::BY_SPOT, in { Job } const RETIRED_TABLES: &[&str] = &["tool"]; }
release! { other_index: Job { #[index] size: u8, #[key] id: (Protocol, u16), #[index] spot: Option<Spot> } by Job::BY_SPOT, in { Job } }
release! { renamed_index: #[object(index = BY_PLACE)] Job {
    #[key] id: (Protocol, u16), pub(super) spot: Option<Spot>, size: u8
} by BY_PLACE, in { Job } }
release! { unique: Job { #[key] id: (Protocol, u16), #[unique] spot: Option<Spot>, size: u8 } by Job::BY_SPOT, in { Job } }
release! { named: #[index(size, number, name = BY_SPOT)] Job {
    #[key] id: (Protocol, u16), spot: Option<Spot>, size: u8
} by Job::BY_SPOT, in { Job } }
release! { descending: #[index(desc(size), number, name = BY_SPOT)] Job {
    #[key] id: (Protocol, u16), spot: Option<Spot>, size: u8
} by Job::BY_SPOT, in { Job } }

const BY_PLACE: Index<renamed_index::Job, Spot> =
    Index::non_unique("place", |job, keys| keys.extend(&job.spot));

impl From<first::Job> for converted::Job {
    fn from(
        first::Job {
            id,
            size,
            number,
            meta,
            ..
        }: first::Job,
    ) -> Self {
        Self {
            id,
            spot: size,
            number,
            meta,
        }
    }
}

impl Rules<kinds::Tables> for kinds::Job {
    fn check(_: &Checked<'_, Self>, _: &StateView<'_, kinds::Tables>) -> Result<(), RuleError> {
        Err(RuleError::new("no more jobs"))
    }
}

fn job(number: u16) -> first::Job {
    let small = u8::try_from(number).unwrap();
    let protocol = if number < JOBS / 2 {
        Protocol::Http
    } else {
        Protocol::Tcp
    };
    first::Job {
        id: (protocol, number),
        spot: Some(Spot {
            rack: small % 2,
            shelf: 9 - small,
        }),
        size: small % 3,
        number,
        meta: Meta::default(),
    }
}

/// The numbers of the jobs on a page, and the next token.
type Page = Result<(Vec<u16>, Option<String>), PageError>;
/// Reads a page of a size after a token.
type Pager = Box<dyn Fn(usize, Option<&str>) -> Page>;

/// What a release makes of the jobs that the first one has written.
struct Seen {
    /// `page_after` and `page_by_index`, each forwards and backwards.
    pagers: Vec<Pager>,
    digest: String,
    backup: Vec<u8>,
    /// Returns the number of objects in a backup, and its digest.
    check: fn(&[u8]) -> Option<(usize, String)>,
}

fn pagers<S: Schema, O: Kind<S> + Job>(view: &Snapshot<S>) -> Vec<Pager> {
    let numbers = |objects: Vec<Arc<O>>| objects.iter().map(|job| job.number()).collect();
    let pager = |method: usize| -> Pager {
        let view = view.clone();
        Box::new(move |size, token| {
            let query = if method < 2 {
                Query::all()
            } else {
                O::by_index()
            };
            let query = if method % 2 == 1 { query.rev() } else { query };
            let page = if method < 2 {
                view.page_after(query, size, token)?
            } else {
                view.page_by_index(query, size, token)?
            };
            Ok((numbers(page.objects), page.next))
        })
    };
    (0..4).map(pager).collect()
}

/// Opens a copy of the log of the first release, and checks that a position of that release continues here.
fn open<S: Schema, O: Kind<S> + Job>(dir: &std::path::Path, position: &str) -> Seen {
    let own = tempfile::tempdir().unwrap();
    crate::releases::run::copy(dir, own.path());
    let store = crate::releases::run::open::<S>(own.path()).unwrap();
    let position = Some(position.parse().unwrap());
    let next = store.follow(Watch::everything()).after(position).recv();
    assert_matches!(next, Ok(Followed::Changes(batch)) if batch.events().len() == 1);
    Seen {
        pagers: pagers::<S, O>(&store.view()),
        digest: store.view().digest().to_string(),
        backup: store.backup().to_writer(Vec::new()).wait().unwrap().0,
        check: |bytes| {
            let report = check_backup::<S>(bytes, None).ok()?;
            Some((report.objects(), report.digest.to_string()))
        },
    }
}

/// Continues a list of one release with another one, after each job. Returns whether the tokens are honoured.
fn continues(from: &Pager, to: &Pager, what: &str) -> bool {
    let honoured: Vec<_> = (1..JOBS.into())
        .map(|size| {
            let (mut numbers, Some(token)) = from(size, None).unwrap() else {
                return false;
            };
            match to(usize::MAX, Some(&token)) {
                Ok((rest, _)) => numbers.extend(rest),
                Err(PageError::OtherRelease | PageError::OtherQuery) => return false,
                Err(error) => panic!("{what}: {error}"),
            }
            numbers.sort_unstable();
            assert_eq!(
                numbers,
                (0..JOBS).collect::<Vec<_>>(),
                "{what}, after {size} jobs"
            );
            true
        })
        .collect();
    honoured.iter().all(|is_honoured| *is_honoured)
}

/// A token skipped half of the objects after a key had got a new variant, and an empty new table changed the digest.
#[test]
fn tokens_work_or_are_refused_and_free_changes_keep_positions_digests_and_backups() {
    let dir = tempfile::tempdir().unwrap();
    let log = Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
    let store = Store::<first::Tables>::new(log).unwrap();
    let mut position = String::new();
    for number in 0..JOBS {
        position = store.view().position().to_string();
        store.update(|tx| tx.create(job(number))).unwrap();
    }
    drop(store);
    macro_rules! seen {
        ($release:ident) => {
            open::<$release::Tables, $release::Row>(dir.path(), &position)
        };
    }
    let (first, named) = (seen!(first), seen!(named));
    // The change; whether the tokens by key and by index are honoured; whether the digest stays.
    #[rustfmt::skip]
    let rows = [
        ("nothing", &first, seen!(first), [true, true], true),
        ("reorder fields", &first, seen!(fields), [true, true], true),
        ("reorder variants of a key", &first, seen!(variants), [false, false], true),
        ("reorder fields of a key", &first, seen!(key_fields), [true, false], true),
        ("rename in Rust only", &first, seen!(rust_names), [true, true], true),
        ("add fields", &first, seen!(added), [true, true], true),
        ("change a stored name", &first, seen!(aliased), [false, false], false),
        ("remove a field", &first, seen!(removed), [false, false], false),
        ("widen a key", &first, seen!(wider), [false, false], true),
        ("add a variant to a key", &first, seen!(more), [false, false], true),
        ("change a type", &first, seen!(converted), [false, false], false),
        ("add a kind and rules", &first, seen!(kinds), [true, true], true),
        ("retire a kind", &seen!(kinds), seen!(retired), [true, true], true),
        ("add an index", &first, seen!(other_index), [true, true], true),
        ("rename an index", &first, seen!(renamed_index), [true, false], true),
        ("make an index unique", &first, seen!(unique), [true, true], true),
        ("give an index other fields", &first, seen!(named), [true, false], true),
        ("reverse a part of an index", &named, seen!(descending), [true, false], true),
    ];
    for (change, old, new, honoured, is_same) in rows {
        for (from, to) in [(old, &new), (&new, old)] {
            for (method, (from, to)) in from.pagers.iter().zip(&to.pagers).enumerate() {
                let what = format!("{change}, method {method}");
                let is_honoured = continues(from, to, &what);
                assert_eq!(is_honoured, honoured[usize::from(method >= 2)], "{what}");
            }
            let checked = (to.check)(&from.backup);
            assert_eq!(checked, Some((JOBS.into(), to.digest.clone())), "{change}");
        }
        assert_eq!(old.digest == new.digest, is_same, "{change}");
    }

    let moved = seen!(moved);
    let token = first.pagers[0](1, None).unwrap().1;
    assert_eq!(
        moved.pagers[0](1, token.as_deref()),
        Err(PageError::OtherQuery)
    );
    assert_eq!(moved.digest, first.digest);
}

/// Clients keep tokens, and members of different releases compare digests, so both texts are fixed.
#[test]
fn the_texts_of_tokens_and_digests_are_fixed() {
    schema! { struct Numbered { Tool, first::Job } const DIGEST_ORDER: &[&str] = &["job"]; }
    fn view<S: Schema>() -> Snapshot<S>
    where
        first::Job: Kind<S>,
    {
        let store = Store::<S>::new(Loopback::new()).unwrap();
        let jobs = [0, 5].map(|number| Kind::wrap(Arc::new(job(number))));
        store.restore_objects(store.view().version(), jobs).unwrap();
        store.view()
    }
    let page = view::<first::Tables>().page_after(Query::<first::Job>::all(), 1, None);
    let texts = [
        page.unwrap().next.unwrap(),
        view::<first::Tables>().digest().to_string(),
        view::<Numbered>().digest().to_string(),
    ];
    assert_eq!(
        texts,
        [
            "o22b1cd500d7b589e00000000000000edc8c13c",
            "v2:3cb90e8a6d6e01028a1d3a7b2c99d937",
            // As release 0.2.4 computes it for a schema whose first table is `job`.
            "26d95f3ab86efc7889d39f8aa75607b0"
        ]
    );
}

#[test]
fn a_digest_tells_values_apart_that_are_only_moved_or_empty() {
    #[derive(Debug, Default, Serialize, Deserialize, Object)]
    struct Sample {
        #[key]
        id: u8,
        one: u8,
        other: u8,
        option: Option<u8>,
        list: Vec<u8>,
        map: BTreeMap<String, Option<u8>>,
        meta: Meta,
    }
    let changes: [fn(&mut Sample); 11] = [
        |_| {},
        |sample| (sample.one, sample.other) = (1, 2),
        |sample| (sample.one, sample.other) = (2, 1),
        |sample| sample.option = Some(0),
        |sample| sample.list = vec![0],
        |sample| sample.list = vec![0, 0],
        |sample| sample.list = vec![0, 1],
        |sample| sample.list = vec![1, 0],
        |sample| sample.map = [(String::new(), None)].into(),
        |sample| sample.map = [("a".into(), None), ("b".into(), Some(0))].into(),
        |sample| sample.map = [("a".into(), Some(0)), ("b".into(), None)].into(),
    ];
    schema! { struct Samples { Sample } }
    let digests = changes.map(|change| {
        let (store, mut sample) = (
            Store::<Samples>::new(Loopback::new()).unwrap(),
            Sample::default(),
        );
        change(&mut sample);
        let objects = [Kind::<Samples>::wrap(Arc::new(sample))];
        store
            .restore_objects(store.view().version(), objects)
            .unwrap();
        store.view().digest()
    });
    assert_eq!(
        std::collections::HashSet::from(digests).len(),
        digests.len()
    );
}

#[test]
fn a_derived_key_may_be_unsized_and_any_key_may_be_dynamic() {
    #[derive(Key)]
    #[expect(dead_code, reason = "it only has to compile")]
    struct Name(str);
    let key: &dyn Key = &Protocol::Tcp;
    assert_eq!(store_core::KeyBuf::of(key).as_slice(), [1]);
}
