//! The interface of a control loop.

use std::fmt;
use std::time::SystemTime;

use store_core::{Event, Snapshot};
use store_objects::Orchestration;

use crate::plan::Plan;

/// The cluster's state at one version.
pub type View = Snapshot<Orchestration>;

/// A control loop: a state machine without clock, threads or I/O.
///
/// # Correctness
/// - The caller passes every event after the snapshot of [`resume`](ControlLoop::resume) to `observe`, in order. The snapshot for
///   `plan` contains at least the observed events.
/// - The caller commits each plan, or drops changes whose conditions no longer hold, before it calls `plan` again with a snapshot
///   that contains the result. If it cannot commit, it calls `resume` with a new snapshot.
/// - A loop derives its decisions from the state alone. What it keeps in memory only saves work, and says when to look again. So a
///   loop that resumes at any version continues where another one stopped.
pub trait ControlLoop: fmt::Debug + Send {
    /// Forgets everything, and prepares to check the whole state.
    fn resume(&mut self, view: &View);

    /// Notes what may need attention after a change.
    fn observe(&mut self, event: &Event);

    /// Adds the changes that are due, and the time at which to plan again even if nothing happens.
    fn plan(&mut self, view: &View, plan: &mut Plan);

    /// Checks that what the loop keeps in memory equals what it would build from the snapshot. It reads everything, so it is for tests.
    ///
    /// Call it only at rest: the loop has observed every event of the snapshot, its last plan was empty, and no other is due at `now`.
    ///
    /// # Panics
    /// If the two differ. The message names the part.
    fn check_invariants(&self, _view: &View, _now: SystemTime) {}
}
