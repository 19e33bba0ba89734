//! Runs the example on each log, and compares its settings with the manifests.

mod logs;
mod site;

use clap::CommandFactory as _;
use statehouse::prelude::*;
use statehouse::raft::testing::TestCluster;

use super::*;

const MANIFESTS: [&str; 3] = [
    include_str!("manifest.yaml"),
    include_str!("postgres.yaml"),
    include_str!("postgres-shell.yaml"),
];

#[test]
fn each_variable_of_the_manifests_is_a_setting() {
    let settings = Settings::command();
    settings.clone().debug_assert();
    let known: Vec<_> = settings
        .get_arguments()
        .filter_map(|it| it.get_env()?.to_str())
        .collect();
    let words = MANIFESTS
        .iter()
        .flat_map(|it| it.split([' ', ':', ',', '\n']));
    let is_variable = |word: &&str| {
        word.len() > 3
            && word
                .bytes()
                .all(|byte| byte.is_ascii_uppercase() || byte == b'_')
    };
    let mut unknown: Vec<_> = words
        .filter(is_variable)
        .filter(|word| !known.contains(word))
        .collect();
    unknown.dedup();
    assert_eq!(unknown, ["POD_NAME", "MALLOC_ARENA_MAX"]);
}

#[test]
fn a_service_needs_at_most_eighty_lines_beside_its_own() {
    assert!(include_str!("main.rs").lines().count() <= 80);
}

#[test]
fn the_manifests_and_the_guides_have_the_default_quota() {
    let settings = Settings::command();
    let quota = settings
        .get_arguments()
        .find(|it| it.get_long() == Some("quota-mib"));
    let quota = quota.unwrap().get_default_values()[0].display();
    for manifest in MANIFESTS {
        let line = manifest.lines().find(|line| line.contains("QUOTA_MIB"));
        assert!(line.unwrap().contains(&format!("\"{quota}\"")));
    }
    let tutorial = include_str!("../../../../docs/library/tutorial.md");
    assert!(tutorial.contains(&format!("set_quota(Some({quota} << 20))")));
    let memory = include_str!("../../../../docs/library/memory.md");
    assert!(memory.contains(&format!("default is {quota} MiB")));
}

/// Repeats a probe until its answer ends with this line.
async fn await_answer(
    store: &Store<service::Tables>,
    path: &str,
    line: &str,
) -> Result<(), Failure> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(axum::serve(listener, Inspector::new(store).monitoring()).into_future());
    let began = std::time::Instant::now();
    loop {
        let answer = tokio::task::spawn_blocking({
            let request = format!("GET {path}");
            move || site::call(address, &request, "")
        })
        .await??;
        if answer.lines().last() == Some(line) {
            return Ok(());
        }
        assert!(began.elapsed() < Duration::from_mins(1), "{path}: {answer}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Such a pod was ready, so the disruption budget allowed an eviction that stopped all writes.
#[tokio::test]
async fn a_pod_without_a_vote_is_not_ready() -> Result<(), Failure> {
    let (_, probe) = include_str!("manifest.yaml")
        .split_once("readinessProbe")
        .ok_or("no probe")?;
    let mut words = probe.split([' ', ',', '"']);
    let path = words.find(|word| word.starts_with('/')).ok_or("no path")?;
    let cluster = TestCluster::start(Store::<service::Tables>::new);
    let (leader, pod) = (cluster.leader(), cluster.follower());
    await_answer(&pod.store, path, "ok").await?;
    leader.raft.demote(pod.id).await?;
    await_answer(&pod.store, path, "this member has no vote").await?;
    await_answer(&pod.store, "/readyz", "ok").await?;
    leader.raft.promote(pod.id).await?;
    await_answer(&pod.store, path, "ok").await?;
    // A store without members needs no vote.
    await_answer(&Store::new(Loopback::new())?, path, "ok").await
}
