//! The builds that have led a store, and what they have found. It is a part of the replicated state, but of no table.
//!
//! No property of the types tells a removed field from one that a later release has added, because a reverted struct *is* a removal.
//! Only this history does. A leader whose build was not the last to write puts the list into its next transaction.

mod encoding;
mod identity;

use std::collections::{BTreeMap, BTreeSet};

use proposer::Version;

pub(crate) use self::identity::Build;

/// The name in the frame of the list. Release 0.2.14 refuses it as an unknown table.
pub(crate) const TABLE: &str = "statehouse_builds";
pub(crate) const FORMAT: u32 = 1;

/// The list forgets its oldest builds beyond this number. They count as new again.
pub(crate) const BUILDS_MAX: usize = 100;

/// The name of a table, and one of its formats.
type TableFormat = (String, u32);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Builds {
    /// Oldest first.
    pub(crate) order: Vec<Listed>,
    /// The build that has made all transactions since this list. It has accepted every record.
    pub(crate) writer: Build,
    /// Whether `writer` has found no misfit in any stowed value. It then need not open them again.
    pub(crate) has_read_stowed: bool,
    /// Whether `writer` has recorded its keys and all its precedents. Neither a canary nor release 0.3 does.
    pub(crate) is_complete: bool,
    /// The stored name of the primary key, for each table and format that a build has had. A canary adds none.
    pub(crate) keys: BTreeMap<TableFormat, String>,
    pub(crate) legacy: Legacy,
    pub(crate) precedents: Precedents,
}

/// A build that has led. Both versions are zero if release 0.3 has written the list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Listed {
    pub(crate) build: Build,
    /// The version that has listed it. An object with this version or a later one may have fields of a later release.
    pub(crate) since: Version,
    /// The version with which another build has last followed it. It has accepted all objects with a smaller version.
    pub(crate) until: Version,
}

/// What the first listed build has [found](super::legacy) in records from before the list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Legacy {
    /// Objects with a smaller version were written without a list.
    pub(crate) before: Version,
    /// The paths of their misfits, each after the name of its table.
    pub(crate) leftovers: BTreeSet<String>,
    /// What builds have done with those paths. Release 0.3 did not record that.
    pub(crate) treatments: BTreeSet<Treatment>,
    /// In a cluster, hashes of the names in those records.
    ///
    /// Each member of release 0.2 has dropped fields when it compacted, so another member may have leftovers that the first leader lacked.
    /// A field with one of these names is no such leftover.
    pub(crate) in_use: Option<BTreeSet<u32>>,
}

/// See [`precedents`](super::precedents).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Precedents {
    /// What the builds with each format have done with the fields of older records.
    pub(crate) closed: BTreeMap<TableFormat, BTreeSet<Treatment>>,
    /// Hashes of the defaults, by a hash of the table and the field. The variants of an enum may give a field several.
    pub(crate) defaults: BTreeMap<u64, BTreeSet<u64>>,
}

/// What a build does with a stored field that it would not write in that form.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Treatment {
    pub(crate) path: String,
    /// Otherwise the build ignores it.
    pub(crate) is_read: bool,
}

impl Builds {
    pub(crate) fn find(&self, build: Build) -> Option<&Listed> {
        self.order.iter().find(|it| it.build == build)
    }

    /// Makes a build the writer, from this version on.
    pub(crate) fn begin_writing(&mut self, build: Build, version: Version) {
        if self.find(build).is_none() {
            self.order.push(Listed {
                build,
                ..Listed::default()
            });
        }
        for listed in &mut self.order {
            if listed.build == self.writer {
                listed.until = version;
            }
            if listed.build == build && listed.since == Version::ZERO {
                listed.since = version;
            }
        }
        self.order
            .drain(..self.order.len().saturating_sub(BUILDS_MAX));
        self.writer = build;
    }

    /// Adds what only the list of the state knows that a restore with this version replaces. Its builds have not seen the restored objects.
    pub(crate) fn inherit(&mut self, replaced: &Self, version: Version) {
        let missing = replaced
            .order
            .iter()
            .filter(|it| self.find(it.build).is_none());
        let missing = Vec::from_iter(missing.map(|it| Listed {
            since: version,
            until: Version::ZERO,
            ..*it
        }));
        // They come first, because release 0.3 stops at an unknown field if its build is the last one.
        self.order.splice(..0, missing);
        for (format, key) in &replaced.keys {
            self.keys
                .entry(format.clone())
                .or_insert_with(|| key.clone());
        }
        for (format, changes) in &replaced.precedents.closed {
            self.precedents
                .closed
                .entry(format.clone())
                .or_insert_with(|| changes.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thousand_builds_leave_the_newest_with_their_versions() {
        let mut builds = Builds::default();
        for number in 1..=1_000 {
            builds.begin_writing(Build(number), Version::new(number));
        }
        builds.begin_writing(Build(950), Version::new(2_000));
        builds.begin_writing(Build(951), Version::new(3_000));
        let versions = |number| {
            builds
                .find(Build(number))
                .map(|it| (it.since.get(), it.until.get()))
        };
        assert_eq!(
            [900, 901, 950, 1_000].map(versions),
            [
                None,
                Some((901, 902)),
                Some((950, 3_000)),
                Some((1_000, 2_000))
            ]
        );
    }
}
