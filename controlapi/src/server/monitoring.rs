//! Metrics and health over HTTP, for monitoring and load balancers: `/metrics`, `/healthz` and `/readyz`.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use control_rpc::unlock_key::LOCKED;
use futures_util::FutureExt as _;
use hyper::body::Incoming;
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use store_core::{Read as _, Store, StoreOptions};
use store_objects::{Orchestration, for_kinds, wire};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::request_times::{RequestTimes, new_histogram};
use crate::manager::cluster::{Cluster, Leader};
use crate::manager::shutdown::Shutdown;

/// Timeout for a request with its response.
const REQUEST_MAX: Duration = Duration::from_secs(10);
/// Pause after a connection could not be accepted, for example because too many files are open.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// The text format that Prometheus reads.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The port for metrics and health over HTTP, which everybody can read.
#[derive(Debug)]
pub struct MonitoringPort {
    pub(super) listener: TcpListener,
    pub(super) store_times: StoreTimes,
}

/// The durations of the store's operations, by their name. Clones share them.
pub(super) type StoreTimes = Family<[(&'static str, &'static str); 1], Histogram>;

impl MonitoringPort {
    /// Opens the port at an address such as `127.0.0.1:9090`.
    ///
    /// # Errors
    /// If the address is invalid or in use.
    pub fn bind(address: &str) -> io::Result<Self> {
        let listener = TcpListener::bind(address)?;
        listener.set_nonblocking(true)?;
        Ok(Self {
            listener,
            store_times: Family::new_with_constructor(new_histogram),
        })
    }

    /// Returns the address that the port listens on.
    ///
    /// # Errors
    /// If the operating system does not tell.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Returns options for a store whose durations are to be among the metrics.
    #[must_use]
    pub fn store_options(&self) -> StoreOptions {
        let times = self.store_times.clone();
        StoreOptions {
            observer: Some(Arc::new(move |operation, duration| {
                let histogram = times.get_or_create(&[("operation", operation.name())]);
                histogram.observe(duration.as_secs_f64());
            })),
            ..StoreOptions::default()
        }
    }
}

/// What monitoring can ask about.
pub(super) struct Monitoring {
    pub(super) store: Store<Orchestration>,
    pub(super) cluster: Cluster,
    pub(super) times: RequestTimes,
    pub(super) store_times: StoreTimes,
    pub(super) shutdown: Shutdown,
}

impl Monitoring {
    /// Answers requests until the future is dropped.
    pub(super) async fn serve(self, listener: TcpListener) {
        serve(listener, Arc::new(move |path| self.answer(path))).await;
    }

    fn answer(&self, path: &str) -> Response<String> {
        match path {
            "/healthz" => of_health(self.failure()),
            "/readyz" => of_health(self.failure().or_else(|| self.obstacle())),
            "/metrics" => {
                let mut response = Response::new(self.metrics());
                let text = OPEN_METRICS.parse().expect("it is a valid header");
                response.headers_mut().insert(CONTENT_TYPE, text);
                response
            }
            _ => {
                let mut response =
                    Response::new("there are /metrics, /healthz and /readyz\n".to_owned());
                *response.status_mut() = StatusCode::NOT_FOUND;
                response
            }
        }
    }

    /// Returns why the server must be restarted.
    fn failure(&self) -> Option<String> {
        if self.store.is_wedged() {
            return Some("a transaction blocks all others".to_owned());
        }
        let failure = self.store.failure()?;
        Some(format!("nothing can be changed: {failure}"))
    }

    /// Returns why the server cannot handle requests at the moment.
    fn obstacle(&self) -> Option<String> {
        if self.shutdown.has_begun() {
            Some("the server is shutting down".to_owned())
        } else if self.cluster.leader() == Leader::Unknown {
            Some("no manager leads".to_owned())
        } else {
            None
        }
    }

