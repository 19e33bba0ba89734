//! A job queue for many tenants, on three members in this process. This file is a client that tries it out.
//!
//! `cargo run -p statehouse --example job_queue -- [JOBS]` starts it. `JOBS` is the number of jobs of the large tenant.

mod queue;
mod service;

use std::{env, time::Duration};

use futures_util::{StreamExt, TryStreamExt, stream};
use statehouse::client::{Client, RemoteCommand, SendError::Refused};
use statehouse::inspect::serve;
use statehouse::prelude::*;
use statehouse::raft::{Key, RaftBuilder, testing::TestCluster};
use statehouse::service::{Service, Shutdown, TestClock};
use tokio::time::{sleep, timeout};

use crate::queue::{Action, Job, QueueError, Submission, Tenant};

impl RemoteCommand for Action {
    type Reply = Option<Job>;
    type Refusal = QueueError;
}

/// Sends an action that returns a job.
async fn job(tenant: &Client, action: Action) -> Result<Job, Failure> {
    let done = tenant.send(&RequestId::random(), &action).await?;
    Ok(done.value.ok_or("there is no job")?)
}

fn submit(priority: u8, delay: u32) -> Action {
    Action::Submit(Submission {
        payload: "mail".into(),
        priority,
        delay,
    })
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let many = env::args().nth(1).map_or(Ok(120), |jobs| jobs.parse());
    let many = many.map_err(|_| "usage: job_queue [JOBS], where JOBS is a number")?;
    timeout(Duration::from_secs(120 + many as u64 / 100), play(many)).await?
}

async fn play(many: usize) -> Result<(), Failure> {
    let (clock, key, dir) = (TestClock::new(), Key::generate()?, tempfile::tempdir()?);
    let (options, file) = (clock.store_options(), dir.path().join("backup"));
    let cluster = TestCluster::start(move |raft| Store::with_options(raft, options.clone()));
    let (members, mut addresses) = (cluster.members(), Vec::new());
    for member in &members {
        let mut tasks = Service::new(&member.store, &Shutdown::default());
        let routes = service::start(&member.store, &mut tasks);
        addresses.push(serve(&mut tasks, "127.0.0.1:0", routes).await?);
        tokio::spawn(tasks.run());
    }
    let tenant = |name| Client::new(addresses.iter().map(|at| format!("http://{at}/{name}")));
    let (ant, bee, store) = (tenant("ant")?, tenant("bee")?, &members[2].store);
    let (id, claim) = (RequestId::random, || Action::Claim { timeout: 600 });
    let finish = |Job { id, attempt, .. }| Action::Finish { id, attempt };

    let early = ant.send(&id(), &submit(1, 0)).await;
    assert!(matches!(early, Err(Refused(QueueError::NotFound))));
    ant.send(&id(), &Action::Open).await?;
    let (same, low) = (id(), submit(1, 0));
    let first = ant.send(&same, &low).await?;
    assert_eq!(ant.send(&same, &low).await?.version, first.version);
    let high = job(&ant, submit(5, 0)).await?;
    let delayed = job(&ant, submit(9, 600)).await?;
    let claimed = job(&ant, claim()).await?;
    assert_eq!(claimed.id, high.id);
    println!("a repeated submission made one job; a worker got the most urgent job that is ready");

    bee.send(&id(), &Action::Open).await?;
    let numbers = stream::iter(1..=many).map(Ok);
    let work = numbers.try_for_each_concurrent(64, async |n| {
        job(&bee, submit(1, 0)).await?;
        if n % 2 == 0 {
            bee.send(&id(), &finish(job(&bee, claim()).await?)).await?;
        }
        Ok::<_, Failure>(())
    });
    work.await?;
    let listed: Vec<Job> = bee.list("/jobs?limit=100").try_collect().await?;
    assert_eq!(listed.len(), many);
    let saved = store.backup().key(&key).to_file(&file).await?;
    println!("the list has {many} jobs; the backup has {saved}");

    clock.set(clock.now() + Duration::from_hours(2));
    let hidden = || store.view().count(Job::BY_READY_AT.all());
    while hidden() > 0 || store.view().len::<Job>() != 3 + many.div_ceil(2) {
        sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(ant.mirror::<Job>("/events").await?.view().len(), 3);
    assert_eq!(job(&ant, claim()).await?.id, delayed.id);
    let late = ant.send(&id(), &finish(claimed)).await;
    assert!(matches!(late, Err(Refused(QueueError::ClaimLost))));
    println!("two hours later, the delay and the claim have ended, and finished jobs have expired");

    bee.send(&id(), &Action::Close).await?;
    while store.view().get::<Tenant>("bee").is_some() {
        sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(store.view_latest().await?.len::<Job>(), 3);
    println!("the large tenant is deleted");

    let from_backup = move |_, member: RaftBuilder| member.backup(&file).backup_key(&key);
    let restored = TestCluster::start_with(3, from_backup, Store::<queue::Tables>::new);
    assert_eq!(restored.leader().store.view().digest(), saved.digest);
    println!("a new cluster from the backup has all jobs again");
    Ok(())
}
