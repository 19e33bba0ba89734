//! Which nodes are connected. This state machine has no clock: its callers pass the time.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::manager::shutdown::{Shutdown, ShutdownTrigger, channel};
use crate::refusal::NodeRefusal;

/// Sessions that a node may open in quick succession. Each one resets the node's own backoff, so a node with a problem would
/// otherwise open ten a second.
const SESSIONS_MAX: u32 = 3;
/// Time without a new session after which the count begins again.
const QUIET: Duration = Duration::from_secs(8);
/// Heartbeat periods until a node is down.
const MISSED_MAX: u32 = 3;
/// Time after which a node that is down no longer counts as running its tasks.
const ORPHANED_AFTER: Duration = Duration::from_hours(24);

/// What the dispatcher knows about the nodes, by id.
#[derive(Debug, Default)]
pub(super) struct Presences {
    nodes: HashMap<String, Presence>,
}

#[derive(Debug)]
struct Presence {
    state: State,
    /// When the next state begins.
    deadline: Instant,
    /// Sessions opened since the last quiet time, and when the last one was.
    sessions: u32,
    opened: Option<Instant>,
}

#[derive(Debug)]
enum State {
    /// The server has started, and the node has not returned yet.
    Unknown,
    Connected(Session),
    Down,
}

#[derive(Debug)]
struct Session {
    id: String,
    ended: Shutdown,
    #[expect(dead_code, reason = "dropping it ends the streams of the session")]
    end: ShutdownTrigger,
}

/// What has become of a node whose time has run out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expired {
    /// It has not sent heartbeats.
    Silent,
    /// It has not returned after the server has started.
    Missing,
    /// It has been down for a day.
    Lost,
}

impl Presences {
    /// Adds a node that was up, or down, before the server has started.
    pub(super) fn add(&mut self, node: String, is_down: bool, period: Duration, now: Instant) {
        let (state, deadline) = if is_down {
            (State::Down, now + ORPHANED_AFTER)
        } else {
            (State::Unknown, now + period * MISSED_MAX * 2)
        };
        self.nodes.entry(node).or_insert(Presence {
            state,
            deadline,
            sessions: 0,
            opened: None,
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
        period: Duration,
        now: Instant,
    ) -> Result<(String, Shutdown), NodeRefusal> {
        let deadline = now + period * MISSED_MAX;
        let (mut sessions, mut opened) = (0, None);
        if let Some(presence) = self.nodes.get_mut(node) {
            if let State::Connected(session) = &presence.state
                && session.id == last
            {
                presence.deadline = deadline;
                return Ok((session.id.clone(), session.ended.clone()));
            }
            (sessions, opened) = (presence.sessions, presence.opened);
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
            ended: ended.clone(),
            end,
        };
        let presence = Presence {
            state: State::Connected(session),
            deadline,
            sessions: sessions + 1,
            opened: Some(now),
        };
        self.nodes.insert(node.to_owned(), presence);
        Ok((id, ended))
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
        now: Instant,
    ) -> Result<(), NodeRefusal> {
        self.session(node, id)?;
        if let Some(presence) = self.nodes.get_mut(node) {
            presence.deadline = now + period * MISSED_MAX;
        }
        Ok(())
    }

    /// Whether a node has a session.
    pub(super) fn is_connected(&self, node: &str) -> bool {
        let presence = self.nodes.get(node);
        presence.is_some_and(|presence| matches!(presence.state, State::Connected(_)))
    }

    /// Returns the nodes whose time has run out, and changes their state. Their sessions end.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<(String, Expired)> {
        let mut expired = Vec::new();
        self.nodes.retain(|node, presence| {
            if now < presence.deadline {
                return true;
            }
            let what = match presence.state {
                State::Connected(_) => Expired::Silent,
                State::Unknown => Expired::Missing,
                State::Down => Expired::Lost,
            };
            expired.push((node.clone(), what));
            presence.state = State::Down;
            presence.deadline = now + ORPHANED_AFTER;
            what != Expired::Lost
        });
        expired
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERIOD: Duration = Duration::from_secs(5);

    fn open(
        presences: &mut Presences,
        last: &str,
        new: &str,
        now: Instant,
    ) -> Result<(String, Shutdown), NodeRefusal> {
        presences.open("n1", last, || new.to_owned(), PERIOD, now)
    }

    #[test]
    fn a_node_is_down_after_three_missed_heartbeats_and_lost_after_a_day() {
        let (mut presences, start) = (Presences::default(), Instant::now());
        let (_, ended) = open(&mut presences, "", "a", start).unwrap();
        let beat = start + PERIOD;
        presences.heartbeat("n1", "a", PERIOD, beat).unwrap();
        let almost = beat + 3 * PERIOD - Duration::from_millis(1);
        assert_eq!(presences.expire(almost), []);
        assert!(!ended.has_begun());

        let late = beat + 3 * PERIOD;
        assert_eq!(presences.expire(late), [("n1".to_owned(), Expired::Silent)]);
        assert!(ended.has_begun(), "its streams end");
        let error = presences.heartbeat("n1", "a", PERIOD, late).unwrap_err();
        assert_eq!(error.to_string(), "node not registered");
        let lost = presences.expire(late + ORPHANED_AFTER);
        assert_eq!(lost, [("n1".to_owned(), Expired::Lost)]);
        assert_eq!(presences.expire(late + 2 * ORPHANED_AFTER), []);
    }

    #[test]
    fn after_a_start_of_the_server_nodes_get_twice_the_time() {
        let (mut presences, start) = (Presences::default(), Instant::now());
        presences.add("n1".to_owned(), false, PERIOD, start);
        presences.add("n2".to_owned(), true, PERIOD, start);
        presences.add("n3".to_owned(), false, PERIOD, start);
        presences
            .open("n3", "old", || "new".to_owned(), PERIOD, start + PERIOD)
            .unwrap();
        presences
            .heartbeat("n3", "new", PERIOD, start + 5 * PERIOD)
            .unwrap();
        assert_eq!(presences.expire(start + 6 * PERIOD - PERIOD / 2), []);
        assert_eq!(
            presences.expire(start + 6 * PERIOD),
            [("n1".to_owned(), Expired::Missing)]
        );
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
