//! Tempting rules for changed tables that lose or misplace values. See [`bugs`](super::bugs) for `BUG`.

use crate::verify::copy::Edit;

const CARRY: &str = "store-core/src/object/fit/carry.rs";
const EXAMINE: &str = "store-core/src/object/fit/examine.rs";
const PRECEDENTS: &str = "store-core/src/schema/precedents.rs";
const PROGRAM: &str = "store-core/src/schema/program.rs";

pub(super) const BUGS: &[Edit] = &[
    Edit {
        what: "a member saves the new encoding if that loses nothing",
        file: "store-core/src/schema/decoded.rs",
        original: "Some(masked)\n",
        replacement: "Some(masked).filter(|_| !BUG)\n",
    },
    Edit {
        what: "a merge ignores types and tags",
        file: CARRY,
        original: "if old.type_hash() != new.type_hash() || !is_same_variant {",
        replacement: "if !(BUG && matches!((old.kind, new.kind), (Kind::Struct(_), Kind::Struct(_)))) \
            && (old.type_hash() != new.type_hash() || !is_same_variant) {",
    },
    Edit {
        what: "an unknown field counts only beside a missing one",
        file: EXAMINE,
        original: "let unknown = self.note_unknown(Fault::Unknown, value);",
        replacement: "if BUG && !has_other_fields { return false; } let unknown = self.note_unknown(Fault::Unknown, value);",
    },
    Edit {
        what: "edited items are paired by their index alone",
        file: CARRY,
        original: "Kind::List => self.carry_items(old, new),",
        replacement: "Kind::List => if BUG { self.carry_in_order(old, new) } else { self.carry_items(old, new) },",
    },
    Edit {
        what: "a merge ignores moves",
        file: CARRY,
        original: "is_certain.then(|| accept(&new))?",
        replacement: "(BUG || is_certain).then(|| accept(&new))?",
    },
    Edit {
        what: "a new build may meet unknown fields",
        file: PROGRAM,
        original: "Age::Earlier => self.keeps(object.kind(), misfit),",
        replacement: "Age::Earlier => BUG || self.keeps(object.kind(), misfit),",
    },
    Edit {
        what: "a format stays open until it is written",
        file: PRECEDENTS,
        original: "if kind.format > 1 &&",
        replacement: "if !BUG && kind.format > 1 &&",
    },
    Edit {
        what: "the fields that a struct shows identify it",
        file: "store-core/src/object/fit/tree.rs",
        original: "hash_bytes(kind, name.as_bytes())",
        replacement: "hash_bytes(kind + if BUG { 8 * self.fields.len() as u64 } else { 0 }, name.as_bytes())",
    },
    Edit {
        what: "a key with a name from rename_all never counts as moved",
        file: "store-core/src/schema/moved_key.rs",
        original: "if has_moved(tables, kind, *format, key) {",
        replacement: "if !(BUG && key.contains(char::is_uppercase)) && has_moved(tables, kind, *format, key) {",
    },
    Edit {
        what: "an unknown None refuses a write",
        file: CARRY,
        original: "(None, (true, ..)) => {}",
        replacement: "(None, (true, path, _)) => if BUG { return Err(path.to_owned()) },",
    },
    Edit {
        what: "a new field gets dropped values",
        file: PRECEDENTS,
        original: "refusal.add(object, residue, Objection::Revived, path);",
        replacement: "if !BUG { refusal.add(object, residue, Objection::Revived, path); }",
    },
    Edit {
        what: "variants fit whatever their names are",
        file: "store-core/src/object/fit/align.rs",
        original: "!is_other_variant && pairs",
        replacement: "(BUG || !is_other_variant) && pairs",
    },
    Edit {
        what: "a default may change",
        file: PRECEDENTS,
        original: "if recorded.any(",
        replacement: "if !BUG && recorded.any(",
    },
    Edit {
        what: "an imported backup has no list of builds",
        file: "store-core/cli/src/import.rs",
        original: "content.header.guard(&state)",
        replacement: "if BUG { Ok(state) } else { content.header.guard(&state) }",
    },
    Edit {
        what: "a build judges what it has accepted",
        file: PROGRAM,
        original: "Age::Accepted => true,",
        replacement: "Age::Accepted => !BUG || (misfit.fault != Fault::Unknown && !misfit.fault.gives_wrong_value()),",
    },
    Edit {
        what: "the order within a joined set is a change",
        file: EXAMINE,
        original: "None if text(stored).is_some() &&",
        replacement: "None if !BUG && text(stored).is_some() &&",
    },
    Edit {
        what: "the check of a backup predicts no refusal",
        file: "store-core/src/saved/check.rs",
        original: ".admit(&mut state.tables, Occasion::Start)",
        replacement: ".admit(&mut state.tables, if BUG { Occasion::Running } else { Occasion::Start })",
    },
];

/// The bugs that only several members show.
pub(super) const CLUSTER_BUGS: &[Edit] = &[
    Edit {
        what: "a running member stops at an unknown field",
        file: PROGRAM,
        original: "|| occasion == Occasion::Running",
        replacement: "|| (!BUG && occasion == Occasion::Running)",
    },
    Edit {
        what: "a canary keeps the lead",
        file: "store-core/src/commit/store_state/replica.rs",
        original: "other.build.is_some_and(",
        replacement: "!BUG && other.build.is_some_and(",
    },
];

/// The bugs that single cases show.
pub(super) const STORY_BUGS: &[Edit] = &[
    Edit {
        what: "a former canary records no default in a stowed value",
        file: PROGRAM,
        original: "it.has_read_stowed && self.is_writer_of(it)",
        replacement: "it.has_read_stowed && (self.is_writer_of(it) || BUG && it.writer == self.build())",
    },
    Edit {
        what: "a leftover refuses a write",
        file: "store-core/src/schema/merge.rs",
        original: "!builds.legacy.excuses(old, it)",
        replacement: "BUG || !builds.legacy.excuses(old, it)",
    },
    Edit {
        what: "a leftover excuses any fault of its field",
        file: "store-core/src/schema/legacy.rs",
        original: "!self.is_treated_otherwise(&treatment(kind, misfit))",
        replacement: "(BUG || !self.is_treated_otherwise(&treatment(kind, misfit)))",
    },
    Edit {
        what: "an import drops a mistyped value",
        file: "store-core/src/internal/json_fields.rs",
        original: "&& is_same_with(OTHER_LIST)",
        replacement: "&& !BUG && is_same_with(OTHER_LIST)",
    },
    Edit {
        what: "one build compares the hashes of a correction",
        file: "store-core/src/internal/correction.rs",
        original: "self.build != Some(build)",
        replacement: "(BUG || self.build != Some(build))",
    },
    Edit {
        what: "a conversion cannot discard a value",
        file: EXAMINE,
        original: "|| self.is_discarded()",
        replacement: "|| (!BUG && self.is_discarded())",
    },
];
