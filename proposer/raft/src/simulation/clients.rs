//! Clients, which write to and read from any member, and what they know.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use proposer::testing::Random;
use proposer::{Term, Version};
use store_core::{Committed, TransactionError};
use store_service::{CommandError, RequestId};
use tokio::time::sleep;

use crate::base::sync::lock;
use crate::simulation::node::{Append, Process};

/// The registers to which clients append.
pub(super) const REGISTERS: [&str; 4] = ["east", "north", "south", "west"];
/// Maximum number of writes that a client submits without waiting for the first.
const BURST_MAX: usize = 6;
/// Number of members on which a client tries a command.
const TRIES_MAX: usize = 3;
const PAUSE_MS_MAX: usize = 150;

/// What clients and watchers share.
#[derive(Clone)]
pub(super) struct Shared(Arc<Mutex<State>>);

struct State {
    random: Random,
    processes: Vec<Process>,
    /// The outcome of each write, by the number that it appends.
    writes: Vec<Outcome>,
    /// The highest version that a client knows to be committed.
    acknowledged: Version,
    /// Where watchers have seen each write.
    seen: BTreeMap<Version, u64>,
    /// The member that was seen to lead each term.
    leaders: BTreeMap<Term, u64>,
    is_ending: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Unknown,
    Aborted,
    Committed(Version),
}

/// The number of writes with each outcome.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Writes {
    pub(super) committed: usize,
    pub(super) aborted: usize,
    pub(super) unknown: usize,
}

impl Shared {
    pub(super) fn new(random: Random) -> Self {
        Self(Arc::new(Mutex::new(State {
            random,
            processes: Vec::new(),
            writes: Vec::new(),
            acknowledged: Version::ZERO,
            seen: BTreeMap::new(),
            leaders: BTreeMap::new(),
            is_ending: false,
        })))
    }

    /// Says which members run.
    pub(super) fn set_processes(&self, processes: Vec<Process>) {
        let before = std::mem::replace(&mut lock(&self.0).processes, processes);
        drop(before);
    }

    /// Returns any running member.
    pub(super) fn process(&self) -> Option<Process> {
        let state = &mut *lock(&self.0);
        let place = state.processes.len().checked_sub(1)?;
        let place = state.random.below(place + 1);
        Some(state.processes[place].clone())
    }

    pub(super) fn random(&self, end: usize) -> usize {
        lock(&self.0).random.below(end)
    }

    /// Pauses for a random time.
    pub(super) async fn pause(&self, ms_max: usize) {
        let ms = self.random(ms_max) as u64;
        sleep(Duration::from_millis(ms)).await;
    }

    pub(super) fn end(&self) {
        lock(&self.0).is_ending = true;
    }

    pub(super) fn acknowledged(&self) -> Version {
        lock(&self.0).acknowledged
    }

    /// Records that a watcher has seen a write at a version. All watchers must agree.
    pub(super) fn see(&self, version: Version, number: u64) {
        let before = lock(&self.0).seen.insert(version, number);
        assert!(
            before.is_none_or(|before| before == number),
            "two watchers see different transactions at version {version}"
        );
    }

    /// Returns which write watchers have seen at each version.
    pub(super) fn transactions(&self) -> BTreeMap<Version, u64> {
        lock(&self.0).seen.clone()
    }

