//! Which nodes are connected. This state machine has no clock: its callers pass the time.
//!
//! Only time in which the manager listens counts against a node. So a node has no deadline, but a time left, which [`Presences::listened`]
//! reduces.

use std::collections::HashMap;
use std::mem;
use std::time::{Duration, SystemTime};

use controlapi::NodeRefusal;
use stated_manager::shutdown::{Shutdown, ShutdownTrigger, channel};
use store_core::Epoch;
use tokio::time::Instant;

/// Sessions that a node may open in quick succession. Each one resets the node's own backoff, so a node with a problem would
/// otherwise open ten a second.
const SESSIONS_MAX: u32 = 3;
/// Time without a new session after which the count begins again.
const QUIET: Duration = Duration::from_secs(8);
/// Changes of a node's machine in quick succession that point to a clone. A machine that moves causes one, and two if it moves back.
const TURNS_MIN: u32 = 3;
/// Changes between two warnings of a clone.
const TURNS_PER_WARNING: u32 = 100;
/// Time without a new session after which the changes are forgotten. An engine that has lost its session returns within 8 s.
const TURN_MAX: Duration = Duration::from_mins(1);
/// Heartbeat periods until a node is down.
const MISSED_MAX: u32 = 3;
/// Minimum time for a node to connect again. Engines wait for up to 8 s between two attempts.
const RECONNECT_MIN: Duration = Duration::from_secs(10);
/// Minimum time for a node that knows mostly addresses of lost managers. An engine tries them at random, and an attempt with its pause
/// takes about 9 s. If one address in four works, one engine in 300 needs longer than this.
const SEARCH_MIN: Duration = Duration::from_mins(3);
/// Time in which a node reports what has happened while it had no session. Engines do not say when they are done.
const BACKLOG_MAX: Duration = Duration::from_secs(5);
/// Time after which a node that is down no longer counts as running its tasks.
const ORPHANED_AFTER: Duration = Duration::from_hours(24);

/// What the dispatcher knows about the nodes, by id.
#[derive(Debug, Default)]
pub(super) struct Presences {
    nodes: HashMap<String, Presence>,
    /// When the tracker last counted time.
    pub(super) listened_at: Option<Instant>,
}

#[derive(Debug)]
struct Presence {
    state: State,
    /// Listening time until the next state begins.
    left: Duration,
    /// Whether a pause has extended that time since the node's last message. Further pauses must not keep a dead node up.
    is_excused: bool,
    /// Sessions opened since the last quiet time, and when the last one was.
    sessions: u32,
    opened: Option<Instant>,
    /// How often a session came from another machine than the one before, in quick succession.
    turns: u32,
}

#[derive(Debug)]
enum State {
    /// The manager has begun to lead or has restored a state, and the node has not returned yet.
    Unknown,
    Connected(Session),
    Down,
}

#[derive(Debug)]
struct Session {
    id: String,
    /// The epoch of the state when the session was opened.
    epoch: Epoch,
    backlog: Backlog,
    ended: Shutdown,
    #[expect(dead_code, reason = "dropping it ends the streams of the session")]
    end: ShutdownTrigger,
}

/// The reports that a node may still owe after it has connected.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backlog {
    /// Later reports are no part of it. `None` if it may concern any task.
    since: Option<SystemTime>,
    /// Listening time until the node has sent all of it.
    left: Duration,
    /// Whether that time begins only with the next heartbeat.
    is_silent: bool,
    /// Whether the engine has restarted, which ends all its containers.
    pub(super) is_restart: bool,
}

impl Backlog {
    pub(super) const fn new(since: Option<SystemTime>, is_restart: bool) -> Self {
        Self {
            since,
            left: BACKLOG_MAX,
            is_silent: false,
            is_restart,
        }
    }

    /// Whether it may have news of a task whose status was stored at that time.
    pub(super) fn concerns(self, stored_at: Option<SystemTime>) -> bool {
        !self.left.is_zero() && (self.since.is_none() || stored_at <= self.since)
    }
}

/// What has become of a node whose time has run out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expired {
    /// It has not sent heartbeats.
    Silent,
    /// It has not returned after an election or a restore.
    Missing,
    /// It has been down for a day.
    Lost,
}

