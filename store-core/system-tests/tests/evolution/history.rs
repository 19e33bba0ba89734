//! One random history: the steps of an operator, and the rule that a correct program starts, writes and keeps running.

use std::collections::{BTreeMap, BTreeSet};

use proposer::AbortReason;
use proposer::testing::{Random, report_progress};
use store_core::{ProblemKind, StoreOptions, TransactionError, WriteError};

use crate::facts::{Dice, Facts};
use crate::families::{Change, Family};
use crate::logs::{Logs, until};
use crate::release::{Objects, Release, Running};
use crate::truth::Truth;
use crate::types::SHAPES;

/// No later write has this key. A build that first starts on an empty table has nothing to misread.
const ANCHOR: u8 = 100;

#[derive(Debug, Default)]
pub(crate) struct Counts {
    /// The writes of an object that has values which the leader does not see.
    pub(crate) carried: u32,
    pub(crate) refused: u32,
    /// The refusals of a start whose advice the user has followed.
    pub(crate) advised: u32,
}

struct Member {
    release: usize,
    is_canary: bool,
    keeps_fields: bool,
    store: Box<dyn Running>,
}

struct Backup {
    bytes: Vec<u8>,
    truth: Truth,
    is_imported: bool,
}

struct History<'a> {
    family: &'a Family,
    /// Those of the family, as the user has corrected them.
    releases: Vec<Release>,
    /// For each release, the fields that a refusal has told the user to keep.
    kept_fields: BTreeMap<usize, Vec<String>>,
    logs: &'a mut dyn Logs,
    dice: Dice,
    members: BTreeMap<usize, Member>,
    /// The releases that are known to have led.
    have_led: BTreeSet<usize>,
    /// The newest release that has led. A release is tried only after its predecessor has.
    newest: usize,
    /// No earlier release returns.
    oldest: usize,
    /// The highest format that has been written.
    format: u32,
    truth: Truth,
    backup: Option<Backup>,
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
    let of_family = family.name.bytes().map(u64::from).sum::<u64>();
    let mut history = History {
        family,
        releases: family.releases.clone(),
        kept_fields: BTreeMap::new(),
        logs,
        dice: Dice {
            random: Random::new(seed ^ of_family << 32),
            shape: family.shape,
            has_moved: false,
            has_unset: false,
        },
        members: BTreeMap::new(),
        have_led: BTreeSet::new(),
        newest: 0,
        oldest: 0,
        format: 1,
        truth: Truth::default(),
        backup: None,
        counts,
    };
    for member in 0..history.logs.members() {
        history.open(member, 0, false).unwrap();
    }
    history.logs.found();
    while history.truth.facts.is_empty() {
        history.write(ANCHOR, false);
    }
    if matches!(family.change, Change::Correct | Change::Unordered) && history.dice.below(2) == 0 {
        history.empty(ANCHOR);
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
        let release = self.choose_release();
        let is_canary = self.dice.below(5) == 0;
        match self.dice.below(24) {
            0..5 => self.restart(member, release, is_canary),
            5 => self.logs.hand_over(self.leader()),
            6 | 7 => self.logs.compact(member),
            8 if self.members.len() > 1 => {
                // The member will need the leader's checkpoint.
                self.members.remove(&member);
                self.write(0, false);
                self.members
                    .keys()
                    .for_each(|other| self.logs.compact(*other));
                self.restart(member, release, is_canary);
            }
            9 => self.save(member),
            10 | 11 => self.restore(),
            12 => self.rewrite(),
            13 => self.export_and_import(member),
            14 => self.roll_out(release),
            15 => (0..3).for_each(|id| self.empty(id)),
            _ => {
                let id = u8::try_from(self.dice.below(3)).unwrap();
                let deletes = self.truth.facts.contains_key(&id) && self.dice.below(12) == 0;
                self.write(id, deletes);
            }
        }
    }

    fn choose_release(&mut self) -> usize {
        let end = match self.family.change {
            Change::Unordered => self.releases.len(),
            _ => self.releases.len().min(self.newest + 2),
        };
        self.oldest + self.dice.below(end - self.oldest)
    }

    fn open(&mut self, member: usize, release: usize, is_canary: bool) -> Result<(), String> {
        self.members.remove(&member);
        let kept_fields = self.kept_fields.get(&release).cloned().unwrap_or_default();
        let keeps_fields = !kept_fields.is_empty();
        let options = StoreOptions {
            kept_fields,
            is_canary,
            ..StoreOptions::default()
        };
        let store = (self.releases[release].open)(self.logs.open(member), options);
        let store = store.map_err(|it| it.to_string())?;
        self.members.insert(
            member,
            Member {
                release,
                is_canary,
                keeps_fields,
                store,
            },
        );
        Ok(())
    }

    /// Starts a release, and does what each refusal says.
    fn restart(&mut self, member: usize, release: usize, is_canary: bool) {
        println!("member {member} starts release {release}, canary: {is_canary}");
        self.keep_within_two_releases(release);
        let program = self.releases[release];
        let is_too_old = program.format < self.format;
        let is_predictable =
            self.logs.members() == 1 && !is_too_old && !self.kept_fields.contains_key(&release);
        let backup = self
            .members
            .get(&member)
            .filter(|_| is_predictable)
            .map(|it| it.store.save());
        let started = self.open(member, release, is_canary).and_then(|()| {
            let store = &self.members[&member].store;
            let started = until("a start", || {
                store.catch_up().map(|it| it.then_some(())).transpose()
            });
            started.map_err(|it| it.to_string())
        });
        if let Some(backup) = backup {
            assert_eq!(
                (program.accepts)(&backup),
                started.is_ok(),
                "the check of a backup has not predicted {started:?}"
            );
        }
        let is_wrong = matches!(self.family.change, Change::Wrong) && release == 1;
        match started {
            Ok(()) if is_wrong => panic!("a wrong release has started"),
            // A journal lists a build during its start.
            Ok(()) if self.logs.members() == 1 => self.note_lead(member),
            Ok(()) => {}
            Err(_) if is_too_old => self.restart(
                member,
                self.releases
                    .iter()
                    .position(|it| it.format >= self.format)
                    .unwrap(),
                false,
            ),
            Err(refusal) if is_wrong => {
                assert!(refusal.contains("would lose or misread"), "{refusal}");
                self.restart(member, 0, false);
            }
            Err(refusal) => {
                self.members.remove(&member);
                self.follow_advice(member, release, &refusal);
                self.counts.advised += 1;
                self.restart(member, release, is_canary);
            }
        }
    }

    /// Only a start checks for a needed rewrite. So before the last release, a cluster leaves the first one and its backups behind.
    fn keep_within_two_releases(&mut self, release: usize) {
        let applies = matches!(self.family.change, Change::NeedsRewrite) && self.logs.members() > 1;
        if applies && release == 2 && self.oldest == 0 {
            self.oldest = 1;
            self.roll_out(1);
            self.write(0, false);
        }
        if applies && release == 2 && self.backup.is_some() {
            self.backup = None;
        }
    }

    fn follow_advice(&mut self, member: usize, release: usize, refusal: &str) {
        let last = self.releases.len() - 1;
        let setting = refusal.split("STATEHOUSE_KEEP_FIELDS='").nth(1);
        let may_lack_fields =
            matches!(self.family.change, Change::Unordered) || release < self.newest;
        match (self.family.change, setting) {
            (Change::Draft(corrections), _)
                if release == last && self.releases[last].format == 2 =>
            {
                let correction = corrections
                    .iter()
                    .find(|(advice, _)| refusal.contains(advice));
                self.releases[last] = correction.expect(refusal).1;
            }
            (Change::NeedsRewrite, _)
                if release > 0 && refusal.contains("`rewrite job` and `compact`") =>
            {
                let other = if release == last { last - 1 } else { last };
                self.restart(member, other, false);
                self.roll_out(other);
                self.rewrite();
                self.members.keys().for_each(|it| self.logs.compact(*it));
            }
            (_, Some(setting)) if may_lack_fields && !self.have_led.contains(&release) => {
                let fields = Vec::from_iter(
                    setting
                        .split('\'')
                        .next()
                        .unwrap()
                        .split(',')
                        .map(str::to_owned),
                );
                assert_ne!(
                    self.kept_fields.insert(release, fields.clone()),
                    Some(fields),
                    "{refusal}"
                );
            }
            _ => panic!("release {release} is refused: {refusal}"),
        }
    }

    fn roll_out(&mut self, release: usize) {
        for member in 0..self.logs.members() {
            if self
                .members
                .get(&member)
                .is_none_or(|it| it.release != release || it.is_canary)
            {
                self.restart(member, release, false);
            }
        }
    }

    /// Waits until all members have caught up, and a leader knows them all. A canary must hand over if that lets more writes pass.
    fn leader(&self) -> usize {
        until("a leader", || {
            let has_caught_up = |(id, member): (_, &Member)| {
                member
                    .store
                    .catch_up()
                    .unwrap_or_else(|failure| panic!("member {id} has stopped: {failure}"))
            };
            self.members.iter().all(has_caught_up).then_some(())?;
            let (id, leader) = self.members.iter().find(|(_, it)| it.store.leads())?;
            let Some(cluster) = leader.store.cluster() else {
                return Some(*id);
            };
            let is_freer = |it: &Member| {
                !it.is_canary && self.release_of(it).format == self.release_of(leader).format
            };
            let must_hand_over = leader.store.has_problem(ProblemKind::CanaryLeads)
                && self.members.values().any(is_freer);
            let programs = cluster.other_programs();
            let mut ids = self
                .members
                .values()
                .filter_map(|it| Some(it.store.cluster()?.stats().id));
            let is_known = |id| {
                id == cluster.stats().id || programs.iter().any(|it| it.id == id && it.is_running)
            };
            (ids.all(is_known) && !must_hand_over).then_some(*id)
        })
    }

    fn release_of(&self, member: &Member) -> Release {
        self.releases[member.release]
    }

    fn objects(&self, member: usize) -> Objects {
        self.members[&member].store.objects()
    }

    fn empty(&mut self, id: u8) {
        if self.truth.facts.contains_key(&id) {
            self.write(id, true);
        }
    }

    fn write(&mut self, id: u8, deletes: bool) {
        let leader = self.leader();
        let release = self.release_of(&self.members[&leader]);
        let old = self.objects(leader).remove(&id);
        let seen = old.clone().unwrap_or_default().1;
        println!("member {leader} writes {id}, deletes: {deletes}");
        (self.dice.has_moved, self.dice.has_unset) = (false, false);
        let written = self.members[&leader]
            .store
            .write(id, (!deletes).then_some(&mut self.dice));
        if let Err(error) = &written {
            self.check_refusal(leader, id, &seen, error);
        }
        // An outcome that is unknown is decided once a leader has answered a read.
        self.leader();
        let new = self.objects(leader).remove(&id);
        if new == old {
            return assert!(written.is_err(), "a write has no effect");
        }
        self.counts.carried +=
            u32::from(!deletes && !self.truth.hidden(id, &release, &seen).is_empty());
        match new {
            None => drop(self.truth.facts.remove(&id)),
            Some((_, new)) => self.truth.replace(id, &release, &seen, new),
        }
        self.note_commit(leader, 1);
    }

    /// A write may fail only for the sake of another release, because the leader has changed, or if it moves a value that it cannot see.
    fn check_refusal(
        &mut self,
        leader: usize,
        id: u8,
        seen: &Facts,
        error: &TransactionError<WriteError>,
    ) {
        let leader = &self.members[&leader];
        match error {
            TransactionError::Rejected(error) => {
                let text = error.to_string();
                let mut hidden = self
                    .truth
                    .hidden(id, &self.release_of(leader), seen)
                    .into_iter();
                let is_named = |path: &str| {
                    text.contains(&format!(
                        ".{}` of another release",
                        path.rsplit('/').next().unwrap()
                    ))
                };
                assert!(
                    hidden.any(|(path, _)| is_named(path)),
                    "the object has no such value: {text}"
                );
                // An unknown entry beside a flattened field may belong to that field.
                let is_flattened = SHAPES[self.dice.shape] == "Flattened";
                assert!(
                    self.dice.has_moved || (self.dice.has_unset && is_flattened),
                    "the write moves nothing: {text}"
                );
                self.counts.refused += 1;
            }
            TransactionError::Aborted(AbortReason::FirstWrite { member: None, .. }) => {
                assert!(leader.is_canary);
                assert!(
                    leader.store.has_problem(ProblemKind::CanaryLeads) || !leader.store.leads()
                );
            }
            _ => assert!(self.logs.members() > 1, "{error}"),
        }
    }

    fn note_commit(&mut self, leader: usize, changed: usize) {
        self.truth
            .take_records(&self.members[&leader].store.save(), changed);
        self.format = self.format.max(self.truth.highest_format());
        self.note_lead(leader);
    }

    fn note_lead(&mut self, leader: usize) {
        let leader = &self.members[&leader];
        self.have_led.insert(leader.release);
        if !leader.is_canary {
            self.truth.add_defaults(leader.store.objects());
        }
        // A default counts only once its release is no canary.
        if !(leader.is_canary && matches!(self.family.change, Change::NeedsRewrite)) {
            self.newest = self.newest.max(leader.release);
        }
    }

    fn rewrite(&mut self) {
        let leader = self.leader();
        println!("member {leader} rewrites");
        let (before, release) = (
            self.objects(leader),
            self.release_of(&self.members[&leader]),
        );
        self.members[&leader].store.rewrite();
        self.leader();
        let mut changed = 0;
        for (id, (version, facts)) in self.objects(leader) {
            assert_eq!(facts, before[&id].1, "a rewrite has changed a value");
            if version != before[&id].0 {
                self.truth.replace(id, &release, &before[&id].1, facts);
                changed += 1;
            }
        }
        if changed > 0 {
            self.note_commit(leader, changed);
        }
    }

    fn save(&mut self, member: usize) {
        println!("member {member} saves");
        self.backup = Some(Backup {
            bytes: self.members[&member].store.save(),
            truth: self.truth.clone(),
            is_imported: false,
        });
    }

    fn export_and_import(&mut self, member: usize) {
        println!("member {member} exports and imports");
        let release = self.release_of(&self.members[&member]);
        let bytes = (release.export_and_import)(&self.members[&member].store.save());
        let mut truth = self.truth.clone();
        for (id, (_, facts)) in self.objects(member) {
            truth.replace(id, &release, &facts.clone(), facts);
        }
        truth.take_records(&bytes, usize::MAX);
        if matches!(self.family.change, Change::Wrong) {
            assert!(
                !(self.releases[1].accepts)(&bytes),
                "an imported backup guards nothing"
            );
        }
        self.backup = Some(Backup {
            bytes,
            truth,
            is_imported: true,
        });
    }

    fn restore(&mut self) {
        let leader = self.leader();
        let Some(backup) = &self.backup else {
            return;
        };
        println!("member {leader} restores");
        let store = &self.members[&leader].store;
        let epoch = store.epoch();
        store.restore(&backup.bytes);
        self.leader();
        if store.epoch() == epoch {
            return;
        }
        self.truth = backup.truth.clone();
        if backup.is_imported || matches!(self.family.change, Change::Unordered) {
            // The backup may have fields that a release has not met under its list.
            self.have_led.clear();
        }
        self.note_commit(leader, 0);
    }

    fn check(&self) {
        self.leader();
        for member in self.members.values() {
            self.truth.check(
                &*member.store,
                &self.release_of(member),
                member.keeps_fields,
            );
        }
    }
}
