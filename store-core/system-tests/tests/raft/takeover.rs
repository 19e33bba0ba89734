//! A journal becomes a cluster of three, with the same code on all members and at every start.

use std::assert_matches;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use proposer::Term;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::testing::{TestCluster, TestMember};
use proposer_raft::{Key, MemberId, Raft, RaftBuilder, RaftOptions, StartError, Storage};
use store_core::{Followed, Position, Read as _, Snapshot, Store, Watch};
use store_service::{CommandOptions, Commands, RequestId};
use tokio::runtime::Runtime;

use crate::ledger::*;
use crate::support::*;

const FIRST: [(MemberId, &str); 3] = [(ONE, "member-1"), (TWO, "member-2"), (THREE, "member-3")];

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());

type Services = TestCluster<Service>;
type Member = Arc<TestMember<Service>>;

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
    Store::new(Journal::open_or_create(dir, JournalOptions::default())?)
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

fn compact(dir: &Path) {
    let journal = Arc::new(Journal::open_or_create(dir, JournalOptions::default()).unwrap());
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
                .take_over_unchecked()
        },
        |raft| Store::new(raft).map(Service::new),
    )
}

fn start(cluster: &Services, id: MemberId) -> Member {
    cluster.restart_with(id, RaftBuilder::open).unwrap()
}

/// Opens a member whose reads soon fail with their reason.
fn impatient(member: RaftBuilder) -> Result<Raft, StartError> {
    let commit_timeout = Duration::from_millis(500);
    member
        .options(RaftOptions {
            commit_timeout,
            ..RaftOptions::default()
        })
        .open()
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
        assert_matches!(next, Ok(Followed::Changes(batch)) if batch.version() == version);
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
                // Loading the adopted state again would clear the history.
                let history = |id| cluster.member(id).store.tables.stats().history_changes;
                assert!(founder == THREE || history(founder) > history(THREE));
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

/// The founder decoded old entries at each start, and sent them to the others.
#[test]
fn the_cluster_begins_with_the_state_alone() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("1");
    {
        // The log keeps the entries of a table that the program no longer has.
        let journal = Arc::new(Journal::open_or_create(&dir, JournalOptions::default()).unwrap());
        let store = Store::<Jobs>::new(Arc::clone(&journal)).unwrap();
        store.update(|tx| tx.create(Job::new("old"))).unwrap();
        store.update(|tx| tx.delete::<Job>("old")).unwrap();
        journal.compact_now().unwrap();
    }
    let (known, cluster) = (write_journal(&dir), cluster(base.path()));
    let [.., founder] = [TWO, THREE, ONE].map(|id| start(&cluster, id));
    founder.store.tables.view_latest().wait().unwrap();
    assert_continues(&cluster, &known, 3);
}

/// The fixture is the founder of the test above, after the takeover of release 0.2.8.
#[test]
fn a_directory_that_opened_neither_as_a_journal_nor_as_a_member_opens() {
    let base = tempfile::tempdir().unwrap();
    copy(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/stuck-takeover"),
        &base.path().join("1"),
    );
    let cluster = cluster(base.path());
    for member in [ONE, TWO, THREE].map(|id| start(&cluster, id)) {
        assert_eq!(
            member
                .store
                .tables
                .view_latest()
                .wait()
                .unwrap()
                .len::<Line>(),
            3
        );
    }
}

#[test]
fn a_required_journal_prevents_an_empty_cluster() {
    let base = tempfile::tempdir().unwrap();
    let (dir, cluster) = (base.path().join("2"), cluster(base.path()));
    let start =
        |id, founder| cluster.restart_with(id, |member| member.take_over_from(founder).open());
    let refuses = |id, founder, reason| {
        let error = start(id, founder).err().unwrap().to_string();
        assert!(error.contains(reason), "{error}");
    };
    refuses(TWO, TWO, "it has no journal here");
    assert!(!dir.exists());
    refuses(
        ONE,
        FOUR,
        "member 4, which `take_over_from` names, is missing",
    );
    refuses(ONE, ONE, "it has no journal here");
    let known = write_journal(&dir);
    refuses(TWO, ONE, "it has a journal, but");
    for lines in [3, 4] {
        let _members = [ONE, TWO, THREE].map(|id| start(id, TWO).unwrap());
        assert_continues(&cluster, &known, lines);
    }
}

