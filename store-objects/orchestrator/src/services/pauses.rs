//! Notices when the loops have not run for a while: the process stood still, the store stalled, there was no leader, or the clock jumped
//! forward. Nodes could not report in that time, so it must not make a task late, or end a delay.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::{Duration, SystemTime};

use crate::plan::Plan;
use crate::tasks::after;

/// Maximum time between two plans while a timer runs.
const PLAN_EVERY: Duration = Duration::from_secs(5);
/// A longer time between two plans is a pause.
const PAUSE_MIN: Duration = Duration::from_secs(10);
/// Time for the nodes to connect and report after a pause. It is shorter than every timeout, so that it delays none after an idle time.
const RECOVERY: Duration = Duration::from_secs(45);
/// Number of pauses to remember. Earlier ones count as time that has passed.
const SKIPPED_MAX: usize = 64;

/// The times of the plans since the loop was resumed.
#[derive(Debug, Default)]
pub(super) struct Pauses {
    last_plan: Option<SystemTime>,
    recovered_at: Option<SystemTime>,
    /// The periods that [do not count](Plan::after_pause), oldest first.
    skipped: VecDeque<Range<SystemTime>>,
}

impl Pauses {
    pub(super) fn note_plan(&mut self, plan: &Plan) {
        let now = plan.now();
        if let Some(start) = plan.paused_at {
            if self.skipped.len() == SKIPPED_MAX {
                self.skipped.pop_front();
            }
            self.skipped.push_back(start..now);
        }
        let last = self.last_plan.replace(now);
        if last.is_none_or(|last| last + PAUSE_MIN < now) {
            self.recovered_at = Some(now + RECOVERY);
        }
    }

    /// Returns when to plan for a timer: early enough to tell a pause from the wait.
    pub(super) fn wake_for(&self, timer: SystemTime) -> SystemTime {
        self.last_plan
            .map_or(timer, |last| timer.min(last + PLAN_EVERY))
    }

    /// Returns when a delay ends, without counting the pauses in it.
    pub(super) fn after(&self, start: SystemTime, delay: Duration) -> SystemTime {
        let mut end = after(start, delay);
        for pause in &self.skipped {
            if pause.start < end {
                let overlap = pause.end.duration_since(pause.start.max(start));
                end += overlap.unwrap_or_default();
            }
        }
        end
    }

    /// Returns when to give up waiting for a node: at the deadline, but not right after a pause.
    pub(super) fn extend(&self, deadline: SystemTime) -> SystemTime {
        self.recovered_at.map_or(deadline, |end| deadline.max(end))
    }
}
