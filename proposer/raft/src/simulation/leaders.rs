//! Notices if two members report at once that they lead.

use std::sync::{Arc, Mutex};

use tokio::sync::watch::Receiver;

use crate::base::leadership::Leadership;
use crate::base::sync::lock;
use crate::simulation::power::Power;

/// The roles of all processes. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Leaders(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    processes: Vec<(u64, Power, Receiver<Leadership>)>,
    /// The first members that have led at once.
    overlap: Option<Vec<u64>>,
}

impl Leaders {
    /// Compares the roles of all processes whenever the role of this one changes.
    pub(super) fn watch(&self, id: u64, power: Power, mut role: Receiver<Leadership>) {
        lock(&self.0).processes.push((id, power, role.clone()));
        let leaders = self.clone();
        tokio::spawn(async move {
            leaders.compare();
            while role.changed().await.is_ok() {
                leaders.compare();
            }
        });
    }

    fn compare(&self) {
        let mut state = lock(&self.0);
        state.processes.retain(|(_, power, _)| power.is_on());
        let processes = state.processes.iter();
        let leaders = processes.filter(|(.., role)| *role.borrow() == Leadership::Leads);
        let ids: Vec<_> = leaders.map(|(id, ..)| *id).collect();
        if ids.len() > 1 {
            state.overlap.get_or_insert(ids);
        }
    }

    pub(super) fn check(&self) {
        assert_eq!(lock(&self.0).overlap, None, "two members lead at once");
    }
}
