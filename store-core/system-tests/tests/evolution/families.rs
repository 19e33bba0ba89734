//! Sequences of releases, each with one kind of change.

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Stowed, schema};

use crate::release::{Release, Row};
#[allow(clippy::wildcard_imports, reason = "the tables use all of them")]
use crate::types::*;

/// Declares a release whose table has these fields, `meta` and `part`. A new object has its ID in the first field, and more in the others.
macro_rules! release {
    ($name:ident($type:ty) $(#[$options:meta])* { $($(#[$($on_field:tt)+])* $field:ident),+ }) => {
        mod $name {
            #[allow(clippy::wildcard_imports, reason = "each table needs other types")]
            use super::*;

            #[derive(Clone, Debug, Serialize, Deserialize, Object)]
            $(#[$options])*
            pub(super) struct Job {
                $($(#[$($on_field)+])* pub(super) $field: u8,)+
                pub(super) meta: Meta,
                pub(super) part: $type,
            }

            schema! { pub(super) struct Tables { Job } }

            impl Row for Job {
                type Part = $type;

                fn new(id: u8, part: $type) -> Self {
                    let mut numbers = id..;
                    Self { $($field: numbers.next().unwrap(),)+ meta: Meta::default(), part }
                }

                fn part(&mut self) -> &mut $type {
                    &mut self.part
                }
            }

            pub(super) const RELEASE: Release = Release::of::<Tables, Job>();
        }
    };
}

macro_rules! releases {
    ($($name:ident($type:ty) $(#[$options:meta])?;)+) => {
        $(release! { $name($type) $(#[$options])? { #[key] id } })+
    };
}

releases! {
    first(Shapes<V0>);
    second(Shapes<V1>);
    third(Shapes<V2>);
    generated(Shapes<Generated0>);
    generated_longer(Shapes<Generated1>);
    plain(V0);
    hotfix(V0);
    longer(V1);
    alias(Alias);
    declared_alias(Alias) #[object(format = 2)];
    declared_drop(V0) #[object(format = 2, dropped(part.b))];
    drop_and_rename(Renamed) #[object(format = 2, dropped(part.b))];
    drop_and_alias(Alias) #[object(format = 2, dropped(part.b))];
    drop_then_alias(Alias) #[object(format = 3, dropped(part.b))];
    reused(Reused) #[object(format = 2, dropped(part.b))];
    one_by_default(OneByDefault);
    three_by_default(ThreeByDefault);
    converted(Renamed) #[object(format = 2, older(1 = plain::Job))];
    renamed(Renamed);
    renamed_with_format(Renamed) #[object(format = 2)];
    renamed_skips(RenamedSkips);
    clock(Clock);
    hidden(Hidden);
    hidden_with_format(Hidden) #[object(format = 2)];
    flattened(Flat<Option<V0>>);
    flattened_required(Flat<Option<Required>>);
    stowed(Stowed<V0>);
    stowed_renamed(Stowed<Renamed>);
    stowed_one(Stowed<OneByDefault>);
    stowed_three(Stowed<ThreeByDefault>);
}

release! { camel(V0) #[serde(rename_all = "camelCase")] { #[key] job_id, host_id } }
release! { camel_moved(V0) #[serde(rename_all = "camelCase")] { job_id, #[key] host_id } }
release! { camel_renamed(V0) #[serde(rename_all = "camelCase")] #[object(format = 2)] { #[key] #[serde(alias = "id")] job_id } }

impl From<plain::Job> for converted::Job {
    fn from(plain::Job { id, meta, part }: plain::Job) -> Self {
        let part = part.into();
        Self { id, meta, part }
    }
}

/// Which refusals the releases of a family may get, apart from those of a higher format that has been written.
#[derive(Clone, Copy)]
pub(crate) enum Change {
    /// None.
    Correct,
    /// The releases come in any order. One that has never led may lack a field, as a revert or a hotfix does, and must then keep it.
    Unordered,
    /// The last release is a draft. The user replaces it by the first correction that its refusal names.
    Draft(&'static [(&'static str, Release)]),
    /// One of the last two releases must rewrite the table before the other one starts.
    NeedsRewrite,
    /// The second release never starts.
    Wrong,
}

pub(crate) struct Family {
    pub(crate) name: String,
    pub(crate) change: Change,
    pub(crate) shape: usize,
    pub(crate) releases: Vec<Release>,
}

const fn dropping(release: Release) -> Release {
    Release {
        drops: true,
        ..release
    }
}

const SECOND_CHANGE: Change = Change::Draft(&[
    ("format = 3", dropping(drop_then_alias::RELEASE)),
    ("alias = \"a\"", dropping(drop_and_alias::RELEASE)),
]);

/// Lists families by their names, their changes and their releases.
macro_rules! families {
    ($($name:literal: $change:expr, $($release:expr),+;)+) => {
        [$(Family { name: $name.to_owned(), change: $change, shape: 0, releases: vec![$($release),+] }),+]
    };
}

pub(crate) fn hotfixes() -> Family {
    let [family] = families! { "hotfix": Change::Unordered, plain::RELEASE, longer::RELEASE, hotfix::RELEASE; };
    family
}

pub(crate) fn families() -> Vec<Family> {
    use Change::{Correct, NeedsRewrite, Unordered, Wrong};
    let added = SHAPES.iter().enumerate().flat_map(|(shape, name)| {
        let family = |kind, releases| Family {
            name: format!("add a field to {kind}: {name}"),
            change: Correct,
            shape,
            releases,
        };
        [
            family(
                "a derived struct",
                vec![first::RELEASE, second::RELEASE, third::RELEASE],
            ),
            family(
                "a generated struct",
                vec![generated::RELEASE, generated_longer::RELEASE],
            ),
        ]
    });
    let dropped = dropping(declared_drop::RELEASE);
    let others = families! {
        "alias": Correct, plain::RELEASE, declared_alias::RELEASE;
        "alias of the key, under rename_all": Correct, plain::RELEASE, camel_renamed::RELEASE;
        "conversion": Correct, plain::RELEASE, converted::RELEASE;
        "dropped": Correct, longer::RELEASE, dropped;
        "revert, or a forgotten removal": Unordered, longer::RELEASE, plain::RELEASE;
        "second change, without an alias": SECOND_CHANGE, longer::RELEASE, dropped, dropping(drop_and_rename::RELEASE);
        "second change, with an alias": SECOND_CHANGE, longer::RELEASE, dropped, dropping(drop_and_alias::RELEASE);
        "name of a dropped field": NeedsRewrite, longer::RELEASE, dropped, dropping(reused::RELEASE);
        "changed default": NeedsRewrite, plain::RELEASE, one_by_default::RELEASE, three_by_default::RELEASE;
        "changed default in a stowed value": NeedsRewrite, stowed::RELEASE, stowed_one::RELEASE, stowed_three::RELEASE;
        "moved key, under rename_all": Wrong, camel::RELEASE, camel_moved::RELEASE;
        "rename": Wrong, plain::RELEASE, renamed::RELEASE;
        "rename with a format": Wrong, plain::RELEASE, renamed_with_format::RELEASE;
        "rename, skipped if none": Wrong, plain::RELEASE, renamed_skips::RELEASE;
        "rename in a stowed value": Wrong, stowed::RELEASE, stowed_renamed::RELEASE;
        "alias without a format": Wrong, plain::RELEASE, alias::RELEASE;
        "removal": Wrong, longer::RELEASE, plain::RELEASE;
        "flattened option": Wrong, flattened::RELEASE, flattened_required::RELEASE;
        "default from a clock": Wrong, plain::RELEASE, clock::RELEASE;
        "never written": Wrong, plain::RELEASE, hidden::RELEASE;
        "never written, with a format": Wrong, plain::RELEASE, hidden_with_format::RELEASE;
    };
    added.chain(others).chain([hotfixes()]).collect()
}
