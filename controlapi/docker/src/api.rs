//! The entry point: finds the handler of a request.

use std::path::PathBuf;
use std::sync::Arc;

use axum::extract::Request;
use axum::http::{HeaderValue, Method};
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use store_objects::wire::{Config, Secret};
use tokio::sync::mpsc;
use tonic::transport::Channel;

use crate::body::BodyLimits;
use crate::call::Call;
use crate::change::{Change, Reply};
use crate::control::Control;
use crate::engine::Engine;
use crate::error::{Error, Result};
use crate::framing;
use crate::handlers::{
    events, local, logs, membership, networks, nodes, secrets_and_configs as data, services, swarm,
    system, tasks, unlock_key,
};
use crate::path::{self, ApiVersion};
use crate::query::Query;
use crate::recent_events::RecentEvents;

/// The first segments of the paths that an engine answers. No request about the swarm may reach it: it could leave the cluster.
const ENGINE_PATHS: [&str; 12] = [
    "auth",
    "build",
    "commit",
    "containers",
    "distribution",
    "exec",
    "grpc",
    "images",
    "plugins",
    "session",
    "system",
    "volumes",
];

/// The first segments of the paths that only a manager answers.
const CLUSTER_PATHS: [&str; 6] = ["configs", "nodes", "secrets", "services", "swarm", "tasks"];

/// Docker's HTTP API on one manager.
#[derive(Debug)]
pub struct DockerApi {
    /// `None` while the server manages no cluster.
    node: Option<String>,
    engine: Option<PathBuf>,
    limits: BodyLimits,
    events: RecentEvents,
    before_confirmation: unlock_key::BeforeConfirmation,
    changes: Option<mpsc::Sender<(Change, Reply)>>,
    warning: Option<Warning>,
}

/// Returns the current warning of the server, for `docker info`.
struct Warning(Box<dyn Fn() -> Option<String> + Send + Sync>);

impl std::fmt::Debug for Warning {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Warning").finish_non_exhaustive()
    }
}

impl DockerApi {
    /// Returns the API of the manager with this node ID, which is empty for a server without a remote port. `engine` is the socket of the
    /// Docker Engine beside it.
    #[must_use]
    pub fn new(node: String, engine: Option<PathBuf>, limits: BodyLimits) -> Self {
        Self {
            node: Some(node),
            engine,
            limits,
            events: RecentEvents::default(),
            before_confirmation: Arc::default(),
            changes: None,
            warning: None,
        }
    }

    /// Returns the API of a server that manages no cluster. It refuses requests about the cluster as an engine does, and never calls the
    /// control API. It sends `swarm init`, `join` and `leave` to `changes`, or refuses them without that.
    #[must_use]
    pub fn without_cluster(
        engine: Option<PathBuf>,
        limits: BodyLimits,
        changes: Option<mpsc::Sender<(Change, Reply)>>,
    ) -> Self {
        Self {
            node: None,
            changes,
            ..Self::new(String::new(), engine, limits)
        }
    }

    /// Returns this API for the manager with this node ID, or for no manager. Both share their limits and their streams of events.
    #[must_use]
    pub fn for_node(&self, node: Option<String>) -> Self {
        Self {
            node,
            engine: self.engine.clone(),
            limits: self.limits.clone(),
            events: self.events.clone(),
            before_confirmation: Arc::default(),
            changes: self.changes.clone(),
            warning: None,
        }
    }

    /// Lets `docker info` show what a function returns.
    #[doc(hidden)]
    #[must_use]
    pub fn with_warning(
        mut self,
        warning: impl Fn() -> Option<String> + Send + Sync + 'static,
    ) -> Self {
        self.warning = Some(Warning(Box::new(warning)));
        self
    }

    /// Ends all streams of events.
    pub fn end_events(&self) {
        self.events.close();
    }

