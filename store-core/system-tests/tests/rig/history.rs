//! The clients that append lines and read, and the rules for what they see.
//!
//! Versions order all operations. So the history is linearizable if no operation has a version below one that had ended before it began,
//! and the last state has each command at the place of its reply.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock};
use std::thread;
use std::time::Duration;

use crate::ledger::LARGE;
use crate::machine::Machine;
use crate::protocol::{Reply, Request};
use crate::support::until;

pub(crate) struct History {
    /// Whether some commands take several rows of a database.
    has_large_lines: bool,
    seen: Mutex<Seen>,
    /// A client shares it during each request.
    gate: RwLock<()>,
}

#[derive(Default)]
struct Seen {
    floor: Floor,
    /// The number and the text of each acknowledged line, by its version.
    lines: BTreeMap<u64, (u64, String)>,
    reads: u64,
    /// The versions that the server has lost.
    lost: Vec<Range<u64>>,
    /// While a standby lags, the number of large commands that the limit of the repair still allows.
    large_left: Option<u32>,
    violations: Vec<String>,
}

/// What the operations that have ended have seen.
#[derive(Clone, Copy, Default)]
struct Floor {
    version: u64,
    /// Like `version`, without the reads.
    acknowledged: u64,
    token: u64,
    /// Each is odd from just before such a failover until all instances are in the new history. During a loss, a read may go back.
    losses: u64,
    /// A repair may still lose a write whose outcome the leader has not learned, although a follower has shown it.
    repairs: u64,
}

impl History {
    pub(crate) fn new(has_large_lines: bool) -> Self {
        Self {
            has_large_lines,
            seen: Mutex::default(),
            gate: RwLock::default(),
        }
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap()
    }

    /// Waits for the requests that are under way. No client sends another one until the result is dropped.
    pub(crate) fn pause_clients(&self) -> impl Sized {
        self.gate.write().unwrap()
    }

    pub(crate) fn unless_paused<T>(&self, request: impl FnOnce() -> T) -> T {
        let _open = self.gate.read().unwrap_or_else(PoisonError::into_inner);
        request()
    }

    pub(crate) fn acknowledged(&self) -> usize {
        self.seen().lines.len()
    }

    /// The next epoch begins at least a billion versions after `kept`.
    pub(crate) fn begin_loss(&self, kept: u64) {
        let mut seen = self.seen();
        seen.lost.push(kept + 1..kept + 1_000_000_000);
        seen.floor.losses += 1;
    }

    pub(crate) fn begin_lag(&self) {
        self.seen().large_left = Some(4);
    }

    pub(crate) fn begin_repair(&self) {
        self.seen().floor.repairs += 1;
    }

    pub(crate) fn end_failover(&self) {
        let mut seen = self.seen();
        seen.floor.losses = seen.floor.losses.next_multiple_of(2);
        seen.floor.repairs = seen.floor.repairs.next_multiple_of(2);
        seen.large_left = None;
    }

    /// Checks that a rescued state has each acknowledged line of the last loss.
    pub(crate) fn assert_rescued(&self, lines: &[String]) {
        let seen = self.seen();
        for (version, (number, text)) in seen.lines.range(seen.lost.last().unwrap().clone()) {
            let found = lines.get(usize::try_from(*number).unwrap());
            assert_eq!(
                found.map(|it| it.trim_end()),
                Some(&**text),
                "version {version} is not rescued"
            );
        }
    }

    /// Returns a number that changes with each failover that may lose writes, or `None` during one.
    pub(crate) fn era(&self) -> Option<u64> {
        let Floor {
            losses, repairs, ..
        } = self.seen().floor;
        (losses % 2 == 0 && repairs % 2 == 0).then_some(losses + repairs)
    }

    pub(crate) fn is_lost(&self, version: u64) -> bool {
        self.seen().is_lost(version)
    }

    /// Records a broken rule, which fails the test at its next wait.
    pub(crate) fn violate(&self, what: String) {
        self.seen().violations.push(what);
    }

    pub(crate) fn assert_sound(&self) {
        let violations = self.seen().violations.clone();
        assert!(violations.is_empty(), "{violations:#?}");
    }

