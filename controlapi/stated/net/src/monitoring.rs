//! Metrics and health over HTTP, for monitoring and load balancers: `/metrics`, `/healthz` and `/readyz`.

use std::future::ready;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::header::CONTENT_TYPE;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use prometheus_client::metrics::family::Family;
use stated_manager::cluster::Cluster;
use stated_manager::demotion::Demotion;
use stated_manager::shutdown::Shutdown;
use store_core::{Severity, Store, StoreOptions};
use store_inspect::reason_to_restart;
use store_objects::Orchestration;

use super::metrics::{self, StoreTimes};
use super::open_port;
use super::request_times::{RequestTimes, new_histogram};

/// The text format that Prometheus reads.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The port for metrics and health over HTTP, which everybody can read.
#[derive(Debug)]
pub struct MonitoringPort {
    pub(super) listener: TcpListener,
    pub(super) store_times: StoreTimes,
}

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

    /// Returns another handle of the same port.
    #[doc(hidden)]
    pub fn try_clone(&self) -> io::Result<Self> {
        Ok(Self {
            listener: self.listener.try_clone()?,
            store_times: self.store_times.clone(),
        })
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
    pub(super) demotion: Demotion,
    pub(super) times: RequestTimes,
    pub(super) store_times: StoreTimes,
    pub(super) shutdown: Shutdown,
}

impl Monitoring {
    /// Answers requests until the future is dropped.
    pub(super) async fn serve(self, listener: TcpListener) {
        let monitoring = Arc::new(self);
        let answer = move |path| Arc::clone(&monitoring).answer(path).boxed();
        serve(listener, Arc::new(answer)).await;
    }

    async fn answer(self: Arc<Self>, path: String) -> Response<String> {
        match &*path {
            "/healthz" => of_health(reason_to_restart(&self.store).await),
            "/readyz" => of_health(self.obstacle()),
            "/metrics" => {
                let mut response = Response::new(metrics::text(
                    &self.store,
                    &self.cluster,
                    &self.times,
                    &self.store_times,
                ));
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

    /// Returns why the server cannot handle requests at the moment.
    fn obstacle(&self) -> Option<&'static str> {
        // These two come first, because they explain why a manager loses its leader.
        if self.shutdown.has_begun() {
            return Some("the server is shutting down");
        }
        if self.demotion.check().is_err() {
            return Some("this manager was demoted");
        }
        let worst = self.store.health().first()?.kind;
        (worst.severity() >= Severity::NotReady).then_some(worst.public_text())
    }
}

/// Answers for a server without a store, which needs no restart but is not ready.
pub(super) async fn serve_not_ready(listener: TcpListener, reason: String) {
    serve(
        listener,
        Arc::new(move |path| ready(of_health((path != "/healthz").then_some(&reason))).boxed()),
    )
    .await;
}

type Answer = dyn Fn(String) -> BoxFuture<'static, Response<String>> + Send + Sync;

async fn serve(listener: TcpListener, answer: Arc<Answer>) {
    let listener = tokio::net::TcpListener::from_std(listener);
    let listener = listener.expect("the listener is open, and does not block");
    let visit = move |stream, _| {
        let answer = Arc::clone(&answer);
        let answer = service_fn(move |request: Request<Incoming>| {
            answer(request.uri().path().to_owned()).map(Ok::<_, !>)
        });
        let mut http = http1::Builder::new();
        let serving = http
            .keep_alive(false)
            .serve_connection(TokioIo::new(stream), answer);
        // The client sees an error itself.
        serving.map(drop).boxed()
    };
    open_port::serve(listener, "--listen-metrics", Arc::new(visit)).await;
}

fn of_health(problem: Option<&str>) -> Response<String> {
    match problem {
        None => Response::new("ok\n".to_owned()),
        Some(problem) => {
            let mut response = Response::new(format!("{problem}\n"));
            *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
            response
        }
    }
}
