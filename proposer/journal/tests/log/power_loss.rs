//! Both logs on a disk that loses power: they start, and have a prefix of their history with every acknowledged write.

use std::sync::{Arc, mpsc};
use std::{fs, iter};

use proposer::internal::backup;
use proposer::internal::power_loss::{Run, simulate};
use proposer::testing::{Blob, End, Random, Recorder, for_each_seed};
use proposer::{
    Caller, CompactionLimit, Epoch, Key, Proposer as _, Replica as _, StartError, Term, Version,
};
use proposer_journal::internal::{Entry, EntryId, EntryKind, RaftLog, Vault};
use proposer_journal::{Journal, JournalOptions};
use proposer_testing::is_linux_or_skip;

const REPLAY: &str = "cargo test --workspace --test log power_loss::";
/// Begins most payloads.
const SECRET: &str = "a secret";
/// The number of operations in a run, by the number of crashes before it.
const OPERATIONS: [usize; 3] = [24, 1, 0];

/// Each list has the acknowledged value, and then the values of the operations in progress.
#[derive(Clone)]
struct Promised<C> {
    contents: Vec<C>,
    keys: Vec<Option<Key>>,
    backups: Vec<Option<Vec<u8>>>,
}

impl<C: Default> Default for Promised<C> {
    fn default() -> Self {
        Self {
            contents: vec![C::default()],
            keys: vec![None],
            backups: vec![None],
        }
    }
}

impl<C: Clone> Promised<C> {
    fn newest(&self) -> &C {
        self.contents.last().unwrap()
    }

    fn allow(&mut self, change: impl FnOnce(&mut C)) {
        let mut next = self.newest().clone();
        change(&mut next);
        self.contents.push(next);
    }

    fn acknowledge(&mut self) {
        self.contents = vec![self.newest().clone()];
    }
}

fn options(random: &mut Random) -> JournalOptions {
    JournalOptions {
        file_entries_max: 2 + random.below(10),
        compact_after_entries: CompactionLimit::Fixed(10 + random.number() % 30),
        history_entries_kept: random.number() % 4,
        memory_bytes_max: 1_000,
        ..JournalOptions::default()
    }
}

/// Most payloads span sectors. Some look like unwritten space, and a few reach past the zeros that the log writes ahead.
fn payload(random: &mut Random) -> Blob {
    let bytes = match random.below(200) {
        0 => vec![1; 140_000],
        1..20 => vec![0; random.below(2_000)],
        _ => [
            SECRET.as_bytes(),
            Blob::new(random.number(), random.below(1_000)).as_ref(),
        ]
        .concat(),
    };
    Blob::from(&*bytes)
}

/// Opens the directory with one of the keys that its user may try. Sometimes that start turns encryption on.
fn open<C: Clone, L>(
    run: &mut Run<Promised<C>>,
    start: impl FnOnce(Arc<Vault>, JournalOptions) -> L,
) -> L {
    let (dir, keys) = (run.dir.join("service/state"), &run.promised().keys);
    assert!(
        keys.contains(&None) || !run.has_text(SECRET),
        "a file is not encrypted"
    );
    if *keys == [None] && run.random.one_in(8) {
        run.promise(|it| it.keys.push(Some([0; 32].into())));
    }
    let mut keys = run.promised().keys.clone();
    if run.random.one_in(2) {
        keys.reverse();
    }
    let vault = keys
        .iter()
        .find_map(|key| match Vault::open(&dir, key.as_ref(), &[]) {
            Err(StartError::MissingKey { .. } | StartError::WrongKey { .. }) => None,
            vault => Some(vault.unwrap()),
        });
    let vault = vault.expect("a key opens the directory");
    let (key, log) = (vault.key(), start(vault, options(&mut run.random)));
    run.promise(|it| it.keys = vec![key]);
    log
}

/// Checks what a start has found. Readers see it, so it must stay.
fn check<C: Clone + PartialEq>(run: &mut Run<Promised<C>>, found: C) {
    assert!(
        run.promised().contents.contains(&found),
        "the log has lost or invented a write"
    );
    run.promise(|it| it.contents = vec![found]);
}

fn change_key<C: Clone>(run: &mut Run<Promised<C>>, set: impl FnOnce(Option<&Key>)) {
    let key = run
        .random
        .pick(&[None, None, Some([1; 32]), Some([2; 32])])
        .flatten()
        .map(Key::from);
    run.promise(|it| it.keys.push(key.clone()));
    set(key.as_ref());
    run.promise(|it| it.keys = vec![key]);
}