impl Presence {
    fn hear(&mut self, period: Duration) {
        (self.left, self.is_excused) = (period * MISSED_MAX, false);
        if let State::Connected(session) = &mut self.state {
            session.backlog.is_silent = false;
        }
    }
}

/// Returns the time in which all nodes must connect again.
fn reconnect_time(period: Duration) -> Duration {
    RECONNECT_MIN.max(period * MISSED_MAX * 2)
}

impl Presences {
    /// Adds a node that is stored as up or down, unless it has a session.
    pub(super) fn add(&mut self, node: String, is_down: bool, period: Duration) {
        let (state, left) = if is_down {
            (State::Down, ORPHANED_AFTER)
        } else {
            (State::Unknown, reconnect_time(period))
        };
        self.nodes.entry(node).or_insert(Presence {
            state,
            left,
            is_excused: false,
            sessions: 0,
            opened: None,
            turns: 0,
        });
    }

    /// Gives a node that has not returned yet the time to find this manager among lost ones.
    pub(super) fn let_search(&mut self, node: &str) {
        if let Some(presence) = self.nodes.get_mut(node)
            && matches!(presence.state, State::Unknown)
        {
            presence.left = presence.left.max(SEARCH_MIN);
        }
    }

    /// Forgets some nodes after a restore, and ends their sessions. Keeps a node that has opened its session in the new epoch already.
    pub(super) fn forget(&mut self, epoch: Epoch, select: impl Fn(&str) -> bool) {
        self.nodes.retain(|node, presence| {
            matches!(&presence.state, State::Connected(session) if session.epoch == epoch)
                || !select(node)
        });
    }

    /// Opens a session, or resumes `last` if that is the node's current one. Returns its id, and when it ends.
    ///
    /// A new session ends the previous one of the node.
    pub(super) fn open(
        &mut self,
        node: &str,
        last: &str,
        new_id: impl FnOnce() -> String,
        epoch: Epoch,
        period: Duration,
        now: Instant,
    ) -> Result<(String, Shutdown), NodeRefusal> {
        let (mut sessions, mut opened, mut turns) = (0, None, 0);
        if let Some(presence) = self.nodes.get_mut(node) {
            // An attempt that is refused below is a sign of life, too. Engines repeat their attempts while the store stalls.
            if matches!(presence.state, State::Connected(_)) {
                presence.hear(period);
            }
            if let State::Connected(session) = &presence.state
                && session.id == last
            {
                return Ok((session.id.clone(), session.ended.clone()));
            }
            (sessions, opened, turns) = (presence.sessions, presence.opened, presence.turns);
        }
        if opened.is_some_and(|opened| now.duration_since(opened) > TURN_MAX) {
            turns = 0;
        }
        if opened.is_some_and(|opened| now.duration_since(opened) > QUIET) {
            sessions = 0;
        }
        if sessions > SESSIONS_MAX {
            let id = node.to_owned();
            return Err(NodeRefusal::TooManySessions { id });
        }
        let (end, ended) = channel();
        let id = new_id();
        let session = Session {
            id: id.clone(),
            epoch,
            backlog: Backlog::new(None, false),
            ended: ended.clone(),
            end,
        };
        let presence = Presence {
            state: State::Connected(session),
            left: period * MISSED_MAX,
            is_excused: false,
            sessions: sessions + 1,
            opened: Some(now),
            turns,
        };
        self.nodes.insert(node.to_owned(), presence);
        Ok((id, ended))
    }

    /// Notes that the node's new session comes from another machine than the previous one. Returns whether to warn of a clone.
    pub(super) fn count_turn(&mut self, node: &str) -> bool {
        self.nodes.get_mut(node).is_some_and(|presence| {
            presence.turns = presence.turns.wrapping_add(1);
            presence.turns % TURNS_PER_WARNING == TURNS_MIN
        })
    }

    /// Returns when a session ends.
    ///
    /// # Errors
    /// If it is not the node's current session.
    pub(super) fn session(&self, node: &str, id: &str) -> Result<Shutdown, NodeRefusal> {
        match self.nodes.get(node).map(|presence| &presence.state) {
            Some(State::Connected(session)) if session.id == id => Ok(session.ended.clone()),
            Some(State::Connected(_)) => Err(NodeRefusal::SessionInvalid),
            _ => Err(NodeRefusal::NotRegistered),
        }
    }

