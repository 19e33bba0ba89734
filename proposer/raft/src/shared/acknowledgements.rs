//! Which members have accepted the leader of a term, and how recently.
//!
//! An answer shows only what was true at some time after its own request was sent, however late it arrives. The lease, the status of the
//! members and the reads of followers rely on this record.

use std::collections::BTreeMap;
use std::sync::Mutex;

use tokio::time::Instant;

use crate::base::sync::lock;
use crate::base::types::Membership;

/// A point in the life of this process. The order of two moments does not depend on the clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment {
    number: u64,
    pub(crate) time: Instant,
}

#[derive(Default)]
pub(crate) struct Acknowledgements {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    moments: u64,
    /// For each member, the term and the sending of the newest request that it has accepted.
    newest: BTreeMap<u64, (u64, Moment)>,
}

impl Acknowledgements {
    /// Returns a moment that is later than all earlier ones.
    pub(crate) fn now(&self) -> Moment {
        let mut state = lock(&self.state);
        state.moments += 1;
        Moment {
            number: state.moments,
            time: Instant::now(),
        }
    }

    /// Records that a member has accepted the leader of `term`, in its answer to a request that was sent at `sent`.
    pub(crate) fn record(&self, member: u64, term: u64, sent: Moment) {
        let mut state = lock(&self.state);
        let newest = state.newest.entry(member).or_insert((term, sent));
        *newest = (term, sent).max(*newest);
    }

    /// Returns the sending of the newest request in `term` that a member has accepted.
    pub(crate) fn of_member(&self, member: u64, term: u64) -> Option<Moment> {
        let (accepted, sent) = *lock(&self.state).newest.get(&member)?;
        (accepted == term).then_some(sent)
    }

    /// Returns the newest moment after which a majority has accepted the leader of `term`. The members in `certain` count without a record.
    ///
    /// While the voters change, both the old and the new voters need a majority.
    pub(crate) fn of_majority(
        &self,
        members: &Membership,
        term: u64,
        certain: &[u64],
    ) -> Option<Moment> {
        let now = self.now();
        let of_voter = |voter: &u64| {
            if certain.contains(voter) {
                return Some(now);
            }
            self.of_member(*voter, term)
        };
        let majorities = members.get_joint_config().iter().map(|voters| {
            let mut moments: Vec<_> = voters.iter().map(of_voter).collect();
            moments.sort_unstable();
            *moments.iter().rev().nth(voters.len() / 2)?
        });
        majorities.min()?
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_set_of_voters_needs_a_majority_in_the_same_term() {
        let record = Acknowledgements::default();
        let addresses = BTreeMap::from([1, 2, 3, 4, 5].map(|id| (id, String::new())));
        let voters = vec![BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 2, 3, 4])];
        let members = Membership::new(voters, addresses).unwrap();
        let [early, late] = [record.now(), record.now()];
        for (member, term, sent, expected, case) in [
            (2, 7, late, None, "only the old voters have a majority"),
            (5, 7, late, None, "this member has no vote"),
            (4, 6, late, None, "this is another term"),
            (4, 7, early, Some(early), "the older answer counts"),
            (3, 7, late, Some(late), "a majority has newer answers"),
            (3, 7, early, Some(late), "a late answer changes nothing"),
        ] {
            record.record(member, term, sent);
            assert_eq!(record.of_majority(&members, 7, &[1]), expected, "{case}");
        }
    }
}
