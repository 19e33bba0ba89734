//! Measures a get, an insert and a scan, in a tree of 10 000 keys.
//!
//! `cargo xtask bench store-btree`

use std::hint::black_box;
use std::sync::Arc;
use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use store_btree::{Addition, FullKeys, Scan, Slots, VersionHandle};

const KEYS: u64 = 10_000;

/// Each object is its own key.
type Key = [u8; 8];

/// More than a key has, so that a search reads no object.
const MIN_PREFIX_LEN: usize = size_of::<Key>() + 1;

struct Keys<'a>(&'a Slots<Key>);

impl FullKeys for Keys<'_> {
    fn for_each_key(&self, slot: u32, visit: &mut dyn FnMut(&[u8])) {
        visit(&**self.0.get(slot));
    }
}

/// Returns a different key for each number. Consecutive numbers are far apart in the tree.
const fn key(number: u64) -> Key {
    number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes()
}

fn insert(version: &mut VersionHandle<Key>, key: Key) {
    let mut guard = version.write();
    let slot = guard.insert_object(Arc::new(key)).expect("a slot is free");
    let new = Addition {
        key: &key,
        slot,
        min_prefix_len: MIN_PREFIX_LEN,
    };
    guard.insert_key(0, new, &|slots, slot, visit| {
        Keys(slots).for_each_key(slot, visit);
    });
}

fn tree(criterion: &mut Criterion) {
    let mut version = VersionHandle::new(1);
    for number in 0..KEYS {
        insert(&mut version, key(number));
    }
    let (tree, full) = (&version.trees()[0], Keys(version.slots()));
    let mut group = criterion.benchmark_group("tree");

    let mut number = 0;
    group.bench_function("get", |bencher| {
        bencher.iter(|| {
            number = (number + 1) % KEYS;
            let slot = tree.get(black_box(&key(number)), MIN_PREFIX_LEN, &full);
            slot.expect("the key is in the tree")
        });
    });

    // As in a transaction, the insert copies the pages on its path. The time includes the fork and its rollback.
    group.bench_function("insert", |bencher| {
        bencher.iter(|| {
            number = (number + 1) % KEYS;
            insert(&mut version.fork(), key(KEYS + number));
        });
    });

    group.throughput(Throughput::Elements(KEYS));
    group.bench_function("scan", |bencher| {
        bencher.iter(|| {
            let mut scan = Scan::new(tree, false);
            while let Some(run) = scan.next(&[], None, &full) {
                for slot in &run.slots()[run.from..run.to] {
                    black_box(*slot);
                }
            }
        });
    });
    group.finish();
}

criterion_group! {
    name = benches;
    config = Criterion::default().warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(2));
    targets = tree
}
criterion_main!(benches);
