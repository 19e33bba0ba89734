//! Measures the latency of ordinary requests while hostile clients keep the server busy.
//!
//! A server with two threads and 20 000 services listens on a real socket. One client reads services, lists one by name and
//! creates new ones. Its latency is measured alone, with each kind of hostile client, and with all of them. Hostile clients
//! always have several requests in progress, and ignore the responses. Some do not even read them.
//!
//! `cargo bench -p controlapi --bench hostile`

use std::sync::Arc;
use std::time::{Duration, Instant};

use control_rpc::control_client::ControlClient;
use controlapi::server::{self, Limits};
use proposer::Loopback;
use prost::Message;
use prost::bytes::Buf as _;
use store_core::Store;
use store_objects::Orchestration;
use store_objects::wire::select_by::By;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{
    Annotations, ContainerSpec, CreateServiceRequest, EndpointSpec, GetServiceRequest,
    ListServiceStatusesRequest, ListServicesRequest, PortConfig, ReplicatedService, SelectBy,
    Service, ServiceSpec, TaskSpec, WatchRequest, list_services_request,
};
use tonic::codec::{Codec, DecodeBuf, Decoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

const SERVICES: u32 = 20_000;
/// Number of measured requests of each kind.
const MEASURED: u32 = 700;
/// Number of concurrent requests per hostile client.
const AT_ONCE: usize = 4;
/// Describes requests whose responses the client does not read.
const UNREAD: &str = "everything, unread";
/// The method that starts a watch.
const WATCH: &str = "Watch";

fn spec(name: String, hostname: &str, port: u32) -> ServiceSpec {
    let container = ContainerSpec {
        image: "nginx:1.25".to_owned(),
        hostname: hostname.to_owned(),
        ..ContainerSpec::default()
    };
    let task = TaskSpec {
        runtime: Some(Runtime::Container(container)),
        ..TaskSpec::default()
    };
    let port = PortConfig {
        published_port: port,
        publish_mode: 1,
        ..PortConfig::default()
    };
    ServiceSpec {
        annotations: Some(Annotations {
            name,
            ..Annotations::default()
        }),
        task: Some(task.into()),
        mode: Some(Mode::Replicated(ReplicatedService { replicas: 1 })),
        endpoint: Some(EndpointSpec {
            ports: vec![port],
            ..EndpointSpec::default()
        }),
        ..ServiceSpec::default()
    }
}

fn create(name: String, hostname: &str, port: u32) -> CreateServiceRequest {
    CreateServiceRequest {
        spec: Some(spec(name, hostname, port)),
    }
}

fn prefixes(count: u32) -> ListServicesRequest {
    let filters = list_services_request::Filters {
        name_prefixes: (0..count).map(|at| format!("s{}", at % 3_000)).collect(),
        ..list_services_request::Filters::default()
    };
    ListServicesRequest {
        filters: Some(filters),
    }
}

fn statuses(count: u32) -> ListServiceStatusesRequest {
    ListServiceStatusesRequest {
        services: (0..count).map(|at| format!("{at:x}")).collect(),
    }
}

/// A watch whose entries match nothing, but have to be compared with every new service.
fn watch(entries: usize) -> WatchRequest {
    let prefix = SelectBy {
        by: Some(By::NamePrefix("-".to_owned())),
    };
    let entry = WatchEntry {
        kind: "service".to_owned(),
        action: 7,
        filters: vec![prefix],
    };
    WatchRequest {
        entries: vec![entry; entries],
        ..WatchRequest::default()
    }
}

/// Requests that keep the server busy: description, method and message.
fn hostile() -> Vec<(&'static str, &'static str, Vec<u8>)> {
    let template = "{{range 1000000}}{{end}}";
    let everything = ListServicesRequest::default();
    vec![
        (
            "16 000 prefixes",
            "ListServices",
            prefixes(16_000).encode_to_vec(),
        ),
        (
            "400 000 prefixes",
            "ListServices",
            prefixes(400_000).encode_to_vec(),
        ),
        (
            "long templates",
            "CreateService",
            create("s0".to_owned(), template, 0).encode_to_vec(),
        ),
        (
            "taken names, with a port",
            "CreateService",
            create("s0".to_owned(), "", 9).encode_to_vec(),
        ),
        (
            "500 000 unknown ids",
            "ListServiceStatuses",
            statuses(500_000).encode_to_vec(),
        ),
        ("everything", "ListServices", everything.encode_to_vec()),
        (UNREAD, "ListServices", everything.encode_to_vec()),
        ("1 000 watch entries", WATCH, watch(1_000).encode_to_vec()),
    ]
}

/// Sends encoded messages unchanged, and ignores responses.
#[derive(Default)]
struct Raw;

impl Codec for Raw {
    type Encode = Vec<u8>;
    type Decode = ();
    type Encoder = RawEncoder;
    type Decoder = Self;

    fn encoder(&mut self) -> RawEncoder {
        RawEncoder
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

struct RawEncoder;

impl tonic::codec::Encoder for RawEncoder {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(
        &mut self,
        bytes: Vec<u8>,
        buf: &mut tonic::codec::EncodeBuf<'_>,
    ) -> Result<(), Status> {
        prost::bytes::BufMut::put_slice(buf, &bytes);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = ();
    type Error = Status;

    fn decode(&mut self, buf: &mut DecodeBuf<'_>) -> Result<Option<()>, Status> {
        buf.advance(buf.remaining());
        Ok(Some(()))
    }
}

/// Sends a request repeatedly, and reads the responses unless the description is [`UNREAD`].
async fn repeat(
    channel: Channel,
    (name, method): (&'static str, &'static str),
    message: Arc<Vec<u8>>,
) {
    let mut grpc = tonic::client::Grpc::new(channel).max_decoding_message_size(usize::MAX);
    let service = if method == WATCH { "Watch" } else { "Control" };
    let path = PathAndQuery::from_maybe_shared(format!("/docker.swarmkit.v1.{service}/{method}"));
    let path = path.expect("it is a path");
    let mut unread = Vec::new();
    loop {
        grpc.ready().await.expect("the server runs");
        let request = Request::new(Vec::clone(&message));
        if name == UNREAD || method == WATCH {
            unread.extend(grpc.server_streaming(request, path.clone(), Raw).await);
        } else {
            let _ = grpc.unary(request, path.clone(), Raw).await;
        }
    }
}

/// Returns the latencies of ordinary requests, sorted.
async fn measure(client: &mut ControlClient<Channel>, round: usize) -> Vec<Duration> {
    let mut times = Vec::new();
    for at in 0..MEASURED {
        let begun = Instant::now();
        let get = GetServiceRequest {
            service_id: format!("id{at}"),
            insert_defaults: false,
        };
        client.get_service(get).await.expect("it is there");
        let read = Instant::now();
        let filters = list_services_request::Filters {
            names: vec![format!("s{at}")],
            ..list_services_request::Filters::default()
        };
        let list = ListServicesRequest {
            filters: Some(filters),
        };
        client.list_services(list).await.expect("it lists");
        let listed = Instant::now();
        let new = create(format!("new-{round}-{at}"), "{{.Task.Slot}}", 0);
        client.create_service(new).await.expect("the name is new");
        times.extend([read - begun, listed - read, listed.elapsed()]);
    }
    times.sort_unstable();
    times
}

fn report(beside: &str, times: &[Duration]) {
    let at = |share: usize| times[(times.len() - 1) * share / 100].as_secs_f64() * 1e3;
    println!(
        "beside {beside:<26} p50 {:>8.2} ms   p99 {:>8.2} ms   longest {:>8.2} ms",
        at(50),
        at(99),
        at(100)
    );
}

fn main() {
    let store: Store<Orchestration> = Store::new(Loopback::new()).expect("a loopback begins");
    store
        .update(|tx| {
            (0..SERVICES).try_for_each(|at| {
                let service = Service {
                    id: format!("id{at}"),
                    spec: Some(spec(format!("s{at}"), "", 10_000 + at).into()),
                    ..Service::default()
                };
                tx.create(service).map(drop)
            })
        })
        .expect("ids and names are new");
    let runtime = || {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        builder.worker_threads(2).enable_all().build()
    };
    let (serving, clients) = (runtime().expect("it starts"), runtime().expect("it starts"));
    let directory = tempfile::tempdir().expect("there is room for temporary files");
    let socket = directory.path().join("socket");
    let _file = serving.block_on(async {
        let (listener, file) = server::bind(&socket).expect("the path is free");
        let never = std::future::pending();
        tokio::spawn(server::serve(store, listener, never, Limits::default()));
        file
    });
    let address = format!("unix://{}", socket.display());
    let connect = || async {
        let endpoint = Endpoint::from_shared(address.clone()).expect("it is an address");
        endpoint.connect().await.expect("it listens")
    };
    clients.block_on(async {
        let mut client = ControlClient::new(connect().await);
        report("nobody", &measure(&mut client, 0).await);
        let hostile = hostile();
        let rounds = (0..hostile.len()).map(|at| &hostile[at..=at]);
        for (round, busy) in rounds.chain([&hostile[..]]).enumerate() {
            let mut running = tokio::task::JoinSet::new();
            for (name, method, message) in busy {
                let (channel, message) = (connect().await, Arc::new(message.clone()));
                for _ in 0..AT_ONCE {
                    let kind = (*name, *method);
                    running.spawn(repeat(channel.clone(), kind, Arc::clone(&message)));
                }
            }
            let name = if let [(name, ..)] = busy {
                name
            } else {
                "all of them"
            };
            report(name, &measure(&mut client, 1 + round).await);
            running.shutdown().await;
        }
    });
    clients.shutdown_background();
    serving.shutdown_background();
}
