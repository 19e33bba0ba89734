//! The port of the page that shows the tables live.
//!
//! Its token gives less than the control API does: only names, and the fields that are listed here. Do not list free text, such as labels,
//! arguments or errors, because users put secrets there.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;

use axum::middleware::{Next, from_fn};
use controlapi::internal::Public;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, TryFutureExt as _};
use hyper::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use serde::Serialize;
use serde_json::{Value, json};
use stated_manager::demotion::Demotion;
use store_core::Store;
use store_inspect::Inspector;
use store_objects::{Annotated, Id, IdSource, Orchestration, for_kinds, wire};

use super::open_port::{self, Visitor};
use super::remote::RemoteError;
use super::revocable::unless_demoted;

/// The kind, the name of the column, the place in the object's JSON, and the default value, which JSON leaves out.
#[rustfmt::skip]
const FIELDS: &[(&str, &str, &str, Option<&str>)] = &[
    ("network", "driver", "/driverState/name", None),
    ("network", "subnet", "/ipam/configs/0/subnet", None),
    ("node", "hostname", "/description/hostname", None),
    ("node", "role", "/role", Some("WORKER")),
    ("node", "availability", "/spec/availability", Some("ACTIVE")),
    ("node", "state", "/status/state", Some("UNKNOWN")),
    ("node", "address", "/status/addr", None),
    ("node", "engine", "/description/engine/engineVersion", None),
    ("resource", "kind", "/kind", None),
    ("service", "image", "/spec/task/container/image", None),
    ("service", "replicas", "/spec/replicated/replicas", None),
    ("service", "ports", "/endpoint/ports", None),
    ("service", "update", "/updateStatus/state", None),
    ("task", "service", "/serviceAnnotations/name", None),
    ("task", "slot", "/slot", None),
    ("task", "node", "/nodeId", None),
    ("task", "image", "/spec/container/image", None),
    ("task", "desired state", "/desiredState", Some("NEW")),
    ("task", "state", "/status/state", Some("NEW")),
    ("task", "exit code", "/status/container/exitCode", None),
    ("volume", "driver", "/spec/driver/name", None),
    ("volume", "availability", "/spec/availability", Some("ACTIVE")),
];

pub struct InspectPort {
    listener: TcpListener,
    token: String,
    /// The line that tells the operator where the page is.
    pub greeting: String,
}

impl InspectPort {
    /// Opens the port, with a new token.
    pub fn bind(address: &str) -> Result<Self, RemoteError> {
        let bind = || -> io::Result<Self> {
            let listener = TcpListener::bind(address)?;
            listener.set_nonblocking(true)?;
            let token = IdSource::new().next();
            let greeting = format!(
                "inspect: http://{}/#token={token}\n",
                listener.local_addr()?
            );
            Ok(Self {
                listener,
                token,
                greeting,
            })
        };
        bind().map_err(|source| RemoteError::Inspect {
            address: address.to_owned(),
            source,
        })
    }

    /// Answers requests until the future is dropped.
    #[inline(never)]
    pub fn serve(self, store: Store<Orchestration>, demotion: Demotion) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let inspector = Inspector::new(&store).token(&self.token);
            macro_rules! with_tables {
            ($($kind:ident $name:ident $details:tt)+) => {
                inspector $(.table_with_text_keys::<wire::$kind>(Id::new, show))+
            };
        }
            let guard = from_fn(move |request: axum::extract::Request, next: Next| {
                let (demotion, method) = (demotion.clone(), request.method().clone());
                async move { unless_demoted(&demotion, method, next.run(request)).await }
            });
            let routes = TowerToHyperService::new(for_kinds!(with_tables).router().layer(guard));
            let listener = tokio::net::TcpListener::from_std(self.listener);
            let listener = listener.expect("the listener is open, and does not block");
            let visit = move |stream, visitor: Visitor| {
                let routes = routes.clone();
                let answer = service_fn(move |request: Request<Incoming>| {
                    let needs_token = request.uri().path().starts_with("/api/");
                    let visitor = visitor.clone();
                    routes.call(request).inspect_ok(move |response| {
                        // The response may be a stream of changes, which has no end.
                        if needs_token && response.status().is_success() {
                            visitor.trust();
                        }
                    })
                });
                let mut http = http1::Builder::new();
                let serving = http
                    .keep_alive(false)
                    .serve_connection(TokioIo::new(stream), answer);
                serving.map(drop).boxed()
            };
            open_port::serve(listener, "--listen-inspect", Arc::new(visit)).await;
        })
    }
}

fn show<O: Annotated + Public + Serialize>(object: &O) -> Value {
    let mut shown = json!({});
    if !object.name().is_empty() {
        shown["name"] = json!(object.name());
    }
    let mut whole = None;
    for (_, column, place, default) in FIELDS.iter().filter(|field| field.0 == O::KIND) {
        let whole =
            whole.get_or_insert_with(|| serde_json::to_value(object.public()).unwrap_or_default());
        if let Some(value) = whole.pointer(place).cloned().or(default.map(Value::from)) {
            shown[column] = value;
        }
    }
    shown
}