    /// Counts a heartbeat. The next one must arrive within three periods.
    ///
    /// # Errors
    /// Like [`Presences::session`].
    pub(super) fn heartbeat(
        &mut self,
        node: &str,
        id: &str,
        period: Duration,
    ) -> Result<(), NodeRefusal> {
        self.session(node, id)?;
        if let Some(presence) = self.nodes.get_mut(node) {
            presence.hear(period);
        }
        Ok(())
    }

    /// Returns the backlog of a node that has opened its session in this epoch, and not before a restore.
    pub(super) fn backlog(&mut self, node: &str, epoch: Epoch) -> Option<&mut Backlog> {
        match &mut self.nodes.get_mut(node)?.state {
            State::Connected(session) if session.epoch == epoch => Some(&mut session.backlog),
            _ => None,
        }
    }

    /// Whether a node has a session.
    pub(super) fn is_connected(&self, node: &str) -> bool {
        let presence = self.nodes.get(node);
        presence.is_some_and(|presence| matches!(presence.state, State::Connected(_)))
    }

    /// Lets each node owe reports until its connection has shown that it still works.
    pub(super) fn doubt_connections(&mut self) {
        for presence in self.nodes.values_mut() {
            if let State::Connected(Session { backlog, .. }) = &mut presence.state {
                if backlog.left.is_zero() || !backlog.is_restart {
                    *backlog = Backlog::new(None, false);
                }
                backlog.is_silent = true;
            }
        }
    }

    /// Gives the nodes as much time as after an election: they have dropped their connections while the manager did not answer.
    pub(super) fn paused(&mut self, period: Duration) {
        self.doubt_connections();
        for presence in self.nodes.values_mut() {
            if !mem::replace(&mut presence.is_excused, true) {
                presence.left = presence.left.max(reconnect_time(period));
            }
        }
    }

    /// Counts time in which the manager has listened. Returns the nodes whose time has run out, changes their state,
    /// and ends their sessions.
    pub(super) fn listened(&mut self, time: Duration) -> Vec<(String, Expired)> {
        let mut expired = Vec::new();
        self.nodes.retain(|node, presence| {
            if let State::Connected(Session { backlog, .. }) = &mut presence.state
                && !backlog.is_silent
            {
                backlog.left = backlog.left.saturating_sub(time);
            }
            presence.left = presence.left.saturating_sub(time);
            if !presence.left.is_zero() {
                return true;
            }
            let what = match presence.state {
                State::Connected(_) => Expired::Silent,
                State::Unknown => Expired::Missing,
                State::Down => Expired::Lost,
            };
            expired.push((node.clone(), what));
            presence.state = State::Down;
            presence.left = ORPHANED_AFTER;
            what != Expired::Lost
        });
        expired
    }
}

#[cfg(test)]
mod tests {
    use proposer::testing::{Random, for_each_seed};

    use super::*;

    const PERIOD: Duration = Duration::from_secs(5);

    fn open(
        presences: &mut Presences,
        last: &str,
        new: &str,
        now: Instant,
    ) -> Result<(String, Shutdown), NodeRefusal> {
        presences.open("n1", last, || new.to_owned(), Epoch::new(1), PERIOD, now)
    }

    #[test]
    fn a_node_is_down_after_three_missed_heartbeats_and_lost_after_a_day() {
        let (mut presences, start) = (Presences::default(), Instant::now());
        let (_, ended) = open(&mut presences, "", "a", start).unwrap();
        assert_eq!(presences.listened(PERIOD), []);
        presences.heartbeat("n1", "a", PERIOD).unwrap();
        assert_eq!(presences.listened(PERIOD * 5 / 2), []);
        assert!(!ended.has_begun());

        let silent = presences.listened(PERIOD / 2);
        assert_eq!(silent, [("n1".to_owned(), Expired::Silent)]);
        assert!(ended.has_begun(), "its streams end");
        let error = presences.heartbeat("n1", "a", PERIOD).unwrap_err();
        assert_eq!(error.to_string(), "node not registered");
        let lost = presences.listened(ORPHANED_AFTER);
        assert_eq!(lost, [("n1".to_owned(), Expired::Lost)]);
        assert_eq!(presences.listened(ORPHANED_AFTER), []);
    }

