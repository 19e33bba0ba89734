//! A simulated worker: it joins a cluster, stays connected, and pretends to run its tasks.
//!
//! 1. [`certify`] gets a certificate for a new key. The join token is the permission.
//! 2. [`Worker::open`] opens a session over a connection that uses the certificate. Now the node is READY, and gets tasks.
//! 3. [`Worker::run`] sends heartbeats, receives tasks and their changes, and reports what the tasks do.

use std::time::Duration;

use controlapi_rpc::dispatcher_client::DispatcherClient;
use controlapi_rpc::node_ca_client::NodeCaClient;
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use stated::server::root_certificate;
use store_objects::wire::assignment::Item;
use store_objects::wire::assignment_change::AssignmentAction;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::update_task_status_request::TaskStatusUpdate;
use store_objects::wire::{
    AssignmentsMessage, AssignmentsRequest, HeartbeatRequest, IssueNodeCertificateRequest,
    NodeCertificateStatusRequest, NodeDescription, SessionMessage, SessionRequest, Task, TaskState,
    TaskStatus, UpdateTaskStatusRequest,
};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};
use tonic::{Status, Streaming};

/// A certificate with its key, both in PEM.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The ID of the node.
    pub node: String,
    /// The node's certificate.
    pub certificate: Vec<u8>,
    /// The private key.
    pub key: String,
}

/// Connects to a manager of the cluster with this root certificate. A worker that joins has no certificate of its own yet.
pub async fn connect(
    address: &str,
    root: &[u8],
    credentials: Option<&Credentials>,
) -> Result<Channel, tonic::transport::Error> {
    let mut tls = ClientTlsConfig::new()
        .ca_certificate(Certificate::from_pem(root))
        .domain_name("swarm-manager");
    if let Some(own) = credentials {
        tls = tls.identity(Identity::from_pem(&own.certificate, &own.key));
    }
    let endpoint = Endpoint::from_shared(format!("https://{address}"))?;
    endpoint.tls_config(tls)?.connect().await
}

/// Requests a certificate: for a new node with a join token, or without a token for the node that has connected.
pub async fn certify(
    manager: Channel,
    token: &str,
    availability: Availability,
) -> Result<Credentials, Status> {
    let key = KeyPair::generate().expect("the system provides random numbers");
    let mut params = CertificateParams::default();
    // The manager decides what the certificate says.
    params.distinguished_name = DistinguishedName::new();
    let csr = params.serialize_request(&key).and_then(|csr| csr.pem());
    let csr = csr.expect("the key can sign").into_bytes();
    let request = IssueNodeCertificateRequest {
        csr: csr.clone(),
        token: token.to_owned(),
        availability: availability.into(),
        ..IssueNodeCertificateRequest::default()
    };
    let mut authority = NodeCaClient::new(manager);
    let node_id = authority.issue_node_certificate(request).await?;
    let node_id = node_id.into_inner().node_id;
    let request = NodeCertificateStatusRequest {
        node_id: node_id.clone(),
    };
    // The response comes once the certificate is signed.
    let status = authority.node_certificate_status(request).await?;
    let certificate = status.into_inner().certificate.unwrap_or_default();
    if certificate.csr != csr {
        return Err(Status::aborted("the certificate is for another request"));
    }
    Ok(Credentials {
        node: node_id,
        certificate: certificate.certificate,
        key: key.serialize_pem(),
    })
}

/// A worker with a session.
#[derive(Debug)]
pub struct Worker {
    /// The connection to the manager.
    pub client: DispatcherClient<Channel>,
    /// What the manager has said last: the id of the session, the worker's own node object, and where the managers are.
    pub session: SessionMessage,
    /// The later messages of the session.
    pub messages: Streaming<SessionMessage>,
}

impl Worker {
    /// Opens a session, or resumes the worker's last one. `last` is its id, or empty.
    pub async fn open(
        mut client: DispatcherClient<Channel>,
        hostname: &str,
        last: &str,
    ) -> Result<Self, Status> {
        let request = SessionRequest {
            description: Some(NodeDescription {
                hostname: hostname.to_owned(),
                ..NodeDescription::default()
            }),
            session_id: last.to_owned(),
        };
        let mut messages = client.session(request).await?.into_inner();
        Ok(Self {
            client,
            session: next(&mut messages).await?,
            messages,
        })
    }

    /// Works until the session ends, and returns why. A real worker would then open the next one, with any manager.
    pub async fn run(mut self) -> Status {
        let Err(end) = self.work().await;
        end
    }

