//! Three managers on one machine: they share the state, and survive the loss of any one.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use controlapi_rpc::statehouse::StatusRequest;
use controlapi_rpc::statehouse::store_client::StoreClient;
use futures_util::future::join_all;
use stated_testing::loopback::unread_bytes;
use stated_testing::managers::{Host, Manager, are_complete, start_steady, start_three, tokens};
use stated_testing::worker::start_all;
use stated_testing::{
    Need, PATIENCE, add_arguments, assert_within, command, create, create_config, is_linux_or_skip,
    skip, socket_in, until, with_token,
};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::{Node, NodeRole, NodeSpec, RemoveNodeRequest, UpdateNodeRequest};
use tokio::time::timeout;
use tonic::{Code, Status};

use crate::remote::harness::until_writable;

/// Asks a manager to change the spec of a node. The leader changes nodes, too, so this repeats the request after a conflict.
async fn update(at: &Manager, id: &str, change: impl Fn(&mut NodeSpec)) -> Result<(), Status> {
    loop {
        let nodes = at.nodes().await?;
        let mut node = nodes.into_iter().find(|node| node.id == id).unwrap();
        change(node.spec.as_mut().unwrap());
        let request = UpdateNodeRequest {
            node_id: node.id,
            node_version: node.meta.and_then(|meta| meta.version),
            spec: node.spec,
        };
        match at.server.control().await.update_node(request).await {
            Err(status) if status.code() == Code::Aborted => {}
            done => return done.map(drop),
        }
    }
}

pub(crate) async fn set_role(at: &Manager, id: &str, role: NodeRole) -> Result<(), Status> {
    update(at, id, |spec| spec.set_desired_role(role)).await
}

#[tokio::test]
async fn three_managers_survive_the_loss_of_any_one() {
    let [mut first, mut second, third] = start_three().await;

    // Every manager accepts changes, and shows them at once.
    for (manager, name) in [(&first, "one"), (&second, "two"), (&third, "three")] {
        let mut control = manager.server.control().await;
        control.create_service(create(name)).await.unwrap();
        assert!(manager.has_service(name).await);
    }

    // The leader dies. The next request waits for another one, and the old one catches up when it returns.
    let mut control = second.server.control().await;
    first.kill();
    let died = Instant::now();
    if let Err(lost) = control.create_service(create("four")).await {
        // A busy follower sends the request before it reads that its connection has ended. It cannot know the outcome then.
        assert!(lost.message().contains("may have been made"), "{lost}");
        control.create_service(create("four")).await.unwrap();
    }
    assert_within(died.elapsed(), Duration::from_secs(10));
    first.start_again();
    until("it is back, with the same state", async || {
        let mut store = StoreClient::new(third.server.channel().await);
        let status = store.status(StatusRequest {}).await.unwrap().into_inner();
        let digests: BTreeSet<_> = status.members.iter().map(|member| &member.digest).collect();
        status.members.len() == 3
            && status.members.iter().all(|member| member.reachable)
            && digests.len() == 1
    })
    .await;
    assert!(first.has_service("four").await);

    // Managers run no tasks, and leave in two steps.
    let address = first.server.remote().to_owned();
    let is_first = |node: &&Node| {
        let status = node.manager_status.as_ref();
        status.is_some_and(|status| status.addr == address)
    };
    until("all answer", async || {
        let nodes = third.nodes().await;
        nodes.is_ok_and(|nodes| are_complete(&nodes, 3))
    })
    .await;
    let node = third.nodes().await.unwrap().iter().find(is_first).cloned();
    let node = node.unwrap();
    assert_eq!(node.spec.unwrap().availability(), Availability::Drain);
    let activate = |spec: &mut NodeSpec| spec.set_availability(Availability::Active);
    let refused = update(&third, &node.id, activate).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition, "{refused}");
    let removal = RemoveNodeRequest {
        node_id: node.id.clone(),
        force: true,
    };
    let refused = control.remove_node(removal.clone()).await.unwrap_err();
    assert!(refused.message().contains("must be demoted"), "{refused}");
    set_role(&third, &node.id, NodeRole::Worker).await.unwrap();
    // The removal waits until the vote is taken.
    control.remove_node(removal).await.unwrap();
    let text = first.log();
    assert!(text.contains("was removed from its cluster"), "{text}");
    assert_eq!(first.server.ended().code(), Some(5));
    second.kill();
    second.start_again();
    let mut control = second.server.control().await;
    control.create_service(create("five")).await.unwrap();
}

