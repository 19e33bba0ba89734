//! What a member knows about the others besides the log: where they are now, whether they answer, and whether they could lead.
//!
//! It comes from *reports*, which both ends of a connection send with the greeting, and then regularly (`contact.rs`). Reports need no
//! leader. So members that have moved find each other, although only a leader can change the addresses in the log.
//!
//! A report contains whether the sender's disk is full, its address, the addresses of the members that it has heard recently, what
//! each member has [stored](crate::shared::stored_positions), whether a flush of the sender is overdue, and its build. Release 0.2 sends
//! no build.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use proposer::MemberProgram;
use proposer_journal::internal::ADVICE;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::base::codec::{Decoder, Encode};
use crate::base::sync::lock;
use crate::base::types::{LogId, Membership};
use crate::shared::acknowledgements::Acknowledgements;
use crate::shared::flushes::Flushes;
use crate::shared::stored_positions::{self, Stored};

pub(crate) struct Peers {
    /// The ID of this member.
    id: u64,
    /// Its [build](proposer::Replica::build), once it has a replica.
    pub(crate) build: OnceLock<u64>,
    silence_max: Duration,
    is_disk_full: Arc<AtomicBool>,
    pub(crate) acknowledgements: Acknowledgements,
    pub(crate) flushes: Arc<Flushes>,
    pub(crate) stored: Arc<Stored>,
    state: Mutex<State>,
    /// Notified when a [`Contact::broken_at`] is set.
    reconnected: Notify,
}

#[derive(Default)]
struct State {
    contacts: BTreeMap<u64, Contact>,
    /// The newest log entry that this member has had since its start.
    held: Option<LogId>,
}

/// What is known about one other member.
#[derive(Clone, Default)]
pub(crate) struct Contact {
    /// Its address according to the log; `None` if the log does not list it.
    pub(crate) listed: Option<String>,
    /// Its address according to itself or, while it is silent, according to others.
    pub(crate) reported: Option<String>,
    /// When it counts as silent, unless it is heard again.
    silent_at: Option<Instant>,
    /// Whether an attempt to connect has failed since it was last heard.
    pub(crate) is_unreachable: bool,
    /// When the connection for its reports last failed, if a new one has worked since.
    broken_at: Option<Instant>,
    pub(crate) is_disk_full: bool,
    is_flush_overdue: bool,
    /// The formats in which it writes, once it has said them.
    pub(crate) formats: Option<Arc<[u8]>>,
    build: Option<u64>,
}

impl Contact {
    pub(crate) fn is_heard(&self) -> bool {
        self.silent_at.is_some_and(|at| Instant::now() < at)
    }
}

impl Peers {
    pub(crate) fn new(
        id: u64,
        silence_max: Duration,
        is_disk_full: Arc<AtomicBool>,
        stored: Arc<Stored>,
    ) -> Self {
        Self {
            id,
            build: OnceLock::new(),
            silence_max,
            is_disk_full,
            acknowledgements: Acknowledgements::default(),
            flushes: Arc::default(),
            stored,
            state: Mutex::default(),
            reconnected: Notify::new(),
        }
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        self.is_disk_full.load(Ordering::Relaxed)
    }

    /// Whether a flush of this or another member is overdue. Nothing is known about a member that is silent.
    pub(crate) fn is_flush_overdue(&self, member: u64) -> bool {
        if member == self.id {
            return self.flushes.overdue().is_some();
        }
        let state = lock(&self.state);
        state
            .contacts
            .get(&member)
            .is_some_and(|peer| peer.is_flush_overdue && peer.is_heard())
    }

    pub(crate) fn contact(&self, peer: u64) -> Contact {
        let state = lock(&self.state);
        state.contacts.get(&peer).cloned().unwrap_or_default()
    }

