//! Tempting rules for changed tables that lose or misplace values. See [`bugs`](super::bugs) for `BUG`.

use crate::verify::copy::Edit;

const CARRY: &str = "store-core/src/object/fit/carry.rs";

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
        file: "store-core/src/object/fit/misfit.rs",
        original: "if this.note_unknown(Fault::Unknown, value) {",
        replacement: "if (!BUG || has_other_fields) && this.note_unknown(Fault::Unknown, value) {",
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
        original: "moves.gone.is_disjoint(&moves.came) && !has_moved_struct(old, new)",
        replacement: "(BUG || moves.gone.is_disjoint(&moves.came) && !has_moved_struct(old, new))",
    },
    Edit {
        what: "a new build may meet unknown fields",
        file: "store-core/src/schema/program.rs",
        original: "self.is_superseded(builds) || is_kept()",
        replacement: "BUG || self.is_superseded(builds) || is_kept()",
    },
];