    fn metrics(&self) -> String {
        let mut registry = Registry::with_prefix("statehouse");
        let mut add = |name: &str, help: &str, value: u64| {
            let value = i64::try_from(value).unwrap_or(i64::MAX);
            registry.register(name, help, ConstGauge::new(value));
        };
        let stats = self.store.stats();
        let size = |number: usize| number as u64;
        add(
            "version",
            "Version of the committed state",
            stats.version.get(),
        );
        add(
            "transactions",
            "Transactions committed since the start",
            stats.transactions,
        );
        add(
            "in_flight_transactions",
            "Transactions that the log has not committed yet",
            size(stats.in_flight),
        );
        add(
            "in_flight_bytes",
            "Approximate size of these transactions",
            size(stats.in_flight_bytes),
        );
        add(
            "waiting_writers",
            "Writers that wait until fewer transactions are in flight",
            size(stats.waiting_writers),
        );
        add(
            "history_changes",
            "Changes kept in memory for watches that resume",
            size(stats.history_changes),
        );
        add(
            "history_bytes",
            "Encoded size of these changes",
            size(stats.history_bytes),
        );
        add("watches", "Open watches", size(stats.watches));
        add(
            "wedged",
            "Whether a transaction blocks all others",
            self.store.is_wedged().into(),
        );
        add(
            "leader",
            "Whether this manager leads",
            (self.cluster.leader() == Leader::Here).into(),
        );
        add(
            "managers",
            "Managers that share the state",
            size(self.cluster.members().len()),
        );
        if let Ok(bytes) = resident_bytes() {
            add("resident_memory_bytes", "Memory of the server", bytes);
        }
        let view = self.store.view();
        macro_rules! count {
            ($($kind:ident $name:ident $details:tt)+) => {
                $(add(
                    concat!(stringify!($name), "_objects"),
                    concat!("Number of objects of the kind ", stringify!($name)),
                    size(view.len::<wire::$kind>()),
                );)+
            };
        }
        for_kinds!(count);
        registry.register(
            "watch_misses",
            "Visits of a watch by a commit that delivered nothing",
            ConstCounter::new(stats.watch_misses),
        );
        self.times.register(&mut registry);
        registry.register(
            "store_duration_seconds",
            "Time that operations of the store take, with all waiting",
            self.store_times.clone(),
        );
        let mut text = String::new();
        encode(&mut text, &registry).expect("a string accepts everything");
        text
    }
}

/// Answers for a locked server, which needs no restart but is not ready.
pub(super) async fn serve_locked(listener: TcpListener) {
    serve(
        listener,
        Arc::new(|path| of_health((path != "/healthz").then(|| LOCKED.to_owned()))),
    )
    .await;
}

type Answer = dyn Fn(&str) -> Response<String> + Send + Sync;

async fn serve(listener: TcpListener, answer: Arc<Answer>) {
    let listener = tokio::net::TcpListener::from_std(listener);
    let listener = listener.expect("the listener is open, and does not block");
    let mut connections = JoinSet::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(RETRY_AFTER).await;
            continue;
        };
        let answer = Arc::clone(&answer);
        connections.spawn(
            async move {
                let answer = service_fn(async |request: Request<Incoming>| {
                    Ok::<_, std::convert::Infallible>(answer(request.uri().path()))
                });
                let mut http = http1::Builder::new();
                let serving = http
                    .keep_alive(false)
                    .serve_connection(TokioIo::new(stream), answer);
                // The client sees an error itself.
                let _ = timeout(REQUEST_MAX, serving).await;
            }
            .boxed(),
        );
        while connections.try_join_next().is_some() {}
    }
}

fn of_health(problem: Option<String>) -> Response<String> {
    match problem {
        None => Response::new("ok\n".to_owned()),
        Some(problem) => {
            let mut response = Response::new(problem + "\n");
            *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
            response
        }
    }
}

/// Returns the memory of this process that is in RAM.
fn resident_bytes() -> io::Result<u64> {
    let pages = fs::read_to_string("/proc/self/statm")?;
    let pages = pages
        .split(' ')
        .nth(1)
        .and_then(|pages| pages.parse::<u64>().ok());
    let pages = pages.ok_or(io::ErrorKind::InvalidData)?;
    Ok(pages * rustix::param::page_size() as u64)
}
