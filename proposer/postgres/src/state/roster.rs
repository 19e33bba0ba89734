//! The instances that run, who leads, and who may. All of it only times elections and informs operators; no commit depends on it.

use std::time::{Duration, Instant};

use proposer::erased::PayloadType;
use proposer::{ClusterStats, DatabaseProblem, MemberStats, Peer, Term};
use tokio_postgres::Row;

use crate::connection::{Statement, statement};
use crate::options::PostgresOptions;
use crate::tables::sql;
use crate::trouble::{Result, Trouble};

struct Instance {
    id: i64,
    name: String,
    /// The formats in which it writes.
    formats: Vec<u8>,
    /// The instances with other formats that it can read.
    reads: Vec<i64>,
    /// Whether its last attempt to use the log has worked.
    is_able: bool,
    lag: i64,
    lease_end: Instant,
}

impl Instance {
    fn is_alive(&self) -> bool {
        Instant::now() < self.lease_end
    }
}

pub(crate) struct Roster {
    own: Instance,
    others: Vec<Instance>,
    lease: Duration,
    payloads: PayloadType,
    /// When the heartbeat was sent that has listed them.
    listed_at: Instant,
    /// Whether this instance has been in contact for a whole lease, so that all others have had the time to report.
    is_settled: bool,
    /// The newest term, and its leader or zero.
    pub(crate) term: i64,
    pub(crate) leader: i64,
    /// The formats of the last leader.
    leader_formats: Vec<u8>,
    /// A term, and until when nobody should contest it.
    held: (i64, Instant),
    elections: u64,
    /// Why the driver's last step has failed, and why the last heartbeat has.
    pub(crate) log_trouble: Option<String>,
    pub(crate) heartbeat_trouble: Option<String>,
}

impl Roster {
    pub(super) fn new(id: i64, options: &PostgresOptions, payloads: PayloadType) -> Self {
        let now = Instant::now();
        Self {
            own: Instance {
                id,
                name: options.name.clone(),
                formats: (payloads.formats)(),
                reads: Vec::new(),
                is_able: true,
                lag: 0,
                lease_end: now,
            },
            others: Vec::new(),
            lease: options.lease,
            payloads,
            listed_at: now,
            is_settled: false,
            term: 0,
            leader: 0,
            leader_formats: Vec::new(),
            held: (0, now),
            elections: 0,
            log_trouble: None,
            heartbeat_trouble: None,
        }
    }

    pub(crate) fn formats(&self) -> Vec<u8> {
        self.own.formats.clone()
    }

    pub(super) fn heartbeat(&self, seq: i64, service: i64) -> Statement {
        let Instance {
            id,
            name,
            formats,
            reads,
            ..
        } = &self.own;
        let (is_able, lease) = (self.log_trouble.is_none(), millis(self.lease));
        statement!(
            sql::HEARTBEAT,
            *id,
            name.clone(),
            formats.clone(),
            reads.clone(),
            is_able,
            seq,
            lease,
            service
        )
    }

