//! Sessions, heartbeats, assignments and reports, as a node sees them.

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::dispatcher_client::DispatcherClient;
use stated::server::{self, Limits, bind};
use stated_testing::managers::{Host, Manager, tokens};
use stated_testing::worker::{Worker, certify, connect, update};
use stated_testing::{PATIENCE, until};
use store_core::{Kind, Object, Read as _};
use store_objects::internal::notes::Note;
use store_objects::wire::assignment::Item;
use store_objects::wire::assignment_change::AssignmentAction;
use store_objects::wire::assignments_message::Type;
use store_objects::wire::issuance_status::State as CertificateState;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    Annotations, AssignmentsMessage, Config, ConfigReference, ConfigSpec, ContainerSpec,
    DispatcherConfig, FileTarget, Node, NodeStatus, Secret, SecretReference, SecretSpec, Service,
    SessionRequest, Shared, Task, TaskSpec, TaskState, TaskStatus, UpdateNodeRequest, UpdateStatus,
    config_reference, secret_reference,
};
use store_objects::{Id, Orchestration};
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use super::harness::{Server, restart};

pub(super) async fn next<T>(stream: &mut Streaming<T>) -> T {
    let message = timeout(PATIENCE, stream.message());
    let message = message.await.expect("there is a message").unwrap();
    message.expect("the stream is open")
}

/// Joins a new worker, and opens its session.
async fn start(server: &Server) -> Worker {
    let credentials = server.join(&server.tokens().worker).await.unwrap();
    let channel = server.connect(Some(&credentials)).await.unwrap();
    let worker = open(&DispatcherClient::new(channel), "").await.unwrap();
    assert_eq!(id(&worker), credentials.node);
    worker
}

async fn open(client: &DispatcherClient<Channel>, last: &str) -> Result<Worker, Status> {
    let opened = Worker::open(client.clone(), "host", last);
    timeout(PATIENCE, opened).await.expect("there is a message")
}

/// Returns the id of a worker's node.
fn id(worker: &Worker) -> String {
    worker.session.node.as_ref().unwrap().id.clone()
}

/// Returns a task of a node that uses secret `s1` and config `c1`.
pub(super) fn task(id: &str, node: &str) -> Task {
    let container = ContainerSpec {
        image: "busybox".to_owned(),
        secrets: vec![SecretReference {
            secret_id: "s1".to_owned(),
            target: Some(secret_reference::Target::File(FileTarget::default())),
            ..SecretReference::default()
        }],
        configs: vec![ConfigReference {
            config_id: "c1".to_owned(),
            target: Some(config_reference::Target::File(FileTarget {
                uid: "7".to_owned(),
                ..FileTarget::default()
            })),
            ..ConfigReference::default()
        }],
        ..ContainerSpec::default()
    };
    Task {
        id: id.to_owned(),
        node_id: node.to_owned(),
        status: Some(TaskStatus {
            state: TaskState::Assigned.into(),
            ..TaskStatus::default()
        }),
        desired_state: TaskState::Running.into(),
        spec: Some(Shared::new(TaskSpec {
            runtime: Some(Runtime::Container(container)),
            ..TaskSpec::default()
        })),
        ..Task::default()
    }
}

pub(super) fn named(name: &str) -> Annotations {
    Annotations {
        name: name.to_owned(),
        ..Annotations::default()
    }
}

pub(super) fn create<O: Kind<Orchestration> + Clone>(server: &Server, object: &O) {
    server.store.update(|tx| tx.create(object.clone())).unwrap();
}

/// Changes a stored object.
pub(super) fn change<O>(server: &Server, id: &str, change: impl Fn(&mut O))
where
    O: Kind<Orchestration> + Object<Key = Id<O>> + Clone,
{
    server
        .store
        .update(|tx| {
            let mut object = O::clone(tx.get::<O>(Id::new(id)).unwrap());
            change(&mut object);
            tx.update(object)
        })
        .unwrap();
}

