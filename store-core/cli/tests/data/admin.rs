//! The commands for a running service.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::time::Duration;

use clap::Parser as _;
use proposer::{MemberId, Version};
use proposer_raft::testing::{TestCluster, TestMember};
use proposer_raft::{RaftBuilder, RaftOptions};
use serde_json::{Value, json};
use store_cli::{AdminCommand, AdminServer, AdminSocket};
use store_core::{ProblemKind, Store, check_backup};

use crate::support::{Site, Tables, add, assert_has, fill};

type Member = TestMember<Store<Tables>>;

fn bytes(socket: &Path, line: &str) -> Result<Vec<u8>, String> {
    let (command, mut out) = (
        AdminCommand::parse_from(["jobs"].into_iter().chain(line.split(' '))),
        Vec::new(),
    );
    command
        .run(socket, &mut out)
        .map(|()| out)
        .map_err(|error| error.to_string())
}

pub(crate) fn run(socket: &Path, line: &str) -> Result<String, String> {
    bytes(socket, line).map(|out| String::from_utf8(out).unwrap())
}

fn status(socket: &Path) -> Value {
    serde_json::from_str(&run(socket, "status --json").unwrap()).unwrap()
}

#[track_caller]
pub(crate) fn assert_fails(result: Result<impl std::fmt::Debug, impl ToString>, expected: &str) {
    let error = result.map_err(|error| error.to_string()).unwrap_err();
    assert!(error.contains(expected), "{error}");
}

fn listen(member: &Member, socket: &Path) -> AdminServer {
    AdminSocket::new(&member.store)
        .member(&member.raft)
        .listen(socket)
        .unwrap()
}

#[test]
fn a_journal_has_status_and_backup() {
    let site = Site::new();
    let (store, socket) = (site.journal::<Tables>(), site.path("data/admin.sock"));
    assert_fails(run(&socket, "status"), "once the service has started");
    let server = AdminSocket::new(&store).listen(&socket).unwrap();
    fill(&store);
    // The backup has several pieces.
    add(&store, 4, &"x".repeat(60_000));

    let (found, epoch) = (status(&socket), store.view().epoch());
    assert_eq!(found["epoch"], epoch.to_string());
    assert_eq!(
        [&found["version"], &found["problems"], &found["cluster"]],
        [&json!(4), &json!([]), &Value::Null]
    );
    assert!(
        run(&socket, "status")
            .unwrap()
            .starts_with(&format!("version      4\nepoch        {epoch}\n"))
    );
    let file = site.path("jobs.backup");
    let printed = run(&socket, &format!("backup {}", file.display())).unwrap();
    for backup in [
        fs::read(&file).unwrap(),
        bytes(&socket, "backup -").unwrap(),
    ] {
        let report = check_backup::<Tables>(&*backup, None).unwrap();
        assert_eq!(
            (report.digest, format!("{report}\nepoch {epoch}\n")),
            (store.view().digest(), printed.clone())
        );
    }
    assert_fails(run(&socket, "member remove 1"), "no member of a cluster");
    assert_fails(
        run(
            &socket,
            &format!("backup {}", site.path("missing/file").display()),
        ),
        "missing/file is not written",
    );

    // The journal stays locked as long as any handle of the store exists.
    drop((server, store));
    assert!(!socket.exists());
    assert_eq!(site.journal::<Tables>().view().version(), Version::new(4));
}

#[test]
fn the_socket_is_private_and_replaces_only_a_dead_one() {
    let site = Site::new();
    let (store, socket) = (site.journal::<Tables>(), site.path("admin.sock"));
    let listen = || AdminSocket::new(&store).listen(&socket);
    fs::write(&socket, "notes").unwrap();
    assert_fails(listen(), "it is not a socket");
    fs::remove_file(&socket).unwrap();
    drop(UnixListener::bind(&socket).unwrap());
    let _server = listen().unwrap();
    assert_eq!(
        socket.metadata().unwrap().permissions().mode() & 0o777,
        0o600
    );
    assert_fails(listen(), "another process listens there");
    assert_fails(
        AdminSocket::new(&store).listen(site.path(&"long".repeat(30))),
        "cannot listen at",
    );

    let (mut newer, mut answer) = (UnixStream::connect(&socket).unwrap(), String::new());
    newer.write_all(b"\"defragment\"\n").unwrap();
    newer.read_to_string(&mut answer).unwrap();
    assert!(answer.contains("does not know this request"), "{answer}");

    let _idle: Vec<_> = (0..16)
        .map(|_| UnixStream::connect(&socket).unwrap())
        .collect();
    // The last command may have kept its turn so long that one of the idle connections was refused.
    let _spare = UnixStream::connect(&socket).unwrap();
    assert_fails(run(&socket, "status"), "16 commands are running");
}

