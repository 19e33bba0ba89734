//! All members of a cluster lose power at once. Each starts again, and a majority has every acknowledged write.

use std::assert_matches;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use proposer::internal::power_loss::{Run, simulate};
use proposer::testing::for_each_seed;
use proposer_journal::internal::{StoppedDir, Vault};
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::internal::replay_stopped;
use proposer_raft::{
    Authority, ClusterId, Identity, Key, MemberId, RaftBuilder, RaftOptions, StartError, Storage,
};
use proposer_testing::is_linux_or_skip;
use store_core::internal::offline;
use store_core::{Read as _, Snapshot, Store};

use crate::support::*;

const REPLAY: &str = "cargo test --workspace --test raft power_loss::";

#[derive(Clone, Default)]
struct Promised {
    /// The jobs below this number are acknowledged.
    jobs: usize,
    /// Whether the journal or the backup is complete, from which the cluster begins.
    is_prepared: bool,
    /// Whether the cluster has acknowledged a job.
    is_founded: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Origin {
    Journal,
    Backup,
    Nothing,
}

fn dir_of(base: &Path, id: MemberId) -> PathBuf {
    base.join(id.to_string())
}

/// Opens a storage, with the key if it needs one.
fn storage(dir: &Path) -> Storage {
    let key = Vault::open(dir, None, &[]).is_err().then(key);
    Storage::in_vault(&Vault::open(dir, key.as_ref(), &[]).unwrap()).unwrap()
}

fn key() -> Key {
    [1; 32].into()
}

fn has_jobs(store: &Store<Jobs>, count: usize) -> bool {
    let has =
        |view: &Snapshot<Jobs>| (0..count).all(|job| view.get::<Job>(&job.to_string()).is_some());
    count == 0 || store.try_view().is_ok_and(|view| has(&view))
}

struct Program<'a> {
    run: &'a mut Run<Promised>,
    cluster: Cluster,
    ids: &'static [MemberId],
    origin: Origin,
}

impl Program<'_> {
    fn run(run: &mut Run<Promised>, ids: &'static [MemberId], origin: Origin) {
        let options = RaftOptions {
            election_timeout: Duration::from_millis(50),
            commit_timeout: Duration::from_secs(1),
            entries_kept: 0,
            group_entries_max: 1,
            ..RaftOptions::default()
        };
        let base = run.dir.clone();
        let configure = move |id, member: RaftBuilder| {
            member
                .storage(storage(&dir_of(&base, id)))
                .options(options.clone())
        };
        let cluster = Cluster::start_with(0, configure, Store::new);
        let mut program = Program {
            run,
            cluster,
            ids,
            origin,
        };
        if program.run.promised().is_founded {
            program.read_stopped();
        }
        program.prepare();
        for id in ids {
            program.start(*id);
        }
        match program.run.crashes {
            0 => program.work(),
            // An election takes ten times as long as the starts.
            1 if ids.len() == 1 || program.run.random.one_in(3) => program.write_to_all(),
            2 if program.run.promised().is_founded => program.check_majority(),
            _ => {}
        }
    }

    /// Reads the directories as `store-cli` does. Only a lone member knows of each commit.
    fn read_stopped(&self) {
        for id in self.ids {
            let dir = StoppedDir::open(&dir_of(&self.run.dir, *id), Some(&key())).unwrap();
            let (read, state) = offline::load::<Jobs, _>(|it| replay_stopped(&dir, &*it, None));
            let jobs = state.len::<Job>();
            assert!(read.is_ok() || jobs == 0, "{read:?}");
            assert!(self.ids.len() > 1 || jobs >= self.run.promised().jobs);
        }
    }

    fn prepare(&mut self) {
        let dir = dir_of(&self.run.dir, ONE);
        let journal = |dir: &Path| {
            let journal =
                Arc::new(Journal::open_or_create(dir, JournalOptions::default()).unwrap());
            (Store::<Jobs>::new(Arc::clone(&journal)).unwrap(), journal)
        };
        if self.run.promised().is_founded && self.run.random.one_in(4) {
            let stranger = self
                .cluster
                .restart_with(FOUR, |member| member.storage(storage(&dir)).join());
            assert_matches!(stranger, Err(StartError::OtherMember { .. }));
        } else if self.run.promised().is_prepared {
            // Until a takeover is complete, its user may go back.
            if self.run.random.one_in(4) && storage(&dir).is_journal().unwrap() {
                assert!(has_jobs(&journal(&dir).0, self.run.promised().jobs));
            }
        } else if self.origin != Origin::Nothing {
            let elsewhere = tempfile::tempdir().unwrap();
            let (store, journal) = journal(if self.origin == Origin::Journal {
                &dir
            } else {
                elsewhere.path()
            });
            store.update(|tx| tx.upsert(Job::new("0"))).unwrap();
            journal.compact_now().unwrap();
            store.update(|tx| tx.upsert(Job::new("1"))).unwrap();
            store
                .backup()
                .to_file(self.run.dir.join("backup"))
                .wait()
                .unwrap();
            self.run.promise(|it| (it.jobs, it.is_prepared) = (2, true));
        }
    }

    fn start(&self, id: MemberId) {
        let list: Vec<_> = self
            .ids
            .iter()
            .map(|id| (*id, format!("member-{id}")))
            .collect();
        let open = |member: RaftBuilder| match self.origin {
            Origin::Journal => member.members(&list).take_over_from(ONE).open_or_create(),
            Origin::Backup => member
                .members(&list)
                .backup(self.run.dir.join("backup"))
                .open_or_create(),
            Origin::Nothing => member.members(&list).open_or_create(),
        };
        self.cluster.restart_with(id, open).unwrap();
    }

    fn work(&mut self) {
        self.write_to_all();
        for step in 0..6 {
            let member = self.cluster.member(self.run.random.pick(self.ids).unwrap());
            match step % 3 {
                0 if self.ids.len() > 1 => self.depose(step > 0),
                0 | 1 => member.raft.compact_now().wait().unwrap(),
                _ => member.raft.set_key((step == 2).then(key).as_ref()).unwrap(),
            }
            self.write_to_all();
        }
    }

    /// Leaves the leader with entries that the next one replaces, by its log or by a checkpoint.
    fn depose(&mut self, is_compacted: bool) {
        let leader = self.cluster.leader();
        self.cluster.cut_off(leader.id);
        write_in_vain(&leader, 6);
        self.cluster.stop(leader.id);
        self.write_to_all();
        for other in self.cluster.members().iter().filter(|_| is_compacted) {
            other.raft.compact_now().wait().unwrap();
        }
        self.cluster.reconnect(leader.id);
        self.start(leader.id);
    }

    fn write_to_all(&mut self) {
        let version = self.cluster.create(&self.run.promised().jobs.to_string());
        self.run
            .promise(|it| (it.jobs, it.is_founded) = (it.jobs + 1, true));
        self.cluster.assert_agreement(version);
        assert!(has_jobs(
            &self.cluster.members()[0].store,
            self.run.promised().jobs
        ));
    }

    /// Lets each member continue alone, which shows what its own disk has.
    fn check_majority(&self) {
        let is_complete = |id: &&MemberId| {
            self.cluster.stop_all();
            let alone = self.cluster.force(**id);
            alone.is_ok_and(|member| has_jobs(&member.store, self.run.promised().jobs))
        };
        assert!(
            self.ids.iter().filter(is_complete).count() > self.ids.len() / 2,
            "a member has forgotten an entry"
        );
    }
}