fn create_secret_and_config(server: &Server) {
    create(
        server,
        &Secret {
            id: "s1".to_owned(),
            spec: Some(SecretSpec {
                annotations: Some(named("s")),
                data: b"hunter2".to_vec(),
                ..SecretSpec::default()
            }),
            ..Secret::default()
        },
    );
    create(
        server,
        &Config {
            id: "c1".to_owned(),
            spec: Some(ConfigSpec {
                annotations: Some(named("c")),
                ..ConfigSpec::default()
            }),
            ..Config::default()
        },
    );
}

/// Returns the changes of a message in a short form: `+task t1`, `-secret s1`.
fn short(message: &AssignmentsMessage) -> Vec<String> {
    let changes = message.changes.iter().map(|change| {
        let sign = match change.action() {
            AssignmentAction::Update => '+',
            AssignmentAction::Remove => '-',
        };
        let item = change.assignment.as_ref().unwrap().item.as_ref().unwrap();
        let (kind, id) = match item {
            Item::Task(task) => ("task", &task.id),
            Item::Secret(secret) => ("secret", &secret.id),
            Item::Config(config) => ("config", &config.id),
            Item::Volume(volume) => ("volume", &volume.id),
        };
        format!("{sign}{kind} {id}")
    });
    let mut changes: Vec<_> = changes.collect();
    changes.sort();
    changes
}

#[tokio::test]
async fn a_session_marks_the_node_as_ready_and_says_where_managers_are() {
    let server = Server::start();
    let message = start(&server).await.session;
    let node = message.node.unwrap();
    let status = node.status.unwrap();
    assert_eq!(
        (status.state(), status.addr.as_str()),
        (State::Ready, "127.0.0.1")
    );
    assert_eq!(node.description.unwrap().hostname, "host");
    let managers: Vec<_> = message
        .managers
        .iter()
        .map(|one| one.peer.as_ref().unwrap())
        .collect();
    assert_eq!(managers.len(), 1);
    assert_eq!(managers[0].addr, server.address);
    assert_eq!(message.root_ca, server.root().ca_cert);
    assert_eq!(message.network_bootstrap_keys.len(), 6);
}

#[tokio::test]
async fn a_session_reports_every_change_of_the_node() {
    let server = Server::start();
    let mut worker = start(&server).await;
    change::<Node>(&server, &id(&worker), |node| {
        let certificate = node.certificate.as_mut().unwrap();
        certificate.status.as_mut().unwrap().state = CertificateState::Rotate.into();
        node.spec.as_mut().unwrap().desired_role = 1;
    });
    let node = next(&mut worker.messages).await.node.unwrap();
    let certificate = node.certificate.unwrap();
    assert_eq!(
        certificate.status.as_ref().unwrap().state(),
        CertificateState::Rotate
    );
    assert_eq!(node.spec.unwrap().desired_role, 1);
}

#[tokio::test]
async fn a_session_is_resumed_by_its_id() {
    let server = Server::start();
    let mut worker = start(&server).await;
    let last = worker.session.session_id.clone();
    for _ in 0..10 {
        let resumed = open(&worker.client, &last).await.unwrap();
        assert_eq!(resumed.session.session_id, last);
    }
    let other = open(&worker.client, "").await.unwrap();
    assert_ne!(other.session.session_id, last);
    let error = worker.heartbeat().await.unwrap_err();
    assert_eq!(
        (error.code(), error.message()),
        (Code::InvalidArgument, "session invalid")
    );
    let ended = timeout(PATIENCE, worker.messages.message()).await.unwrap();
    assert_eq!(ended.unwrap_err().message(), "session invalid");
    // Each session resets the backoff of an engine, so the server has to slow it down.
    let mut opened = 2;
    let error = loop {
        match open(&worker.client, "").await {
            Ok(_) => opened += 1,
            Err(error) => break error,
        }
    };
    assert_eq!((error.code(), opened), (Code::Unavailable, 4));
}

