//! Removes the repeats of an *or*: of the scans that find an object, only the first in forward order returns it.

use std::collections::HashSet;

use crate::object::query::candidate::Candidate;
use crate::view::scan_plan::ScanPlan;

/// How a pass knows that an earlier scan finds an object.
pub(super) enum Repeats {
    /// It meets the object there first, and remembers its slot. That is O(1), whatever the operands of the earlier scans are.
    Remembered(Option<HashSet<u32>>),
    /// It runs backwards, or has begun in the middle, so it looks the earlier scans up by the object's keys.
    Computed,
}

impl Repeats {
    /// Whether a scan is the first that finds the object in a slot.
    pub(super) fn is_first(
        &mut self,
        plan: &ScanPlan,
        scan: usize,
        slot: u32,
        candidate: &mut Candidate<'_>,
    ) -> bool {
        match self {
            Self::Remembered(slots) => slots.get_or_insert_default().insert(slot),
            Self::Computed => !plan.is_found_before(scan, candidate),
        }
    }
}
