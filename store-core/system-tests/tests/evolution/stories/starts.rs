//! Which builds start, and what the others are told.

use std::sync::atomic::{AtomicU32, Ordering};

use proposer_journal::{Journal, JournalOptions};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, Store, StoreOptions, Stowed, schema};

use super::{assert_refused, compact, dir, open};
use crate::release::data;

static OFFSET: AtomicU32 = AtomicU32::new(0);

/// Like `DateTime<Local>`, it shows an instant in the time zone of the machine.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "(u32, u32)")]
struct Local(u32, u32);

impl From<(u32, u32)> for Local {
    fn from((time, offset): (u32, u32)) -> Self {
        let own = OFFSET.load(Ordering::SeqCst);
        Self(time - offset + own, own)
    }
}

release!(local { start: Local });
release!(next_local { start: Local });

#[test]
fn a_build_starts_on_what_it_has_accepted_in_another_time_zone() {
    let dir = dir();
    create!(dir, local { start: Local(9, 0) });
    read!(dir, next_local).unwrap();
    OFFSET.store(2, Ordering::SeqCst);
    assert_eq!(read!(dir, next_local).unwrap().start.0, 11);
    assert_eq!(read!(dir, local).unwrap().start.0, 11);
}

parts! {
    struct Limits { cpus: u8 }
    struct MoreLimits { cpus: u8, gpus: u8 }
}
release!(bare {});
release!(limited {
    #[serde(default)]
    limits: Limits
});
release!(more_limited {
    #[serde(default)]
    limits: MoreLimits
});
release!(two_cpus {
    #[serde(default = "two_cpus")]
    limits: Limits
});

const fn two_cpus() -> Limits {
    Limits { cpus: 2 }
}

#[test]
fn a_default_struct_may_gain_a_field_but_not_change_one_even_after_a_rollback() {
    let dir = dir();
    create!(dir, bare { id: 0 });
    read!(dir, limited).unwrap();
    read!(dir, more_limited).unwrap();
    modify!(dir, bare, |_| {}).unwrap();
    assert_refused(
        read!(dir, two_cpus),
        "`limits.cpus` of job `0` is not stored, and its default has changed",
    );
}

