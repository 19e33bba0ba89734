//! A write costs what it touches. These tests count the work instead of timing it.

use std::cell::Cell;
use std::net::Ipv4Addr;
use std::sync::Arc;

use proposer::testing::{Random, for_each_seed};
use proposer::{Applied, Loopback, Proposal};
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize, Serializer};
use store_core::{
    Event, Key, KeyBuf, Kind, Meta, Object, Schema, Store, Stowed, Table, WriteError, WriteTx,
    schema,
};

use crate::awkward::{Job, Value};
use crate::support::manual::Manual;

thread_local! {
    static CALLS: Cell<usize> = const { Cell::new(0) };
    static DECODED: Cell<usize> = const { Cell::new(0) };
}

/// Returns how often `work` serializes a [`Counted`], or encodes it as a key.
fn calls(work: impl FnOnce()) -> usize {
    let before = CALLS.get();
    work();
    CALLS.get() - before
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(from = "String")]
struct Counted(String);

impl From<String> for Counted {
    fn from(text: String) -> Self {
        DECODED.set(DECODED.get() + 1);
        Self(text)
    }
}

impl Serialize for Counted {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        CALLS.set(CALLS.get() + 1);
        self.0.serialize(to)
    }
}

impl Key for Counted {
    fn encode(&self, out: &mut KeyBuf) {
        CALLS.set(CALLS.get() + 1);
        self.0.encode(out);
    }
}

macro_rules! documents {
    ($($(#[$option:meta])* $table:ident),+) => {$(
        #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
        $(#[$option])*
        struct $table {
            #[key]
            id: u64,
            meta: Meta,
            text: Counted,
            address: Option<Ipv4Addr>,
            values: Vec<Value>,
        }
    )+};
}

documents! {
    Plain,
    #[object(exact)]
    Exact,
    #[object(exact, readable)]
    Readable
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Host {
    #[key]
    id: u64,
    meta: Meta,
    #[unique]
    names: Vec<Counted>,
    #[index]
    tags: Vec<Counted>,
    #[index]
    roles: Vec<String>,
    #[index]
    rack: u8,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Pod {
    #[key]
    id: u64,
    meta: Meta,
    spec: Stowed<Counted>,
    #[serde(flatten)]
    status: Status,
}

/// serde shows this value to a serializer of its own.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Status {
    Running { report: Stowed<Counted> },
}

schema! { struct Pods { Pod } }
schema! { struct Base { Job, Host, Plain, Exact } }
schema! { struct Tables: Base { Readable } }

/// The encoding of the decoded copy. Debug builds make it for exact tables, too.
const EXACT_CHECK: usize = cfg!(debug_assertions) as usize;

/// Writes ten objects in one transaction, for each kind of table. Returns the serializations for each object.
fn passes_of_writes(store: &Store<Tables>, len: usize) -> [usize; 3] {
    macro_rules! passes {
        ($table:ident) => {{
            let object = |id| $table {
                id,
                text: Counted("x".repeat(len)),
                ..$table::default()
            };
            let write = |tx: &mut WriteTx<'_, Tables>| {
                (0..10).try_for_each(|id| tx.upsert(object(id)).map(drop))
            };
            calls(|| _ = store.update(write).unwrap()) / 10
        }};
    }
    [passes!(Plain), passes!(Exact), passes!(Readable)]
}

#[test]
fn a_write_in_memory_serializes_its_object_and_the_copy() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    for len in [0, 5_000] {
        // An exact object is only counted, so its check has to encode it, too.
        let exact = 1 + 2 * EXACT_CHECK;
        assert_eq!(passes_of_writes(&store, len), [2, exact, exact]);
    }
}

/// A single writer flushes on its own thread, so this counts the work of the log. `proposer-raft` counts that of three members.
#[test]
fn a_journal_and_a_quota_only_measure_the_old_object() {
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        let journal = Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
        let store = Store::<Tables>::new(journal).unwrap();
        store.set_quota(Some(1 << 20));
        store
    };
    let (store, exact) = (open(), 1 + EXACT_CHECK);
    assert_eq!(passes_of_writes(&store, 5_000), [2, exact, exact]);
    assert_eq!(passes_of_writes(&store, 0), [3, exact + 1, exact + 1]);
    let size = store.stats().state_bytes;
    drop(store);
    assert_eq!(open().stats().state_bytes, size);
}

