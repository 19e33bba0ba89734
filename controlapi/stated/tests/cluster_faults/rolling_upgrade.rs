//! Takes three managers from the last release to this build and back, one at a time, while clients write and watch, and workers run tasks.
//!
//! An update of a second service is under way all the time, and must complete afterwards. The update of a third service is paused:
//! its old task must stay, and this build must try the release again when it is deployed again.
//!
//! `STATED_RELEASED` is the program of the last release; `cargo xtask verify upgrade` builds it.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use controlapi_rpc::Freshness;
use controlapi_rpc::dispatcher_client::DispatcherClient;
use stated::server::root_certificate;
use stated_testing::managers::{Manager, are_complete, start_running, tokens};
use stated_testing::worker::{Worker, certify, connect};
use stated_testing::{assert_within, create, replicated, stated, until};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::update_config::UpdateOrder;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{
    GetServiceRequest, ListTasksRequest, RestartPolicy, Service, ServiceSpec, TaskState,
    UpdateServiceRequest,
};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::traffic::Traffic;

const WORKERS: usize = 3;
const TASKS: usize = 12;
/// A killed leader's successor is one of two managers, so each release leads within a few rounds.
const ROUNDS_MAX: usize = 40;
/// Three election timeouts. Without a handover, no election begins earlier.
const HANDOVER_MAX: Duration = Duration::from_millis(1_200);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Release {
    Last,
    Today,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Handover,
    Kill,
}

struct Cluster {
    managers: [Manager; 3],
    releases: [Release; 3],
    traffic: Traffic,
    /// The node of each task before the upgrade.
    tasks: BTreeMap<String, String>,
}

/// The workers need threads of their own, because the test blocks while a manager ends.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the program of the last release: cargo xtask verify upgrade"]
async fn a_running_cluster_moves_from_the_last_release_to_this_build_and_back() {
    let last = env::var_os("STATED_RELEASED").expect("run `cargo xtask verify upgrade`");
    let last = PathBuf::from(last);
    let managers = start_running(&last).await;
    let _workers = start_workers(&managers).await;
    let mut request = create("web");
    request.spec.as_mut().unwrap().mode = Some(replicated(TASKS as u64));
    let mut control = managers[0].server.control().await;
    control.create_service(request).await.unwrap();
    let mut create = async |name| {
        let answer = control.create_service(create(name)).await.unwrap();
        answer.into_inner().service.unwrap().id
    };
    let (updated, paused) = (create("updated").await, create("paused").await);
    let all_run =
        async || running_tasks(&managers[0]).await.map(|tasks| tasks.len()) == Some(TASKS + 2);
    until("all tasks run", all_run).await;
    let mut pause = update(&managers[0], &paused, broken, UpdateState::Paused).await;
    let before = running_tasks(&managers[0]).await;
    let for_an_hour = monitored(Duration::from_hours(1));
    update(&managers[0], &updated, for_an_hour, UpdateState::Updating).await;
    until("the new task runs", async || {
        running_tasks(&managers[0]).await != before && all_run().await
    })
    .await;

    let mut cluster = Cluster {
        tasks: running_tasks(&managers[0]).await.unwrap(),
        traffic: Traffic::start(&managers, 3).await,
        releases: [Release::Last; 3],
        managers,
    };
    for (release, program) in [(Release::Today, stated()), (Release::Last, &last)] {
        for number in 0..3 {
            cluster.install(number, release, program).await;
            if cluster.releases != [release; 3] {
                cluster.depose_each_release().await;
            }
        }
        let manager = &cluster.managers[0];
        assert_eq!(
            read(manager, &paused).await.update_status,
            pause.update_status
        );
        if release == Release::Today {
            let again = update(manager, &paused, broken, UpdateState::Paused).await;
            let [first, second] =
                [&pause, &again].map(|it| &it.update_status.as_ref().unwrap().message);
            assert_ne!(first, second, "the same task has failed the second try");
            assert_eq!(again.previous_spec, pause.previous_spec);
            pause = again;
        }
    }
    let at_once = monitored(Duration::ZERO);
    update(
        &cluster.managers[0],
        &updated,
        at_once,
        UpdateState::Completed,
    )
    .await;
    cluster.traffic.end(&cluster.managers).await;
}

/// Begins the only update of a service, or changes its monitor period.
fn monitored(period: Duration) -> impl Fn(&mut ServiceSpec) {
    move |spec| {
        spec.task.as_mut().unwrap().force_update = 1;
        spec.update.get_or_insert_default().monitor = period.try_into().ok();
    }
}

/// Deploys a release whose task fails before it runs, gets no restart, and leaves the old task in its slot.
fn broken(spec: &mut ServiceSpec) {
    spec.update
        .get_or_insert_default()
        .set_order(UpdateOrder::StartFirst);
    let task = spec.task.as_mut().unwrap();
    task.restart = Some(RestartPolicy::default());
    if let Some(Runtime::Container(container)) = &mut task.runtime {
        "false".clone_into(&mut container.image);
    }
}

async fn read(manager: &Manager, id: &str) -> Service {
    let request = Freshness::Latest.request(GetServiceRequest {
        service_id: id.to_owned(),
        insert_defaults: false,
    });
    let answer = manager.server.control().await.get_service(request).await;
    answer.unwrap().into_inner().service.unwrap()
}

