//! A client's batch, and what its report said.

use proposer::testing::Random;
use store_core::{BatchReport, CreateError};

use crate::simulation::history::CLIENT;
use crate::simulation::member_store::SimStore;
use crate::simulation::operation::sign;
use crate::simulation::report::Report;

pub(crate) struct Batch {
    /// The names of its steps, in order.
    steps: Vec<String>,
    reported: BatchReport,
}

impl Batch {
    /// Runs a batch whose steps each sign with their name.
    pub(crate) fn run(number: usize, store: &SimStore, random: &mut Random) -> Self {
        let steps = 1 + random.below(12);
        let steps: Vec<_> = (0..steps)
            .map(|step| format!("batch-{number}-{step}"))
            .collect();
        let end = store.batch(|batch| {
            for step in &steps {
                batch.step(|tx| {
                    sign(tx, &format!("{CLIENT}batch"), step);
                    Ok::<_, CreateError>(())
                })?;
            }
            Ok::<_, CreateError>(())
        });
        let reported = end.unwrap_or_else(|error| error.committed);
        Self { steps, reported }
    }

    /// Checks that exactly the reported steps are in the log, once each, in the reported versions.
    pub(crate) fn check(&self, found: impl Fn(&str) -> Vec<usize>, report: &Report) {
        let (first, last) = self.reported.versions.unwrap_or_default();
        let mut versions = Vec::new();
        for (index, step) in self.steps.iter().enumerate() {
            let found = found(step);
            let is_reported = index < self.reported.steps;
            let within = |at: &usize| (first.get()..=last.get()).contains(&(*at as u64));
            if found.len() != usize::from(is_reported) || !found.iter().all(within) {
                let reported = self.reported;
                report.note(format!(
                    "{step} is in the log at {found:?}, but {reported:?} was reported"
                ));
            }
            versions.extend(found);
        }
        versions.dedup();
        if versions.len() != self.reported.transactions {
            report.note(format!(
                "a batch is in {versions:?}, but {:?} was reported",
                self.reported
            ));
        }
    }
}
