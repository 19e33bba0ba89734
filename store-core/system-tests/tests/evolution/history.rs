//! One random history, and its oracle.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use proposer::internal::saved_header;
use proposer::testing::{Random, report_progress};
use store_core::{StoreOptions, TransactionError};

use crate::facts::{Dice, FRESH_MIN, Facts};
use crate::families::{Change, Family};
use crate::logs::Logs;
use crate::release::{Objects, Running};

/// No later write has this key. A build that first starts on an empty table has nothing to misread.
const ANCHOR: u8 = 100;

#[derive(Debug, Default)]
pub(crate) struct Counts {
    /// The writes of an object that has values which the leader does not see.
    pub(crate) carried: u32,
    pub(crate) refused: u32,
}

/// What the log has committed.
#[derive(Clone, Default)]
struct Truth {
    facts: BTreeMap<u8, Facts>,
    /// The frames of all objects.
    records: Vec<Vec<u8>>,
}

struct History<'a> {
    family: &'a Family,
    logs: &'a mut dyn Logs,
    dice: Dice,
    /// The release and the store of each member that runs.
    members: BTreeMap<usize, (usize, Box<dyn Running>)>,
    /// The newest release that has written. A release is tried only after its predecessor has.
    newest: usize,
    truth: Truth,
    backup: Option<(Vec<u8>, Truth)>,
    counts: &'a mut Counts,
}

pub(crate) fn run(
    family: &Family,
    logs: &mut dyn Logs,
    seed: u64,
    steps: usize,
    counts: &mut Counts,
) {
    println!("seed {seed}: {}", family.name);
    let mut history = History {
        family,
        logs,
        dice: Dice {
            random: Random::new(seed ^ (family.shape as u64) << 32),
            shape: family.shape,
        },
        members: BTreeMap::new(),
        newest: 0,
        truth: Truth::default(),
        backup: None,
        counts,
    };
    for member in 0..history.logs.members() {
        history.open(member, 0).unwrap();
    }
    history.logs.found();
    while history.truth.facts.is_empty() {
        history.write(ANCHOR);
    }
    for _ in 0..steps {
        history.step();
        history.check();
        report_progress();
    }
}

