//! A simulated replicated log without threads, disks or a network. Replayable random choices decide what each member
//! hears, and when.
//!
//! There is a single sequence of entries that a majority has agreed on. Each member applies it at its own pace. One member
//! at a time can append. It learns only later that it has lost its leadership: what it accepts until then is lost, unless the
//! new leader had already received it. The log does everything that the contract of [`Proposer`] permits. It also does
//! some things that the acceptance rule must handle: entries that arrive twice, late, out of order, or after a rejected
//! one.

use std::collections::VecDeque;
use std::iter;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use proposer::testing::Random;
use proposer::{Applied, LogPosition, Payload as _, Proposal, ProposalId, Replica, Term, Version};

use crate::simulation::report::Report;
use crate::support::Runner;

type Driven = Arc<dyn Replica>;

pub(crate) struct Log {
    pub(crate) now: Arc<AtomicU64>,
    report: Report,
    state: Mutex<State>,
}

pub(crate) struct State {
    pub(crate) random: Random,
    /// The entries that a majority agreed on, in order.
    pub(crate) entries: Vec<Entry>,
    /// For each version, the index of its entry. Only entries that continue the accepted sequence have one.
    pub(crate) accepted: Vec<usize>,
    position: LogPosition,
    /// Entries before this index are compacted. The checkpoint replaces them.
    pub(crate) floor: usize,
    pub(crate) saved: Option<Saved>,
    term: Term,
    /// The member that can append entries.
    pub(crate) leader: Option<usize>,
    pub(crate) members: Vec<Member>,
    /// Entries that will be delivered a second time.
    strays: Vec<Proposal>,
    /// Every accepted proposal, in order.
    pub(crate) taken: Vec<ProposalId>,
    /// A member that commits a proposal before `propose` returns.
    pub(crate) at_once: Option<usize>,
}

pub(crate) struct Entry {
    pub(crate) proposal: Proposal,
    pub(crate) accepted: bool,
}

#[derive(Clone)]
pub(crate) struct Saved {
    pub(crate) bytes: Vec<u8>,
    /// Number of entries that it contains.
    pub(crate) through: usize,
}

#[derive(Default)]
pub(crate) struct Member {
    replica: Option<Driven>,
    pub(crate) role: Role,
    /// Number of entries that its replica has applied.
    pub(crate) applied: usize,
    /// Accepted proposals that are not in the log yet.
    pub(crate) pending: VecDeque<Proposal>,
    /// Accepted proposals whose outcome has not been reported.
    pub(crate) own: VecDeque<ProposalId>,
    /// Proposals that were dropped after they were accepted. The replica does not know yet.
    refused: VecDeque<ProposalId>,
    /// Another member was elected. The replica does not know yet.
    pub(crate) deposed: bool,
    /// Number of entries to apply before the remaining proposals are certainly lost.
    gone_after: Option<usize>,
    next: u64,
    pub(crate) slowness: u64,
    pub(crate) saved: Option<Saved>,
    /// Versions that its replicas reached by installing a checkpoint.
    pub(crate) installed: Vec<Version>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Role {
    #[default]
    Following,
    /// Becomes the leader after it has applied this many entries.
    Elected(Term, usize),
    Leading(Term),
}

impl Log {
    pub(crate) fn new(seed: u64, members: usize, report: Report) -> Arc<Self> {
        let member = |_| Member {
            slowness: 1,
            ..Member::default()
        };
        Arc::new(Self {
            now: Arc::new(AtomicU64::new(1)),
            report,
            state: Mutex::new(State {
                random: Random::new(seed),
                entries: Vec::new(),
                accepted: Vec::new(),
                position: LogPosition::default(),
                floor: 0,
                saved: None,
                term: Term::ZERO,
                leader: None,
                members: (0..members).map(member).collect(),
                strays: Vec::new(),
                taken: Vec::new(),
                at_once: None,
            }),
        })
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state
            .lock()
            .expect("no thread panics while holding the lock")
    }

    /// Advances the time.
    pub(crate) fn pass(&self, ticks: u64) {
        let end = self.now.load(Ordering::Relaxed) + ticks;
        loop {
            let next = {
                let mut state = self.state();
                let running = state.members.iter().enumerate();
                let running = running.filter(|(_, member)| member.replica.is_some());
                let due = running.min_by_key(|(_, member)| member.next);
                let due = due.map(|(at, member)| (at, member.next));
                due.filter(|(_, next)| *next <= end).map(|(at, next)| {
                    let wait = 1 + state.random.below(20) as u64;
                    let now = next.max(self.now.load(Ordering::Relaxed));
                    let member = &mut state.members[at];
                    member.next = now + wait * member.slowness;
                    (at, now)
                })
            };
            let Some((at, now)) = next else { break };
            self.now.store(now + 1, Ordering::Relaxed);
            self.turn(at);
        }
        self.now.fetch_max(end, Ordering::Relaxed);
    }