parts! {
    struct NoLimits {}
    struct SomeLimits { #[serde(default)] limits: Limits }
    struct HighLimits { #[serde(default = "two_cpus")] limits: Limits }
}
release!(stowed_bare { spec: Stowed<NoLimits> });
release!(stowed_limited { spec: Stowed<SomeLimits> });
release!(stowed_two_cpus { spec: Stowed<HighLimits> });

#[test]
fn the_default_of_a_canary_counts_once_that_is_no_canary_and_before_any_other() {
    for confirmation in ["a start", "an export", "none"] {
        let (dir, files) = (dir(), dir());
        create!(
            dir,
            stowed_bare {
                spec: Stowed::new(&NoLimits {}).unwrap()
            }
        );
        let journal = Journal::open(&dir, JournalOptions::default()).unwrap();
        let canary = StoreOptions {
            is_canary: true,
            ..StoreOptions::default()
        };
        drop(Store::<stowed_limited::Tables>::with_options(journal, canary).unwrap());
        if confirmation == "an export" {
            let [source, export, backup] = [
                dir.path().into(),
                files.path().join("export"),
                files.path().join("backup"),
            ]
            .map(|it| it.display().to_string());
            data::<stowed_limited::Tables>(&["export", &source, "--output", &export]).unwrap();
            data::<stowed_limited::Tables>(&["import", &export, &backup]).unwrap();
            assert_refused(
                data::<stowed_two_cpus::Tables>(&["check", &backup]),
                "its default has changed",
            );
        } else if confirmation == "a start" {
            read!(dir, stowed_limited).unwrap();
            assert_refused(read!(dir, stowed_two_cpus), "its default has changed");
        } else {
            read!(dir, stowed_two_cpus).unwrap();
            assert_refused(read!(dir, stowed_limited), "its default has changed");
        }
    }
}

parts! {
    struct Step { run: String }
    struct TimedStep { run: String, timeout: Option<u32> }
    struct AliasedStep { #[serde(alias = "run")] command: String }
    #[serde(tag = "type")] enum Action { #[default] Nothing, Build(TimedStep), Test(TimedStep) }
    #[serde(tag = "type")] enum HalfTimed { #[default] Nothing, Build(Step), Test(TimedStep) }
}
release!(timed { spec: TimedStep });
release!(
    #[object(format = 2, dropped(spec.timeout))]
    untimed { spec: Step }
);
release!(
    #[object(format = 2)]
    timed_again { spec: TimedStep }
);
release!(actions { action: Action });
release!(
    #[object(format = 2, dropped(action.timeout))]
    half_timed { action: HalfTimed }
);
release!(
    #[object(format = 2, dropped(action.timeout))]
    still_half_timed { action: HalfTimed }
);
release!(#[object(format = 2)] stowed { spec: Stowed<Step> });
release!(#[object(format = 2)] stowed_next { spec: Stowed<Step> });
release!(#[object(format = 2)] stowed_alias { spec: Stowed<AliasedStep> });

fn timed_step() -> TimedStep {
    TimedStep {
        run: "make".into(),
        timeout: Some(5),
    }
}

#[test]
fn a_new_field_does_not_get_dropped_values_after_the_declaration_is_deleted() {
    let dir = dir();
    create!(dir, timed { spec: timed_step() });
    compact::<untimed::Tables>(&dir);
    assert_refused(
        read!(dir, timed_again),
        "would get a value that an earlier release has dropped",
    );
    open::<untimed::Tables>(&dir)
        .unwrap()
        .rewrite::<untimed::Job>()
        .unwrap();
    assert_eq!(read!(dir, timed_again).unwrap().spec.timeout, None);
}

#[test]
fn one_variant_may_drop_a_field_that_another_keeps() {
    let dir = dir();
    create!(
        dir,
        actions {
            action: Action::Test(timed_step())
        }
    );
    create!(
        dir,
        actions {
            id: 1,
            action: Action::Build(timed_step())
        }
    );
    open::<half_timed::Tables>(&dir)
        .unwrap()
        .update(|tx| tx.delete::<half_timed::Job>(&1))
        .unwrap();
    assert_eq!(
        read!(dir, still_half_timed).unwrap().action,
        HalfTimed::Test(timed_step())
    );
}

#[test]
fn an_alias_within_a_stowed_value_needs_the_next_format() {
    let dir = dir();
    create!(dir, stowed { id: 0 });
    read!(dir, stowed_next).unwrap();
    assert_refused(read!(dir, stowed_alias), "`#[object(format = 3)]`");
}

#[test]
fn a_renamed_struct_is_told_to_keep_its_table_before_it_is_told_to_drop_it() {
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    struct Task {
        #[key]
        id: u64,
        meta: Meta,
    }
    schema! { struct Renamed { Task } }

    let dir = dir();
    create!(dir, bare { id: 0 });
    let advice = open::<Renamed>(&dir).map(drop).unwrap_err();
    let [keep, drop] =
        ["table = \"job\"", "RETIRED_TABLES"].map(|it| advice.find(it).expect(&advice));
    assert!(keep < drop, "{advice}");
}

parts! {
    struct Spec { image: String, args: Vec<String> }
    struct StoredSpec { image: String, #[serde(default, skip_serializing_if = "Vec::is_empty")] args: Vec<String> }
}
release!(inconsistent { spec: StoredSpec });
release!(
    #[object(format = 2, older(1 = JobV1))]
    repaired { spec: Spec }
);

#[derive(Deserialize)]
struct JobV1 {
    id: u64,
    meta: Meta,
    spec: MaybeSpec,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum MaybeSpec {
    Readable(Spec),
    Unreadable(IgnoredAny),
}

impl From<JobV1> for repaired::Job {
    fn from(JobV1 { id, meta, spec }: JobV1) -> Self {
        let spec = match spec {
            MaybeSpec::Readable(spec) => spec,
            MaybeSpec::Unreadable(_) => Spec::default(),
        };
        Self { id, meta, spec }
    }
}

/// It was refused once the unreadable struct had a second field.
#[test]
fn the_recipe_for_unreadable_objects_starts() {
    let dir = dir();
    for (id, args) in [(0, Vec::new()), (1, vec!["-v".to_owned()])] {
        create!(
            dir,
            inconsistent {
                id,
                spec: StoredSpec {
                    image: "web".into(),
                    args
                }
            }
        );
    }
    let view = open::<repaired::Tables>(&dir).unwrap().view();
    let images = [0, 1].map(|id| view.get::<repaired::Job>(&id).unwrap().spec.image.as_str());
    assert_eq!(images, ["", "web"]);
}