#[tokio::test]
async fn a_silent_node_is_down_until_it_returns() {
    let server = Server::start();
    let set_period = |period: Duration| {
        server.change_cluster(|cluster| {
            let heartbeat_period = period.try_into().ok();
            cluster.spec.as_mut().unwrap().dispatcher = Some(DispatcherConfig { heartbeat_period });
        });
    };
    let mut worker = start(&server).await;
    // The period applies from the next heartbeat on.
    set_period(Duration::from_millis(300));
    let period = worker.heartbeat().await.unwrap();
    assert!(period.abs_diff(Duration::from_millis(300)) <= Duration::from_millis(30));
    let id = id(&worker);
    let status = || server.node(&id).unwrap().status.unwrap();
    until("the node is down", async || status().state() == State::Down).await;
    assert_eq!(status().message, "heartbeat failure");
    let error = worker.heartbeat().await.unwrap_err();
    assert_eq!(
        (error.code(), error.message()),
        (Code::NotFound, "node not registered")
    );
    set_period(PATIENCE);
    let last = &worker.session.session_id;
    open(&worker.client, last).await.unwrap();
    assert_eq!(status().state(), State::Ready);
}

/// Regression: the leader looked for silent nodes only between two writes of reports, which can follow each other for seconds.
#[tokio::test(flavor = "multi_thread")]
async fn a_silent_node_is_noticed_while_reports_are_being_stored() {
    let server = Server::start();
    let mut worker = start(&server).await;
    create(&server, &task("t1", &id(&worker)));
    // The period applies from the next heartbeat on.
    server.change_cluster(|cluster| {
        cluster.spec.as_mut().unwrap().dispatcher = Some(DispatcherConfig {
            heartbeat_period: Duration::from_millis(40).try_into().ok(),
        });
    });
    // Dropping the sender ends the transaction.
    let ((_end, may_end), (has_begun, begun)) = (mpsc::channel::<()>(), mpsc::channel());
    let slow = server.store.clone();
    thread::spawn(move || slow.update(|_| has_begun.send(()).map(|()| may_end.recv())));
    begun.recv().unwrap();
    let report = vec![update("t1", TaskState::Running)];
    worker.report(report).await.unwrap();
    let is_waiting = async || server.store.stats().waiting_for_lock > 0;
    until("the report waits", is_waiting).await;

    worker.heartbeat().await.unwrap();
    let end = timeout(PATIENCE, async {
        while worker.messages.message().await?.is_some() {}
        Ok::<_, Status>(())
    });
    let error = end.await.expect("the session ends").unwrap_err();
    assert_eq!(error.code(), Code::NotFound);
}

#[tokio::test]
async fn nodes_are_unknown_after_a_restart_until_they_return() {
    let server = Server::start();
    let worker = start(&server).await;
    let again = Server::serve(server.store.clone());
    let status = || again.node(&id(&worker)).unwrap().status.unwrap();
    until("the state is unknown", async || {
        status().state() == State::Unknown
    })
    .await;
    let text = "Node moved to \"unknown\" state due to leadership change in cluster";
    assert_eq!(status().message, text);
}

/// Regression: a worker that reported the engine version of a manager stayed READY for ever, and could not be made active.
#[tokio::test]
async fn a_worker_cannot_pass_for_a_manager() {
    let server = Server::start();
    let mut worker = start(&server).await;
    let mut request = SessionRequest::default();
    let engine = request
        .description
        .get_or_insert_default()
        .engine
        .get_or_insert_default();
    "stated 1.0.0".clone_into(&mut engine.engine_version);
    worker.client.session(request).await.unwrap();

    let operator = server.join(&server.tokens().manager).await.unwrap();
    let mut control = ControlClient::new(server.connect(Some(&operator)).await.unwrap());
    let mut node = server.node(&id(&worker)).unwrap();
    node.spec
        .as_mut()
        .unwrap()
        .set_availability(Availability::Active);
    let activate = UpdateNodeRequest {
        node_id: node.id,
        node_version: node.meta.unwrap().version,
        spec: node.spec,
    };
    control.update_node(activate).await.unwrap();

    let again = Server::serve(server.store.clone());
    let status = || again.node(&id(&worker)).unwrap().status.unwrap();
    until("the state is unknown", async || {
        status().state() == State::Unknown
    })
    .await;
}