    /// Implements [`Cluster::other_programs`](proposer::Cluster::other_programs).
    pub(crate) fn programs(&self) -> Vec<MemberProgram> {
        let (state, mut programs) = (lock(&self.state), Vec::new());
        for (id, contact) in &state.contacts {
            let is_lost = contact.formats.is_none() && contact.is_unreachable;
            if *id == self.id || contact.listed.is_none() || is_lost {
                continue;
            }
            let mut program = MemberProgram::default();
            (program.id, program.build) = (*id, contact.build);
            program.formats = contact.formats.clone().unwrap_or_default();
            program.is_running =
                contact.formats.is_some() && contact.is_heard() && !contact.is_unreachable;
            programs.push(program);
        }
        programs
    }

    /// Records the members that the log lists, and forgets those that it has ceased to list.
    pub(crate) fn list(&self, members: &Membership) {
        let contacts = &mut lock(&self.state).contacts;
        let is_member = |id: u64| members.get_node(&id).is_some();
        contacts.retain(|id, peer| peer.listed.is_none() || is_member(*id));
        self.stored.retain(|id| id == self.id || is_member(id));
        for (id, address) in members.nodes() {
            contacts.entry(*id).or_default().listed = Some(address.clone());
        }
    }

    /// Records that a member has sent something, and what that says about it.
    pub(crate) fn hear(&self, peer: u64, note: impl FnOnce(&mut Contact)) {
        let mut state = lock(&self.state);
        let contact = state.contacts.entry(peer).or_default();
        contact.silent_at = Instant::now().checked_add(self.silence_max);
        contact.is_unreachable = false;
        note(contact);
    }

    /// Records that an attempt to connect to a member has failed.
    pub(crate) fn note_unreachable(&self, peer: u64) {
        if let Some(contact) = lock(&self.state).contacts.get_mut(&peer) {
            contact.is_unreachable = true;
        }
    }

    /// Records that a member answers again, after the connection for its reports has failed at `broken_at`.
    ///
    /// The member may have vanished without a reset. Its other connections are then dead, too, and an idle one would show that only by
    /// delaying its next request.
    pub(crate) fn note_reconnected(&self, peer: u64, broken_at: Instant) {
        if let Some(contact) = lock(&self.state).contacts.get_mut(&peer) {
            contact.broken_at = Some(broken_at);
        }
        self.reconnected.notify_waiters();
    }

    /// Waits until an idle connection that was last heard at `heard` is to be [replaced](Self::note_reconnected).
    pub(crate) async fn doubt(&self, peer: u64, heard: Instant) {
        let is_older = |contact: &Contact| Some(heard) < contact.broken_at;
        loop {
            let reconnected = self.reconnected.notified();
            if lock(&self.state).contacts.get(&peer).is_some_and(is_older) {
                return;
            }
            reconnected.await;
        }
    }

    /// Records where a member may be, unless it says that itself.
    pub(crate) fn suggest(&self, peer: u64, address: String) {
        let mut state = lock(&self.state);
        let contact = state.contacts.entry(peer).or_default();
        if !contact.is_heard() {
            contact.reported = Some(address);
        }
    }

    /// Records that this member has a log entry, in its log or in a checkpoint.
    pub(crate) fn hold(&self, entry: Option<LogId>) {
        let held = &mut lock(&self.state).held;
        *held = entry.max(*held);
    }

    /// Checks that this member has everything that it is known to have stored.
    ///
    /// # Errors
    /// If it has not. It must neither vote nor accept entries then.
    pub(crate) fn check_own_log(&self) -> io::Result<()> {
        let stored = self.stored.position(self.id);
        let held = lock(&self.state).held;
        match stored {
            Some(stored) if held < Some(stored) => Err(io::Error::other(format!(
                "member {} has forgotten what it acknowledged: it had stored log entry {}, but its log ends at entry {}. Its directory is the wrong \
                 one, was lost, or is an old copy, such as a backup or a snapshot of the machine. {ADVICE}",
                self.id,
                stored.index,
                held.map_or(0, |held| held.index)
            ))),
            _ => Ok(()),
        }
    }

