//! The rules of the state, with scripted answers and times.

mod doubt;
mod polling;
mod programs;
mod proof;
mod repair;

use std::time::Duration;

use proposer::{Epoch, Incarnation, Outcome, Proposal, ProposalId, Version};

use super::*;
use crate::tables::findings::Findings;
use crate::tables::listing::Listed;
use crate::tables::row::{LogRow, PART_BYTES};

const OWN: i64 = 1;
const OTHER: i64 = 2;

struct Script {
    state: State,
    now: Instant,
    effects: Effects,
    /// The term and the leader that each answer has.
    head: (i64, i64),
    /// The last row of a standby that has taken over, until an election.
    standby_rows: Option<i64>,
    /// What an inspection finds, beside the head and the last row. At first, that is a standby which has run for long.
    findings: Findings,
    has_standbys: bool,
    /// The rows that [`read_row`](Self::read_row) has added.
    rows: Vec<Cursor>,
    applied: LogPosition,
    is_other_able: bool,
    is_settled: bool,
    other_lag: i64,
    proposed: u64,
}

impl Script {
    /// Another instance leads term 5.
    fn follower() -> Self {
        Self::start(&PostgresOptions::default())
    }

    fn start(options: &PostgresOptions) -> Self {
        let mut script = Self::new(options);
        script.hear();
        script.state.end_start();
        assert!(matches!(script.run(), Action::Wait(_)));
        script
    }

    fn new(options: &PostgresOptions) -> Self {
        let now = Instant::now();
        Self {
            state: State::new(OWN, options, true, now),
            now,
            effects: Effects::default(),
            head: (5, OTHER),
            standby_rows: None,
            findings: Findings {
                elected_term: 5,
                has_streamed: true,
                is_signed: true,
                uptime: Duration::from_hours(100),
                ..Findings::default()
            },
            has_standbys: false,
            rows: vec![Cursor::default()],
            applied: LogPosition::default(),
            is_other_able: true,
            is_settled: true,
            other_lag: 0,
            proposed: 0,
        }
    }

    /// It leads term 6.
    fn leader() -> Self {
        let mut script = Self::follower();
        script.head = (5, 0);
        script.pass(1);
        script.win();
        assert!(matches!(script.run(), Action::Wait(_)));
        assert_eq!(script.leads(), Some(6));
        script
    }

    fn next(&mut self) -> Action {
        self.state.next(self.applied, self.now, &mut self.effects)
    }

    /// Returns the next action that writes or waits. Reads find no new rows.
    fn run(&mut self) -> Action {
        for _ in 0..100 {
            match self.next() {
                Action::Read(cursor) => self.read(cursor),
                Action::Inspect => self.inspect(),
                Action::Survey => self.state.end_survey(self.now),
                Action::List => self.hear(),
                Action::Call(Call::LoadCheckpoint) => return Action::Call(Call::LoadCheckpoint),
                Action::Call(Call::Settle(outcomes, dropped)) if !dropped.is_empty() => {
                    return Action::Call(Call::Settle(outcomes, dropped));
                }
                Action::Call(_) | Action::Encode(..) | Action::Prepare { .. } => {}
                action => return action,
            }
        }
        panic!("it spins");
    }

    fn batch(&self, cursor: Cursor) -> Batch {
        let last_seq = self.standby_rows.unwrap_or(cursor.seq);
        let head = Head {
            term: self.head.0,
            leader: self.head.1,
            is_in_place: self.standby_rows.is_none(),
            has_standbys: self.has_standbys,
            last_seq,
            own_stamp: (cursor.seq <= last_seq).then_some(cursor.stamp),
            ..Head::default()
        };
        Batch {
            head,
            rows: Vec::new(),
            stored: Vec::new(),
        }
    }

    fn read(&mut self, cursor: Cursor) {
        let batch = self.batch(cursor);
        self.state.read(batch, self.now, &mut self.effects).unwrap();
    }

