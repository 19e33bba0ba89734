//! A cluster goes on, or says why not, when a machine has a full disk, an old or empty directory, or a new address.

use std::fs;
use std::process::Command;
use std::sync::Arc;

use controlapi_rpc::statehouse::store_client::StoreClient;
use controlapi_rpc::statehouse::{Member, RestoreRequest, SaveRequest, StatusRequest};
use proposer_raft::{InProcess, MemberId, Raft, Storage};
use stated_testing::disk::Disk;
use stated_testing::loopback::own_loopback;
use stated_testing::managers::{
    Host, Manager, are_complete, start_on, start_steady, start_three, tokens,
};
use stated_testing::{PATIENCE, create, create_config, until};
use store_core::Store;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{Node, Version, WatchRequest};
use store_objects::{Orchestration, pairing};
use tokio::time::timeout;
use tonic::Code;

use crate::cluster::refused;

/// Creates a service through a manager, even if an election is in the way.
async fn write(manager: &Manager, name: &str) {
    until("a change is accepted", async || {
        let _ = manager
            .server
            .control()
            .await
            .create_service(create(name))
            .await;
        manager.has_service(name).await
    })
    .await;
}

/// Waits until the managers know each other at their current addresses, and each accepts a change.
async fn assert_healthy(managers: &[Manager], name: &str) {
    for (number, manager) in managers.iter().enumerate() {
        write(manager, &format!("{name}-{number}")).await;
        until("all answer at their addresses", async || {
            let nodes = manager.nodes().await.unwrap();
            let mut statuses = nodes.iter().filter_map(|node| node.manager_status.as_ref());
            are_complete(&nodes, managers.len())
                && statuses.any(|status| status.addr == manager.server.remote())
        })
        .await;
    }
}

/// Returns the answer to `statectl cluster status`.
async fn members(manager: &Manager) -> Vec<Member> {
    let mut store = StoreClient::new(manager.server.channel().await);
    let status = timeout(PATIENCE, store.status(StatusRequest {})).await;
    status.unwrap().unwrap().into_inner().members
}

/// Nearly every write failed on all managers, although two had room.
#[tokio::test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
async fn a_leader_with_a_full_disk_hands_over() {
    let Some(disk) = Disk::new() else { return };
    let [mut full, second, _third] =
        start_on([Host::OnDisk(Arc::clone(&disk)), Host::Here, Host::Here]).await;
    disk.fill();
    let mut control = second.server.control().await;
    // More than the disk could ever hold.
    for number in 0..110 {
        until("a change is accepted", async || {
            let request = create_config(&format!("c{number}"), 200_000);
            let Err(error) = control.create_config(request).await else {
                return true;
            };
            if error.code() == Code::ResourceExhausted {
                assert!(error.message().contains(full.server.remote()), "{error}");
            }
            error.code() == Code::AlreadyExists
        })
        .await;
    }
    assert_eq!(members(&second).await.len(), 3);
    full.kill();
    let log = full.log();
    assert_eq!(log.matches("is full; handing over").count(), 1, "{log}");
}

/// Its writes waited ten seconds, and then blamed the leadership.
#[tokio::test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
async fn a_follower_that_stops_for_its_disk_says_so() {
    let Some(disk) = Disk::new() else { return };
    let [_first, _second, full] =
        start_on([Host::Here, Host::Here, Host::OnDisk(Arc::clone(&disk))]).await;
    disk.fill();
    let mut control = full.server.control().await;
    for number in 0..100 {
        let request = create_config(&format!("c{number}"), 900_000);
        if let Err(error) = control.create_config(request).await {
            // The process may have ended between two requests.
            let is_gone = std::error::Error::source(&error).is_some();
            // The words between these depend on which call meets the failure first.
            let cause = ["the log has failed", "No space left on device"];
            assert!(
                is_gone || cause.iter().all(|it| error.message().contains(it)),
                "{error}"
            );
            return;
        }
    }
    panic!("the disk holds more than its size");
}

#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_manager_with_an_old_copy_of_its_directory_stops() {
    let [first, mut second, _third] = start_steady().await;
    let [state, copy] = ["state", "copy"].map(|name| second.directory.path().join(name));
    second.kill();
    assert!(
        Command::new("cp")
            .arg("-Rp")
            .args([&state, &copy])
            .status()
            .unwrap()
            .success()
    );
    second.start_again();
    for number in 0..10 {
        write(&second, &format!("forgotten-{number}")).await;
    }
    second.kill();
    fs::remove_dir_all(&state).unwrap();
    fs::rename(copy, state).unwrap();
    for _ in 0..2 {
        let (code, text) = refused(
            second.directory.path(),
            &["--listen-remote", second.server.remote()],
        );
        assert_eq!(code, Some(3), "{text}");
        assert!(
            text.contains("old copy") && text.contains("join anew"),
            "{text}"
        );
    }
    write(&first, "after").await;
    assert_eq!(first.services().await.len(), 11);
}

