//! A journal becomes a cluster of three, with the same code on all members and at every start.

use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use proposer::log::RaftLog;
use proposer::{Journal, JournalOptions, Term};
use proposer_raft::testing::{TestCluster, TestMember};
use proposer_raft::{Key, MemberId, RaftBuilder, RaftOptions, StartError, Storage};
use store_core::{Changes, Followed, Position, Read as _, Snapshot, Store, Watch};
use store_service::{CommandOptions, Commands, RequestId};
use tokio::runtime::Runtime;

use crate::ledger::*;
use crate::support::*;

const FIRST: [(MemberId, &str); 3] = [(ONE, "member-1"), (TWO, "member-2"), (THREE, "member-3")];

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());

type Services = TestCluster<Changes<Ledger>, Service>;
type Member = Arc<TestMember<Changes<Ledger>, Service>>;

struct Service {
    tables: Store<Ledger>,
    commands: Commands<Append>,
}

/// What the clients of a journal know.
struct Known {
    request: RequestId,
    reply: u64,
    position: Position,
    token: Term,
}

fn open_journal(dir: &Path) -> Result<Store<Ledger>, StartError> {
    Store::new(Journal::open(dir, JournalOptions::default())?)
}

impl Service {
    fn new(tables: Store<Ledger>) -> Self {
        let (_context, mut options) = (RUNTIME.enter(), CommandOptions::default());
        options.timeout = PATIENCE;
        let commands = Commands::with_options(&tables, options);
        Self { tables, commands }
    }

    fn send(&self, id: &RequestId) -> u64 {
        let line = Append("line".to_owned());
        let done = RUNTIME.block_on(self.commands.send(id, &line));
        done.unwrap().value
    }
}

/// Writes three lines.
fn write_journal(dir: &Path) -> Known {
    let store = open_journal(dir).unwrap();
    let (service, request) = (Service::new(store.clone()), RequestId::random());
    let reply = service.send(&request);
    for _ in 0..2 {
        service.send(&RequestId::random());
    }
    let (position, token) = (store.view().position(), store.leading_term().unwrap());
    store.close();
    Known {
        request,
        reply,
        position,
        token,
    }
}

/// Removes the log, so that the other members need the saved state.
fn compact(dir: &Path) {
    let journal = Arc::new(Journal::open(dir, JournalOptions::default()).unwrap());
    let _store = Store::<Ledger>::new(Arc::clone(&journal)).unwrap();
    journal.compact_now().unwrap();
}

/// Returns a cluster in which no member runs yet. The directories are below `base`, and are named by the IDs.
fn cluster(base: &Path) -> Services {
    let base = base.to_owned();
    Services::start_with(
        0,
        move |id, member| {
            member
                .members(&FIRST)
                .dir(base.join(id.to_string()))
                .take_over()
        },
        |raft| Store::new(raft).map(Service::new),
    )
}

fn start(cluster: &Services, id: MemberId) -> Member {
    cluster.restart_with(id, RaftBuilder::open).unwrap()
}

/// Checks that every running member continues the journal, and adds a line.
fn assert_continues(cluster: &Services, known: &Known, lines: usize) {
    let members = cluster.members();
    assert!(cluster.leader().raft.term() > known.token);
    for member in &members {
        assert_eq!(member.store.send(&known.request), known.reply);
        let view = until("a read", || {
            member
                .store
                .tables
                .view_latest()
                .wait()
                .ok()
                .filter(Snapshot::has_state)
        });
        assert_eq!(view.len::<Line>(), lines);
        assert_eq!(
            member
                .raft
                .members()
                .iter()
                .filter(|it| it.is_voter)
                .count(),
            3
        );
    }
    members[0].store.send(&RequestId::random());
    for member in &members {
        let next = member
            .store
            .tables
            .follow(Watch::everything())
            .after(known.position)
            .recv();
        let version = known.position.version.next();
        assert!(matches!(next, Ok(Followed::Changes(batch)) if batch.version() == version));
    }
}

fn await_error(member: &Member, expected: &[&str]) {
    until("the reason", || {
        let error = member
            .store
            .tables
            .view_latest()
            .wait()
            .unwrap_err()
            .to_string();
        expected
            .iter()
            .all(|part| error.contains(part))
            .then_some(())
    });
    assert!(!member.store.tables.view().has_state());
}

#[test]
fn the_member_with_the_journal_founds_whatever_its_id_and_the_order_of_the_starts() {
    std::thread::scope(|scope| {
        for (founder, order) in [
            (ONE, [ONE, TWO, THREE]),
            (TWO, [ONE, THREE, TWO]),
            (THREE, [TWO, THREE, ONE]),
        ] {
            scope.spawn(move || {
                let base = tempfile::tempdir().unwrap();
                let dir = base.path().join(founder.to_string());
                let (known, cluster) = (write_journal(&dir), cluster(base.path()));
                if founder == THREE {
                    compact(&dir);
                }
                for id in order {
                    start(&cluster, id);
                }
                assert_continues(&cluster, &known, 3);
                cluster.stop(founder);
                assert_continues(&cluster, &known, 4);
                assert!(open_journal(&dir).is_err());
                for id in order {
                    cluster.stop(id);
                }
                for id in order {
                    start(&cluster, id);
                }
                assert_continues(&cluster, &known, 5);
            });
        }
    });
}

