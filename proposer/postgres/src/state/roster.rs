//! The instances that run, who leads, and who may. It times elections, informs operators, and lets a store spare an earlier release.
//! The order and the durability of commits do not depend on it.

use std::mem;
use std::sync::Arc;
use std::time::{Duration, Instant};

use proposer::kit::WeakReplica;
use proposer::{ClusterStats, MemberProgram, MemberStats, Peer, Replica, Term};

use crate::options::PostgresOptions;
use crate::tables::listing::{Heartbeat, Listing};

struct Instance {
    said: Heartbeat,
    lag: i64,
    lease_end: Instant,
}

pub(super) struct Roster {
    own: Instance,
    others: Vec<Instance>,
    /// The instances that have left the list while it may be incomplete. They may only be reconnecting.
    absent: Vec<Instance>,
    lease: Duration,
    replica: WeakReplica,
    /// When the heartbeat was sent that has listed them.
    listed_at: Instant,
    is_settled: bool,
    /// Whether this instance has last stood for a leader that had given up, and has seen no outage since.
    pub(super) is_orderly: bool,
    /// The newest term that a statement has seen, and its leader or zero.
    pub(super) term: i64,
    pub(super) leader: i64,
    leader_formats: Vec<u8>,
    elections: u64,
}

impl Roster {
    pub(super) fn new(id: i64, options: &PostgresOptions, now: Instant) -> Self {
        let said = Heartbeat {
            id,
            name: options.name.clone(),
            formats: Vec::new(),
            reads: Vec::new(),
            build: None,
            is_able: true,
        };
        Self {
            own: Instance {
                said,
                lag: 0,
                lease_end: now,
            },
            others: Vec::new(),
            absent: Vec::new(),
            lease: options.lease,
            replica: WeakReplica::default(),
            listed_at: now,
            is_settled: false,
            is_orderly: false,
            term: 0,
            leader: 0,
            leader_formats: Vec::new(),
            elections: 0,
        }
    }

    pub(super) fn connect(&mut self, replica: &Arc<dyn Replica>) {
        self.own.said.formats = replica.formats();
        self.own.said.build = Some(replica.build());
        self.replica.connect(replica);
    }

    pub(super) const fn id(&self) -> i64 {
        self.own.said.id
    }

    pub(super) fn heartbeat(&mut self, is_able: bool) -> Heartbeat {
        self.own.said.is_able = is_able;
        self.own.said.clone()
    }

    pub(super) const fn is_said_to_be_able(&self) -> bool {
        self.own.said.is_able
    }

    /// Takes the answer to a heartbeat.
    pub(super) fn list(&mut self, listing: Listing, sent: Instant, now: Instant) {
        // Both threads send heartbeats, so an older answer may arrive later.
        if sent < self.listed_at {
            return;
        }
        let others = listing.others.into_iter().map(|it| Instance {
            said: it.heartbeat,
            lag: it.lag,
            lease_end: now + it.lease_left,
        });
        let former = mem::replace(&mut self.others, others.collect());
        let is_read = |it: &&Heartbeat| {
            it.formats != self.own.said.formats && self.replica.check_formats(&it.formats).is_ok()
        };
        let read = self.others.iter().map(|it| &it.said).filter(is_read);
        self.own.said.reads = read.map(|it| it.id).collect();
        self.own.lag = listing.own_lag;
        self.own.lease_end = sent + self.lease;
        // The same gap in the heartbeats of another instance may have ended its lease.
        let has_gap = self.listed_at + self.lease / 2 <= sent;
        if has_gap || !listing.is_in_place {
            self.is_orderly = false;
        }
        self.listed_at = sent;
        self.is_settled = listing.is_settled;
        self.leader_formats = listing.leader_formats;
        if self.is_complete() {
            self.absent.clear();
        } else {
            let is_listed = |id| self.others.iter().any(|it| it.said.id == id);
            self.absent.extend(former);
            self.absent.retain(|it| !is_listed(it.said.id));
        }
    }

    /// Whether each instance that runs has had the time to report. After an outage, the first instance that is back knows no others.
    const fn is_complete(&self) -> bool {
        self.is_settled || self.is_orderly
    }

    /// Returns whether that is news.
    pub(super) fn observe(&mut self, term: i64, leader: i64) -> bool {
        let is_news = term > self.term || (term == self.term && leader == 0 && self.leader != 0);
        if is_news {
            self.elections += u64::from(leader != 0);
            self.term = term;
            self.leader = leader;
        }
        is_news
    }

    fn running_others(&self, now: Instant) -> impl Iterator<Item = &Heartbeat> {
        let running = self.others.iter().filter(move |it| now < it.lease_end);
        running.map(|it| &it.said)
    }

    pub(super) fn is_in_contact(&self, now: Instant) -> bool {
        now < self.own.lease_end
    }

    pub(super) const fn has_others(&self) -> bool {
        !self.others.is_empty()
    }

    pub(super) fn are_all_able(&self) -> bool {
        self.others.iter().all(|it| it.said.is_able)
    }

    /// Whether another instance with this ID runs.
    pub(super) fn is_running(&self, id: i64, now: Instant) -> bool {
        self.running_others(now).any(|it| it.id == id)
    }