#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_request_that_dies_with_the_leader_has_an_unknown_outcome() {
    /// More than the members send each other while the test runs.
    const BYTES: usize = 20_000;
    if !is_linux_or_skip() {
        return;
    }
    let [mut first, second, _third] = start_steady().await;
    let mut control = second.server.control().await;
    control.create_service(create("one")).await.unwrap();
    first.server.pause();
    let killing = async {
        let has_arrived = async || unread_bytes(first.server.remote()) >= BYTES;
        until("the request has reached the leader's machine", has_arrived).await;
        first.kill();
    };
    let request = || create_config("two", BYTES);
    let (created, ()) = tokio::join!(control.create_config(request()), killing);
    let lost = created.unwrap_err();
    assert_eq!(lost.code(), Code::DeadlineExceeded, "{lost}");
    let text = lost.message();
    assert!(text.contains("may have been made"), "{text}");
    assert!(!text.contains("TLS"), "{text}");
    // The name is free, because the leader never read the request.
    until_writable(&second.server).await;
    control.create_config(request()).await.unwrap();
}

/// Regression: the kernel of a frozen leader accepts connections. A follower waited for the handshake without end, and so did all
/// requests after the first, also once there was another leader.
#[tokio::test]
async fn a_follower_that_connects_to_a_frozen_leader_goes_on_to_the_next() {
    let [first, second, _third] = start_three().await;
    first.server.pause();
    let writes = ["one", "two", "three"].map(async |name| {
        let mut control = second.server.control().await;
        control.create_service(create(name)).await.unwrap();
    });
    timeout(PATIENCE, join_all(writes)).await.unwrap();
}

#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn without_a_quorum_the_error_names_the_managers_that_do_not_answer() {
    let [mut first, mut second, third] = start_three().await;
    first.kill();
    second.kill();
    let mut control = third.server.control().await;
    let error = control.create_service(create("web")).await.unwrap_err();
    let message = error.message();
    assert!(message.contains("only 1 of 3 members answer"), "{message}");
    for missing in [&first, &second] {
        assert!(message.contains(missing.server.remote()), "{message}");
    }
    assert!(!message.contains(third.server.remote()), "{message}");
    assert!(third.services().await.is_empty());
    // Nobody can store that they are down.
    for node in third.nodes().await.unwrap() {
        let (manager, state) = (node.manager_status.unwrap(), node.status.unwrap().state());
        assert!(!manager.leader);
        assert_eq!(state == State::Ready, manager.addr == third.server.remote());
    }
}

#[tokio::test]
async fn after_the_loss_of_most_managers_one_continues_alone() {
    let [mut first, mut second, mut third] = start_three().await;
    let mut control = first.server.control().await;
    control.create_service(create("before")).await.unwrap();
    let directory = third.directory.path().to_owned();
    let force = || {
        let mut command = command(&directory.join("state"), &socket_in(&directory));
        let output = command.arg("--force-new-cluster").output().unwrap();
        let text = [output.stdout, output.stderr].concat();
        (output.status.success(), String::from_utf8(text).unwrap())
    };
    third.kill();
    let (succeeded, text) = force();
    assert!(
        !succeeded && text.contains("the cluster still has a quorum"),
        "{text}"
    );
    first.kill();
    second.kill();
    let (succeeded, text) = force();
    assert!(succeeded, "{text}");
    assert_eq!(text.matches("removed: manager").count(), 2, "{text}");
    let (succeeded, again) = force();
    assert!(succeeded && !again.contains("removed:"), "{again}");
    // Also with nobody to remove, the directory may be an old copy.
    assert_ne!(
        text.lines().next(),
        again.lines().next(),
        "the version leaps"
    );

    third.start_again();
    assert!(third.has_service("before").await);
    let mut control = third.server.control().await;
    control.create_service(create("alone")).await.unwrap();

    // The survivor has revoked this manager's certificate, but still tells it of the new cluster.
    let (code, text) = refused(first.directory.path(), &["--force-new-cluster"]);
    assert!(
        code != Some(0) && text.contains("which may have succeeded this one"),
        "{text}"
    );

    // The others were not lost after all. Together they have a quorum of the old cluster.
    first.start_again();
    second.start_again();
    let token = tokens(&third).await.manager;
    let fourth = Manager::start(Host::Here, Some((&third, &token)));
    until("the new manager has a vote", async || {
        let nodes = third.nodes().await;
        nodes.is_ok_and(|nodes| are_complete(&nodes, 2) && nodes.len() == 2)
    })
    .await;
    assert!(fourth.has_service("alone").await);
}