    async fn work(&mut self) -> Result<!, Status> {
        let mut assignments = self.assignments().await?;
        let mut next_heartbeat = Instant::now();
        loop {
            tokio::select! {
                message = next(&mut self.messages) => self.session = message?,
                message = next(&mut assignments) => self.obey(message?).await?,
                () = sleep_until(next_heartbeat) => next_heartbeat += self.heartbeat().await?,
            }
        }
    }

    /// Returns the stream of the worker's tasks. The first message contains all of them, the others only changes.
    pub async fn assignments(&mut self) -> Result<Streaming<AssignmentsMessage>, Status> {
        let session_id = self.session.session_id.clone();
        let request = AssignmentsRequest { session_id };
        Ok(self.client.assignments(request).await?.into_inner())
    }

    /// Lets each task reach its desired state at once. A real worker starts and stops containers, and reports every step.
    async fn obey(&mut self, message: AssignmentsMessage) -> Result<(), Status> {
        let mut updates = Vec::new();
        for change in message.changes {
            let is_update = change.action() == AssignmentAction::Update;
            let item = change.assignment.and_then(|assignment| assignment.item);
            // The others are secrets and configs, and tasks that were deleted.
            if let Some(Item::Task(task)) = item
                && is_update
            {
                updates.push(update(&task.id, outcome(&task)));
            }
        }
        if updates.is_empty() {
            return Ok(());
        }
        self.report(updates).await
    }

    /// Reports the states of tasks.
    pub async fn report(&mut self, updates: Vec<TaskStatusUpdate>) -> Result<(), Status> {
        let request = UpdateTaskStatusRequest {
            session_id: self.session.session_id.clone(),
            updates,
        };
        self.client.update_task_status(request).await.map(drop)
    }

    /// Returns when the manager expects the next heartbeat. After three missed ones, the node is DOWN.
    pub async fn heartbeat(&mut self) -> Result<Duration, Status> {
        let session_id = self.session.session_id.clone();
        let answer = self.client.heartbeat(HeartbeatRequest { session_id });
        let period = answer.await?.into_inner().period.unwrap_or_default();
        period
            .try_into()
            .map_err(|_| Status::internal("the period is negative"))
    }
}

/// Returns the report that a task has reached a state.
pub fn update(task: &str, state: TaskState) -> TaskStatusUpdate {
    let mut status = TaskStatus {
        state: state.into(),
        ..TaskStatus::default()
    };
    if state == TaskState::Failed {
        "task: non-zero exit (1)".clone_into(&mut status.err);
    }
    TaskStatusUpdate {
        task_id: task.to_owned(),
        status: Some(status),
    }
}

/// Returns the state that a task reaches. Containers of the images `false` and `true` end at once, like these programs.
fn outcome(task: &Task) -> TaskState {
    let image = match task.spec.as_ref().and_then(|spec| spec.runtime.as_ref()) {
        Some(Runtime::Container(container)) => &*container.image,
        _ => "",
    };
    let reached = task
        .status
        .as_ref()
        .map_or(TaskState::New, TaskStatus::state);
    match (task.desired_state(), image) {
        _ if reached > TaskState::Running => reached,
        (TaskState::Running | TaskState::Complete, "false") => TaskState::Failed,
        (TaskState::Running, "true") => TaskState::Complete,
        // A task that is to be removed has to stop first.
        (desired, _) => desired.min(TaskState::Shutdown),
    }
}

async fn next<T>(stream: &mut Streaming<T>) -> Result<T, Status> {
    let end = || Status::unavailable("the manager has ended the stream");
    stream.message().await?.ok_or_else(end)
}

/// Why a worker could not join.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// Joins new workers to the cluster of a manager, all at once. Each task runs one of them, and ends when its session does.
///
/// Returns once all have a session.
pub async fn start_all(
    address: &str,
    token: &str,
    count: usize,
) -> Result<JoinSet<Status>, Failure> {
    let root = root_certificate(address, token).await?;
    let (mut starting, mut running) = (JoinSet::new(), JoinSet::new());
    for _ in 0..count {
        let (address, token, root) = (address.to_owned(), token.to_owned(), root.clone());
        starting.spawn(async move {
            let channel = connect(&address, &root, None).await?;
            let credentials = certify(channel, &token, Availability::Active).await?;
            let channel = connect(&address, &root, Some(&credentials)).await?;
            let hostname = format!("simulated-{}", credentials.node);
            Ok::<_, Failure>(Worker::open(DispatcherClient::new(channel), &hostname, "").await?)
        });
    }
    while let Some(worker) = starting.join_next().await {
        running.spawn(worker??.run());
    }
    Ok(running)
}