/// It began an empty cluster at the old address, and accepted writes.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn the_first_manager_founds_no_second_cluster_after_losing_its_disk() {
    let [mut first, second, _third] = start_three().await;
    write(&first, "before").await;
    let (address, token) = (
        first.server.remote().to_owned(),
        tokens(&first).await.manager,
    );
    let state = first.directory.path().join("state");
    first.kill();
    fs::remove_dir_all(&state).unwrap();
    let (code, text) = refused(first.directory.path(), &["--listen-remote", &address]);
    assert_eq!(code, Some(5), "{text}");
    assert!(
        text.contains("no cluster was bootstrapped") && !state.exists(),
        "{text}"
    );

    // Both ways that the error names work. The calls of the others do not stop a cluster that exists.
    first.move_to(&own_loopback(), None);
    first.kill();
    first.move_to(&address, None);
    write(&first, "anyway").await;
    write(&second, "meanwhile").await;
    first.kill();
    fs::remove_dir_all(&state).unwrap();
    first.arguments.extend(
        [
            "--join",
            second.server.remote(),
            &stated_testing::with_token(&token),
        ]
        .map(str::to_owned),
    );
    first.start_again();
    assert!(first.has_service("before").await);
    until(
        "only the new member at the address is reachable",
        async || {
            let mut there = members(&second).await;
            there.retain(|member| member.address == address);
            matches!(&there[..], [one, other] if one.reachable != other.reachable)
        },
    )
    .await;
}

#[tokio::test]
async fn managers_find_each_other_at_new_addresses() {
    let mut managers = start_three().await;
    managers[1].kill();
    managers[1].move_to(&own_loopback(), None);
    assert_healthy(&managers, "one-has-moved").await;

    managers.iter_mut().for_each(Manager::kill);
    let [first, second, third] = &mut managers;
    third.move_to(&own_loopback(), None);
    for other in [first, second] {
        other.move_to(&own_loopback(), Some(third.server.remote()));
    }
    assert_healthy(&managers, "all-have-moved").await;
}

/// Regression: the leader listed its own new address although nobody could reach it there, and the cluster lost its quorum.
#[tokio::test]
async fn a_new_address_is_listed_only_after_another_manager_has_reached_it() {
    let first = Manager::start(Host::Here, None);
    let token = tokens(&first).await.manager;
    let second = Manager::start(Host::Here, Some((&first, &token)));
    let mut managers = [first, second];
    assert_healthy(&managers, "before").await;
    let listed = async |manager: &Manager| {
        let members = members(manager).await.into_iter();
        members.map(|member| member.address).collect::<Vec<_>>()
    };
    let before = listed(&managers[0]).await;

    // Each claims the address of the other, so one of them does so as the leader.
    let addresses = managers.each_ref().map(|it| it.server.remote().to_owned());
    managers.iter_mut().for_each(Manager::kill);
    for (manager, other) in managers.iter_mut().zip(addresses.iter().rev()) {
        manager.arguments.push(format!("--advertise={other}"));
        manager.start_again();
    }
    until("the leader has both reports", async || {
        let nodes = managers[0].nodes().await.unwrap_or_default();
        let waits = |node: &&Node| pairing::label(node, "statehouse.new-address").is_some();
        nodes.iter().filter(waits).count() == 2
    })
    .await;
    for (number, manager) in managers.iter().enumerate() {
        write(manager, &format!("after-{number}")).await;
        assert_eq!(listed(manager).await, before);
    }
}

/// Such a cluster never had a leader again.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn addresses_of_the_older_form_are_read() {
    let mut managers = start_three().await;
    assert_healthy(&managers, "before").await;
    let nodes = managers[0].nodes().await.unwrap();
    let network = InProcess::new();
    let members = managers.each_mut().map(|manager| {
        manager.kill();
        let mut statuses = nodes
            .iter()
            .map(|node| (&node.id, node.manager_status.as_ref().unwrap()));
        let (node, status) = statuses
            .find(|(_, status)| status.addr == manager.server.remote())
            .unwrap();
        let (id, transport) = (
            MemberId::new(status.raft_id),
            network.member(&format!("{} (node {node})", status.addr)),
        );
        let storage = Storage::open(manager.directory.path().join("state")).unwrap();
        let log = Arc::new(
            Raft::builder(id)
                .transport(transport)
                .storage(storage)
                .join()
                .unwrap(),
        );
        let store = Store::<Orchestration>::new(Arc::clone(&log)).unwrap();
        (id, format!("{node}@{}", status.addr), log, store)
    });
    until("all have stored the older form", async || {
        for (.., log, _) in &members {
            for (id, address, ..) in &members {
                let _ = log.add(*id, address).await;
            }
        }
        let mut stored = members.iter().flat_map(|(.., log, _)| log.members());
        stored.all(|member| member.address.contains('@'))
    })
    .await;
    drop(members);
    managers.iter_mut().for_each(Manager::start_again);
    assert_healthy(&managers, "after").await;
}