#[test]
fn a_crash_after_any_step_loses_nothing() {
    let base = tempfile::tempdir().unwrap();
    let [journal, adopted] = ["journal", "1"].map(|name| base.path().join(name));
    let known = write_journal(&journal);
    copy(&journal, &adopted);
    {
        // The founder takes all steps on its disk, but never begins an election.
        let (cluster, mut options) = (cluster(base.path()), RaftOptions::default());
        options.election_timeout = Duration::from_hours(1);
        let _others = [TWO, THREE].map(|id| start(&cluster, id));
        let founder = cluster
            .restart_with(ONE, |member| member.options(options).open())
            .unwrap();
        until("the takeover", || founder.raft.members().pop());
    }
    let open = |dir: &Path| RaftLog::open(dir, &JournalOptions::default()).unwrap();
    let done = open(&adopted);
    let members = done.read(done.last().unwrap().index..u64::MAX, 1).unwrap();
    let steps: [&(dyn Fn(&Path) + Sync); 4] = [
        &|dir| open(dir).save_cluster(done.cluster().unwrap()).unwrap(),
        &|dir| copy(&adopted.join("states"), &dir.join("states")),
        &|dir| open(dir).save_vote(&done.vote().unwrap()).unwrap(),
        &|dir| open(dir).append_and_flush(members.clone(), drop).unwrap(),
    ];
    std::thread::scope(|scope| {
        for taken in 1..=steps.len() {
            let (journal, known, steps) = (&journal, &known, &steps);
            scope.spawn(move || {
                let base = tempfile::tempdir().unwrap();
                let [dir, back] = ["1", "back"].map(|name| base.path().join(name));
                copy(journal, &dir);
                steps[..taken].iter().for_each(|step| step(&dir));
                copy(&dir, &back);
                let lines = open_journal(&back).map(|store| store.view().len::<Line>());
                assert_eq!(
                    lines.ok(),
                    (taken < 3).then_some(3),
                    "only the vote ends the journal"
                );
                let cluster = cluster(base.path());
                for id in [ONE, TWO, THREE] {
                    start(&cluster, id);
                }
                assert_continues(&cluster, known, 3);
            });
        }
    });
}

#[test]
fn two_journals_found_nothing_and_stay_journals() {
    let base = tempfile::tempdir().unwrap();
    let dirs = ["1", "3"].map(|name| base.path().join(name));
    let [known, _] = dirs.each_ref().map(|dir| write_journal(dir));
    let cluster = cluster(base.path());
    let [one, _, three] = [ONE, TWO, THREE].map(|id| start(&cluster, id));
    for member in [&one, &three] {
        await_error(member, &dirs.each_ref().map(|dir| dir.to_str().unwrap()));
    }
    assert!(one.raft.catch_up().wait().is_err());
    cluster.stop(ONE);
    three.store.tables.close();
    for dir in &dirs {
        assert_eq!(open_journal(dir).unwrap().view().len::<Line>(), 3);
    }
    std::fs::remove_dir_all(&dirs[1]).unwrap();
    for id in [ONE, THREE] {
        start(&cluster, id);
    }
    assert_continues(&cluster, &known, 3);
}

#[test]
fn an_old_copy_of_the_journal_founds_no_second_cluster() {
    let base = tempfile::tempdir().unwrap();
    let [dir, old] = ["1", "old"].map(|name| base.path().join(name));
    let (known, cluster) = (write_journal(&dir), cluster(base.path()));
    copy(&dir, &old);
    // The founder also encrypts its directory.
    let key = Key::generate().unwrap();
    cluster
        .restart_with(ONE, |member| member.key(&key).open())
        .unwrap();
    let _others = [TWO, THREE].map(|id| start(&cluster, id));
    assert_continues(&cluster, &known, 3);
    let stale = cluster.restart_with(ONE, |member| member.dir(&old).open());
    await_error(&stale.unwrap(), &[old.to_str().unwrap(), "member 2"]);
    cluster.stop(ONE);
    assert_continues(&cluster, &known, 4);
}

/// Release 0.2.4 could found a cluster in the directory of a journal.
#[test]
fn a_directory_with_two_logs_is_refused() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("1");
    write_journal(&dir);
    drop(Storage::open(dir.join("log")).unwrap());
    let started = cluster(base.path()).restart_with(ONE, RaftBuilder::open);
    let error = started.err().unwrap().to_string();
    assert!(error.contains(dir.join("log").to_str().unwrap()), "{error}");
}
