//! Starts three members on this machine, and kills the leader while a client holds a lock.

use std::env;
use std::io::stdin;
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use futures_util::TryStreamExt as _;
use serde_json::Value;
use statehouse::client::{Client, SendError};
use statehouse::prelude::*;
use statehouse::raft::Authority;
use tokio::time::{sleep, timeout};

use crate::{Action, Endpoint, LockError, Request};

/// Where the members serve clients.
const ADDRESSES: [&str; 3] = ["127.0.0.1:8101", "127.0.0.1:8102", "127.0.0.1:8103"];
/// How long the example may take.
const PATIENCE: Duration = Duration::from_mins(3);
/// Longer than an election takes.
const LEASE_SECONDS: u16 = 3;

/// A process, which dies with this value.
struct Process(Child);

impl Process {
    fn start(dir: &Path, place: usize) -> Result<Self, Failure> {
        let id = (place + 1).to_string();
        Authority::open(dir.join("authority.key"))?.certify(dir.join(&id))?;
        let mut program = Command::new(env::current_exe()?);
        let member = program.args([&id, &id, ADDRESSES[place]]).current_dir(dir);
        Ok(Self(member.spawn()?))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[tokio::main]
pub(super) async fn play(args: &[String]) -> Result<(), Failure> {
    let stays = args == ["--stay"];
    if !stays && !args.is_empty() {
        return Err("usage: three_members [--stay | ID DIRECTORY ADDRESS]".into());
    }
    let dir = tempfile::tempdir()?;
    let members = (0..ADDRESSES.len()).map(|place| Process::start(dir.path(), place));
    let mut members = members.collect::<Result<Vec<_>, _>>()?;
    timeout(PATIENCE, fail_over(dir.path(), &mut members)).await??;
    if stays {
        println!("see http://{}; press Enter to stop", ADDRESSES[0]);
        stdin().read_line(&mut String::new())?;
    }
    Ok(())
}

async fn fail_over(dir: &Path, members: &mut Vec<Process>) -> Result<(), Failure> {
    let urls = ADDRESSES.map(|address| format!("http://{address}"));
    let client = Client::new(&urls)?;
    let request = |lock: &str, action| Request {
        lock: lock.into(),
        action,
    };
    let send = async |lock, action| {
        client
            .send(&RequestId::random(), &request(lock, action))
            .await
    };
    let acquire = |holder: &str, seconds| Action::Acquire {
        holder: holder.into(),
        seconds,
    };

    let token = send("web-1", acquire("ant", 3_600)).await?.value;
    let (service, address) = ("web".into(), "192.0.2.1:80".into());
    send(
        "web-1",
        Action::Register {
            token,
            service,
            address,
        },
    )
    .await?;
    send("web-1", Action::Renew { token }).await?;
    let web = client.mirror::<Endpoint>("/services/web/events").await?;
    let listed: Vec<Endpoint> = client.list("/services/web").try_collect().await?;
    assert!(web.view().get(&listed[0].address).is_some());

    let (leader, asked) = (leader(&urls[0]).await?, Instant::now());
    let (id, backup) = (
        RequestId::random(),
        request("backup", acquire("ant", LEASE_SECONDS)),
    );
    let first = client.send(&id, &backup).await?.value;
    println!("ant has the lock, with token {first}; the leader is killed");
    drop(members.remove(leader));
    assert_eq!(client.send(&id, &backup).await?.value, first);
    println!("the same request gets the same token from the new leader");
    members.push(Process::start(dir, leader)?);

    let second = loop {
        match send("backup", acquire("bee", 3_600)).await {
            Err(SendError::Refused(LockError::HeldBy(_))) => {
                sleep(Duration::from_millis(100)).await;
            }
            done => break done?.value,
        }
    };
    assert!(second > first && asked.elapsed().as_secs() >= LEASE_SECONDS.into());
    println!("the lease has ended, and bee has the lock, with token {second}");
    let late = send("backup", Action::Renew { token: first }).await.err();
    println!(
        "ant cannot renew it: {}",
        late.ok_or("an old token was accepted")?
    );

    let (restarted, release) = (
        Client::new([&urls[leader]])?,
        request("web-1", Action::Release { token }),
    );
    let released = restarted.send(&RequestId::random(), &release).await?;
    assert!(web.wait_for(released.version).await?.is_empty());
    println!(
        "the killed member is back; releasing a lock there removes its address from the registry"
    );
    Ok(())
}

/// Returns the place of the leader in [`ADDRESSES`], as the live page of a member shows it.
async fn leader(url: &str) -> Result<usize, Failure> {
    let http = reqwest::Client::builder().no_proxy().build()?;
    loop {
        let overview = http.get(format!("{url}/api/overview")).send().await?;
        let overview: Value = serde_json::from_slice(&overview.bytes().await?)?;
        let leads = |place: &usize| overview["cluster"]["members"][place]["is_leader"] == true;
        match (0..ADDRESSES.len()).find(leads) {
            Some(place) => return Ok(place),
            None => sleep(Duration::from_millis(100)).await,
        }
    }
}