#[test]
fn a_restore_decodes_only_the_records_that_differ() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let write = |ids: std::ops::Range<u64>, text: &str| {
        let object = |id| Plain {
            id,
            text: Counted(text.to_owned()),
            ..Plain::default()
        };
        let write = |tx: &mut WriteTx<'_, Tables>| {
            ids.clone()
                .try_for_each(|id| tx.upsert(object(id)).map(drop))
        };
        store.update(write).unwrap();
    };
    let mut backup = Vec::new();
    write(0..200, "saved");
    store.save(&mut backup).unwrap();
    write(100..102, "changed");
    let before = DECODED.get();
    store.restore(&*backup).unwrap();
    let decoded = DECODED.get() - before;
    assert!((2..10).contains(&decoded), "{decoded}");
}

/// The encoding shows whether the object reproduces its record.
#[test]
fn a_replay_decodes_and_encodes_each_object_once() {
    let logs = [Manual::new(), Manual::new()];
    let [leader, _restarted] = logs.clone().map(|log| Store::<Tables>::new(log).unwrap());
    let _pending = leader.submit(|tx| tx.create(Plain::default()));
    let (Proposal { id, epoch, payload }, mut bytes) = (logs[0].proposals().remove(0), Vec::new());
    payload.encode(&mut bytes);
    let (payload, decoded) = (bytes.as_slice(), DECODED.get());
    let replay = || {
        assert_eq!(
            logs[1].replica().replay(&[Proposal { id, epoch, payload }]),
            1
        );
    };
    assert_eq!((calls(replay), DECODED.get() - decoded), (1, 1));
}

/// The log and the size of the state take the bytes that the writes have made, whatever else the transaction did. A follower has the
/// bytes that it got.
#[test]
fn the_prepared_bytes_are_the_encoding_of_the_changes() {
    fn write(tx: &mut WriteTx<'_, Tables>, random: &mut Random) -> Result<(), WriteError> {
        let (id, text) = (random.below(4) as u64, "x".repeat(1 << random.below(17)));
        let address = random.one_in(2).then_some(Ipv4Addr::LOCALHOST);
        macro_rules! write {
            ($table:ident, $value:expr) => {{
                if random.one_in(4) {
                    return Ok(tx.delete::<$table>(&id).map(drop)?);
                }
                let (meta, text, values) = (Meta::default(), Counted(text), vec![$value]);
                tx.upsert($table {
                    id,
                    meta,
                    text,
                    address,
                    values,
                })
                .map(drop)
            }};
        }
        match random.below(5) {
            0 => write!(Exact, Value::nested(random.below(140))),
            1 => write!(Readable, Value::Wide(random.number().into())),
            2 => tx.step(|tx| (0..3).try_for_each(|_| write(tx, random))),
            _ => write!(Plain, Value::random(random).0),
        }
    }
    for_each_seed(
        "cargo test --workspace --test store the_prepared_bytes",
        5,
        |seed| {
            let (mut random, logs) = (Random::new(seed), [Manual::new(), Manual::new()]);
            let [leader, follower] = logs.clone().map(|log| Store::<Tables>::new(log).unwrap());
            for store in [&leader, &follower] {
                store.set_quota(Some(u64::MAX));
            }
            for round in 0..20 {
                let _pending = leader.submit(|tx| {
                    (0..random.below(8)).for_each(|_| drop(write(tx, &mut random)));
                    tx.upsert(Plain::default())
                });
                let mut proposal = logs[0].proposals().remove(0);
                let mut prepared = Vec::new();
                assert_eq!(calls(|| prepared = proposal.payload.to_vec()), 0);
                assert_eq!(proposal.payload.encoded_len(), prepared.len());
                let changes = Tables::def().decode_changes(&prepared).unwrap();
                let changes_len: usize = changes.iter().map(Event::encoded_len).sum();
                // The first transaction also has the list of builds.
                assert_eq!(changes_len == prepared.len(), round > 0);
                logs[0].commit(1);
                proposal.payload = logs[1].replica().decode(&prepared).unwrap();
                assert_eq!(calls(|| assert!(proposal.payload.to_vec() == prepared)), 0);
                assert_eq!(logs[1].replica().apply(proposal), Applied::Accepted);

                let (counted, mut saved) = (Manual::new(), Vec::new());
                let _store = Store::<Tables>::new(counted.clone()).unwrap();
                leader.save(&mut saved).unwrap();
                counted.replica().restore(&mut saved.as_slice()).unwrap();
                let size = counted.replica().state_bytes();
                assert_eq!(
                    [&leader, &follower].map(|it| it.stats().state_bytes),
                    [size; 2]
                );
            }
        },
    );
}