    fn inspect(&mut self) {
        let last = self
            .standby_rows
            .map_or(0, |seq| usize::try_from(seq).unwrap());
        let findings = Findings {
            term: self.head.0,
            is_in_place: self.standby_rows.is_none(),
            last: self.rows[last],
            ..self.findings.clone()
        };
        self.state
            .inspect(findings, self.now, &mut self.effects)
            .unwrap();
    }

    fn ask(&mut self) {
        self.state
            .ask(None, Confirmation::new(drop), self.now, &mut self.effects);
    }

    /// Returns whether each read that has ended since the last call has succeeded.
    fn answers(&mut self) -> Vec<bool> {
        self.effects
            .answers
            .drain(..)
            .map(|(_, it)| it.is_ok())
            .collect()
    }

    fn hear(&mut self) {
        let other = Listed {
            heartbeat: Heartbeat {
                id: OTHER,
                is_able: self.is_other_able,
                ..self.state.heartbeat(self.now)
            },
            lag: self.other_lag,
            lease_left: self.state.options.lease,
        };
        let listing = Listing {
            term: self.head.0,
            leader: self.head.1,
            is_in_place: self.standby_rows.is_none(),
            is_settled: self.is_settled,
            is_at_end: self.standby_rows.is_none(),
            others: vec![other],
            ..Listing::default()
        };
        self.state
            .hear(Ok(listing), self.now, self.now, &mut self.effects);
    }

    /// The heartbeats go on.
    fn pass(&mut self, seconds: u64) {
        self.now += Duration::from_secs(seconds);
        self.hear();
    }

    fn win(&mut self) {
        let Action::Elect { seen, least, .. } = self.run() else {
            panic!("it does not stand");
        };
        assert_eq!(seen.term, self.head.0);
        self.standby_rows = None;
        self.head = (least, OWN);
        self.state.count_election(Some((least, false)), self.now);
    }

    fn propose(&mut self, size: usize) -> bool {
        self.proposed += 1;
        let id = ProposalId {
            term: Term::new(6),
            incarnation: Incarnation::ZERO,
            version: Version::new(self.proposed),
        };
        let proposal = Proposal {
            id,
            epoch: Epoch::default(),
            payload: Arc::new(vec![0_u8; size]) as _,
        };
        self.state.propose(proposal, &mut self.effects).is_ok()
    }

    fn append(&mut self, result: Appended) {
        assert!(matches!(self.run(), Action::Append { .. }));
        self.state.count_append(result, self.now, &mut self.effects);
    }

    /// Lets the oldest row wait for a whole timeout.
    fn time_out(&mut self) {
        assert!(matches!(self.run(), Action::Append { .. }));
        self.pass(10);
        let error = Error::timeout(self.state.options.timeout);
        self.append(Appended::Failed { error, sent: 1 });
        let Action::Call(Call::Settle(outcomes, _)) = self.run() else {
            panic!("the proposal still waits");
        };
        assert!(matches!(outcomes[..], [Outcome::Unknown { .. }]));
    }

    fn leads(&self) -> Option<u64> {
        self.state.leading_term(self.now).map(Term::get)
    }

    fn problems(&self) -> String {
        self.state.problems(self.now).join("; ")
    }
}

#[test]
fn a_winner_reads_the_log_before_it_leads() {
    let mut script = Script::follower();
    script.head = (5, 0);
    script.pass(1);
    script.win();
    let Action::Read(cursor) = script.next() else {
        panic!("it does not read");
    };
    let mut batch = script.batch(cursor);
    batch.head.last_seq = 1;
    batch.rows.push(LogRow {
        cursor: Cursor { seq: 1, ..cursor },
        part: 0,
        is_last: true,
        content: vec![1],
    });
    script
        .state
        .read(batch, script.now, &mut script.effects)
        .unwrap();
    assert!(matches!(script.next(), Action::Call(Call::ApplyEntries(_))));
    assert_eq!(script.leads(), None);
}

