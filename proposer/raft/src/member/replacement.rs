//! The leader's part of a [`MemberChange`]: the steps that are still missing to add, remove or replace a member.
//!
//! The steps follow from the current members alone. So any later leader can continue a change, and repeating a complete one does nothing.
//!
//! A replacement swaps both votes in one change of the voters. Removing first would leave two voters of three, and promoting first would
//! need three of four. Either way, the cluster could survive fewer failures in between.

use std::collections::BTreeSet;

use futures_util::FutureExt as _;
use openraft::ChangeMembers;
use proposer::RequestError;
use tokio::time::timeout;

use crate::base::leadership::Leadership;
use crate::base::member_change::MemberChange;
use crate::member::membership::check_majority;
use crate::member::{Member, MemberStatus};

impl Member {
    /// Carries out a change, as long as this member leads. A leader that is to leave hands over, and fails with `NotLeader`.
    pub(crate) async fn carry_out(&self, change: &MemberChange) -> Result<(), RequestError> {
        change.check()?;
        let mut reported = self.shared.reported.subscribe();
        let steps = async {
            // A former leader must not take a change for complete that its successor has undone.
            self.catch_up().await?;
            if let Some((new, address)) = &change.add {
                let list = async {
                    let _turn = self.turn().await?;
                    check_addition(change, &self.status())?;
                    self.list(*new, address.clone()).await
                };
                self.in_time(list).await?;
                if !self.find(*new)?.is_voter {
                    self.await_log(*new).await?;
                }
            }
            self.in_time(self.swap(change)).await
        };
        tokio::select! {
            biased;
            () = reported.wait_for(|role| *role != Leadership::Leads).map(drop) => Err(RequestError::NotLeader { leader: self.leader() }),
            done = steps.boxed() => done,
        }
    }

    /// Gives the new member its vote, and removes the old one.
    async fn swap(&self, change: &MemberChange) -> Result<(), RequestError> {
        let _turn = self.turn().await?;
        let members = self.status();
        // Another change may have had its turn meanwhile.
        check_addition(change, &members)?;
        let new = change
            .add
            .as_ref()
            .map(|(new, _)| self.find(*new))
            .transpose()?;
        let new = new.filter(|new| !new.is_voter);
        let old = members
            .iter()
            .find(|member| Some(member.id) == change.remove);
        let leaving = old.filter(|old| old.is_voter).map(|old| old.id);
        let will_vote = |member: &MemberStatus| {
            member.is_voter && Some(member.id) != leaving
                || new.as_ref().is_some_and(|new| new.id == member.id)
        };
        let voters: BTreeSet<_> = members
            .iter()
            .filter(|member| will_vote(member))
            .map(|member| member.id.get())
            .collect();
        if let Some(last) = leaving.filter(|_| voters.is_empty()) {
            return Err(RequestError::LastVoter(last));
        }
        if new.is_some() || leaving.is_some() {
            let (answering, missing) = self.poll_voters(will_vote).await;
            if let Some(new) = &new
                && missing.iter().any(|member| member.name() == new.address)
            {
                return Err(RequestError::Failed(format!(
                    "member {} has stopped answering, or its disk hangs",
                    new.id
                )));
            }
            check_majority(answering, missing)?;
            if leaving.is_some_and(|old| old.get() == self.shared.id) {
                if new.is_some() && voters.len() == 1 {
                    // Only a voter can take over. One voter survives no failure, so two lose nothing.
                    self.change(ChangeMembers::AddVoterIds(voters), true)
                        .await?;
                }
                self.hand_over().await?;
                return Err(RequestError::NotLeader {
                    leader: self.leader(),
                });
            }
            self.change(ChangeMembers::ReplaceAllVoters(voters), false)
                .await?;
        }
        match old.filter(|old| !old.is_voter) {
            Some(old) => {
                self.change(ChangeMembers::RemoveNodes([old.id.get()].into()), false)
                    .await
            }
            None => Ok(()),
        }
    }

    /// Limits steps that wait for a commit. A leader whose followers answer, but store nothing, would wait forever.
    async fn in_time(
        &self,
        steps: impl Future<Output = Result<(), RequestError>>,
    ) -> Result<(), RequestError> {
        let done = timeout(self.shared.options.commit_timeout, steps).await;
        done.unwrap_or_else(|_| Err(RequestError::Failed(self.no_quorum().to_string())))
    }
}

/// Refuses an addition that is probably a mistake in an ID or an address.
fn check_addition(change: &MemberChange, members: &[MemberStatus]) -> Result<(), RequestError> {
    let Some((new, address)) = &change.add else {
        return Ok(());
    };
    let voter = members
        .iter()
        .find(|member| member.id == *new && member.is_voter);
    if let Some(voter) = voter.filter(|voter| voter.address != *address) {
        return Err(RequestError::Invalid(format!(
            "the cluster already has a member {new}, at {}; give the new member an ID that was never used",
            voter.address
        )));
    }
    let mut others = members
        .iter()
        .filter(|member| member.id != *new && Some(member.id) != change.remove);
    if let Some(other) = others.find(|other| other.address == *address && voter.is_none()) {
        return Err(RequestError::Invalid(format!(
            "member {} already has the address {address}; replace that member, or choose another address",
            other.id
        )));
    }
    match change.remove {
        Some(old) if voter.is_none() && members.iter().all(|member| member.id != old) => {
            Err(RequestError::UnknownMember(old))
        }
        _ => Ok(()),
    }
}
