//! Back-pressure: when the pipeline accepts another transaction, and which writers wait for that.
//!
//! Threads wait on a condition variable of the store. Tasks wait here, in order of arrival.
//!
//! Invariant: while tasks wait although there is room, one task has been woken and has not ended its turn. Each step of the pipeline
//! that leaves room wakes a task, and so does the end of each turn.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::commit::options::StoreOptions;
use crate::wait::ticket::Ticket;

pub(crate) struct Room {
    transactions_max: usize,
    bytes_max: usize,
    /// Number of threads that wait. If it is 0, the system call that notifies them is skipped.
    pub(crate) threads: usize,
    /// Number of threads that wait for an empty pipeline. No transaction begins meanwhile.
    pub(crate) draining: usize,
    /// The tasks that wait, by their place in the line.
    pub(crate) tasks: BTreeMap<u64, Arc<Ticket>>,
    places: u64,
}

impl Room {
    pub(crate) const fn new(options: &StoreOptions) -> Self {
        Self {
            transactions_max: options.in_flight_max,
            bytes_max: options.in_flight_bytes_max,
            threads: 0,
            draining: 0,
            tasks: BTreeMap::new(),
            places: 0,
        }
    }

    /// Whether a transaction may join those in flight. One alone always may, whatever the limits are.
    pub(crate) const fn is_left_by(&self, transactions: usize, bytes: usize) -> bool {
        self.draining == 0
            && (transactions == 0 || transactions < self.transactions_max && bytes < self.bytes_max)
    }

    /// Puts a task into the line: at its old place if it has one, otherwise at the end. Returns the ticket that wakes it.
    pub(crate) fn queue(&mut self, place: &mut Option<u64>) -> Arc<Ticket> {
        self.places += 1;
        let place = *place.get_or_insert(self.places);
        Arc::clone(self.tasks.entry(place).or_default())
    }

    /// Takes the first task out of the line.
    pub(crate) fn take_first(&mut self) -> Option<Arc<Ticket>> {
        self.tasks.pop_first().map(|(_, ticket)| ticket)
    }

    /// Takes the task at this place out of the line, if it is still there.
    pub(crate) fn take(&mut self, place: u64) -> Option<Arc<Ticket>> {
        self.tasks.remove(&place)
    }

    /// Returns the number of writers that wait.
    pub(crate) fn waiting(&self) -> usize {
        self.threads + self.tasks.len()
    }
}