    /// Whether it also can do the work of a leader.
    pub(super) fn is_working(&self, id: i64, now: Instant) -> bool {
        self.running_others(now).any(|it| it.id == id && it.is_able)
    }

    pub(super) const fn is_led_by_another(&self) -> bool {
        self.leader != 0 && self.leader != self.id()
    }

    /// Names the leader, unless that is this instance.
    pub(super) fn other_leader(&self) -> Option<Peer> {
        let name = || match self.others.iter().find(|it| it.said.id == self.leader) {
            Some(leader) => format!("instance {} ({})", self.leader, leader.said.name),
            None => format!("instance {}", self.leader),
        };
        self.is_led_by_another().then(|| Peer::new(name()))
    }

    /// Returns an instance that would stop if `candidate` led. One that cannot read the committed state stops anyway.
    fn victim_of(&self, candidate: &Heartbeat, now: Instant) -> Option<&Heartbeat> {
        let own = self.is_in_contact(now).then_some(&self.own.said);
        let mut running = self.running_others(now).chain(own);
        if candidate.formats == self.leader_formats {
            // This instance can judge only its own formats.
            return running
                .find(|it| candidate.formats == self.own.said.formats && self.is_spared(it));
        }
        running.find(|it| it.formats != candidate.formats && !it.reads.contains(&candidate.id))
    }

    /// Whether the replica refuses writes for the sake of an instance.
    fn is_spared(&self, other: &Heartbeat) -> bool {
        other.formats != self.own.said.formats
            && self.replica.has_unwritten_formats_for(&other.formats)
    }

    /// Whether an instance could lead that would make the writes which this one refuses as a canary.
    fn has_freer_instance(&self, now: Instant) -> bool {
        self.running_others(now).any(|it| {
            it.is_able
                && self.replica.refuses_more_than(&program(it, true))
                && self.victim_of(it, now).is_none()
        })
    }

    /// Whether another instance should lead in place of this one, because it runs an earlier release, or this one is a canary.
    pub(super) fn should_make_way(&self, now: Instant) -> bool {
        let has_earlier = self.running_others(now).any(|it| self.is_spared(it));
        (has_earlier && self.has_successor(now)) || self.has_freer_instance(now)
    }

    /// While the list may be incomplete, the absent instances count as running, and a program without a build stands for all others.
    pub(super) fn programs(&self, now: Instant) -> Vec<MemberProgram> {
        let listed = self.others.iter();
        let mut programs = Vec::from_iter(listed.map(|it| program(&it.said, now < it.lease_end)));
        if !self.is_complete() {
            programs.extend(self.absent.iter().map(|it| program(&it.said, true)));
            programs.push(MemberProgram::default());
        }
        programs
    }

    /// Whether this instance may stand for an election.
    pub(super) fn may_lead(&self, now: Instant) -> bool {
        let own = &self.own.said;
        let knows_all = self.is_complete() || own.formats == self.leader_formats;
        knows_all && self.victim_of(own, now).is_none() && !self.has_freer_instance(now)
    }

    pub(super) fn has_successor(&self, now: Instant) -> bool {
        self.running_others(now)
            .any(|it| it.is_able && self.victim_of(it, now).is_none())
    }

    /// Says why this instance leaves the service without a leader, if it does.
    pub(super) fn abstention(&self, now: Instant) -> Option<String> {
        let is_led = self.leader == self.id() || self.is_working(self.leader, now);
        let has_leader = self.is_in_contact(now) && is_led;
        let victim = self
            .victim_of(&self.own.said, now)
            .filter(|_| !has_leader)?;
        Some(format!(
            "this instance does not lead, because instance {} ({}) cannot read its tables; let all instances run one release",
            victim.id, victim.name
        ))
    }

    /// `leads` says whether this instance does. Another one counts as the leader only while it can do that work.
    pub(super) fn stats(&self, leads: bool, now: Instant) -> ClusterStats {
        let mut stats = ClusterStats::default();
        stats.id = self.id().cast_unsigned();
        stats.elections = self.elections;
        stats.term = Term::new(self.term.cast_unsigned());
        for instance in self.others.iter().chain([&self.own]) {
            let id = instance.said.id;
            let mut member = MemberStats::default();
            member.id = id.cast_unsigned();
            member.lag = instance.lag.max(0).cast_unsigned();
            member.address.clone_from(&instance.said.name);
            member.is_voter = true;
            member.is_in_contact = self.is_in_contact(now) && now < instance.lease_end;
            let is_at_work = if id == self.id() {
                leads
            } else {
                instance.said.is_able
            };
            member.is_leader = member.is_in_contact && id == self.leader && is_at_work;
            stats.members.push(member);
        }
        stats.members.sort_by_key(|member| member.id);
        stats
    }
}

fn program(said: &Heartbeat, is_running: bool) -> MemberProgram {
    let mut program = MemberProgram::default();
    (program.id, program.build) = (said.id.cast_unsigned(), said.build);
    (program.formats, program.is_running) = (said.formats.as_slice().into(), is_running);
    program
}