#[test]
fn only_the_program_and_a_digest_decode_a_stowed_value() {
    /// Other threads of a journal would not be counted, so this test drives the logs itself.
    fn work(work: impl FnOnce()) -> (usize, usize) {
        let decoded = DECODED.get();
        (calls(work), DECODED.get() - decoded)
    }
    let mut spec = Stowed::default();
    let made = work(|| spec = Stowed::new(&Counted("x".into())).unwrap());
    assert_eq!((made, work(|| drop(spec.get()))), ((2, 1), (0, 1)));

    let logs = [Manual::new(), Manual::new(), Manual::new()];
    let [leader, follower, restored] = logs.clone().map(|log| Store::<Pods>::new(log).unwrap());
    let status = Status::Running {
        report: spec.clone(),
    };
    let (id, meta, mut saved) = (1, Meta::default(), Vec::new());
    let pod = Pod {
        id,
        meta,
        spec,
        status,
    };
    let life = || {
        leader.set_quota(Some(u64::MAX));
        for _ in 0..2 {
            let _pending = leader.submit(|tx| tx.upsert(pod.clone()));
            let (mut proposal, mut bytes) = (logs[0].proposals().remove(0), Vec::new());
            logs[0].commit(1);
            proposal.payload.encode(&mut bytes);
            proposal.payload = logs[1].replica().decode(&bytes).unwrap();
            assert_eq!(logs[1].replica().apply(proposal), Applied::Accepted);
        }
        follower.pack_history(follower.view().version());
        follower.save(&mut saved).unwrap();
        logs[2].replica().restore(&mut saved.as_slice()).unwrap();
    };
    assert_eq!(work(life), (0, 0));
    assert_eq!(work(|| _ = leader.view().digest()), (2, 2));
    assert_eq!(leader.view().digest(), restored.view().digest());
}

#[test]
fn a_save_decodes_nothing() {
    let logs = [Manual::new(), Manual::new(), Manual::new()];
    let [leader, follower, restored] = logs.clone().map(|log| Store::<Tables>::new(log).unwrap());
    let mut saved = Vec::new();
    for id in 0..5 {
        let _pending = leader.submit(|tx| {
            tx.create(Plain {
                id,
                ..Plain::default()
            })
        });
        let (mut proposal, mut bytes) = (logs[0].proposals().remove(0), Vec::new());
        logs[0].commit(1);
        proposal.payload.encode(&mut bytes);
        proposal.payload = logs[1].replica().decode(&bytes).unwrap();
        assert_eq!(logs[1].replica().apply(proposal), Applied::Accepted);
    }
    let decoded = |store: &Store<Tables>, out: &mut Vec<u8>| {
        DECODED.set(0);
        store.save(out).unwrap();
        DECODED.get()
    };
    assert_eq!(decoded(&leader, &mut saved), 0);
    logs[2].replica().restore(&mut saved.as_slice()).unwrap();
    let stores = [&follower, &restored];
    assert_eq!(stores.map(|store| decoded(store, &mut saved)), [0, 0]);
}

