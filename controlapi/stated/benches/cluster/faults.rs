//! Three managers with 5 000 workers and 50 000 tasks: the leader is killed, then a fifth of the workers fall silent.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use stated_testing::Stated;
use store_objects::wire::node_status::State;
use store_objects::wire::object::Object;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{NodeRole, WatchActionKind, WatchMessage, WatchRequest};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::fleet::Fleet;
use crate::report::{Report, Row, float};
use crate::services::{TIME_MAX, run_ten, until_running};
use crate::swarm::Site;

pub(crate) const WORKERS: usize = 5_000;
pub(crate) const TASKS: usize = 50_000;
/// Longer than a new leader waits for nodes: six heartbeat periods.
const GRACE: Duration = Duration::from_secs(40);

/// What a manager has seen since the faults began.
#[derive(Default)]
struct Seen {
    /// The nodes that were down at any time.
    down: BTreeSet<String>,
    new_tasks: usize,
}

pub(crate) async fn run(site: &Site, report: &mut Report) {
    let mut swarm = site.ours(3).await;
    let mut fleet = Fleet::new(&swarm.access);
    fleet.grow_to(WORKERS).await;
    let mut control = swarm.access.control(1).await;
    let services = run_ten(&mut control, TASKS).await;
    let seen = Arc::<Mutex<Seen>>::default();
    let mut watching = observe(&swarm.managers[1].server, Arc::clone(&seen)).await;
    let counts = || {
        let seen = seen.lock().unwrap();
        (seen.down.len(), seen.new_tasks)
    };
    let mut add = |case: &str, unit, value| {
        report.add(Row::new(format!("5 000 workers, {case}"), unit, value));
    };

    let (sessions, began) = (fleet.sessions(), Instant::now());
    swarm.managers[0].kill();
    let back =
        time_until(|| fleet.sessions() >= sessions + WORKERS && fleet.connected() == WORKERS).await;
    sleep(GRACE.saturating_sub(began.elapsed())).await;
    let (down, replaced) = counts();
    add("leader killed: all are back after", "s", back);
    add(
        "leader killed: workers marked down",
        "workers",
        Some(float(down)),
    );
    add(
        "leader killed: tasks replaced",
        "tasks",
        Some(float(replaced)),
    );

    let (silent, began) = (WORKERS / 5, Instant::now());
    fleet.silence(silent);
    let noticed = time_until(|| counts().0 >= down + silent).await;
    let running = timeout(TIME_MAX, until_running(&mut control, &services, TASKS)).await;
    add(
        "a fifth falls silent: all of them are down after",
        "s",
        noticed,
    );
    add(
        "a fifth falls silent: all tasks run again after",
        "s",
        running.ok().map(|()| began.elapsed().as_secs_f64()),
    );
    sleep(GRACE / 2).await;
    let (all_down, all_replaced) = counts();
    add(
        "a fifth falls silent: other workers marked down",
        "workers",
        Some(float(all_down.saturating_sub(down + silent))),
    );
    add(
        "a fifth falls silent: new tasks for their 10 000",
        "tasks",
        Some(float(all_replaced - replaced)),
    );
    assert!(
        watching.try_join_next().is_none(),
        "the watch has ended, so the counts are too low"
    );
}

/// Returns the seconds until a condition holds.
async fn time_until(condition: impl Fn() -> bool) -> Option<f64> {
    let began = Instant::now();
    while !condition() {
        sleep(Duration::from_millis(20)).await;
        if began.elapsed() > TIME_MAX {
            return None;
        }
    }
    Some(began.elapsed().as_secs_f64())
}

/// Starts a task that notes workers that go down, and new tasks.
async fn observe(manager: &Stated, seen: Arc<Mutex<Seen>>) -> JoinSet<()> {
    let entry = |kind: &str, action: WatchActionKind| WatchEntry {
        kind: kind.to_owned(),
        action: action.into(),
        filters: Vec::new(),
    };
    let mut request = WatchRequest {
        entries: vec![
            entry("node", WatchActionKind::WatchActionUpdate),
            entry("task", WatchActionKind::WatchActionCreate),
        ],
        ..WatchRequest::default()
    };
    let mut client = manager.watch().await;
    let mut messages = client.watch(request.clone()).await.unwrap().into_inner();
    let mut watching = JoinSet::new();
    watching.spawn(async move {
        loop {
            match messages.message().await {
                Ok(Some(message)) => {
                    request.resume_from = message.version.or(request.resume_from);
                    seen.lock().unwrap().add(message);
                }
                // This client shares its threads with the workers, so it may fall behind.
                _ => messages = client.watch(request.clone()).await.unwrap().into_inner(),
            }
        }
    });
    watching
}

impl Seen {
    fn add(&mut self, message: WatchMessage) {
        for object in message
            .events
            .into_iter()
            .filter_map(|event| event.object?.object)
        {
            match object {
                Object::Task(_) => self.new_tasks += 1,
                Object::Node(node)
                    if node.role() == NodeRole::Worker
                        && node
                            .status
                            .as_ref()
                            .is_some_and(|status| status.state() == State::Down) =>
                {
                    self.down.insert(node.id.clone());
                }
                _ => {}
            }
        }
    }
}