#[test]
fn a_backup_that_breaks_off_keeps_the_previous_file() {
    let site = Site::new();
    let (socket, file) = (site.path("admin.sock"), site.path("jobs.backup"));
    fs::write(&file, "STATEHSE, previous").unwrap();
    let listener = UnixListener::bind(&socket).unwrap();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            listener
                .accept()
                .unwrap()
                .0
                .write_all(b"{\"piece\":9}\nhalf")
                .unwrap();
        });
        assert_fails(
            run(&socket, &format!("backup {}", file.display())),
            "ended before its answer",
        );
    });
    assert_eq!(fs::read(file).unwrap(), b"STATEHSE, previous");
}

#[test]
fn a_follower_changes_the_members_and_the_leader_hands_over() {
    let (site, cluster) = (Site::new(), TestCluster::start(Store::<Tables>::new));
    let (follower, socket) = (cluster.follower(), site.path("follower"));
    let _server = listen(&follower, &socket);
    let new = [4, 5].map(|id| {
        cluster
            .restart_with(MemberId::new(id), RaftBuilder::join)
            .unwrap()
    });
    let ids = || {
        let members = status(&socket)["cluster"]["members"]
            .as_array()
            .unwrap()
            .clone();
        members
            .iter()
            .map(|member| member["id"].as_str().unwrap().to_owned())
            .collect::<String>()
    };
    run(&socket, &format!("member add 4 {}", new[0].address)).unwrap();
    assert_eq!(ids(), "1234");
    assert_fails(
        run(&socket, "member replace 9 5 elsewhere"),
        "the cluster has no member 9",
    );
    // The new member can run the command, although it knows only the addresses of its builder.
    let members = follower.raft.members().into_iter();
    let mut list: Vec<_> = members.map(|member| (member.id, member.address)).collect();
    list[3] = (new[1].id, new[1].address.clone());
    let fifth = cluster.restart_with(new[1].id, |builder| builder.members(&list).open());
    let _own = listen(&fifth.unwrap(), &site.path("new"));
    let replaced = run(
        &site.path("new"),
        &format!("member replace 4 5 {}", new[1].address),
    );
    assert_eq!(
        replaced.unwrap(),
        "member 5 has a vote\nthe cluster has no member 4 now\n"
    );
    follower.store.view_latest().wait().unwrap();
    assert_eq!(ids(), "1235");
    assert_eq!(
        run(&socket, "member remove 5").unwrap(),
        "the cluster has no member 5 now\n"
    );
    assert!(
        run(&socket, "member remove 5")
            .unwrap()
            .starts_with("there was no member 5")
    );
    assert_eq!(ids(), "123");
    assert_eq!(
        status(&socket)["cluster"]["id"],
        follower.raft.cluster_id().unwrap().to_string()
    );

    let (leader, socket) = (cluster.leader(), site.path("current"));
    let _server = listen(&leader, &socket);
    run(&socket, "hand-over").unwrap();
    assert_eq!(leader.raft.leading_term(), None);
    assert!(
        run(&socket, "hand-over")
            .unwrap()
            .starts_with("this member does not lead")
    );
}

/// Sends a request, and returns its answers.
fn answers(socket: &Path, request: &Value) -> impl Iterator<Item = Value> + use<> {
    let mut stream = UnixStream::connect(socket).unwrap();
    writeln!(stream, "{request}").unwrap();
    let lines = BufReader::new(stream).lines();
    lines.map(|line| serde_json::from_str(&line.unwrap()).unwrap())
}