/// A manager that did not know yet what was committed answered "versions are out of order", which ends a watch.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn a_watch_resumes_after_all_managers_were_killed() {
    let [mut first, mut second, mut behind] = start_three().await;
    let request = |resume_from| WatchRequest {
        entries: vec![WatchEntry {
            kind: "service".to_owned(),
            action: 1,
            ..WatchEntry::default()
        }],
        resume_from,
        ..WatchRequest::default()
    };
    let mut watch = first
        .server
        .watch()
        .await
        .watch(request(None))
        .await
        .unwrap()
        .into_inner();
    watch.message().await.unwrap();
    behind.kill();
    write(&first, "seen").await;
    let seen = watch.message().await.unwrap().unwrap().version;
    write(&first, "unseen").await;
    let unseen = watch.message().await.unwrap().unwrap().version;
    first.kill();
    second.kill();

    behind.start_again();
    let mut client = behind.server.watch().await;
    let error = client.watch(request(seen)).await.unwrap_err();
    assert_eq!(error.code(), Code::Unavailable, "{error}");
    second.start_again();
    let mut watch = client.watch(request(seen)).await.unwrap().into_inner();
    watch.message().await.unwrap();
    let next = timeout(PATIENCE, watch.message()).await.unwrap();
    assert_eq!(next.unwrap().unwrap().version, unseen);
    let invented = client
        .watch(request(Some(Version { index: 1 << 20 })))
        .await;
    assert_eq!(invented.unwrap_err().code(), Code::OutOfRange);
    behind.kill();
    let (log, warning) = (
        behind.log(),
        format!("cannot reach the member at {}", first.server.remote()),
    );
    assert!(log.contains(&warning), "{log}");
}

/// The server waited for that member as long as the client waited for the server.
#[tokio::test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
async fn the_status_shows_a_member_that_stays_behind() {
    let [mut first, mut second, mut third] = start_three().await;
    // Two of four managers cannot elect a leader, which would bring it up to date.
    let token = tokens(&first).await.manager;
    let mut behind = Manager::start(Host::Here, Some((&first, &token)));
    until("all four vote", async || {
        first
            .nodes()
            .await
            .is_ok_and(|nodes| are_complete(&nodes, 4))
    })
    .await;
    behind.kill();
    for name in ["missed", "missed-too"] {
        write(&second, name).await;
    }
    first.kill();
    second.kill();
    third.kill();
    second.start_again();
    behind.start_again();
    let mut members = members(&second).await;
    members.sort_by_key(|member| member.version);
    let seen = members
        .iter()
        .map(|member| (member.reachable, !member.digest.is_empty()));
    assert!(
        seen.eq([(false, false), (false, false), (true, false), (true, true)]),
        "{members:?}"
    );
}

/// The backup brings another root. Followers kept connections with their old certificates, or took the refusal for their removal, and one
/// that was down stayed locked out.
#[tokio::test]
async fn all_managers_follow_the_restore_of_a_lost_cluster() {
    let lost = Manager::start(Host::Here, None);
    write(&lost, "saved").await;
    let saved = StoreClient::new(lost.server.channel().await)
        .save(SaveRequest {})
        .await;
    let (mut saved, mut parts) = (saved.unwrap().into_inner(), Vec::new());
    while let Some(part) = saved.message().await.unwrap() {
        parts.push(RestoreRequest { data: part.data });
    }
    drop(lost);

    let mut managers = start_three().await;
    assert_healthy(&managers, "replaced").await;
    managers[2].kill();
    let follower = &managers[1].server;
    let restored = StoreClient::new(follower.channel().await)
        .restore(tokio_stream::iter(parts.clone()))
        .await;
    assert!(store_core::Version::new(restored.unwrap().into_inner().version).has_leapt());
    // A stream cannot be sent twice, so it must not get the connection with the old certificate.
    until("it has its new certificate", async || {
        let members = members(&managers[1]).await;
        members.iter().filter(|member| member.reachable).count() == 2
    })
    .await;
    let mut store = StoreClient::new(follower.channel().await);
    store.restore(tokio_stream::iter(parts)).await.unwrap();
    follower
        .control()
        .await
        .create_service(create("at-once"))
        .await
        .unwrap();
    managers[2].start_again();
    assert_healthy(&managers, "after").await;
    assert!(managers[2].has_service("saved").await);
}
