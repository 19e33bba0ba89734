//! Clients that create, read and remove secrets on gRPC and on Docker's socket, and record what each manager answers.
//!
//! They begin calls at a fixed pace, so calls also queue up at a manager that is paused, or waits for a leader.

use std::error::Error as _;
use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use controlapi_rpc::control_client::ControlClient;
use serde_json::{Value, json};
use stated_testing::docker::Api;
use store_objects::wire::list_secrets_request::Filters;
use store_objects::wire::{Annotations, CreateSecretRequest, ListSecretsRequest, SecretSpec};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tonic::transport::Channel;
use tonic::{Code, Status};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Socket {
    Grpc,
    Docker,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verb {
    Create,
    Read,
    /// By name, so the manager must look the secret up. Only on Docker's socket.
    Remove,
    /// `docker info`.
    Info,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outcome {
    /// The change is made, the secret is found, or the swarm is healthy.
    Done,
    NotFound,
    /// Any other error that says that nothing has changed.
    Failed,
    /// `DeadlineExceeded`, or no answer.
    Unknown,
}

/// A call that has ended.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub(crate) manager: usize,
    pub(crate) socket: Socket,
    pub(crate) verb: Verb,
    pub(crate) secret: usize,
    pub(crate) began: Instant,
    pub(crate) ended: Instant,
    pub(crate) outcome: Outcome,
    /// The error, if there was one.
    #[expect(dead_code, reason = "a broken rule prints the call")]
    text: String,
}

/// The clients of all managers.
pub(crate) struct Clients {
    /// The addresses of each manager's sockets.
    sockets: Vec<(String, Api)>,
    next_secret: AtomicUsize,
    /// The secrets that are to be removed, the newest last.
    doomed: Mutex<Vec<usize>>,
    /// In the order of their ends.
    pub(crate) calls: Mutex<Vec<Call>>,
}

impl Clients {
    pub(crate) fn new(sockets: Vec<(String, Api)>) -> Self {
        Self {
            sockets,
            next_secret: AtomicUsize::new(0),
            doomed: Mutex::default(),
            calls: Mutex::default(),
        }
    }

    /// Makes one call. A read or a removal is about the newest change that the manager must know of.
    pub(crate) async fn call(&self, manager: usize, socket: Socket, verb: Verb) {
        let secret = match verb {
            Verb::Create => Some(self.next_secret.fetch_add(1, Ordering::Relaxed)),
            Verb::Remove => self.doomed.lock().unwrap().pop(),
            Verb::Read => self.last_changed(manager, socket),
            Verb::Info => Some(usize::MAX),
        };
        let Some(secret) = secret else { return };
        let ((grpc, docker), name) = (&self.sockets[manager], name(secret));
        let began = Instant::now();
        let (outcome, text) = match socket {
            Socket::Grpc => on_grpc(grpc, verb, name).await,
            Socket::Docker => on_docker(docker, verb, &name).await.unwrap_or_else(unknown),
        };
        let mut calls = self.calls.lock().unwrap();
        calls.push(Call {
            manager,
            socket,
            verb,
            secret,
            began,
            ended: Instant::now(),
            outcome,
            text,
        });
        if (verb, outcome) == (Verb::Create, Outcome::Done) && secret % 2 == 1 {
            self.doomed.lock().unwrap().push(secret);
        }
    }

    fn last_changed(&self, manager: usize, socket: Socket) -> Option<usize> {
        let calls = self.calls.lock().unwrap();
        let last = calls
            .iter()
            .rfind(|call| call.must_show_at(manager, socket));
        last.map(|call| call.secret)
    }
}

impl Call {
    /// Whether this is a change that later calls on a socket must see. Docker's API shows the changes of all managers.
    pub(crate) fn must_show_at(&self, manager: usize, socket: Socket) -> bool {
        matches!(self.verb, Verb::Create | Verb::Remove)
            && self.outcome == Outcome::Done
            && (socket == Socket::Docker || self.manager == manager)
    }
}

pub(crate) fn name(secret: usize) -> String {
    format!("secret-{secret}")
}

fn unknown(error: impl std::error::Error) -> (Outcome, String) {
    (Outcome::Unknown, error.to_string())
}

async fn on_grpc(address: &str, verb: Verb, name: String) -> (Outcome, String) {
    let mut control = match ControlClient::connect(address.to_owned()).await {
        Ok(control) => control,
        Err(error) => return unknown(error),
    };
    match grpc(&mut control, verb, name).await {
        Ok(outcome) => (outcome, String::new()),
        // Only the errors of the client's own library have a source.
        Err(status) if status.source().is_some() => unknown(status),
        Err(status) if status.code() == Code::DeadlineExceeded => unknown(status),
        Err(status) => (Outcome::Failed, status.to_string()),
    }
}

async fn grpc(
    control: &mut ControlClient<Channel>,
    verb: Verb,
    name: String,
) -> Result<Outcome, Status> {
    if verb == Verb::Create {
        let spec = Some(SecretSpec {
            annotations: Some(Annotations {
                name,
                ..Annotations::default()
            }),
            data: b"x".to_vec(),
            ..SecretSpec::default()
        });
        control.create_secret(CreateSecretRequest { spec }).await?;
        return Ok(Outcome::Done);
    }
    let filters = Some(Filters {
        names: vec![name],
        ..Filters::default()
    });
    let found = control.list_secrets(ListSecretsRequest { filters }).await?;
    Ok(match found.get_ref().secrets.len() {
        0 => Outcome::NotFound,
        _ => Outcome::Done,
    })
}

async fn on_docker(api: &Api, verb: Verb, name: &str) -> io::Result<(Outcome, String)> {
    let (call, body) = match verb {
        Verb::Create => (
            "POST /secrets/create".to_owned(),
            json!({ "Name": name, "Data": "eA==" }).to_string(),
        ),
        Verb::Read => (format!("GET /secrets/{name}"), String::new()),
        Verb::Remove => (format!("DELETE /secrets/{name}"), String::new()),
        Verb::Info => ("GET /info".to_owned(), String::new()),
    };
    let mut stream = UnixStream::connect(&api.0).await?;
    let request = format!(
        "{call} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).await?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await?;
    let (head, body) = answer
        .split_once("\r\n\r\n")
        .ok_or(io::ErrorKind::UnexpectedEof)?;
    let body: Value = serde_json::from_str(body).unwrap_or_default();
    let error = body["message"].as_str().or(body["Swarm"]["Error"].as_str());
    let error = error.unwrap_or_default().to_owned();
    let outcome = match &head[9..12] {
        "200" | "201" | "204" if error.is_empty() => Outcome::Done,
        "404" => Outcome::NotFound,
        _ if error.starts_with("rpc error: code = DeadlineExceeded") => Outcome::Unknown,
        _ => Outcome::Failed,
    };
    Ok((outcome, error))
}
