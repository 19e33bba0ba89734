//! The end of a story in which a program writes a spec to the store itself, and leaves the status of the last update as it is.

use std::sync::Arc;

use proposer::testing::Random;
use store_objects::Id;
use store_objects::wire::Service;

use super::node_rules::Operator;
use super::rules::Verdict;
use crate::support::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DirectWrite {
    /// It writes the spec that the service had this many steps ago.
    steps_back: usize,
    restores_version: bool,
    /// Whether no loop runs at that time. Otherwise the clock stands still, as it may in a program's tests.
    is_unseen: bool,
}

impl DirectWrite {
    pub(super) fn new(random: &mut Random) -> Self {
        Self {
            steps_back: random.below(8),
            restores_version: random.one_in(2),
            is_unseen: !random.one_in(4),
        }
    }

    /// `history` has the service before the first step, and right after the action of each step.
    pub(super) fn play(
        self,
        cluster: &mut Cluster,
        operator: &mut Operator,
        history: &[Arc<Service>],
    ) -> Verdict {
        let earlier = history.iter().rev().cycle().nth(self.steps_back).unwrap();
        if self.is_unseen {
            *cluster.clock.lock().unwrap() += MILLISECOND;
        }
        let write = |service: &mut Service| {
            service.spec.clone_from(&earlier.spec);
            service.spec_version = if self.restores_version {
                earlier.spec_version
            } else {
                service.meta.unwrap().version
            };
        };
        cluster
            .store
            .update(|tx| tx.modify(Id::new("web"), write))
            .unwrap();
        if self.is_unseen {
            cluster.change_leader();
        }
        operator.check_direct_write(cluster)
    }
}