/// Changes the spec of a service, and returns the service once its update has this state.
async fn update(
    manager: &Manager,
    id: &str,
    change: impl Fn(&mut ServiceSpec),
    state: UpdateState,
) -> Service {
    let Service { meta, spec, .. } = read(manager, id).await;
    let mut spec = ServiceSpec::clone(&spec.unwrap());
    change(&mut spec);
    let request = UpdateServiceRequest {
        service_id: id.to_owned(),
        service_version: meta.unwrap().version,
        spec: Some(spec),
        rollback: 0,
    };
    let mut control = manager.server.control().await;
    control.update_service(request).await.unwrap();
    until("the update has its state", async || {
        read(manager, id)
            .await
            .update_status
            .unwrap_or_default()
            .state()
            == state
    })
    .await;
    read(manager, id).await
}

impl Cluster {
    async fn install(&mut self, number: usize, release: Release, program: &Path) {
        let manager = &mut self.managers[number];
        manager.server.ask_to_end();
        assert!(manager.server.ended().success());
        program.clone_into(&mut manager.program);
        manager.start_again();
        self.releases[number] = release;
        println!("the managers run {:?}", self.releases);
        self.settle().await;
    }

    /// Lets a leader of each release hand over, and kills one of each. A release with only one manager hands over to the other.
    async fn depose_each_release(&mut self) {
        let mut done = BTreeSet::new();
        for _ in 0..ROUNDS_MAX {
            let old = self.leader(None).await;
            let release = self.releases[old];
            let fault = if done.contains(&(release, Fault::Handover)) {
                Fault::Kill
            } else {
                Fault::Handover
            };
            let began = Instant::now();
            match fault {
                Fault::Handover => self.managers[old].server.ask_to_end(),
                Fault::Kill => self.managers[old].kill(),
            }
            let new = self.leader(Some(old)).await;
            let next = self.releases[new];
            let took = began.elapsed();
            println!("    {fault:?} of {release:?}: {next:?} leads after {took:.2?}");
            let status = self.managers[old].server.ended();
            if fault == Fault::Handover {
                assert!(status.success());
                assert_within(took, HANDOVER_MAX);
            }
            self.traffic.go_on().await;
            self.managers[old].start_again();
            self.settle().await;
            done.insert((release, fault));
            if done.len() == 4 {
                return;
            }
            // openraft draws an election timeout only at a start and in a campaign, so a manager with a long one would lose every round.
            let loser = 3 - old - new;
            if done.contains(&(next, Fault::Kill)) && self.releases[loser] != next {
                self.managers[loser].kill();
                self.managers[loser].start_again();
                self.settle().await;
            }
        }
        panic!("one release never leads; the leaders were {done:?}");
    }

    /// Waits until a manager other than `except` says that it leads, and returns its number.
    async fn leader(&self, except: Option<usize>) -> usize {
        let mut found = None;
        until("a manager leads", async || {
            for number in (0..3).filter(|number| Some(*number) != except) {
                let manager = &self.managers[number];
                if manager.leader().await.as_deref() == Some(manager.server.remote()) {
                    found = Some(number);
                }
            }
            found.is_some()
        })
        .await;
        found.unwrap()
    }

    /// Waits until all managers take part and all clients write. Checks that the same tasks run on the same nodes.
    async fn settle(&self) {
        for manager in &self.managers {
            until("all managers are reachable", async || {
                let nodes = manager.nodes().await;
                nodes.is_ok_and(|nodes| are_complete(&nodes, 3))
            })
            .await;
        }
        self.traffic.go_on().await;
        for manager in &self.managers {
            let tasks = running_tasks(manager).await;
            assert_eq!(tasks.as_ref(), Some(&self.tasks), "a task is replaced");
        }
    }
}

/// Returns the node of each task, or `None` if any task does not run or is to stop. Leaves out tasks that have ended.
async fn running_tasks(manager: &Manager) -> Option<BTreeMap<String, String>> {
    let request = Freshness::Latest.request(ListTasksRequest::default());
    let tasks = manager.server.control().await.list_tasks(request).await;
    let tasks = tasks.unwrap().into_inner().tasks.into_iter();
    tasks
        .filter(|task| {
            task.status
                .as_ref()
                .is_none_or(|it| it.state() <= TaskState::Running)
        })
        .map(|task| {
            let states = [task.status.as_ref()?.state(), task.desired_state()];
            (states == [TaskState::Running; 2]).then(|| (task.id.clone(), task.node_id.clone()))
        })
        .collect()
}

/// Joins workers that go on with the next manager whenever their session ends.
async fn start_workers(managers: &[Manager; 3]) -> JoinSet<()> {
    let addresses = managers
        .each_ref()
        .map(|one| one.server.remote().to_owned());
    let token = tokens(&managers[0]).await.worker;
    let root: Arc<[u8]> = root_certificate(&addresses[0], &token)
        .await
        .unwrap()
        .into();
    let mut workers = JoinSet::new();
    for number in 0..WORKERS {
        let channel = connect(&addresses[0], &root, None).await.unwrap();
        let credentials = certify(channel, &token, Availability::Active).await;
        let (credentials, root, addresses) =
            (credentials.unwrap(), Arc::clone(&root), addresses.clone());
        workers.spawn(async move {
            for address in addresses.iter().cycle().skip(number) {
                if let Ok(channel) = connect(address, &root, Some(&credentials)).await
                    && let Ok(worker) =
                        Worker::open(DispatcherClient::new(channel), &credentials.node, "").await
                {
                    worker.run().await;
                }
                sleep(Duration::from_millis(200)).await;
            }
        });
    }
    workers
}