/// A manager did not listen during its force, so two forces took each other for lost.
#[tokio::test]
async fn a_force_notices_another_one_in_progress() {
    let [mut first, mut second, mut third] = start_three().await;
    for manager in [&mut first, &mut second, &mut third] {
        manager.kill();
    }
    // A silent address lets the first force wait for an answer.
    let silent = TcpListener::bind(third.server.remote()).unwrap();
    let directory = first.directory.path();
    let mut slow = command(&directory.join("state"), &socket_in(directory));
    let mut slow = slow
        .arg("--force-new-cluster")
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    silent.set_nonblocking(true).unwrap();
    let _asking = loop {
        match silent.accept() {
            Ok(asking) => break asking,
            Err(_) => assert_eq!(slow.try_wait().unwrap(), None, "it has not asked"),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    };
    drop(silent);
    let began = Instant::now();
    let (_, text) = refused(second.directory.path(), &["--force-new-cluster"]);
    let is_late = began.elapsed() > Duration::from_secs(4);
    assert!(slow.wait().unwrap().success());
    // After five seconds, the first force ends.
    if is_late {
        return skip(Need::FAST_MACHINE);
    }
    assert!(text.contains("is forcing a new cluster, too"), "{text}");
}

/// The dispatcher's own test shows that such a node gets three minutes.
#[tokio::test]
async fn a_forced_new_cluster_waits_for_its_engines() {
    let mut manager = Manager::start(Host::Here, None);
    let token = tokens(&manager).await.worker;
    drop(start_all(manager.server.remote(), &token, 1).await.unwrap());
    manager.kill();
    let (code, text) = refused(manager.directory.path(), &["--force-new-cluster"]);
    assert_eq!(code, Some(0), "{text}");
    manager.start_again();
    let mut nodes = manager.nodes().await.unwrap().into_iter();
    let engine = nodes.find(|node| node.role() == NodeRole::Worker).unwrap();
    let status = engine.status.unwrap();
    assert_eq!(status.state(), State::Unknown);
    assert!(status.message.contains("finds this one"), "{status:?}");
}

/// The request waited until the connection to the old leader broke, which took up to four seconds.
#[tokio::test]
async fn a_request_that_a_frozen_leader_has_received_ends_with_its_leadership() {
    let managers = start_three().await;
    let old = managers[0].leader().await.unwrap();
    let is_old = |manager: &&Manager| manager.server.remote() == old;
    let frozen = managers.iter().find(is_old).unwrap();
    let other = managers.iter().find(|manager| !is_old(manager)).unwrap();
    let mut control = other.server.control().await;
    control.create_service(create("before")).await.unwrap();
    frozen.server.pause();
    let answered = async {
        let answer = timeout(PATIENCE, control.create_service(create("web"))).await;
        (answer.expect("an answer"), Instant::now())
    };
    let replaced = async {
        until("another manager leads", async || {
            other.leader().await.is_some_and(|leader| leader != old)
        })
        .await;
        Instant::now()
    };
    let ((answer, answered), replaced) = tokio::join!(answered, replaced);
    let error = answer.unwrap_err();
    assert!(error.message().contains("read the state"), "{error}");
    let late = answered.saturating_duration_since(replaced);
    assert_within(late, Duration::from_secs(1));
    control.create_service(create("after")).await.unwrap();
    frozen.server.resume();
}

#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_longer_election_timeout_keeps_a_leader_that_stands_still() {
    let [first, second, _third] = start_steady().await;
    let mut control = second.server.control().await;
    control.create_service(create("before")).await.unwrap();
    first.server.pause();
    // With the default timeout, another manager would lead by then, and the write would have an unknown outcome.
    let stall = async {
        tokio::time::sleep(Duration::from_secs(2)).await;
        first.server.resume();
    };
    let (created, ()) = tokio::join!(control.create_service(create("during")), stall);
    created.unwrap();
    assert_eq!(second.leader().await.unwrap(), first.server.remote());
}