    /// Runs what is due on a member.
    fn turn(&self, at: usize) {
        if self.state().random.one_in(2) {
            self.tell_refused(at);
        }
        if self.state().random.one_in(3) {
            self.step_down(at);
        }
        self.state().append(at);
        let entries = self.state().random.below(4);
        self.apply(at, entries);
        self.take_over(at);
    }

    /// Tells a replica which accepted proposals were dropped.
    fn tell_refused(&self, at: usize) {
        loop {
            let (replica, from) = {
                let mut state = self.state();
                let member = &mut state.members[at];
                let Some(from) = member.refused.pop_front() else {
                    return;
                };
                member.end(from);
                (member.driven(), from)
            };
            replica.settle(settled(from, true));
        }
    }

    /// Tells a replica that it has lost its leadership.
    fn step_down(&self, at: usize) {
        if !self.state().members[at].deposed {
            return;
        }
        self.tell_refused(at);
        let (replica, now_unknown) = {
            let mut state = self.state();
            // It may first apply what the log contains, or give up at once.
            let waits = state.random.one_in(3);
            let through = state.entries.len();
            let member = &mut state.members[at];
            (member.deposed, member.role) = (false, Role::Following);
            member.pending.clear();
            member.gone_after = waits.then_some(through);
            (member.driven(), !waits)
        };
        if now_unknown {
            self.give_up(at, false);
        }
        replica.follow(None);
    }

    /// Reports an outcome for everything that a member has accepted.
    fn give_up(&self, at: usize, aborted: bool) {
        let (replica, own) = {
            let mut state = self.state();
            let member = &mut state.members[at];
            (member.driven(), std::mem::take(&mut member.own))
        };
        let mut reported = None;
        for id in own {
            if reported != Some((id.term, id.incarnation)) {
                reported = Some((id.term, id.incarnation));
                replica.settle(settled(id, aborted));
            }
        }
    }

    /// Applies up to `entries` entries to a member's replica. Groups end at entries that must be skipped.
    pub(crate) fn apply(&self, at: usize, entries: usize) {
        let mut left = entries;
        loop {
            self.catch_up_by_checkpoint(at);
            let replica = self.state().members[at].driven();
            let mut last = None;
            let mut group = iter::from_fn(|| {
                if let Some((id, false)) = last {
                    self.report
                        .note(format!("member {at}: {id} should have been skipped"));
                }
                left = left.checked_sub(1)?;
                let (proposal, accepted) = self.next_of(at)?;
                last = Some((proposal.id, accepted));
                Some(proposal)
            });
            let answer = replica.apply_group(&mut group);
            let Some((id, accepted)) = last else { break };
            let expected = if accepted {
                Applied::Accepted
            } else {
                Applied::Skipped
            };
            if answer != expected {
                self.report
                    .note(format!("member {at}: {id}: {answer:?}, not {expected:?}"));
            }
            if accepted {
                break;
            }
        }
        let gone = {
            let mut state = self.state();
            let member = &mut state.members[at];
            let gone = member.gone_after.is_some_and(|end| member.applied >= end);
            gone && member.gone_after.take().is_some()
        };
        if gone {
            self.give_up(at, true);
        }
    }

    /// Returns the next entry for a member, and whether the member must accept it.
    fn next_of(&self, at: usize) -> Option<(Proposal, bool)> {
        let mut state = self.state();
        let index = state.members[at].applied;
        let entry = state.entries.get(index)?;
        let next = (entry.proposal.clone(), entry.accepted);
        let member = &mut state.members[at];
        member.applied += 1;
        member.own.retain(|id| *id != next.0.id);
        Some(next)
    }

    /// Installs the checkpoint on a member that needs compacted entries.
    fn catch_up_by_checkpoint(&self, at: usize) {
        let state = self.state();
        if state.members[at].applied >= state.floor {
            return;
        }
        let replica = state.members[at].driven();
        let saved = state.saved.clone().expect("compaction leaves a checkpoint");
        drop(state);
        // Nobody can tell which of the member's own proposals the checkpoint contains.
        self.give_up(at, false);
        let before = replica.log_position().version;
        match replica.restore(&mut saved.bytes.as_slice()) {
            Ok(position) => {
                let mut state = self.state();
                let member = &mut state.members[at];
                if position.version > before {
                    member.installed.push(position.version);
                }
                member.applied = saved.through;
            }
            Err(error) => self.report.note(format!("member {at}: {error}")),
        }
    }

    /// Makes an elected member the leader once it has applied all earlier entries.
    fn take_over(&self, at: usize) {
        let led = {
            let mut state = self.state();
            let member = &mut state.members[at];
            match member.role {
                Role::Elected(term, after) if member.applied >= after => {
                    member.role = Role::Leading(term);
                    Some((member.driven(), term))
                }
                _ => None,
            }
        };
        if let Some((replica, term)) = led {
            replica.lead(term);
        }
    }

