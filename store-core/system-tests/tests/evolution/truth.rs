//! What the log has committed, and the rules by which each member must agree with it.

use std::collections::BTreeMap;

use proposer::internal::saved_header;
use store_core::ProblemKind;

use crate::facts::{FRESH_MIN, Facts};
use crate::release::{Objects, Release, Running};

#[derive(Clone, Default)]
pub(crate) struct Truth {
    pub(crate) facts: BTreeMap<u8, Facts>,
    records: Vec<(usize, Vec<u8>)>,
}

impl Truth {
    /// A write replaces the facts that its release sees. A struct that it removes takes the others along.
    pub(crate) fn replace(&mut self, id: u8, release: &Release, old: &Facts, new: Facts) {
        let truth = self.facts.entry(id).or_default();
        for path in old.keys().filter(|path| !new.contains_key(*path)) {
            truth.retain(|it, _| !(it == path || (path.ends_with('/') && it.starts_with(path))));
        }
        truth.retain(|it, _| !is_dropped(release, it));
        truth.extend(new);
    }

    /// The defaults that a leader shows are values, too.
    pub(crate) fn add_defaults(&mut self, shown: Objects) {
        for (id, (_, facts)) in shown {
            for (path, value) in facts
                .into_iter()
                .filter(|(path, value)| is_default(path, *value) && *value != 0)
            {
                self.facts
                    .entry(id)
                    .or_default()
                    .entry(path)
                    .or_insert(value);
            }
        }
    }

    /// Takes the records of a backup for the truth, of which at most `changed` may be new.
    pub(crate) fn take_records(&mut self, saved: &[u8], changed: usize) {
        let records = records(saved);
        let new = records.iter().filter(|it| !self.records.contains(it));
        assert!(new.count() <= changed, "a write has changed other records");
        self.records = records;
    }

    pub(crate) fn highest_format(&self) -> u32 {
        let formats = self.records.iter().map(|(format, _)| *format);
        formats.max().unwrap_or(1).try_into().unwrap()
    }

    /// Returns the paths and the values of the facts of an object that a release neither sees nor drops.
    pub(crate) fn hidden(&self, id: u8, release: &Release, seen: &Facts) -> Vec<(&str, u32)> {
        let facts = self.facts.get(&id).into_iter().flatten();
        let hidden =
            facts.filter(|(path, _)| !seen.contains_key(*path) && !is_dropped(release, path));
        hidden
            .map(|(path, value)| (path.as_str(), *value))
            .collect()
    }

    /// Checks that a member has lost nothing, misreads nothing, and reports the fields that it does not know unless it `keeps` them.
    pub(crate) fn check(&self, store: &dyn Running, release: &Release, keeps: bool) {
        let (objects, records) = (store.objects(), records(&store.save()));
        assert!(records == self.records, "a member has other records");
        assert!(objects.keys().eq(self.facts.keys()));
        let mut hidden = Vec::new();
        for (((id, truth), (_, seen)), (_, record)) in
            self.facts.iter().zip(objects.values()).zip(&records)
        {
            for (path, value) in seen {
                let is_right = truth
                    .get(path)
                    .map_or_else(|| is_default(path, *value), |it| it == value);
                assert!(is_right, "{path} of object {id} is misread as {value}");
            }
            for (path, value) in truth.iter().filter(|(_, value)| **value >= FRESH_MIN) {
                let is_stored = record
                    .array_windows()
                    .any(|bytes| *bytes == value.to_be_bytes());
                assert!(is_stored, "{path} of object {id} is lost");
            }
            hidden.extend(self.hidden(*id, release, seen));
        }
        if store.has_problem(ProblemKind::UnknownFields) {
            assert!(!hidden.is_empty(), "a member reports fields that it knows");
        } else {
            let unreported = hidden
                .iter()
                .find(|(_, value)| *value >= FRESH_MIN && !keeps);
            assert_eq!(
                unreported, None,
                "a member does not report an unknown field"
            );
        }
    }
}

fn is_dropped(release: &Release, path: &str) -> bool {
    release.drops && path.trim_end_matches('?').ends_with("/b")
}

/// Whether a fact may be the default of a field that no release has written.
fn is_default(path: &str, value: u32) -> bool {
    value == 0 || (path.ends_with("/c") && value < FRESH_MIN)
}

/// Returns the formats and the frames of the jobs in a small checkpoint. See `store-core/src/saved/mod.rs`.
fn records(saved: &[u8]) -> Vec<(usize, Vec<u8>)> {
    fn number(from: &mut &[u8]) -> usize {
        let digit = usize::from(*from.split_off_first().unwrap());
        if digit < 0x80 {
            digit
        } else {
            digit - 0x80 + (number(from) << 7)
        }
    }
    let (len, rest) = saved[saved_header::SIZE..].split_first_chunk().unwrap();
    let (mut frame, mut records) = (&rest[4..][..u32::from_le_bytes(*len) as usize], Vec::new());
    while let [0xff, len, rest @ ..] = frame {
        let (table, mut rest) = rest.split_at(usize::from(*len));
        let (format, body_len) = (number(&mut rest), number(&mut rest));
        let record = frame
            .split_off(..frame.len() - rest.len() + body_len)
            .unwrap();
        records.extend((table == b"job").then(|| (format, record.to_vec())));
    }
    records
}