impl History<'_> {
    fn step(&mut self) {
        let member = self.dice.below(self.logs.members());
        let release = self
            .dice
            .below(self.family.releases.len().min(self.newest + 2));
        match self.dice.below(20) {
            0..5 => self.restart(member, release),
            5 => self.logs.hand_over(self.leader()),
            6 | 7 => self.logs.compact(member),
            8 if self.members.len() > 1 => {
                // The member will need the leader's checkpoint.
                self.members.remove(&member);
                self.write(0);
                self.members
                    .keys()
                    .for_each(|other| self.logs.compact(*other));
                self.restart(member, release);
            }
            9 => self.backup = Some((self.members[&member].1.save(), self.truth.clone())),
            10 => self.restore(),
            11 => self.rewrite(),
            _ => {
                let id = u8::try_from(self.dice.below(3)).unwrap();
                self.write(id);
            }
        }
    }

    fn open(&mut self, member: usize, release: usize) -> Result<(), String> {
        self.members.remove(&member);
        let program = self.family.releases[release];
        let options = StoreOptions {
            kept_fields: program
                .kept_fields
                .iter()
                .map(|it| (*it).to_owned())
                .collect(),
            ..StoreOptions::default()
        };
        let store = (program.open)(self.logs.open(member), options).map_err(|it| it.to_string())?;
        self.members.insert(member, (release, store));
        Ok(())
    }

    /// Starts a release. If that is refused, goes back to one that runs.
    fn restart(&mut self, member: usize, release: usize) {
        let started = self.open(member, release).and_then(|()| {
            let store = &self.members[&member].1;
            until("a start", || {
                store.catch_up().map(|it| it.then_some(())).transpose()
            })
            .map_err(|it| it.to_string())
        });
        match (started, self.family.change) {
            (Ok(()), change) => assert!(
                change != Change::Wrong || release == 0,
                "a wrong release has started"
            ),
            (Err(refusal), Change::Wrong) if release == 1 => {
                assert!(refusal.contains("would lose or misread"), "{refusal}");
                self.restart(member, 0);
            }
            (Err(_), Change::Declared { .. }) if release < self.newest => self.restart(member, 1),
            (Err(refusal), _) => panic!("release {release} is refused: {refusal}"),
        }
    }

    /// Waits until all members have caught up, and a leader knows them all.
    fn leader(&self) -> usize {
        until("a leader", || {
            let mut members = self.members.iter();
            let has_caught_up = |(member, (_, store)): (_, &(_, Box<dyn Running>))| {
                store
                    .catch_up()
                    .unwrap_or_else(|failure| panic!("member {member} has stopped: {failure}"))
            };
            members.clone().all(has_caught_up).then_some(())?;
            let (leader, (_, store)) = members.find(|(_, (_, store))| store.leads())?;
            let Some(cluster) = store.cluster() else {
                return Some(*leader);
            };
            let programs = cluster.other_programs();
            let mut ids = self
                .members
                .values()
                .filter_map(|(_, it)| Some(it.cluster()?.stats().id));
            let is_known = |id| {
                id == cluster.stats().id || programs.iter().any(|it| it.id == id && it.is_running)
            };
            ids.all(is_known).then_some(*leader)
        })
    }

    fn objects(&self, member: usize) -> Objects {
        self.members[&member].1.objects()
    }

    fn write(&mut self, id: u8) {
        let leader = self.leader();
        let old = self.objects(leader).remove(&id);
        let deletes = old.is_some() && self.dice.below(12) == 0;
        let carries = old.as_ref().is_some_and(|(_, seen)| {
            self.truth.facts[&id]
                .keys()
                .any(|it| !seen.contains_key(it))
        });
        let written = self.members[&leader]
            .1
            .write(id, (!deletes).then_some(&mut self.dice));
        if let Err(TransactionError::Rejected(error)) = &written {
            assert!(error.to_string().contains("of another release"), "{error}");
            self.counts.refused += 1;
        }
        // An outcome that is unknown is decided once a leader has answered a read.
        self.leader();
        let new = self.objects(leader).remove(&id);
        if new == old {
            return assert!(written.is_err(), "a write has no effect");
        }
        self.counts.carried += u32::from(carries && !deletes);
        match new {
            None => drop(self.truth.facts.remove(&id)),
            Some((_, new)) => self.replace_facts(leader, id, &old.unwrap_or_default().1, new),
        }
        self.note_commit(leader, 1);
    }

    /// A write replaces the facts that its release sees. A struct that it removes takes the others along.
    fn replace_facts(&mut self, leader: usize, id: u8, old: &Facts, new: Facts) {
        let drops =
            self.family.change == Change::Declared { drops: true } && self.members[&leader].0 == 1;
        let truth = self.truth.facts.entry(id).or_default();
        for path in old.keys().filter(|path| !new.contains_key(*path)) {
            truth.retain(|it, _| !(it == path || (path.ends_with('/') && it.starts_with(path))));
        }
        truth.retain(|it, _| !drops || new.contains_key(it));
        truth.extend(new);
    }

    /// Takes the leader's records for the truth, of which at most `changed` may be new.
    fn note_commit(&mut self, leader: usize, changed: usize) {
        let (release, store) = &self.members[&leader];
        let records = records(&store.save());
        let new = records.iter().filter(|it| !self.truth.records.contains(it));
        assert!(new.count() <= changed, "a write has changed other records");
        (self.truth.records, self.newest) = (records, self.newest.max(*release));
    }

    fn rewrite(&mut self) {
        let leader = self.leader();
        let before = self.objects(leader);
        self.members[&leader].1.rewrite();
        self.leader();
        let mut changed = 0;
        for (id, (version, facts)) in self.objects(leader) {
            assert_eq!(facts, before[&id].1, "a rewrite has changed a value");
            if version != before[&id].0 {
                self.replace_facts(leader, id, &before[&id].1, facts);
                changed += 1;
            }
        }
        if changed > 0 {
            self.note_commit(leader, changed);
        }
    }

    fn restore(&mut self) {
        let Some((saved, truth)) = &self.backup else {
            return;
        };
        let store = &self.members[&self.leader()].1;
        let epoch = store.epoch();
        store.restore(saved);
        self.leader();
        if store.epoch() != epoch {
            self.truth = truth.clone();
        }
    }

    fn check(&self) {
        self.leader();
        for (member, (release, store)) in &self.members {
            let (objects, records) = (store.objects(), records(&store.save()));
            assert!(
                records == self.truth.records,
                "member {member} with release {release} has other records"
            );
            assert!(objects.keys().eq(self.truth.facts.keys()));
            for (((id, truth), (_, seen)), record) in
                self.truth.facts.iter().zip(objects.values()).zip(&records)
            {
                for (path, value) in seen {
                    let expected = truth.get(path).unwrap_or(&0);
                    assert_eq!(
                        value, expected,
                        "release {release} misreads {path} of object {id}"
                    );
                }
                for (path, value) in truth.iter().filter(|(_, value)| **value >= FRESH_MIN) {
                    let is_stored = record
                        .array_windows()
                        .any(|bytes| *bytes == value.to_be_bytes());
                    assert!(is_stored, "{path} of object {id} is lost");
                }
            }
        }
    }
}

/// Returns the frames of the jobs in a small checkpoint. See `store-core/src/saved/mod.rs`.
fn records(saved: &[u8]) -> Vec<Vec<u8>> {
    fn number(from: &mut &[u8]) -> usize {
        let digit = usize::from(*from.split_off_first().unwrap());
        if digit < 0x80 {
            digit
        } else {
            digit - 0x80 + (number(from) << 7)
        }
    }
    let (len, rest) = saved[saved_header::SIZE..].split_first_chunk().unwrap();
    let (mut frame, mut records) = (&rest[4..][..u32::from_le_bytes(*len) as usize], Vec::new());
    while let [0xff, len, rest @ ..] = frame {
        let (table, mut rest) = rest.split_at(usize::from(*len));
        let (_format, body_len) = (number(&mut rest), number(&mut rest));
        let record = frame
            .split_off(..frame.len() - rest.len() + body_len)
            .unwrap();
        records.extend((table == b"job").then(|| record.to_vec()));
    }
    records
}

pub(crate) fn until<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_mins(1);
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(Instant::now() < deadline, "waited in vain for {what}");
        thread::sleep(Duration::from_millis(5));
    }
}