/// Runs a server that is expected not to start, and returns its exit code and its error.
pub(crate) fn refused(directory: &Path, arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = command(&directory.join("state"), &socket_in(directory));
    add_arguments(&mut command, arguments);
    let output = command.output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    (output.status.code(), text)
}

#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_join_gives_up_on_a_frozen_manager() {
    let token = tokens(&Manager::start(Host::Here, None)).await.manager;
    // Like a frozen manager, it accepts connections and says nothing.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = silent.local_addr().unwrap().to_string();
    let join = [
        "--listen-remote=127.0.0.1:0",
        "--join",
        &silent,
        &with_token(&token),
    ];
    let (code, text) = refused(tempfile::tempdir().unwrap().path(), &join);
    assert_eq!(code, Some(5), "{text}");
    assert!(text.contains("handshake timeout; check"), "{text}");
}

#[tokio::test]
async fn mistakes_in_the_command_line_have_clear_errors() {
    let mut manager = Manager::start(Host::Here, None);
    let tokens = tokens(&manager).await;
    let address = manager.server.remote();
    let other = tokens.manager.replacen(&tokens.manager[10..14], "zzzz", 1);
    let empty = tempfile::tempdir().unwrap();
    let join = |address: &str, token: &str| {
        let remote = ["--listen-remote", "127.0.0.1:0"];
        let join = ["--join", address, &with_token(token)];
        refused(empty.path(), &[&remote[..], &join[..]].concat())
    };
    let remote = [
        "--listen-remote",
        "127.0.0.1:0",
        &with_token(&tokens.manager),
    ];
    let own = ["--advertise", "127.0.0.1:1", "--join", "127.0.0.1:1"];
    let (code, text) = refused(empty.path(), &["--election-timeout-ms=5000"]);
    assert!(code == Some(2) && text.contains("400..=2000"), "{text}");
    let (code, text) = refused(empty.path(), &remote);
    assert_eq!(code, Some(2), "{text}");
    assert!(text.contains("a join token needs --join"), "{text}");
    // Regression: the token stayed in the list of processes for as long as the server ran.
    let flag = [
        remote[0],
        remote[1],
        "--join",
        address,
        "--token",
        &tokens.manager,
    ];
    let (code, text) = refused(empty.path(), &flag);
    assert!(code == Some(2) && text.contains("STATED_TOKEN"), "{text}");
    assert!(!text.contains(&tokens.manager), "{text}");
    for ((code, text), expected) in [
        (
            refused(empty.path(), &[&remote[..], &own].concat()),
            "that is this server",
        ),
        (join(address, "SWMTKN-1"), "is not a join token"),
        (join(address, &other), "does not belong to the cluster"),
        (join(address, &tokens.worker), "the token for workers"),
        (
            join("127.0.0.1:1", &tokens.manager),
            "cannot reach a manager",
        ),
    ] {
        assert_eq!(code, Some(5), "{text}");
        assert!(text.contains(expected), "{text}");
    }
    assert_eq!(
        manager.nodes().await.unwrap().len(),
        1,
        "none has left a node"
    );

    manager.kill();
    manager
        .arguments
        .extend(["--join", "127.0.0.1:1", &with_token(&other)].map(str::to_owned));
    manager.start_again();
    manager.server.ask_to_end();
    assert!(manager.server.ended().success());
    assert!(
        manager
            .log()
            .contains("the join token is not of this manager's cluster")
    );
    let (code, text) = refused(manager.directory.path(), &[]);
    assert_eq!(code, Some(3), "{text}");
    assert!(text.contains("--listen-remote"), "{text}");
}