    /// Repeats each command on one instance after the other until it succeeds, and reads from the next one in between.
    pub(crate) fn run_client(&self, name: usize, machines: &[Machine], has_ended: &AtomicBool) {
        let mut machines = machines
            .iter()
            .cycle()
            .skip(name)
            .take_while(|_| !has_ended.load(SeqCst));
        let Some(mut machine) = machines.next() else {
            return;
        };
        for count in 0.. {
            let mut text = format!("{name}-{count}");
            let is_large =
                self.has_large_lines && name == 0 && count % 16 == 2 && self.seen().allow_large();
            text.extend(is_large.then_some(LARGE));
            let before = self.seen().floor;
            let reply = loop {
                let reply = self.unless_paused(|| machine.ask(&Request::Append(text.clone())));
                if reply.is_none() || count % 4 == 3 {
                    let Some(next) = machines.next() else { return };
                    machine = next;
                }
                match reply {
                    Some(reply) => break reply,
                    None => thread::sleep(Duration::from_millis(10)),
                }
            };
            self.seen().add_line(before, text, &reply);
            let before = self.seen().floor;
            if let Some(version) = self.unless_paused(|| machine.read()) {
                self.seen().add_read(before, version);
            }
            // The lines come in bursts, so that a run of many minutes keeps a small state.
            if count % 8 == 7 {
                thread::sleep(Duration::from_millis(400));
            }
        }
    }

    /// Sends a command through one instance until it succeeds.
    pub(crate) fn send_through(&self, machine: &Machine) {
        let text = format!("through-{}", self.acknowledged());
        let before = self.seen().floor;
        let reply = until("a command through each instance", || {
            assert_eq!(machine.failure(), None);
            machine.ask(&Request::Append(text.clone()))
        });
        self.seen().add_line(before, text, &reply);
    }

    /// Checks the last state, and returns a summary.
    pub(crate) fn check(&self, lines: &[String]) -> String {
        self.assert_sound();
        assert_eq!(
            BTreeSet::from_iter(lines).len(),
            lines.len(),
            "a command was applied twice"
        );
        let seen = self.seen();
        for (version, (number, text)) in &seen.lines {
            let found = lines.get(usize::try_from(*number).unwrap());
            assert_eq!(
                found == Some(text),
                !seen.is_lost(*version),
                "line {number}, `{text}`, of version {version}"
            );
        }
        let lost = seen.lines.keys().filter(|it| seen.is_lost(**it)).count();
        assert!(
            (lost > 0 || seen.lost.is_empty()) && seen.reads > 0,
            "the run has shown too little"
        );
        format!(
            "{} commands, of which the log has lost {lost}, and {} reads",
            seen.lines.len(),
            seen.reads
        )
    }
}

impl Seen {
    fn is_lost(&self, version: u64) -> bool {
        self.lost.iter().any(|it| it.contains(&version))
    }

    fn allow_large(&mut self) -> bool {
        let is_allowed = self.large_left != Some(0);
        self.large_left = self.large_left.map(|left| left.saturating_sub(1));
        is_allowed
    }

    fn add_line(&mut self, before: Floor, text: String, reply: &Reply) {
        let &Reply::Appended {
            number,
            token,
            version,
        } = reply
        else {
            panic!("{reply:?}")
        };
        if version <= before.version {
            self.violations.push(format!(
                "`{text}` has version {version}, after version {}",
                before.version
            ));
        }
        if token != 0 && token < before.token {
            self.violations.push(format!(
                "`{text}` has the token {token}, after the token {}",
                before.token
            ));
        }
        if let Some((_, other)) = self.lines.insert(version, (number, text)) {
            self.violations
                .push(format!("`{other}` shares version {version}"));
        }
        self.floor.acknowledged = self.floor.acknowledged.max(version);
        (self.floor.version, self.floor.token) =
            (self.floor.version.max(version), self.floor.token.max(token));
    }

    fn add_read(&mut self, before: Floor, version: u64) {
        let overlaps = |before: u64, now: u64| before % 2 == 1 || before != now;
        let least = if overlaps(before.losses, self.floor.losses) {
            0
        } else if overlaps(before.repairs, self.floor.repairs) {
            before.acknowledged
        } else {
            before.version
        };
        if version < least {
            self.violations.push(format!(
                "a read has version {version}, after version {least}"
            ));
        }
        (self.floor.version, self.reads) = (self.floor.version.max(version), self.reads + 1);
    }
}
