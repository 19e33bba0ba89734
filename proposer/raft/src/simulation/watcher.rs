//! A watcher, which resumes on other members, and applies what it hears.

use std::collections::BTreeMap;
use std::time::Duration;

use proposer::Version;
use store_core::{Event, Followed, Position, Query, Read as _, Snapshot, Watch};
use store_service::Receipt;
use tokio::time::{sleep, timeout};

use crate::simulation::clients::Shared;
use crate::simulation::node::{Process, Register, Registers};

const POLL: Duration = Duration::from_millis(20);

/// The content of all registers.
pub(super) type Content = BTreeMap<String, Vec<u64>>;

pub(super) fn content(view: &Snapshot<Registers>) -> Content {
    let registers = view.find(Query::<Register>::all());
    registers
        .map(|register| (register.name.clone(), register.numbers.clone()))
        .collect()
}

#[derive(Default)]
pub(super) struct Watcher {
    content: Content,
    /// `None` if the watcher must read the state first.
    position: Option<Position>,
    /// How often it has resumed.
    pub(super) resumed: usize,
}

impl Watcher {
    /// Watches on one member after the other, until it has seen a version that `last` returns.
    pub(super) async fn watch(
        mut self,
        shared: Shared,
        last: impl Fn() -> Option<Version>,
    ) -> Self {
        loop {
            let seen = self.position.map(|position| position.version);
            if last().is_some_and(|last| seen >= Some(last)) {
                return self;
            }
            if let Some(process) = shared.process()
// The first transaction creates the registers.
&& (seen.is_some() || process.store.view().version() > Version::ZERO)
            {
                self.follow(&process, &shared).await;
            }
            sleep(POLL).await;
        }
    }

    /// Starts or resumes the watch, and applies what it returns for a while.
    async fn follow(&mut self, process: &Process, shared: &Shared) {
        // With a small buffer, the watch often falls behind.
        let watch = Watch::any_of([Watch::table::<Register>(), Watch::table::<Receipt>()]);
        let watch = watch.with_capacity(1 << shared.random(8));
        let mut follow = process.store.follow(watch).after(self.position);
        self.resumed += usize::from(self.position.is_some());
        while process.power.is_on() {
            let next = match timeout(POLL, follow.recv_async()).await {
                Ok(Ok(next)) => next,
                Err(_) if shared.random(100) > 0 => continue,
                _ => return,
            };
            let before = self.position.replace(next.position());
            let before = before.map_or(0, |known| known.version.get());
            let transactions = next
                .position()
                .version
                .get()
                .checked_sub(before)
                .expect("a watch never goes back");
            match next {
                Followed::Snapshot(view) => self.content = content(&view),
                Followed::Changes(batch) => {
                    let new: Vec<_> = batch.iter().flat_map(|event| self.apply(event)).collect();
                    // Each transaction appends one number, or stores the receipt of a refusal.
                    assert!(transactions == 1 && new.len() <= 1, "nothing is missing");
                    if let [number] = new[..] {
                        shared.see(batch.version(), number);
                    }
                }
            }
        }
    }

    /// Returns the new numbers.
    fn apply(&mut self, event: &Event) -> Vec<u64> {
        let Some(register) = event.of::<Register>().map(|change| change.object()) else {
            return Vec::new();
        };
        let known = self.content.entry(register.name.clone()).or_default();
        let new = register.numbers.strip_prefix(&**known);
        let new = new.expect("a register only grows").to_vec();
        known.extend(&new);
        new
    }

    pub(super) fn content(&self) -> &Content {
        &self.content
    }
}
