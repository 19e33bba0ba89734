//! A job queue for many tenants, on three members in this process. This file is a client that tries it out.
//!
//! `cargo run -p proposer-raft --example job_queue -- [JOBS]` starts it. `JOBS` is the number of jobs of the large tenant.

mod queue;
mod service;

use std::{cell::Cell, env, time::Duration};

use axum::body::{Body, to_bytes};
use axum::{Router, http::Request};
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};
use statehouse::prelude::*;
use statehouse::raft::{Key, RaftBuilder, testing::TestCluster};
use statehouse::service::TestClock;
use tokio::time::{sleep, timeout};
use tower::ServiceExt;

/// Has the routes of all members, and sends each request to the next one.
struct Client(Vec<Router>, Cell<usize>);

impl Client {
    /// Repeats a request while the cluster is unavailable. Returns the body, or the status of an error.
    async fn http(&self, method: &str, path: &str, body: &Value) -> Body {
        loop {
            let member = &self.0[self.1.replace(self.1.get() + 1) % self.0.len()];
            let request = Request::builder().method(method).uri(path);
            let request = request.header("content-type", "application/json");
            let request = request.body(body.to_string()).expect("the path is valid");
            let Ok(response) = member.clone().oneshot(request).await;
            match response.status().as_u16() {
                200 => return response.into_body(),
                503 => sleep(Duration::from_millis(100)).await,
                status => return status.to_string().into(),
            }
        }
    }

    async fn json(&self, method: &str, path: &str, body: Value) -> Value {
        let body = to_bytes(self.http(method, path, &body).await, usize::MAX).await;
        serde_json::from_slice(&body.expect("the body ends")).expect("the body is JSON")
    }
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
    let members = cluster.members();
    let routes = members.iter().map(|member| service::start(&member.store));
    let (client, store) = (Client(routes.collect(), Cell::new(0)), &members[2].store);
    let put = async |tenant: &str, id: usize, action| {
        let path = format!("/{tenant}/requests/{id}");
        client.json("PUT", &path, action).await
    };
    let submit = |priority, delay| json!({ "submit": { "payload": "mail", "priority": priority, "delay": delay } });
    let claim = || json!({ "claim": { "timeout": 600 } });

    assert_eq!(put("ant", 0, submit(1, 0)).await, 404);
    put("ant", 1, json!("open")).await;
    let low = put("ant", 2, submit(1, 0)).await;
    assert_eq!(put("ant", 2, submit(1, 0)).await, low);
    let high = put("ant", 3, submit(5, 0)).await;
    let delayed = put("ant", 4, submit(9, 600)).await;
    let claimed = put("ant", 5, claim()).await;
    assert_eq!(claimed["id"], high["id"]);
    println!("a repeated submission made one job; a worker got the most urgent job that is ready");

    put("bee", 0, json!("open")).await;
    let work = stream::iter(1..=many).for_each_concurrent(256, async |n| {
        put("bee", 3 * n, submit(1, 0)).await;
        if n % 2 == 0 {
            let job = put("bee", 3 * n + 1, claim()).await;
            put("bee", 3 * n + 2, json!({ "finish": job })).await;
        }
    });
    work.await;
    let (mut listed, mut path) = (0, Some("/bee/jobs?limit=100".to_owned()));
    while let Some(page) = &path {
        let page = client.json("GET", page, Value::Null).await;
        listed += page["objects"].as_array().map_or(0, Vec::len);
        path = page["next"]
            .as_str()
            .map(|next| format!("/bee/jobs?limit=100&after={next}"));
    }
    assert_eq!(listed, many);
    let saved = store.backup().key(&key).to_file(&file).await?;
    println!("the list has {listed} jobs; the backup has {saved}");

    clock.set(clock.now() + Duration::from_hours(2));
    let hidden = || store.view().count(queue::Job::BY_READY_AT.all());
    while hidden() > 0 || store.view().len::<queue::Job>() != 3 + many.div_ceil(2) {
        sleep(Duration::from_millis(20)).await;
    }
    let events = client.http("GET", "/ant/events", &Value::Null).await;
    let events = events.into_data_stream().map(|event| format!("{event:?}"));
    let mut events = events.filter(|it| std::future::ready(it.contains("put")));
    assert!(events.next().await.is_some_and(|it| !it.contains("bee")));
    assert_eq!(put("ant", 6, claim()).await["id"], delayed["id"]);
    assert_eq!(put("ant", 7, json!({ "finish": claimed })).await, 409);
    println!("two hours later, the delay and the claim have ended, and finished jobs have expired");

    put("bee", 1, json!("close")).await;
    while client.json("GET", "/bee/jobs", Value::Null).await != 404 {
        sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(store.view_latest().await?.len::<queue::Job>(), 3);
    println!("the large tenant is deleted");

    let from_backup = move |_, member: RaftBuilder<_>| member.backup(&file).backup_key(&key);
    let restored = TestCluster::start_with(3, from_backup, Store::<queue::Tables>::new);
    assert_eq!(restored.leader().store.view().digest(), saved.digest);
    println!("a new cluster from the backup has all jobs again");
    Ok(())
}
