//! The rule for stowed fields, on seeded histories of releases: an operator sees the same as with plain fields.
//!
//! Two journals stand for two members. They get the same writes and releases, but each compacts at its own times. The tests of
//! `store-core` apply the rule to awkward values.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::SystemTime;

use proposer::testing::{Random, for_each_seed};
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Value, json};
use store_core::{Kind, Meta, Object, Read as _, Schema, Store, StoreOptions, Stowed, schema};

use crate::support::Site;

const PODS: u64 = 3;

/// serde sees only an iterator, as with `serde_as`.
fn hidden<S: Serializer>(map: &HashMap<u8, u8>, out: S) -> Result<S::Ok, S::Error> {
    out.collect_map(map.iter().map(|(key, value)| (*key, *value)))
}

const fn five() -> u8 {
    5
}

/// Declares a struct that a program may stow.
macro_rules! part {
    ($name:ident { $($fields:tt)* }) => {
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
        struct $name { $($fields)* }
    };
}

/// Declares a release. It converts the pods of the first release, whose spec is always plain.
macro_rules! release {
    ($schema:ident, $pod:ident, #[$options:meta] $spec:ty $(, $status:ident: $type:ty)?) => {
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Object)]
        #[object(table = "pod", older(1 = First<$spec>))]
        #[$options]
        struct $pod {
            #[key]
            id: u64,
            meta: Meta,
            spec: Field<$spec>,
            $(#[serde(default)] $status: Field<$type>)?
        }

        impl From<First<$spec>> for $pod {
            fn from(First { id, meta, spec }: First<$spec>) -> Self {
                Self { id, meta, spec: field(spec), $($status: Field::<$type>::default())? }
            }
        }

        schema! { struct $schema { $pod } }
    };
}

/// Declares the later releases of a program, in which each `Field` is plain or stowed.
macro_rules! program {
    () => {
        part!(Probe { port: u8, #[serde(default)] path: String });
        part!(Spec2 { #[serde(serialize_with = "hidden")] labels: HashMap<u8, u8>, replicas: u8, probes: Vec<Field<Probe>> });
        release!(Two, Pod2, #[object(format = 2)] Spec2);

        // Adds fields.
        part!(Spec3 { #[serde(serialize_with = "hidden")] labels: HashMap<u8, u8>, replicas: u8, probes: Vec<Field<Probe>>, user: Option<u8> });
        part!(Status3 { restarts: u8 });
        release!(Three, Pod3, #[object(format = 2)] Spec3, status: Status3);

        // Adds, renames, reorders and removes fields.
        part!(Probe4 { #[serde(default = "five")] period: u8, #[serde(alias = "port")] target: u8 });
        part!(Spec4 { user: Option<u8>, #[serde(default)] count: u8, probes: Vec<Field<Probe4>>, #[serde(serialize_with = "hidden")] labels: HashMap<u8, u8> });
        part!(Status4 { restarts: u8, reason: Option<String> });
        release!(Four, Pod4, #[object(format = 3, dropped(spec.replicas, spec.probes.path))] Spec4, status: Status4);

        pub(super) const RELEASES: Releases = [run::<One, Pod1>, run::<Two, Pod2>, run::<Three, Pod3>, run::<Four, Pod4>];
    };
}

#[derive(Deserialize)]
struct First<T> {
    id: u64,
    meta: Meta,
    spec: T,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Object)]
#[object(table = "pod")]
struct Pod1 {
    #[key]
    id: u64,
    meta: Meta,
    spec: Spec1,
}

part!(Spec1 { #[serde(serialize_with = "hidden")] labels: HashMap<u8, u8>, replicas: u8, probes: Vec<()> });
schema! { struct One { Pod1 } }

type Releases = [fn(&Site, &Step) -> Vec<String>; 4];

mod plain {
    use super::*;

    type Field<T> = T;

    const fn field<T>(value: T) -> T {
        value
    }

    program!();
}

mod stowed {
    use super::*;

    type Field<T> = Stowed<T>;

    fn field<T: Serialize + serde::de::DeserializeOwned + Send>(value: T) -> Stowed<T> {
        Stowed::new(&{ value }).unwrap()
    }

    program!();
}

enum Step {
    /// Checks the data before the release first runs.
    Check,
    Write(Value),
    Compact,
    Restart,
}

/// Takes a step on one member, and returns what it shows then.
fn run<S: Schema, O>(site: &Site, step: &Step) -> Vec<String>
where
    O: Kind<S, Key = u64> + Clone + PartialEq + Serialize + serde::de::DeserializeOwned,
{
    if matches!(step, Step::Check) {
        let report = site.run::<S>("check data").unwrap();
        let fields = report.lines().filter(|line| line.contains("  pod."));
        return fields.map(str::to_owned).collect();
    }
    let log =
        Arc::new(Journal::open_or_create(site.path("data"), JournalOptions::default()).unwrap());
    let options = StoreOptions {
        clock: Arc::new(|| SystemTime::UNIX_EPOCH),
        ..StoreOptions::default()
    };
    let store = Store::<S>::with_options(Arc::clone(&log), options).unwrap();
    match step {
        Step::Write(pod) => {
            let pod: O = serde_json::from_value(pod.clone()).unwrap();
            store.update(|tx| tx.upsert(pod.clone())).unwrap();
        }
        Step::Compact => _ = log.compact_now().unwrap(),
        Step::Check | Step::Restart => {}
    }
    let view = store.view();
    let pods = (0..PODS).filter_map(|id| view.get::<O>(&id)).map(|pod| {
        let shown = json!(**pod);
        let is_equal = serde_json::from_value::<O>(shown.clone()).unwrap() == **pod;
        format!("{shown} {is_equal}")
    });
    pods.chain([view.digest().to_string()]).collect()
}

fn random_pod(random: &mut Random, release: usize) -> Value {
    let labels: HashMap<_, _> = (0..random.below(6)).zip(1..).collect();
    let probes = vec![json!({"port": 80, "path": "/"}); random.below(3) * release.min(1)];
    let spec = json!({"labels": labels, "replicas": random.below(3), "probes": probes});
    json!({"id": random.number() % PODS, "meta": Meta::default(), "spec": spec})
}

/// Returns all that the operator sees in the history of a seed.
fn history(seed: u64, releases: Releases) -> Vec<Vec<String>> {
    let (mut random, members, mut trace) =
        (Random::new(seed), [(); 2].map(|()| Site::new()), vec![]);
    for (release, run) in releases.into_iter().enumerate() {
        if release > 0 {
            trace.extend(members.iter().map(|site| run(site, &Step::Check)));
        }
        for _ in 0..=random.below(3) {
            let shown = if release == 0 || random.one_in(3) {
                let write = Step::Write(random_pod(&mut random, release));
                members.each_ref().map(|site| run(site, &write))
            } else {
                let steps = [Step::Compact, Step::Restart];
                members
                    .each_ref()
                    .map(|site| run(site, &steps[random.below(2)]))
            };
            assert_eq!(shown[0], shown[1], "the members differ");
            trace.extend(shown);
        }
    }
    trace
}

#[test]
fn a_history_of_releases_looks_alike_with_plain_and_with_stowed_fields() {
    let command = "cargo test --workspace --test data a_history_of_releases_looks_alike";
    for_each_seed(command, 8, |seed| {
        let plain = history(seed, plain::RELEASES);
        assert_eq!(history(seed, stowed::RELEASES), plain);
    });
}