/// Regression: they stayed READY, although no node could connect.
#[tokio::test]
async fn nodes_are_unknown_after_a_restart_without_a_remote_port() {
    let store = Server::start().store;
    let ready = NodeStatus {
        state: State::Ready.into(),
        ..NodeStatus::default()
    };
    let node = Node {
        id: "n1".to_owned(),
        status: Some(ready),
        ..Node::default()
    };
    store.update(|tx| tx.create(node.clone())).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let (local, _file) = bind(&directory.path().join("s")).unwrap();
    let end = std::future::pending();
    tokio::spawn(server::serve(store.clone(), local, end, Limits::default()));
    until("the state is unknown", async || {
        let view = store.view();
        let node = view.get::<Node>(Id::new("n1")).unwrap();
        node.status.as_ref().unwrap().state() == State::Unknown
    })
    .await;
}

#[tokio::test]
async fn assignments_begin_complete_and_continue_without_a_gap() {
    let server = Server::start();
    let mut worker = start(&server).await;
    create_secret_and_config(&server);
    create(&server, &task("t1", &id(&worker)));
    create(&server, &task("elsewhere", "n2"));
    let mut pending = task("t2", &id(&worker));
    pending.status.as_mut().unwrap().state = TaskState::Pending.into();
    create(&server, &pending);

    let mut assignments = worker.assignments().await.unwrap();
    let mut last = String::new();
    let mut expect = async |expected: &[&str]| {
        let message = next(&mut assignments).await;
        assert_eq!(short(&message), expected);
        let kind = if last.is_empty() {
            Type::Complete
        } else {
            Type::Incremental
        };
        assert_eq!((message.r#type(), &message.applies_to), (kind, &last));
        last.clone_from(&message.results_in);
        message
    };
    let message = expect(&["+config c1", "+secret s1", "+task t1"]).await;
    for change in message.changes {
        match change.assignment.unwrap().item.unwrap() {
            Item::Secret(secret) => assert_eq!(secret.spec.unwrap().data, b"hunter2"),
            // Engines cannot start a container whose files have no numeric owner.
            Item::Task(task) => {
                let Some(Runtime::Container(container)) = &task.spec.as_ref().unwrap().runtime
                else {
                    panic!("it is a container");
                };
                let Some(secret_reference::Target::File(file)) = &container.secrets[0].target
                else {
                    panic!("it is a file");
                };
                assert_eq!((&*file.uid, &*file.gid), ("0", "0"));
                let Some(config_reference::Target::File(file)) = &container.configs[0].target
                else {
                    panic!("it is a file");
                };
                assert_eq!((&*file.uid, &*file.gid), ("7", "0"));
            }
            _ => {}
        }
    }

    change::<Task>(&server, "t2", |task| {
        task.status.as_mut().unwrap().state = TaskState::Assigned.into();
    });
    expect(&["+task t2"]).await;
    // The node's own reports are not sent back, but the end of the last task that uses a secret is news.
    worker
        .report(vec![update("t1", TaskState::Running)])
        .await
        .unwrap();
    worker
        .report(vec![update("t1", TaskState::Failed)])
        .await
        .unwrap();
    worker
        .report(vec![update("t2", TaskState::Complete)])
        .await
        .unwrap();
    expect(&["-config c1", "-secret s1"]).await;
    change::<Task>(&server, "t1", |task| {
        task.desired_state = TaskState::Shutdown.into();
    });
    expect(&["+task t1"]).await;
    server
        .store
        .update(|tx| tx.delete::<Task>(Id::new("t1")))
        .unwrap();
    expect(&["-task t1"]).await;
}

#[tokio::test]
async fn reports_are_stored_unless_they_are_old_or_about_tasks_of_others() {
    let server = Server::start();
    let mut worker = start(&server).await;
    create(&server, &task("t1", &id(&worker)));
    create(&server, &task("t2", "n2"));
    let status = |id: &str| {
        let view = server.store.view();
        view.get::<Task>(Id::new(id))
            .unwrap()
            .status
            .clone()
            .unwrap()
    };
    worker
        .report(vec![update("t1", TaskState::Running)])
        .await
        .unwrap();
    until("the report is stored", async || {
        status("t1").state() == TaskState::Running
    })
    .await;
    assert!(!status("t1").applied_by.is_empty() && status("t1").applied_at.is_some());
    worker
        .report(vec![update("t1", TaskState::Preparing)])
        .await
        .unwrap();
    worker
        .report(vec![update("unknown", TaskState::Running)])
        .await
        .unwrap();
    let error = worker
        .report(vec![update("t2", TaskState::Running)])
        .await
        .unwrap_err();
    assert_eq!(error.code(), Code::PermissionDenied);
    let text = "cannot update a task not assigned this node";
    assert!(error.message().starts_with(text), "{error}");
    worker
        .report(vec![update("t1", TaskState::Failed)])
        .await
        .unwrap();
    until("the last report is stored", async || {
        status("t1").state() == TaskState::Failed
    })
    .await;
    assert_eq!(status("t2").state(), TaskState::Assigned);
}

/// Regression: each session had filters on the cluster and on all managers, which every change of these ran.
#[tokio::test]
async fn a_change_that_concerns_no_session_visits_none() {
    let server = Server::start();
    let mut workers = Vec::new();
    for _ in 0..5 {
        workers.push(start(&server).await);
    }
    let manager = server.join(&server.tokens().manager).await.unwrap().node;
    let before = server.store.stats().watch_misses;
    change::<Node>(&server, &manager, |node| node.vxlanudp_port = 1);
    server.change_cluster(|cluster| cluster.vxlanudp_port = 1);
    assert_eq!(server.store.stats().watch_misses - before, 2);
}

/// Regression: each transaction was a message of its own, which the node answered.
#[tokio::test]
async fn changes_that_have_gathered_leave_in_one_message() {
    let server = Server::start();
    let mut worker = start(&server).await;
    let mut assignments = worker.assignments().await.unwrap();
    next(&mut assignments).await;
    // The server shares this thread, so it sends nothing in between.
    for name in ["t1", "t2", "t3"] {
        create(&server, &task(name, &id(&worker)));
    }
    assert_eq!(
        short(&next(&mut assignments).await),
        ["+task t1", "+task t2", "+task t3"]
    );
}

/// Regression: a node kept its session over a restore, so it never repeated its reports, and a dead task counted as running.
#[tokio::test]
async fn a_restore_ends_the_sessions_of_the_nodes_that_it_contains() {
    let server = Server::start();
    let mut worker = start(&server).await;
    let mut backup = Vec::new();
    server.store.save(&mut backup).unwrap();
    let mut later = start(&server).await;
    server.store.restore(&*backup).unwrap();
    until("the session ends", async || {
        worker.heartbeat().await.is_err()
    })
    .await;
    let last = &worker.session.session_id;
    let again = open(&worker.client, last).await.unwrap();
    assert_ne!(again.session.session_id, *last);
    let mut tasks = later.assignments().await.unwrap();
    assert_eq!(next(&mut tasks).await.changes, [], "it must stop its tasks");
}

/// Regression: a report that was too large for the log was lost, and its task counted as running.
#[tokio::test]
async fn reports_are_cut_and_escaped_before_they_are_stored() {
    let server = Server::start();
    let long = "\u{1b}[2J".repeat(1_000);
    let worker = Worker::open(start(&server).await.client, &long, "");
    let mut worker = worker.await.unwrap();
    let description = server.node(&id(&worker)).unwrap().description.unwrap();
    assert_eq!(
        description.hostname,
        long.escape_default().to_string()[..255]
    );

    create(&server, &task("t1", &id(&worker)));
    let mut report = update("t1", TaskState::Failed);
    report.status.as_mut().unwrap().err = "x".repeat(2 << 20);
    worker.report(vec![report.clone()]).await.unwrap();
    until("the report is stored", async || {
        let view = server.store.view();
        let status = view.get::<Task>(Id::new("t1")).unwrap().status.clone();
        status.is_some_and(|status| status.err.contains("bytes left out"))
    })
    .await;
    report.status.as_mut().unwrap().state = 513;
    let error = worker.report(vec![report]).await.unwrap_err();
    assert_eq!(error.code(), Code::InvalidArgument);
}

#[tokio::test]
async fn a_node_without_room_for_its_description_still_connects() {
    let server = Server::start();
    let worker = start(&server).await;
    change::<Node>(&server, &id(&worker), |node| {
        let spec = node.spec.as_mut().unwrap();
        let labels = &mut spec.annotations.get_or_insert_default().labels;
        labels.insert("a".to_owned(), "x".repeat(orchestrator::OBJECT_BYTES_MAX));
    });
    let again = Worker::open(worker.client, "a longer name", "").await;
    let node = again.unwrap().session.node.unwrap();
    assert_eq!(node.description.unwrap().hostname, "host");
}

/// Regression: a late report made a task look as if it had outlived the monitor period.
#[tokio::test]
async fn the_end_of_a_task_notes_how_long_it_ran_unless_its_engine_has_restarted() {
    let server = Server::start();
    let mut worker = start(&server).await;
    let service = Service {
        id: "web".to_owned(),
        update_status: Some(UpdateStatus::default()),
        ..Service::default()
    };
    create(&server, &service);
    let stored = |id: &str| Task::clone(server.store.view().get::<Task>(Id::new(id)).unwrap());
    let report = async |worker: &mut Worker, id: &str, states: &[(TaskState, i64)]| {
        let timed = |&(state, seconds)| {
            let mut update = update(id, state);
            update
                .status
                .as_mut()
                .unwrap()
                .timestamp
                .get_or_insert_default()
                .seconds = seconds;
            update
        };
        worker
            .report(states.iter().map(timed).collect())
            .await
            .unwrap();
        until("the report is stored", async || {
            stored(id).status.unwrap().state() == states.last().unwrap().0
        })
        .await;
        [Note::Ran, Note::EngineRestarted].map(|note| note.of(&stored(id)))
    };
    for name in ["brief", "late", "lost"] {
        let service_id = "web".to_owned();
        create(
            &server,
            &Task {
                service_id,
                ..task(name, &id(&worker))
            },
        );
    }
    let (runs, fails) = ((TaskState::Running, 100), (TaskState::Failed, 107));
    let ran = [Some(Duration::from_secs(7)), None];
    assert_eq!(report(&mut worker, "brief", &[runs, fails]).await, ran);
    for name in ["late", "lost"] {
        assert_eq!(report(&mut worker, name, &[runs]).await, [None; 2]);
    }
    worker = open(&worker.client, "the previous session").await.unwrap();
    assert_eq!(report(&mut worker, "late", &[fails]).await, ran);
    worker = open(&worker.client, "").await.unwrap();
    assert_eq!(
        report(&mut worker, "lost", &[fails]).await,
        [None, Some(Duration::ZERO)]
    );
}

/// Regression: a typing error in the address of the only manager stranded all workers, also after its correction.
#[tokio::test]
async fn a_worker_keeps_the_address_at_which_it_has_reached_the_only_manager() {
    let mut manager = Manager::start(Host::Here, None);
    let (address, wrong) = (manager.server.remote().to_owned(), "127.0.0.1:1");
    let token = tokens(&manager).await.worker;
    let root = server::root_certificate(&address, &token).await.unwrap();
    let channel = connect(&address, &root, None).await.unwrap();
    let credentials = certify(channel, &token, Availability::Active)
        .await
        .unwrap();
    restart(&mut manager, |command| command.args(["--advertise", wrong]));
    until("the worker has both addresses", async || {
        let channel = connect(&address, &root, Some(&credentials)).await.unwrap();
        let Ok(worker) = open(&DispatcherClient::new(channel), "").await else {
            return false;
        };
        let peers = worker.session.managers.into_iter().filter_map(|it| it.peer);
        let addresses: Vec<_> = peers.map(|peer| peer.addr).collect();
        assert!(addresses.contains(&address), "{addresses:?}");
        addresses.len() == 2
    })
    .await;
}