/// The log trusts the size of an exact object. Values with more than 128 levels are measured in another way.
#[test]
fn the_measured_size_is_that_of_the_encoding() {
    fn check<O: Kind<Tables>>(store: &Store<Tables>, object: O) {
        let written = store.submit(|tx| {
            let mut encoded = Vec::new();
            tx.upsert(object)?;
            Tables::def().encode_changes(tx.changes(), &mut encoded);
            assert_eq!(tx.bytes(), encoded.len());
            assert_eq!(tx.changes()[0].encoded_len(), encoded.len());
            Ok::<_, store_core::WriteError>(())
        });
        written.wait().unwrap();
    }
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let mut random = Random::new(0);
    for depth in (1..10).chain(120..135).chain([300]) {
        macro_rules! check {
            ($table:ident) => {
                let object = $table {
                    text: Counted("x".repeat(1 << random.below(18))),
                    address: random.one_in(2).then_some(Ipv4Addr::LOCALHOST),
                    values: vec![Value::nested(depth), Value::Wide(random.number().into())],
                    ..$table::default()
                };
                check(&store, object);
            };
        }
        check!(Plain);
        check!(Exact);
        check!(Readable);
    }
}

/// The store counts its objects without visiting all tables, and versions share the list of all but the first tables.
#[test]
fn each_version_knows_its_objects_whichever_tables_are_written() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let (mut random, mut views, mut sizes) = (Random::new(0), Vec::new(), [0; 5]);
    for id in 0..50 {
        let (table, is_kept) = (random.below(2), random.one_in(2));
        let written = store.update(|tx| {
            tx.create(Plain {
                id,
                ..Plain::default()
            })?;
            let _ = tx.step(|tx| {
                match table {
                    0 => drop(
                        tx.create(Exact {
                            id,
                            ..Exact::default()
                        })
                        .unwrap(),
                    ),
                    _ => drop(
                        tx.create(Readable {
                            id,
                            ..Readable::default()
                        })
                        .unwrap(),
                    ),
                }
                is_kept.then_some(()).ok_or(())
            });
            Ok::<_, store_core::CreateError>(())
        });
        written.unwrap();
        sizes[2] += 1;
        sizes[3 + table] += usize::from(is_kept);
        views.push((store.view(), sizes));
    }
    for (view, sizes) in views {
        assert!(view.table_sizes().map(|(_, len)| len).eq(sizes));
        view.check_invariants();
    }
}

fn host(id: u64, keys: usize) -> Arc<Host> {
    let texts = |prefix: &str| {
        (0..keys)
            .map(|at| Counted(format!("{prefix}-{at:04}.org")))
            .collect()
    };
    Arc::new(Host {
        id,
        names: texts(&format!("name-{id}")),
        tags: texts("tag"),
        ..Host::default()
    })
}

/// Regression: for each key, an insert or a scan computed all keys of the object next to it, or of its own.
#[test]
fn the_work_for_an_object_is_linear_in_its_keys() {
    for keys in [50, 500] {
        let mut created = Table::new();
        created.create(host(1, keys)).unwrap();
        let loaded = Table::from_objects([host(1, keys)]).unwrap();
        for mut hosts in [created, loaded] {
            assert_eq!(calls(|| hosts.create(host(2, keys)).unwrap()), 2 * keys);
            for all in [Host::BY_TAGS.all(), Host::BY_NAMES.all().rev()] {
                assert_eq!(calls(|| assert_eq!(hosts.find(all).count(), 2)), 2 * keys);
            }
            assert_eq!(calls(|| drop(hosts.delete(&1).unwrap())), 2 * keys);
        }
    }
}

#[test]
fn an_update_of_one_index_does_not_compute_the_keys_of_the_others() {
    let roles: Vec<_> = (0..5_000).map(|role| format!("role-{role}")).collect();
    let [before, after] = [1, 2].map(|rack| {
        Arc::new(Host {
            rack,
            roles: roles.clone(),
            ..Host::default()
        })
    });
    let mut hosts = Table::from_objects([before]).unwrap();
    let allocated = allocation_counter::measure(|| drop(hosts.update(after).unwrap()));
    assert!(allocated.bytes_total < 10_000, "{allocated:?}");
    assert_eq!(hosts.count(Host::BY_RACK.eq(&2)), 1);
    assert_eq!(hosts.count(Host::BY_ROLES.eq("role-7")), 1);
}
