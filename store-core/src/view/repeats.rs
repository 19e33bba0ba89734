//! Removes the repeats of an *or*: of the scans that find an object, only the first in forward order returns it.

use std::collections::HashSet;

use crate::engine::Table;
use crate::object::Object;
use crate::view::scan_plan::ScanPlan;

/// How a pass knows that an earlier scan finds an object.
pub(super) enum Repeats {
    /// It meets the object there first, and remembers its slot. That is O(1), whatever the operands of the earlier scans are.
    Remembered(Option<HashSet<u32>>),
    /// It runs backwards, or has begun in the middle, so it checks the earlier scans on the object.
    Computed,
}

impl Repeats {
    /// Whether a scan is the first that finds the object in a slot.
    #[inline(never)]
    pub(super) fn is_first<O: Object>(
        &mut self,
        table: &Table<O>,
        plan: &ScanPlan<O>,
        scan: usize,
        slot: u32,
    ) -> bool {
        match self {
            Self::Remembered(slots) => slots.get_or_insert_default().insert(slot),
            Self::Computed => {
                !plan
                    .by_key()
                    .is_found_before(scan, plan.scans(), table.def(), table.row(slot))
            }
        }
    }
}