/// A request without a wait gets only the last answer.
#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_failed_addition_says_that_its_member_stays_listed() {
    let (site, cluster) = (Site::new(), TestCluster::start(Store::<Tables>::new));
    let socket = site.path("admin.sock");
    let _server = listen(&cluster.leader(), &socket);
    let released = json!({"add": {"id": 8, "address": "nowhere"}});
    let first = answers(&socket, &released).next().unwrap();
    assert_has(
        first["failed"].as_str().unwrap(),
        "or run `member remove 8`",
    );
    let brief = json!({"add": {"id": 8, "address": "nowhere", "wait_seconds": 1}});
    let last = answers(&socket, &brief).last().unwrap();
    assert_has(last["failed"].as_str().unwrap(), "or run `member remove 8`");
}

/// The command gave up after five seconds, while the DNS cache still had the old address of the pod.
#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn a_replacement_waits_for_its_member_and_says_so() {
    let (site, cluster) = (Site::new(), TestCluster::start(Store::<Tables>::new));
    let (socket, old) = (site.path("admin.sock"), cluster.follower().id);
    let _server = listen(&cluster.leader(), &socket);
    let new = cluster.restart_with(MemberId::new(4), RaftBuilder::join);
    let new = new.unwrap();
    cluster.cut_off(new.id);
    let request = json!({"replace": {"old": old.get(), "new": 4, "address": new.address, "wait_seconds": 120}});
    let mut answers = answers(&socket, &request);
    let first = answers.next().unwrap();
    let waiting = first["waiting"].as_str();
    assert_has(
        waiting.unwrap_or_else(|| panic!("{first}")),
        &format!("member 4 at {}", new.address),
    );
    cluster.reconnect(new.id);
    assert_has(
        answers.last().unwrap()["done"].as_str().unwrap(),
        "member 4 has a vote",
    );
}

#[test]
fn an_addition_asks_for_a_wait_that_outlasts_a_dns_cache() {
    let site = Site::new();
    let socket = site.path("admin.sock");
    let listener = UnixListener::bind(&socket).unwrap();
    for (name, ids) in [("add", "4"), ("replace", "3 4")] {
        std::thread::scope(|scope| {
            let service = scope.spawn(|| {
                let (mut stream, mut request) = (listener.accept().unwrap().0, String::new());
                BufReader::new(&stream).read_line(&mut request).unwrap();
                let answers = b"{\"waiting\":\"not yet\"}\n{\"done\":\"added\"}\n";
                stream.write_all(answers).unwrap();
                serde_json::from_str::<Value>(&request).unwrap()
            });
            let printed = run(&socket, &format!("member {name} {ids} d:1"));
            assert_eq!(printed.unwrap(), "added\n");
            assert_eq!(service.join().unwrap()[name]["wait_seconds"], 120);
        });
    }
}

/// After a failed replacement, only the table of the members showed the missing vote.
#[test]
fn a_member_without_a_vote_is_a_problem() {
    let (site, cluster) = (Site::new(), TestCluster::start(Store::<Tables>::new));
    let (socket, leader) = (site.path("admin.sock"), cluster.leader());
    let _server = listen(&leader, &socket);
    leader.raft.add(MemberId::new(8), "nowhere").wait().unwrap();
    let problems = status(&socket)["problems"].to_string();
    assert_has(&problems, "member 8 at nowhere has no vote");
}

#[test]
fn status_and_a_stale_backup_need_no_quorum() {
    let options = RaftOptions {
        commit_timeout: Duration::from_secs(2),
        ..RaftOptions::default()
    };
    let cluster = TestCluster::start_with(
        3,
        move |_, member| member.options(options.clone()),
        Store::<Tables>::new,
    );
    let (site, alone) = (Site::new(), cluster.leader());
    let socket = site.path("admin.sock");
    let _server = listen(&alone, &socket);
    alone.store.wait_for(Version::ZERO).wait().unwrap();
    cluster.cut_off(alone.id);
    assert_fails(run(&socket, "backup -"), "--allow-stale");
    check_backup::<Tables>(&*bytes(&socket, "backup --allow-stale -").unwrap(), None).unwrap();
    let mut problems = vec![format!(
        "this member knows no leader; {}",
        ProblemKind::NoLeader.advice()
    )];
    for other in cluster.members().iter().filter(|it| it.id != alone.id) {
        let (id, address) = (other.id, &other.address);
        problems.push(format!(
            "member {id} at {address} has a vote, but is silent; {}",
            ProblemKind::MemberSilent.advice()
        ));
    }
    assert_eq!(status(&socket)["problems"], json!(problems));
    assert!(run(&socket, "status").unwrap().contains("follower  silent"));
}
