//! The workers of the example `workers`, with the control loops that give them tasks.

use stated_testing::until;
use stated_testing::worker::start_all;
use store_core::{Query, Read as _};
use store_objects::IdSource;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    ContainerSpec, ReplicatedJob, ReplicatedService, Service, ServiceSpec, Shared, Task, TaskSpec,
    TaskState,
};

use super::dispatcher::{change, create, named};
use super::harness::Server;

fn service(id: &str, mode: Mode) -> Service {
    let task = TaskSpec {
        runtime: Some(Runtime::Container(ContainerSpec::default())),
        ..TaskSpec::default()
    };
    Service {
        id: id.to_owned(),
        spec: Some(Shared::new(ServiceSpec {
            annotations: Some(named(id)),
            task: Some(Shared::new(task)),
            mode: Some(mode),
            ..ServiceSpec::default()
        })),
        ..Service::default()
    }
}

#[tokio::test]
async fn simulated_workers_run_stop_and_complete_tasks() {
    let server = Server::start();
    let _control_loops = orchestrator::start(server.store.clone(), IdSource::new()).unwrap();
    let workers = start_all(&server.address, &server.tokens().worker, 3).await;
    let mut workers = workers.unwrap();
    let replicated = |replicas| Mode::Replicated(ReplicatedService { replicas });
    create(&server, &service("web", replicated(9)));
    let job = ReplicatedJob {
        max_concurrent: 4,
        total_completions: 6,
    };
    create(&server, &service("job", Mode::ReplicatedJob(job)));

    let tasks_in = |state: TaskState| {
        let view = server.store.view();
        let tasks = view.find(Query::<Task>::all());
        let states = tasks.filter_map(|task| Some(task.status.as_ref()?.state()));
        states.filter(|found| *found == state).count()
    };
    until("all tasks run", async || tasks_in(TaskState::Running) == 9).await;
    until("the job is complete", async || {
        tasks_in(TaskState::Complete) == 6
    })
    .await;
    change::<Service>(&server, "web", |service| {
        service.spec.as_mut().unwrap().mode = Some(replicated(2));
    });
    until("the others have stopped", async || {
        tasks_in(TaskState::Running) == 2
    })
    .await;
    assert!(workers.try_join_next().is_none(), "all are connected");
}