    /// Checks that each write is in the state as often as its outcome says, and at the right version. Returns how many writes there
    /// were.
    pub(super) fn check_writes<'a>(&self, written: impl Iterator<Item = &'a u64>) -> Writes {
        let state = lock(&self.0);
        let mut found = vec![0; state.writes.len()];
        for number in written {
            found[usize::try_from(*number).unwrap()] += 1;
        }
        let mut tally = Writes::default();
        for ((number, outcome), found) in (0..).zip(&state.writes).zip(found) {
            let is_right = match outcome {
                Outcome::Committed(version) => {
                    tally.committed += 1;
                    found == 1 && state.seen.get(version).is_none_or(|seen| *seen == number)
                }
                Outcome::Aborted => {
                    tally.aborted += 1;
                    found == 0
                }
                Outcome::Unknown => {
                    tally.unknown += 1;
                    found <= 1
                }
            };
            assert!(
                is_right,
                "write {number} is {outcome:?}, but in the state {found} times, or at another version"
            );
        }
        tally
    }

    /// Calls random members until the end.
    pub(super) async fn work(self) {
        while !lock(&self.0).is_ending {
            self.pause(PAUSE_MS_MAX).await;
            let Some(process) = self.process() else {
                continue;
            };
            self.check_fencing_token(&process);
            if self.random(4) == 0 {
                self.read(&process).await;
            } else {
                let count = 1 + self.random(BURST_MAX);
                let writes = (0..count).map(|_| self.write(&process));
                if count.is_multiple_of(3) {
                    // The burst ends after 3 or 6 ms, which is before or after the proposals stop waiting.
                    let burst = process.member.shared.bursts.begin();
                    let length = sleep(Duration::from_millis(count as u64));
                    tokio::spawn(length.map(|()| drop(burst)));
                }
                join_all(writes).await;
                // Right after a write, a leader that has not heard of its successor is most likely to be wrong.
                if let Some(other) = self.process() {
                    self.decide(&other).await;
                }
            }
        }
    }

    /// Checks that no two members have the same fencing token.
    fn check_fencing_token(&self, process: &Process) {
        let member = &process.member.shared;
        if let Some(term) = member.leading_term() {
            let leader = *lock(&self.0).leaders.entry(term).or_insert(member.id);
            assert_eq!(leader, member.id, "two members lead term {term}");
        }
    }

    /// Sends commands to random members until the end.
    pub(super) async fn send_commands(self) {
        while !lock(&self.0).is_ending {
            self.pause(PAUSE_MS_MAX).await;
            self.send_command().await;
        }
    }

    /// Sends a command to a random member, and records the outcome.
    pub(super) async fn send_command(&self) -> Outcome {
        let (number, before) = self.begin_write();
        let outcome = self.command(number as u64, before).await;
        self.end_write(number, outcome);
        outcome
    }

    /// Appends a number with a command. One with an ID is repeated after an error or a refusal, on any member.
    async fn command(&self, number: u64, before: Version) -> Outcome {
        let command = Append(REGISTERS[self.random(REGISTERS.len())].to_owned(), number);
        let id: Option<RequestId> =
            (self.random(4) > 0).then(|| number.to_string().parse().unwrap());
        let (mut outcome, mut first_refusal) = (Outcome::Aborted, None);
        for _ in 0..if id.is_some() { TRIES_MAX } else { 1 } {
            let Some(Process {
                commands,
                store,
                power,
                ..
            }) = self.process()
            else {
                break;
            };
            let ended = match &id {
                Some(id) => power.run(commands.send(id, &command)).await,
                None => power.run(commands.send_without_id(&command)).await,
            };
            match ended {
                Some(Ok(Committed {
                    value: token,
                    version,
                    ..
                })) => {
                    assert_eq!(first_refusal, None, "a refused command is applied");
                    assert!(token > before.get(), "token {token} follows {before}");
                    assert!(
                        store.view().version() >= version,
                        "a caller reads its write"
                    );
                    return Outcome::Committed(version);
                }
                Some(Err(CommandError::Refused(refusal))) => {
                    assert!(
                        refusal.number == number && refusal.token > before.get(),
                        "{refusal:?} follows {before}"
                    );
                    assert_eq!(*first_refusal.get_or_insert(refusal), refusal);
                }
                Some(Err(CommandError::Unavailable(_))) => {}
                Some(Err(CommandError::Unknown(_))) | None => outcome = Outcome::Unknown,
                Some(Err(error)) => panic!("command {number}: {error:?}"),
            }
        }
        first_refusal.map_or(outcome, |_| Outcome::Aborted)
    }

    /// Checks that a transaction without changes, or with an error, sees everything that was acknowledged before.
    pub(super) async fn decide(&self, process: &Process) {
        let (acknowledged, rejects) = (self.acknowledged(), self.random(2) == 0);
        let decided = process.store.update_async(|tx| {
            if rejects {
                Err(tx.version())
            } else {
                Ok(tx.version())
            }
        });
        if let Some(Ok(Committed { value: next, .. }) | Err(TransactionError::Rejected(next))) =
            process.power.run(decided).await
        {
            assert!(
                next > acknowledged,
                "a transaction without changes has not seen version {acknowledged}"
            );
        }
    }

    /// Checks that a linearizable read sees everything that was acknowledged or read before.
    pub(super) async fn read(&self, process: &Process) {
        let acknowledged = self.acknowledged();
        if let Some(Ok(view)) = process.power.run(process.store.view_latest()).await {
            let version = view.version();
            assert!(
                version >= acknowledged,
                "a linearizable read returns version {version}, but {acknowledged} was acknowledged before"
            );
            let mut state = lock(&self.0);
            state.acknowledged = state.acknowledged.max(version);
        }
    }

    /// Appends a new number to a register, and records the outcome.
    pub(super) async fn write(&self, process: &Process) -> Outcome {
        let (number, before) = self.begin_write();
        let register = REGISTERS[self.random(REGISTERS.len())];
        let written = process.append(register, number as u64);
        let outcome = match process.power.run(written).await {
            Some(Ok(version)) => {
                assert!(
                    version > before,
                    "a write got version {version}, but {before} was acknowledged before it began"
                );
                Outcome::Committed(version)
            }
            Some(Err(TransactionError::Rejected(error))) => {
                panic!("an answer from old state: {error}")
            }
            Some(Err(TransactionError::Aborted(_))) => Outcome::Aborted,
            Some(Err(_)) | None => Outcome::Unknown,
        };
        self.end_write(number, outcome);
        outcome
    }

    /// Returns the number of a new write, and the highest version that was acknowledged before it.
    pub(super) fn begin_write(&self) -> (usize, Version) {
        let mut state = lock(&self.0);
        state.writes.push(Outcome::Unknown);
        (state.writes.len() - 1, state.acknowledged)
    }

    fn end_write(&self, number: usize, outcome: Outcome) {
        let mut state = lock(&self.0);
        state.writes[number] = outcome;
        if let Outcome::Committed(version) = outcome {
            state.acknowledged = state.acknowledged.max(version);
        }
    }
}