type JournalRun = Run<Promised<Vec<Blob>>>;

fn start_journal(run: &mut JournalRun) -> (Journal, Arc<Recorder>) {
    let recorder = Arc::new(Recorder::new());
    let journal = open(run, |vault, options| {
        let journal = Journal::in_vault(vault, options).unwrap();
        journal.start(recorder.clone()).unwrap();
        journal
    });
    check(run, recorder.payloads());
    (journal, recorder)
}

fn run_journal(run: &mut JournalRun) {
    let file = run.dir.join("backup");
    assert!(
        run.promised().backups.contains(&fs::read(&file).ok()),
        "the backup is old or incomplete"
    );
    let (mut journal, mut recorder) = start_journal(run);
    for _ in 0..OPERATIONS[run.crashes] {
        match run.random.below(12) {
            0 | 1 => drop(journal.compact_now().unwrap()),
            2 | 3 => change_key(run, |key| journal.set_key(key).unwrap()),
            4 => {
                journal.stop();
                (journal, recorder) = start_journal(run);
            }
            5 => {
                let saved = Blob::new(run.random.number(), 1_500).as_ref().to_vec();
                run.promise(|it| it.backups.push(Some(saved.clone())));
                backup::replace_file(&file, |out| out.write_all(&saved)).unwrap();
                run.promise(|it| it.backups = vec![Some(saved)]);
            }
            kind => {
                // A restore is a transaction that begins an epoch.
                let epoch =
                    (kind == 6).then(|| Epoch::new(recorder.log_position().epoch.get() + 1));
                let group: Vec<_> = (0..=run.random.below(6))
                    .map(|_| payload(&mut run.random))
                    .collect();
                run.promise(|it| {
                    for new in &group {
                        it.allow(|all| all.push(new.clone()));
                    }
                });
                let mut last = None;
                let caller = match group.len() {
                    1 => Caller::Blocking,
                    _ => Caller::Other,
                };
                for payload in &group {
                    let (id, turn) = recorder
                        .submit_as(&journal, caller, epoch, payload.clone())
                        .unwrap();
                    if let Some(turn) = turn {
                        turn.run();
                    }
                    last = Some(id);
                }
                assert_eq!(recorder.wait(last.unwrap()), End::Applied);
                run.promise(Promised::acknowledge);
            }
        }
    }
}

#[test]
fn a_journal_keeps_every_acknowledged_write() {
    if is_linux_or_skip() {
        for_each_seed(REPLAY, 2, |seed| simulate(seed, 40, run_journal));
    }
}

/// The content of a member's log.
#[derive(Clone, Default, PartialEq)]
struct Member {
    vote: Option<Arc<[u8]>>,
    purged: Option<EntryId>,
    entries: Vec<Entry>,
}

fn start_member(run: &mut Run<Promised<Member>>) -> RaftLog {
    let log = open(run, |vault, options| {
        let log = RaftLog::in_vault(&vault, &options).unwrap();
        log.set_key(vault.key().as_ref(), || Ok(())).unwrap();
        log
    });
    let entries = log.read(0..u64::MAX, usize::MAX).unwrap();
    assert_eq!(
        log.last(),
        entries.last().map(|last| last.id).or(log.purged())
    );
    check(
        run,
        Member {
            vote: log.vote(),
            purged: log.purged(),
            entries,
        },
    );
    log
}