#[test]
fn a_heartbeat_only_makes_a_leader_resign() {
    let mut script = Script::leader();
    assert!(script.propose(8));
    script.head = (7, OTHER);
    script.hear();
    assert!(script.leads().is_none() && matches!(script.state.role, Role::Leading(_)));
    script.append(Appended::Refused);
    assert!(matches!(script.state.role, Role::Following(_)));
    assert_eq!(script.problems(), "");
}

#[test]
fn only_a_new_row_ends_a_problem_with_writes() {
    let mut script = Script::leader();
    assert!(script.propose(8));
    script.time_out();
    assert!(matches!(script.run(), Action::Wait(_)));
    assert!(script.problems().contains("commits no write"));
    assert!(!script.state.heartbeat(script.now).is_able);
    script.pass(1);
    script.win();
    assert!(matches!(script.run(), Action::Append { .. }));
    assert!(script.leads().is_none() && !script.problems().is_empty());
    script.append(Appended::Committed(None));
    script.run();
    assert_eq!(script.leads(), Some(7));
    assert_eq!(script.problems(), "");
}

#[test]
fn a_later_proposal_does_not_extend_the_wait_for_the_first() {
    let mut script = Script::leader();
    let began = script.now;
    for _ in 0..3 {
        assert!(script.propose(8));
        assert!(matches!(script.run(), Action::Append { since, .. } if since == began));
        script.pass(3);
    }
}

#[test]
fn a_leader_that_steps_down_within_an_entry_reads_that_entry_from_its_beginning() {
    let mut script = Script::leader();
    assert!(script.propose(PART_BYTES + 1));
    script.append(Appended::Committed(None));
    assert_eq!(script.state.cursor().seq, 1);
    script.time_out();
    assert!(matches!(script.next(), Action::Read(Cursor { seq: 0, .. })));
}

#[test]
fn a_call_counts_as_blocked_after_a_time_that_grows_with_its_work() {
    for (bytes, is_blocked) in [(0, true), (100 << 20, false)] {
        let mut script = Script::leader();
        assert!(script.propose(8));
        script.append(Appended::Committed(None));
        assert!(matches!(script.next(), Action::Call(Call::ApplyGroup(..))));
        script.state.extend_call(bytes);
        script.pass(60);
        assert_eq!(script.problems().contains("a callback blocks"), is_blocked);
        assert_eq!(script.state.heartbeat(script.now).is_able, !is_blocked);
        script.run();
        assert_eq!(script.problems(), "");
    }
}

#[test]
fn a_follower_replaces_a_leader_that_runs_but_cannot_work() {
    let mut script = Script::follower();
    script.pass(3_600);
    assert!(matches!(script.run(), Action::Wait(_)));
    assert_eq!(script.problems(), "");
    script.is_other_able = false;
    script.pass(1);
    script.win();
    script.append(Appended::Committed(None));
    script.run();
    assert_eq!(script.leads(), Some(6));
}

#[test]
fn only_a_later_statement_answers_a_read() {
    let mut script = Script::follower();
    script.pass(1);
    let Action::Read(cursor) = script.next() else {
        panic!("it does not poll");
    };
    script.ask();
    script.read(cursor);
    assert!(matches!(script.next(), Action::Read(_)) && script.effects.answers.is_empty());
    script.read(cursor);
    script.run();
    assert!(matches!(script.effects.answers[..], [(_, Ok(()))]));
}

#[test]
fn a_follower_deposes_the_leader_of_a_lower_term_than_it_has_seen() {
    let mut script = Script::follower();
    script.head = (3, OTHER);
    script.pass(1);
    assert!(matches!(script.run(), Action::Depose(5)));
    script.head = (6, OTHER);
    assert!(matches!(script.run(), Action::Wait(_)));
}