    /// Takes the answer to a heartbeat, and returns the row with the head.
    pub(super) fn hear<'a>(&mut self, sent: Instant, rows: &'a [Row]) -> Result<&'a Row> {
        let head = rows.first().ok_or_else(|| {
            let then = "Then check whether somebody has emptied or replaced them";
            Trouble::loss(
                DatabaseProblem::Unavailable,
                "the tables lack the head of this service",
                then,
            )
        })?;
        // Both threads send heartbeats, so an older answer may arrive later.
        if sent < self.listed_at {
            return Ok(head);
        }
        let (now, mut others) = (Instant::now(), Vec::new());
        for row in rows {
            let Some(id) = row.try_get("id")? else { break };
            let left = row.try_get::<_, i64>("left_ms")?.unsigned_abs();
            others.push(Instance {
                id,
                name: row.try_get("name")?,
                formats: row.try_get("formats")?,
                reads: row.try_get("reads")?,
                is_able: row.try_get("is_able")?,
                lag: row.try_get("lag")?,
                lease_end: now + Duration::from_millis(left),
            });
        }
        let is_read = |it: &&Instance| {
            it.formats != self.own.formats && (self.payloads.check_formats)(&it.formats).is_ok()
        };
        self.own.reads = others.iter().filter(is_read).map(|it| it.id).collect();
        (self.own.lag, self.own.lease_end) = (head.try_get("own_lag")?, sent + self.lease);
        (self.others, self.listed_at) = (others, sent);
        (self.is_settled, self.leader_formats) =
            (head.try_get("is_settled")?, head.try_get("leader_formats")?);
        if head.try_get("is_in_place")? {
            self.hold(head.try_get("term")?, sent);
        }
        Ok(head)
    }

    /// Records that the head had this term at some time after `sent`.
    pub(crate) fn hold(&mut self, term: i64, sent: Instant) {
        self.held = self.held.max((term, sent + self.lease));
    }

    pub(super) fn holds(&self, term: i64) -> bool {
        self.held.0 == term && Instant::now() < self.held.1
    }

    /// Returns whether that is news.
    pub(super) fn observe(&mut self, term: i64, leader: i64) -> bool {
        let is_news = term > self.term || (term == self.term && leader == 0 && self.leader != 0);
        if is_news {
            self.elections += u64::from(leader != 0);
            (self.term, self.leader) = (term, leader);
        }
        is_news
    }

    fn all(&self) -> impl Iterator<Item = &Instance> {
        self.others.iter().chain([&self.own])
    }

    pub(crate) fn has_others(&self) -> bool {
        !self.others.is_empty()
    }

    /// Whether another instance with this ID runs, and can use the log.
    pub(crate) fn is_working(&self, id: i64) -> bool {
        let mut others = self.others.iter();
        others.any(|it| it.id == id && it.is_able && it.is_alive())
    }

    /// Names the leader, unless that is this instance.
    pub(crate) fn other_leader(&self) -> Option<Peer> {
        let name = || match self.others.iter().find(|it| it.id == self.leader) {
            Some(leader) => format!("instance {} ({})", leader.id, leader.name),
            None => format!("instance {}", self.leader),
        };
        (self.leader != 0 && self.leader != self.own.id).then(|| Peer::new(name()))
    }

    /// Returns an instance that would stop if `candidate` led. Formats that have led before are in the log anyway.
    fn victim_of(&self, candidate: &Instance) -> Option<&Instance> {
        let mut running = self.all().filter(|it| it.is_alive());
        running
            .find(|it| it.formats != candidate.formats && !it.reads.contains(&candidate.id))
            .filter(|_| candidate.formats != self.leader_formats)
    }

    /// Whether this instance may stand for an election. After an outage, the first instance that is back does not know all others yet.
    pub(crate) fn may_lead(&self, has_leader_given_up: bool) -> bool {
        let knows_all =
            has_leader_given_up || self.is_settled || self.own.formats == self.leader_formats;
        knows_all && self.victim_of(&self.own).is_none()
    }

    pub(crate) fn has_successor(&self) -> bool {
        let mut others = self.others.iter();
        others.any(|it| it.is_able && it.is_alive() && self.victim_of(it).is_none())
    }

    /// Says why the database is of no use now, if it is not.
    pub(crate) fn outage(&self) -> Option<String> {
        let silence = || "the server has not answered for a whole lease".to_owned();
        let lapse = || self.heartbeat_trouble.clone().unwrap_or_else(silence);
        let lapsed = || (!self.own.is_alive()).then(lapse);
        self.log_trouble.clone().or_else(lapsed)
    }

    fn has_leader(&self) -> bool {
        self.own.is_alive() && self.all().any(|it| it.id == self.leader && it.is_alive())
    }

    /// Says why this instance leaves the service without a leader, if it does.
    pub(crate) fn abstention(&self) -> Option<String> {
        let victim = self.victim_of(&self.own).filter(|_| !self.has_leader())?;
        Some(format!(
            "this instance does not lead, because instance {} ({}) cannot read its tables; let all instances run one release",
            victim.id, victim.name
        ))
    }

    pub(crate) fn stats(&self) -> ClusterStats {
        let mut stats = ClusterStats::default();
        (stats.id, stats.elections) = (self.own.id.cast_unsigned(), self.elections);
        stats.term = Term::new(self.term.cast_unsigned());
        for instance in self.all() {
            let mut member = MemberStats::default();
            (member.id, member.lag) = (instance.id.cast_unsigned(), instance.lag.cast_unsigned());
            member.address.clone_from(&instance.name);
            member.is_voter = true;
            member.is_in_contact = self.own.is_alive() && instance.is_alive();
            member.is_leader = member.is_in_contact && instance.id == self.leader;
            stats.members.push(member);
        }
        stats.members.sort_by_key(|member| member.id);
        stats
    }
}

pub(crate) fn millis(time: Duration) -> i64 {
    time.as_millis().try_into().unwrap_or(i64::MAX)
}