    /// Appends the report of this member, which is at `address`.
    pub(crate) fn write_report(&self, address: &str, out: &mut Vec<u8>) {
        out.push(self.is_disk_full().into());
        out.bytes(address.as_bytes());
        let state = lock(&self.state);
        let heard = state.contacts.iter().filter(|(_, peer)| peer.is_heard());
        let heard: Vec<_> = heard
            .filter_map(|(id, peer)| Some((*id, peer.reported.as_ref()?)))
            .collect();
        out.number(heard.len() as u64);
        for (id, address) in heard {
            out.number(id);
            out.bytes(address.as_bytes());
        }
        stored_positions::encode(&self.stored.positions(), out);
        out.push(self.flushes.overdue().is_some().into());
        if let Some(build) = self.build.get() {
            out.number(*build);
        }
    }

    /// Reads the report of another member. Ignores what later releases append to it.
    ///
    /// # Errors
    /// If it is malformed, or shows that this member has forgotten what it stored.
    pub(crate) fn read_report(&self, peer: u64, report: &[u8]) -> io::Result<()> {
        let mut from = Decoder(report);
        let (is_disk_full, address) = (from.flag()?, from.text()?);
        self.hear(peer, |peer| {
            (peer.is_disk_full, peer.reported) = (is_disk_full, Some(address));
        });
        for _ in 0..from.number()? {
            self.suggest(from.number()?, from.text()?);
        }
        for (member, entry) in stored_positions::decode(&mut from)? {
            self.stored.raise(member, entry);
        }
        let is_flush_overdue = from.flag()?;
        let build = (!from.0.is_empty()).then(|| from.number()).transpose()?;
        self.hear(peer, |peer| {
            (peer.is_flush_overdue, peer.build) = (is_flush_overdue, build);
        });
        self.check_own_log()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WITH_OVERDUE_FLUSH: &[u8] = include_bytes!("../../tests/fixtures/report-2-overdue");

    fn peers(id: u64) -> Peers {
        Peers::new(
            id,
            Duration::from_hours(1),
            Arc::new(true.into()),
            Arc::default(),
        )
    }

    #[tokio::test(start_paused = true)]
    async fn a_report_keeps_its_format_and_its_meaning() {
        let (sender, mut report) = (peers(1), Vec::new());
        sender.hear(3, |peer| peer.reported = Some("moved".to_owned()));
        sender.suggest(3, "hearsay".to_owned());
        sender.suggest(4, "hearsay".to_owned());
        sender.stored.raise(2, LogId::new_term_index(3, 100));
        let _flush = sender.flushes.begin(0);
        sender.flushes.run_for(proposer::FLUSH_OVERDUE_AFTER).await;
        sender.write_report("new", &mut report);
        assert_eq!(report, WITH_OVERDUE_FLUSH);
        for (index, is_complete) in [(99, false), (100, true)] {
            let receiver = peers(2);
            receiver.hold(Some(LogId::new_term_index(3, index)));
            assert_eq!(receiver.read_report(1, &report).is_ok(), is_complete);
            assert!(receiver.contact(1).is_disk_full);
            assert_eq!(
                [1, 3].map(|id| receiver.contact(id).reported.unwrap()),
                ["new", "moved"]
            );
        }
        let receiver = peers(3);
        *report.last_mut().unwrap() = 0;
        report.extend(b"\x07a later field");
        for (report, is_overdue) in [(WITH_OVERDUE_FLUSH, true), (&report[..], false)] {
            receiver.read_report(1, report).unwrap();
            assert_eq!(receiver.is_flush_overdue(1), is_overdue);
        }
        assert_eq!(receiver.contact(1).build, Some(7));
        sender.build.set(7).unwrap();
        report.clear();
        sender.write_report("new", &mut report);
        assert_eq!(report, [WITH_OVERDUE_FLUSH, &[7]].concat());
    }
}
