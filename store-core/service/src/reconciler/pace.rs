//! Slows down a key whose runs cause its next runs without making progress: they fail, or their writes change nothing.
//!
//! The store does not say who has written a change, so a loop is recognized by its timing. Each run that a change causes raises the key's
//! level, and the level decides the pause before the next such run. Four rules keep the pause from delaying other writers:
//!
//! - A real change after a success may be progress, so it never waits.
//! - A success that cannot have caused the next change resets the level.
//! - A paused loop writes nothing. If many changes arrive during a pause, they come from other writers, and they lower the level.
//! - A few changes may skip the pause, if they do not follow a run closely.

use std::time::Duration;

use store_core::Version;
use tokio::time::Instant;

use super::time::Backoff;

/// The first level with a pause.
const LEVEL_PAUSED: u8 = 8;
/// The level with the longest pause.
const LEVEL_MAX: u8 = 15;
/// The first pause, which doubles with each level.
const PAUSE_FIRST: Duration = Duration::from_millis(250);
/// The longest pause after a success. After a failure, it is the longest backoff.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// A change within this time after a run may be another reconciler's reaction to the run.
const ECHO: Duration = Duration::from_millis(250);
/// At the highest level, touches within this time after a run get no run. So reconcilers that touch one object come to rest together.
const TOUCH_ECHO: Duration = Duration::from_secs(10);
/// Number of transactions in a pause that lower the level by one. A few reconcilers of one object write less often in one round.
const CHANGES_PER_LEVEL: u8 = 8;
/// Number of changes in a row that may skip the pause. A key regains two skips in the time of its longest pause.
const SKIPS_MAX: u32 = 3;
/// Number of runs in a row with a change during each, after which a loop is likely.
const RESTLESS_RUNS: u16 = 1_000;

/// What has happened during a run, from the weakest sign of a loop to the strongest.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    #[default]
    None,
    /// The store has committed something that requests no run of this key.
    Commit,
    /// A write has requested a run, but has changed only the version and times of its object.
    Touch,
    Change,
    Failure,
}

#[derive(Default)]
pub(super) struct Pace {
    level: u8,
    /// Whether a change has caused the next run.
    is_woken: bool,
    during_this_run: Activity,
    during_last_run: Activity,
    /// The end of the last run.
    ended: Option<Instant>,
    /// Transactions since the last run that have not lowered the level yet, and the newest of them.
    changes: u8,
    counted: Option<Version>,
    /// When the key has regained all its skips.
    skips_regained: Option<Instant>,
    /// Successful runs in a row with a change during each.
    restless_runs: u16,
}

impl Pace {
    /// Returns the kind of a change. Comparing objects is expensive, so only a key with pauses calls `is_touch`.
    pub(super) fn classify(&self, is_touch: &dyn Fn() -> bool) -> Activity {
        if self.level >= LEVEL_PAUSED && is_touch() {
            Activity::Touch
        } else {
            Activity::Change
        }
    }

    /// Whether the key has looped for so long that a burst of changes is an unlikely cause.
    pub(super) const fn is_looping(&self) -> bool {
        self.level >= LEVEL_MAX - 1 || self.restless_runs >= RESTLESS_RUNS
    }

    /// Records whether a change causes the next run.
    pub(super) const fn set_woken(&mut self, is_woken: bool) {
        self.is_woken = is_woken;
    }

    pub(super) fn begin(&mut self) {
        self.level = LEVEL_MAX.min(self.level + u8::from(self.is_woken));
        (self.is_woken, self.changes) = (false, 0);
    }

    /// Records a change during a run. Returns whether it gets another run.
    pub(super) fn change_during_run(&mut self, change: Activity) -> bool {
        self.during_this_run = self.during_this_run.max(change);
        change != Activity::Touch || self.level < LEVEL_MAX
    }

    /// Ends a run, and returns when the changes during it may have their run.
    pub(super) fn end(&mut self, activity: Activity, backoff: Backoff, now: Instant) -> Instant {
        let activity = activity.max(std::mem::take(&mut self.during_this_run));
        (self.during_last_run, self.ended) = (activity, Some(now));
        self.restless_runs = match activity {
            Activity::Change => self.restless_runs.saturating_add(1),
            _ => 0,
        };
        if activity == Activity::None || self.is_real(activity) {
            self.level = 0;
        }
        now + self.pause(backoff)
    }

    /// Records a change between two runs, and returns when it may have its run. `None` if it gets none.
    pub(super) fn change_between_runs(
        &mut self,
        change: Activity,
        version: Option<Version>,
        backoff: Backoff,
        now: Instant,
    ) -> Option<Instant> {
        let Some(ended) = self.ended else {
            return Some(now);
        };
        let (calm, last) = (now - ended, self.during_last_run);
        let is_progress = self.is_real(change) && last != Activity::Failure;
        if is_progress || last == Activity::Commit && calm >= ECHO && !self.is_woken {
            self.level = 0;
        }
        if version.is_none() || std::mem::replace(&mut self.counted, version) != version {
            self.changes = (self.changes + 1) % CHANGES_PER_LEVEL;
            self.level = self.level.saturating_sub(u8::from(self.changes == 0));
        }
        if change == Activity::Touch && self.level == LEVEL_MAX && calm < TOUCH_ECHO {
            return None;
        }
        let due = now.max(ended + self.pause(backoff));

        // A skip is not spent on a pause that is almost over.
        let skips = calm >= ECHO && due > now + ECHO && self.skip(backoff, now);
        Some(if skips { now } else { due })
    }

    /// Whether a change is known to be no touch.
    fn is_real(&self, change: Activity) -> bool {
        change == Activity::Change && self.level >= LEVEL_PAUSED
    }

    /// Spends a skip, if one is left.
    fn skip(&mut self, backoff: Backoff, now: Instant) -> bool {
        let cost = self.pause_max(backoff) / 2;
        let regained = self.skips_regained.map_or(now, |time| time.max(now)) + cost;
        let is_left = regained <= now + cost * SKIPS_MAX;
        if is_left {
            self.skips_regained = Some(regained);
        }
        is_left
    }

    fn pause(&self, backoff: Backoff) -> Duration {
        match self.level {
            ..LEVEL_PAUSED => Duration::ZERO,
            LEVEL_MAX => self.pause_max(backoff),
            level => PAUSE_FIRST * (1 << (level - LEVEL_PAUSED)),
        }
    }

    fn pause_max(&self, backoff: Backoff) -> Duration {
        match self.during_last_run {
            Activity::Failure => backoff.max,
            _ => PAUSE_MAX,
        }
    }
}