    /// Elects a running member.
    pub(crate) fn elect(&self, at: usize) {
        {
            let mut state = self.state();
            state.dissolve();
            for member in &mut state.members {
                member.deposed |= member.role != Role::Following;
            }
        }
        while self.state().members[at].deposed {
            self.step_down(at);
        }
        let mut state = self.state();
        state.term = state.term.next();
        state.leader = Some(at);
        state.members[at].role = Role::Elected(state.term, state.entries.len());
    }

    /// Starts or restarts a member with an empty replica.
    pub(crate) fn start(&self, at: usize, replica: &Driven) -> Result<(), proposer::StartError> {
        let (saved, through) = {
            let mut state = self.state();
            let floor = state.floor;
            let own = state.members[at].saved.clone();
            let saved = own.filter(|saved| saved.through >= floor);
            let saved = saved.or_else(|| state.saved.clone());
            let from = saved.as_ref().map_or(0, |saved| saved.through);
            let more = state.entries.len() - from;
            let through = from + state.random.below(more + 1);
            let member = &mut state.members[at];
            member.replica = Some(Arc::clone(replica));
            member.next = self.now.load(Ordering::Relaxed);
            member.applied = from;
            (saved, through)
        };
        if let Some(saved) = saved {
            let restored = replica.restore(&mut saved.bytes.as_slice());
            let position = restored.map_err(|source| proposer::StartError::Restore {
                path: String::new(),
                source,
            })?;
            self.state().members[at].installed.push(position.version);
        }
        let more = through - self.state().members[at].applied;
        self.apply(at, more);
        Ok(())
    }

    /// Stops a member. Other members may already have received what it was about to append.
    pub(crate) fn stop(&self, at: usize) {
        let mut state = self.state();
        if state.leader == Some(at) {
            state.dissolve();
        }
        let member = std::mem::take(&mut state.members[at]);
        state.members[at] = Member {
            saved: member.saved,
            installed: member.installed,
            slowness: 1,
            ..Member::default()
        };
    }
}

impl State {
    /// Ends a leadership. A part of what the leader was about to append still gets into the log; the rest is lost.
    fn dissolve(&mut self) {
        let Some(leader) = self.leader.take() else {
            return;
        };
        let found = self.random.below(self.members[leader].pending.len() + 1);
        let pending = std::mem::take(&mut self.members[leader].pending);
        for proposal in pending.into_iter().take(found) {
            self.push(proposal);
        }
    }

    /// Appends some of a member's accepted proposals, if it is the leader.
    fn append(&mut self, at: usize) {
        let Role::Leading(_) = self.members[at].role else {
            return;
        };
        if self.leader != Some(at) {
            return;
        }
        for _ in 0..self.random.below(4) {
            if self.random.one_in(20) && !self.strays.is_empty() {
                let stray = self.random.below(self.strays.len());
                let stray = self.strays.swap_remove(stray);
                self.push(stray);
            }
            let pending = &mut self.members[at].pending;
            if pending.len() > 1 && self.random.one_in(40) {
                pending.swap(0, 1);
            }
            let Some(proposal) = pending.pop_front() else {
                return;
            };
            if self.random.one_in(40) {
                // Like a lease that expires briefly: this proposal is dropped, later ones are not.
                self.members[at].refused.push_back(proposal.id);
                continue;
            }
            if self.random.one_in(30) {
                self.strays.push(proposal.clone());
            }
            self.push(proposal);
        }
    }

    /// Encodes and decodes a proposal, as other members would receive it, and appends it.
    pub(crate) fn push(&mut self, mut proposal: Proposal) {
        let mut bytes = Vec::new();
        proposal.payload.encode(&mut bytes);
        proposal.payload = Payload::decode(&bytes).expect("a proposal survives encoding");
        let accepted = self.position.is_continued_by(proposal.id);
        if accepted {
            self.position = LogPosition::of(&proposal);
            self.accepted.push(self.entries.len());
        } else {
            self.position = self.position.having_skipped(proposal.id);
        }
        self.entries.push(Entry { proposal, accepted });
    }
}

impl Member {
    fn driven(&self) -> Driven {
        Arc::clone(self.replica.as_ref().expect("the member is running"))
    }

    /// Removes the proposals that an outcome refers to.
    fn end(&mut self, from: ProposalId) {
        self.own.retain(|id| {
            (id.term, id.incarnation) != (from.term, from.incarnation) || id.version < from.version
        });
    }
}

fn settled(from: ProposalId, aborted: bool) -> proposer::Outcome {
    let reason = proposer::AbortReason::NotLeader { leader: None };
    if aborted {
        proposer::Outcome::Aborted { from, reason }
    } else {
        proposer::Outcome::Unknown { from, reason }
    }
}