    #[test]
    fn a_restore_ends_only_the_sessions_that_are_older() {
        let mut presences = Presences::default();
        let (_, ended) = open(&mut presences, "", "a", Instant::now()).unwrap();
        presences.forget(Epoch::new(1), |_| true);
        assert!(presences.is_connected("n1") && !ended.has_begun());
        presences.forget(Epoch::new(2), |_| true);
        assert!(!presences.is_connected("n1") && ended.has_begun());
    }

    #[test]
    fn after_a_start_of_the_server_nodes_get_twice_the_time() {
        let mut presences = Presences::default();
        presences.add("n1".to_owned(), false, PERIOD);
        presences.add("n2".to_owned(), false, PERIOD);
        presences.add("n3".to_owned(), true, PERIOD);
        assert_eq!(presences.listened(5 * PERIOD), []);
        open(&mut presences, "old", "new", Instant::now()).unwrap();
        let missing = presences.listened(PERIOD);
        assert_eq!(missing, [("n2".to_owned(), Expired::Missing)]);
    }

    /// The healthy node behaves like an engine: after a pause, it waits for up to 8 s before it connects again.
    #[test]
    fn pauses_take_no_healthy_node_down_and_keep_no_dead_one_up() {
        const TICK: Duration = Duration::from_millis(250);
        let simulate = |random: &mut Random| {
            let period = TICK * random.pick(&[2, 4, 20]).unwrap();
            let (mut presences, now) = (Presences::default(), Instant::now());
            let open = |presences: &mut Presences, node| {
                presences.open(node, "a", || "a".to_owned(), Epoch::new(1), period, now)
            };
            open(&mut presences, "dead").unwrap();
            let (mut time, mut next_message, mut has_returned) = (TICK, TICK, true);
            let mut down = Vec::new();
            while time <= period * MISSED_MAX + reconnect_time(period) {
                if time >= next_message {
                    open(&mut presences, "healthy").unwrap();
                    (next_message, has_returned) = (time + period, true);
                }
                if random.one_in(6) {
                    presences.paused(period);
                    if mem::take(&mut has_returned) {
                        next_message = time + TICK * random.pick(&[0, 12, 32]).unwrap();
                    }
                }
                down.extend(presences.listened(TICK));
                time += TICK;
            }
            assert_eq!(down, [("dead".to_owned(), Expired::Silent)]);
        };
        let command = "cargo test --workspace --lib presence";
        for_each_seed(command, 200, |seed| simulate(&mut Random::new(seed)));
    }

    #[test]
    fn a_session_is_resumed_by_its_id_and_replaced_otherwise() {
        let (mut presences, now) = (Presences::default(), Instant::now());
        let (_, first) = open(&mut presences, "", "a", now).unwrap();
        for _ in 0..10 {
            let (id, _) = open(&mut presences, "a", "b", now).unwrap();
            assert_eq!(id, "a", "resuming does not count as a new session");
        }
        let (id, _) = open(&mut presences, "", "b", now).unwrap();
        assert_eq!(id, "b");
        assert!(first.has_begun(), "the old session has ended");
        let error = presences.session("n1", "a").unwrap_err();
        assert_eq!(error.to_string(), "session invalid");
    }

    #[test]
    fn only_machines_that_take_turns_quickly_are_clones() {
        for (pause, expected) in [(QUIET * 2, &[3, 103][..]), (TURN_MAX * 2, &[])] {
            let (mut presences, start) = (Presences::default(), Instant::now());
            let warnings = (1..=110).filter(|turn| {
                open(&mut presences, "", "a", start + pause * *turn).unwrap();
                presences.count_turn("n1")
            });
            assert_eq!(warnings.collect::<Vec<u32>>(), expected);
        }
    }

    #[test]
    fn a_node_that_opens_sessions_too_quickly_has_to_wait() {
        let (mut presences, now) = (Presences::default(), Instant::now());
        for _ in 0..=SESSIONS_MAX {
            open(&mut presences, "", "a", now).unwrap();
        }
        let error = open(&mut presences, "", "a", now + QUIET).unwrap_err();
        assert_eq!(
            error.to_string(),
            "node n1 exceeded rate limit count of registrations"
        );
        let later = now + QUIET + Duration::from_millis(1);
        open(&mut presences, "", "a", later).unwrap();
    }
}