fn check(ids: &'static [MemberId], seeds: u64, moments: usize) {
    if is_linux_or_skip() {
        for_each_seed(REPLAY, seeds, |seed| {
            let origin = [Origin::Journal, Origin::Backup, Origin::Nothing][(seed % 3) as usize];
            simulate(seed, moments, |run| Program::run(run, ids, origin));
        });
    }
}

#[test]
fn a_lone_member_keeps_every_acknowledged_write() {
    check(&[ONE], 2, 15);
}

#[test]
fn three_members_keep_every_acknowledged_write() {
    check(&[ONE, TWO, THREE], 1, 10);
}

#[test]
fn an_interrupted_force_is_completed_by_the_same_start() {
    let program = |run: &mut Run<Option<ClusterId>>| {
        let (dir, options) = (run.dir.join("data"), RaftOptions::default());
        let ended = run.promised().unwrap_or_else(|| {
            // In another directory, so that nearly all moments of the simulation belong to the force.
            let first = tempfile::tempdir().unwrap();
            let cluster = on_disk(2, first.path(), options.clone());
            cluster.assert_agreement(cluster.create("0"));
            let ended = cluster.member(ONE).raft.cluster_id().unwrap();
            cluster.stop_all();
            _ = std::fs::remove_dir_all(&dir);
            copy(&first.path().join("1"), &dir.join("1"));
            for file in files_in(&dir) {
                proposer::internal::files::flush_file(&std::fs::File::open(&file).unwrap())
                    .unwrap();
                proposer::internal::files::create_dir(file.parent().unwrap()).unwrap();
                proposer::internal::files::flush_dir(file.parent().unwrap()).unwrap();
            }
            run.promise(|it| *it = Some(ended));
            ended
        });
        let cluster = on_disk(0, &dir, options);
        let start = || cluster.restart_with(ONE, |it| it.force_new_cluster_from(ONE, ended).join());
        let member = start().unwrap();
        assert!(has_jobs(&member.store, 1) && member.store.view().version().has_leapt());
        assert_eq!(member.raft.members().len(), 1);
        let new = member.raft.cluster_id();
        assert_eq!(start().unwrap().raft.cluster_id(), new, "it forces again");
    };
    if is_linux_or_skip() {
        for_each_seed(REPLAY, 1, |seed| simulate(seed, 30, program));
    }
}

#[test]
fn the_authority_and_the_certificates_stay() {
    let program = |run: &mut Run<[Option<Vec<u8>>; 2]>| {
        let [file, dir] = ["keys/authority.key", "service/1"].map(|name| run.dir.join(name));
        let authority = Authority::open(&file).unwrap();
        let key = std::fs::read(file).unwrap();
        run.promise(|[promised, _]| {
            assert!(
                *promised.get_or_insert(key.clone()) == key,
                "the authority is new"
            );
        });
        if run.promised()[1].is_none() {
            authority.certify(&dir).unwrap();
        }
        let own = Identity::read(dir).unwrap();
        let own = [own.key, own.certificate, own.authority].concat();
        run.promise(|[_, promised]| {
            assert!(
                *promised.get_or_insert(own.clone()) == own,
                "a certificate is torn"
            );
        });
    };
    if is_linux_or_skip() {
        for_each_seed(REPLAY, 1, |seed| simulate(seed, 20, program));
    }
}