    /// Feeds `/events` with the changes after a version of the store. When `end` completes, so do this future and all streams of events.
    pub fn record_events<'a>(
        &'a self,
        control: Channel,
        after: u64,
        end: BoxFuture<'a, ()>,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let control = Control::new(control).local();
            tokio::select! {
                biased;
                () = end => {}
                () = self.events.record(&control, after) => {}
            }
            self.end_events();
        })
    }

    /// Whether the response to a request is a list of the cluster's objects, which can take much memory.
    #[must_use]
    pub fn is_list(request: &Request) -> bool {
        let kinds = [
            "configs", "networks", "nodes", "secrets", "services", "tasks",
        ];
        let path = path::split(request.uri().path());
        request.method() == Method::GET
            && path.is_ok_and(|(_, path)| matches!(&*path, [kind] if kinds.contains(&&**kind)))
    }

    /// Whether a manager that refuses its clients must still answer a request. These answers do not depend on the cluster.
    ///
    /// Without an answer to their ping, clients complain about the version of the API, and never show the reason. And they take the status
    /// of a refusal, 503, for a successful `swarm leave`.
    #[must_use]
    pub fn is_always_answered(request: &Request) -> bool {
        path::split(request.uri().path())
            .is_ok_and(|(_, path)| path == ["_ping"] || path == ["swarm", "leave"])
    }

    /// Answers a request with calls to the control API. If the connection is upgraded, the request's extensions live until it ends.
    pub fn answer(&self, control: Channel, request: Request) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            let request = request.map(|body| self.limits.drain_on_drop(body));
            let mut response = self.try_answer(control, request).await.into_response();
            let version = response.headers_mut().entry(system::API_VERSION);
            version.or_insert_with(|| HeaderValue::from(ApiVersion::NEWEST));
            response
        })
    }

    async fn try_answer(&self, control: Channel, request: Request) -> Result<Response> {
        let (version, path) = path::split(request.uri().path())?;
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let method = request.method().clone();
        let engine = self.engine.clone().map(|socket| Engine { socket, version });
        let call = Call {
            control: Control::new(control),
            engine: engine.as_ref(),
            version,
            query: Query::parse(framing::query(&request)?),
            request,
            limits: &self.limits,
            memory: None,
        };
        self.route(method.as_str(), &path, call)?.await
    }

    fn route<'a>(
        &'a self,
        method: &str,
        path: &[&'a str],
        call: Call<'a>,
    ) -> Result<BoxFuture<'a, Result<Response>>> {
        if self.engine.is_none()
            && let Some(error) = local::elsewhere(method, path)
        {
            return Err(error);
        }
        let node = self.node.as_deref();
        Ok(match (method, path) {
            ("GET" | "HEAD", ["_ping"]) => system::ping(call, node.is_some()).boxed(),
            ("GET", ["version"]) => system::version(call).boxed(),
            ("GET", ["info"]) => system::info(
                call,
                node,
                self.warning.as_ref().and_then(|warning| warning.0()),
            )
            .boxed(),
            ("GET", ["events"]) => events::follow(call, &self.events).boxed(),

            ("POST", ["swarm", verb @ ("init" | "join" | "leave")]) => {
                membership::change(call, verb, self.changes.as_ref()).boxed()
            }
            ("GET", ["networks"]) if node.is_none() => local::list(call, b"[]").boxed(),
            (_, ["networks", ..]) if node.is_none() => call.pass_on().boxed(),
            (_, [first, ..]) if node.is_none() && CLUSTER_PATHS.contains(first) => {
                membership::not_a_manager(call).boxed()
            }

            ("GET", ["swarm"]) => swarm::inspect(call).boxed(),
            ("GET", ["swarm", "unlockkey"]) => {
                unlock_key::get(call, Arc::clone(&self.before_confirmation)).boxed()
            }
            ("POST", ["swarm", "update"]) => swarm::update(call, &self.before_confirmation).boxed(),
            ("POST", ["swarm", "unlock"]) => swarm::unlock(call).boxed(),

            ("GET", ["nodes"]) => nodes::list(call).boxed(),
            ("GET", ["nodes", system::NO_NODE]) if node == Some("") => {
                return Err(system::no_node());
            }
            ("GET", ["nodes", id]) => nodes::inspect(call, id).boxed(),
            ("POST", ["nodes", id, "update"]) => nodes::update(call, id).boxed(),
            ("DELETE", ["nodes", id]) => nodes::remove(call, id).boxed(),

            ("GET", ["services"]) => services::list(call).boxed(),
            ("GET", ["services", id]) => services::inspect(call, id).boxed(),
            ("GET", ["services", id, "logs"]) => logs::of_service(call, id).boxed(),
            ("POST", ["services", "create"]) => services::create(call).boxed(),
            ("POST", ["services", id, "update"]) => services::update(call, id).boxed(),
            ("DELETE", ["services", id]) => services::remove(call, id).boxed(),

            ("GET", ["tasks"]) => tasks::list(call).boxed(),
            ("GET", ["tasks", id]) => tasks::inspect(call, id).boxed(),
            ("GET", ["tasks", id, "logs"]) => logs::of_task(call, id).boxed(),

            ("GET", ["secrets"]) => data::list::<Secret>(call).boxed(),
            ("GET", ["secrets", id]) => data::inspect::<Secret>(call, id).boxed(),
            ("POST", ["secrets", "create"]) => data::create_secret(call).boxed(),
            ("POST", ["secrets", id, "update"]) => data::update_secret(call, id).boxed(),
            ("DELETE", ["secrets", id]) => data::remove_secret(call, id).boxed(),

            ("GET", ["configs"]) => data::list::<Config>(call).boxed(),
            ("GET", ["configs", id]) => data::inspect::<Config>(call, id).boxed(),
            ("POST", ["configs", "create"]) => data::create_config(call).boxed(),
            ("POST", ["configs", id, "update"]) => data::update_config(call, id).boxed(),
            ("DELETE", ["configs", id]) => data::remove_config(call, id).boxed(),

            ("GET", ["networks"]) => networks::list(call).boxed(),
            ("GET", ["networks", id]) => networks::inspect(call, id).boxed(),
            ("POST", ["networks", "create"]) => networks::create(call).boxed(),
            ("DELETE", ["networks", id]) => networks::remove(call, id).boxed(),
            ("POST", ["networks", "prune"] | ["networks", _, "connect" | "disconnect"]) => {
                call.pass_on().boxed()
            }

            ("GET", ["containers" | "images", "json"] | ["plugins"]) => {
                local::list(call, b"[]").boxed()
            }
            ("GET", ["volumes"]) => local::list(call, br#"{"Volumes":[],"Warnings":null}"#).boxed(),
            ("POST", ["volumes", "create"]) => local::create_volume(call).boxed(),
            ("POST", _) if path::is_raw_stream(call.request.uri().path()) => {
                local::raw_stream(call).boxed()
            }
            (_, [first, ..]) if ENGINE_PATHS.contains(first) => call.pass_on().boxed(),
            _ => return Err(Error::not_found("page not found")),
        })
    }
}