#[test]
fn reads_at_the_start_wait_for_the_takeover() {
    let base = tempfile::tempdir().unwrap();
    write_journal(&base.path().join("1"));
    let cluster = cluster(base.path());
    let founder = start(&cluster, ONE);
    let (view, caught_up) = (founder.store.tables.view_latest(), founder.raft.catch_up());
    let _others = [TWO, THREE].map(|id| start(&cluster, id));
    assert_eq!(view.wait().unwrap().len::<Line>(), 3);
    caught_up.wait().unwrap();
}

/// The member called the only copy of the data an old one, and advised to replace it.
#[test]
fn a_journal_that_has_missed_its_takeover_says_so_and_can_make_up_for_it() {
    let base = tempfile::tempdir().unwrap();
    let dir = base.path().join("data");
    let (known, cluster) = (write_journal(&dir), cluster(base.path()));
    let create = |id| cluster.restart_with(id, RaftBuilder::open_or_create);
    let _empty = [ONE, TWO, THREE].map(|id| create(id).unwrap());
    until("a report", || {
        base.path().join("2/log/stored").exists().then_some(())
    });
    let late = cluster
        .restart_with(ONE, |member| impatient(member.dir(&dir)))
        .unwrap();
    await_error(
        &late,
        &[
            "bootstrapped without this directory",
            "may have the only copy",
        ],
    );
    for id in [TWO, THREE] {
        cluster.stop(id);
    }
    for id in [TWO, THREE] {
        cluster
            .restart_with(id, |member| {
                member.dir(base.path().join(format!("new-{id}"))).open()
            })
            .unwrap();
    }
    assert_continues(&cluster, &known, 3);
}

#[test]
fn two_journals_found_nothing_and_stay_journals() {
    let base = tempfile::tempdir().unwrap();
    let dirs = ["1", "3"].map(|name| base.path().join(name));
    let [known, _] = dirs.each_ref().map(|dir| write_journal(dir));
    let cluster = cluster(base.path());
    start(&cluster, TWO);
    let [one, three] = [ONE, THREE].map(|id| cluster.restart_with(id, impatient).unwrap());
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
    let stale = cluster.restart_with(ONE, |member| impatient(member.dir(&old)));
    await_error(&stale.unwrap(), &[old.to_str().unwrap(), "already"]);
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

#[test]
fn the_way_back_begins_a_new_history() {
    let (base, mut backup) = (tempfile::tempdir().unwrap(), Vec::new());
    let (dir, cluster) = (base.path().join("1"), cluster(base.path()));
    write_journal(&dir);
    open_journal(&dir).unwrap().save(&mut backup).unwrap();
    let [first, ..] = FIRST.map(|(id, _)| start(&cluster, id));
    first.store.send(&RequestId::random());
    let lost = first.store.tables.view().position();

    let back = open_journal(&base.path().join("back")).unwrap();
    assert!(back.restore(&*backup).unwrap() > lost.version);
    let next = back.follow(Watch::everything()).after(lost).recv();
    assert_matches!(next, Ok(Followed::Snapshot(view)) if view.len::<Line>() == 3);
}

/// It got the advice for a damaged member: to discard the directory.
#[test]
fn a_damaged_journal_is_not_advised_to_join_anew() {
    let dir = tempfile::tempdir().unwrap();
    write_journal(dir.path());
    let file = files_in(&dir.path().join("log")).remove(0);
    let mut bytes = std::fs::read(&file).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    std::fs::write(file, bytes).unwrap();
    let error = Storage::open(&dir).unwrap_err().to_string();
    assert!(
        error.contains("open it as a journal first") && !error.contains("join anew"),
        "{error}"
    );
}