fn run_member(run: &mut Run<Promised<Member>>) {
    let mut log = start_member(run);
    for _ in 0..OPERATIONS[run.crashes] {
        let ids: Vec<_> = run
            .promised()
            .newest()
            .entries
            .iter()
            .map(|entry| entry.id)
            .collect();
        let term =
            Term::new(log.last().map_or(1, |last| last.term.get()) + run.random.number() % 2);
        let next = log.last().map_or(0, |last| last.index + 1);
        match (run.random.below(14), run.random.pick(&ids)) {
            (0 | 1, _) => change_key(run, |key| log.set_key(key, || Ok(())).unwrap()),
            (2, _) => {
                drop(log);
                run.promise(Promised::acknowledge);
                log = start_member(run);
            }
            (3 | 4, _) => {
                // Each new file repeats the vote, so its first write may span several sectors.
                let vote = run
                    .random
                    .number()
                    .to_le_bytes()
                    .repeat(1 + run.random.below(130));
                run.promise(|it| it.allow(|log| log.vote = Some(vote.as_slice().into())));
                log.save_vote(&vote).unwrap();
                run.promise(Promised::acknowledge);
            }
            (5 | 6, Some(first)) => {
                run.promise(|it| it.allow(|log| log.entries.retain(|entry| entry.id < first)));
                log.truncate_after(first.index.checked_sub(1)).unwrap();
            }
            (kind @ (7 | 8), own) => {
                // A received state may end after the log.
                let last = own.filter(|_| kind == 7).unwrap_or(EntryId {
                    term,
                    index: next + 3,
                });
                let purge = |log: &mut Member| {
                    log.entries.retain(|entry| entry.id > last);
                    log.purged = Some(last);
                };
                run.promise(|it| it.allow(purge));
                log.purge_to(last).unwrap();
            }
            _ => {
                let indexes = next..=next + run.random.number() % 6;
                let payloads = iter::repeat_with(|| payload(&mut run.random).as_ref().into());
                let entry = |(index, payload)| Entry {
                    id: EntryId { term, index },
                    kind: EntryKind::Group,
                    payload,
                };
                let group: Vec<_> = indexes.zip(payloads).map(entry).collect();
                run.promise(|it| {
                    for new in &group {
                        it.allow(|log| log.entries.push(new.clone()));
                    }
                });
                let (report, durable) = mpsc::channel();
                log.append(group, move |result| report.send(result).unwrap())
                    .unwrap();
                durable.recv().unwrap().unwrap();
                run.promise(Promised::acknowledge);
            }
        }
    }
}

#[test]
fn the_log_of_a_member_keeps_its_vote_and_every_acknowledged_entry() {
    if is_linux_or_skip() {
        for_each_seed(REPLAY, 2, |seed| simulate(seed, 40, run_member));
    }
}

/// The next start removes all old files, so it converts none, and has no other reason to flush their directory again.
#[test]
fn an_interrupted_decryption_leaves_no_plain_text() {
    let program = |run: &mut Run<Promised<Member>>| {
        if run.crashes > 0 {
            return drop(start_member(run));
        }
        run.promise(|it| it.keys = vec![Some([1; 32].into())]);
        let (log, id) = (
            start_member(run),
            EntryId {
                term: Term::new(1),
                index: 0,
            },
        );
        let entry = Entry {
            id,
            kind: EntryKind::Group,
            payload: SECRET.as_bytes().into(),
        };
        log.append(vec![entry], drop).unwrap();
        log.truncate_after(None).unwrap();
        log.save_cluster(1).unwrap();
        run.promise(|it| it.keys.push(None));
        run.skip_to_here();
        log.set_key(None, || Ok(())).unwrap();
    };
    if is_linux_or_skip() {
        for_each_seed(REPLAY, 2, |seed| simulate(seed, 20, program));
    }
}

/// Each backup is of another epoch, so it moves its predecessor aside.
#[test]
fn no_backup_of_another_epoch_is_lost() {
    let content = |epoch: u8| [&b"STATEHSE"[..], &[epoch; 600]].concat();
    let position = |epoch: u8| (Epoch::new(epoch.into()), Version::new(1));
    let program = |run: &mut Run<u8>| {
        let (file, saved) = (run.dir.join("backup"), *run.promised());
        let entries = fs::read_dir(&run.dir).unwrap().map(|it| it.unwrap().path());
        let named = entries.filter(|path| path.extension().is_none_or(|end| end != "part"));
        let found: Vec<_> = named.map(|path| fs::read(path).unwrap()).collect();
        assert!((1..=saved).all(|epoch| found.contains(&content(epoch))));
        let newest = fs::read(&file).unwrap_or_default();
        assert!(saved == 0 || (saved..saved + 3).any(|epoch| newest == content(epoch)));
        for epoch in (saved + 1..).take([24, 1, 0][run.crashes]) {
            backup::save_as(&file, &|begin| Some(position(begin[8])), |out| {
                out.write_all(&content(epoch))?;
                Ok((position(epoch).0, position(epoch).1, ()))
            })
            .unwrap();
            run.promise(|saved| *saved = epoch);
        }
    };
    if is_linux_or_skip() {
        for_each_seed(REPLAY, 1, |seed| simulate(seed, 100, program));
    }
}
