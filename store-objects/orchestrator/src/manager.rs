//! All control loops of a cluster as one.

use std::time::SystemTime;

use store_core::Event;
use store_objects::IdSource;

use crate::control_loop::{ControlLoop, View};
use crate::plan::Plan;
use crate::{Allocator, Enforcer, Reaper, Scheduler, Services};

/// The control loops that turn services into running tasks. They share a plan, and meet only in the store.
#[derive(Debug)]
pub struct Manager {
    loops: Vec<Box<dyn ControlLoop>>,
}

impl Manager {
    /// Returns the loops, which must be resumed before anything else. `ids` generates the ids of tasks.
    #[must_use]
    pub fn new(ids: IdSource) -> Self {
        Self {
            loops: vec![
                Box::new(Services::new(ids)),
                Box::new(Allocator::default()),
                Box::new(Scheduler::default()),
                Box::new(Enforcer::default()),
                Box::new(Reaper::default()),
            ],
        }
    }
}

impl ControlLoop for Manager {
    fn resume(&mut self, view: &View) {
        self.loops.iter_mut().for_each(|one| one.resume(view));
    }

    fn observe(&mut self, event: &Event) {
        self.loops.iter_mut().for_each(|one| one.observe(event));
    }

    fn plan(&mut self, view: &View, plan: &mut Plan) {
        self.loops.iter_mut().for_each(|one| one.plan(view, plan));
    }

    fn check_invariants(&self, view: &View, now: SystemTime) {
        for one in &self.loops {
            one.check_invariants(view, now);
        }
    }
}
