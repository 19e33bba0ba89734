//! Runs the example as one member, and compares its settings with the manifest.

use std::fs;
use std::net::TcpListener;

use clap::CommandFactory as _;
use statehouse::cli::AdminCommand;
use statehouse::prelude::*;
use statehouse::raft::Authority;
use statehouse::raft::testing::TestCluster;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;

#[test]
fn each_variable_of_the_manifest_is_a_setting() {
    let settings = Settings::command();
    settings.clone().debug_assert();
    let known: Vec<_> = settings
        .get_arguments()
        .filter_map(|it| it.get_env()?.to_str())
        .collect();
    let words = include_str!("manifest.yaml").split([' ', ':', ',', '\n']);
    let is_variable = |word: &&str| {
        word.len() > 3
            && word
                .bytes()
                .all(|byte| byte.is_ascii_uppercase() || byte == b'_')
    };
    let unknown: Vec<_> = words
        .filter(is_variable)
        .filter(|word| !known.contains(word))
        .collect();
    assert_eq!(unknown, ["POD_NAME", "MALLOC_ARENA_MAX"]);
}

#[test]
fn a_service_needs_at_most_eighty_lines_beside_its_own() {
    assert!(include_str!("main.rs").lines().count() <= 80);
}

#[tokio::test]
async fn a_member_answers_its_subcommands_until_it_is_stopped() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    Authority::open(dir.path().join("key"))?.certify(&dir)?;
    for (written, mounted) in [
        ("member.pem", "tls.crt"),
        ("member.key", "tls.key"),
        ("authority.pem", "ca.crt"),
    ] {
        fs::rename(dir.path().join(written), dir.path().join(mounted))?;
    }
    let (path, stop) = (dir.path().display(), Shutdown::new(Duration::from_mins(1)));
    let (socket, service) = loop {
        let free = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        let flags = format!(
            "--create --members 7=pod:7100 --address pod:7100 --listen-members {free} --listen-http 127.0.0.1:0 \
             --listen-monitoring 127.0.0.1:0 --listen-page 127.0.0.1:0"
        );
        let dirs = [format!("--data-dir={path}"), format!("--tls-dir={path}")];
        let words = ["jobs"]
            .into_iter()
            .chain(flags.split(' '))
            .map(str::to_owned);
        let settings = Settings::try_parse_from(words.chain(dirs))?;
        let (socket, service) = (
            settings.member.socket(),
            tokio::spawn(serve(settings, stop.clone())),
        );
        while !socket.exists() && !service.is_finished() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        if socket.exists() {
            break (socket, service);
        }
        // Another test may have taken the port.
        let error = service.await?.expect_err("nothing has stopped it");
        assert!(error.to_string().contains("in use"), "{error}");
    };
    let mut out = Vec::new();
    AdminCommand::parse_from(["jobs", "status"]).run(&socket, &mut out)?;
    let text = String::from_utf8(out)?;
    assert!(
        text.contains("7   leader") && text.contains("certificate  expires in"),
        "{text}"
    );
    stop.begin();
    service.await??;
    assert!(!socket.exists());
    Ok(())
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
        let (mut stream, mut answer) = (
            tokio::net::TcpStream::connect(address).await?,
            String::new(),
        );
        stream
            .write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())
            .await?;
        stream.read_to_string(&mut answer).await?;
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
