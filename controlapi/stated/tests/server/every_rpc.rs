//! Each RPC of the service `Control` reaches its handler over gRPC, and returns its answer. `controlapi` tests the handlers themselves.

use std::future::pending;
use std::sync::mpsc::{self, Sender};

use controlapi_rpc::control_client::ControlClient;
use proposer::Loopback;
use prost::Message as _;
use prost_types::FileDescriptorSet;
use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json, to_value};
use stated::bootstrap;
use stated::server::{Limits, bind, serve};
use store_core::Store;
use store_objects::wire::{FILE_DESCRIPTOR_SET, Node, Task};
use store_objects::{IdSource, Orchestration, StoreObject};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};
use tonic::{GrpcMethod, Request, Status};

type Client = ControlClient<InterceptedService<Channel, Recorder>>;

/// Reports the method of each call.
struct Recorder(Sender<String>);

impl Interceptor for Recorder {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let method = request.extensions().get::<GrpcMethod<'_>>().unwrap();
        self.0.send(method.method().to_owned()).unwrap();
        Ok(request)
    }
}

/// Calls a method with a request in JSON, and returns its response in JSON. The call must succeed.
macro_rules! call {
    ($client:ident.$method:ident($request:tt)) => {{
        let response = $client.$method(request(json!($request))).await;
        to_value(response.expect(stringify!($method)).into_inner()).unwrap()
    }};
}

fn request<T: DeserializeOwned>(json: Value) -> Request<T> {
    Request::new(from_value(json).unwrap())
}

/// Returns the only field of a response: its object, or its list.
fn content(response: &Value) -> Value {
    let fields: Vec<_> = response.as_object().unwrap().values().collect();
    assert_eq!(fields.len(), 1, "{response}");
    fields[0].clone()
}

/// Checks the responses to getting and to listing an object. Unlike the response to its creation, they fill in empty parts.
#[track_caller]
fn assert_read(object: &Value, got: &Value, listed: &Value) {
    let got = content(got);
    for part in ["id", "meta", "spec", "annotations"] {
        assert_eq!(got[part], object[part], "{part}");
    }
    assert!(content(listed).as_array().unwrap().contains(&got));
}

#[track_caller]
fn assert_updated(object: &Value, response: &Value) {
    let updated = content(response);
    assert_eq!(updated["id"], object["id"]);
    assert_ne!(updated["meta"]["version"], object["meta"]["version"]);
}

/// Creates an object with a spec, reads it, and removes it. Updates it in between, if its kind has that RPC.
macro_rules! life {
    ($client:ident, $kind:literal, $spec:tt, $create:ident $get:ident $list:ident $remove:ident $($update:ident)?) => {
        let object = content(&call!($client.$create({ "spec": $spec })));
        let (key, id) = (concat!($kind, "Id"), &object["id"]);
        assert_read(&object, &call!($client.$get({ key: id })), &call!($client.$list({})));
        $(
            let version = &object["meta"]["version"];
            let updated = call!($client.$update({ key: id, concat!($kind, "Version"): version, "spec": $spec }));
            assert_updated(&object, &updated);
        )?
        call!($client.$remove({ key: id }));
    };
}

async fn objects_with_specs(client: &mut Client) {
    let name = json!({ "name": "a" });
    let service = json!({ "annotations": name, "task": { "container": { "image": "nginx" } }, "replicated": {} });
    life!(client, "service", service, create_service get_service list_services remove_service update_service);
    life!(client, "network", { "annotations": name }, create_network get_network list_networks remove_network);
    let data = json!({ "annotations": name, "data": "eA==" });
    life!(client, "secret", data, create_secret get_secret list_secrets remove_secret update_secret);
    life!(client, "config", data, create_config get_config list_configs remove_config update_config);
}

async fn volumes(client: &mut Client) {
    let spec = json!({ "annotations": { "name": "a" }, "driver": { "name": "d" }, "accessMode": { "block": {} } });
    let volume = content(&call!(client.create_volume({ "spec": spec })));
    let (id, version) = (&volume["id"], &volume["meta"]["version"]);
    let got = call!(client.get_volume({ "volumeId": id }));
    assert_read(&volume, &got, &call!(client.list_volumes({})));
    let updated =
        call!(client.update_volume({ "volumeId": id, "volumeVersion": version, "spec": spec }));
    assert_updated(&volume, &updated);
    call!(client.remove_volume({ "volumeId": id, "force": true }));
}

async fn extensions_and_resources(client: &mut Client) {
    let name = json!({ "name": "a" });
    let extension = content(&call!(client.create_extension({ "annotations": name })));
    let got = call!(client.get_extension({ "extensionId": extension["id"] }));
    assert_eq!(content(&got), extension);

    let resource = content(&call!(client.create_resource({ "annotations": name, "kind": "a" })));
    let (id, version) = (&resource["id"], &resource["meta"]["version"]);
    let got = call!(client.get_resource({ "resourceId": id }));
    assert_read(&resource, &got, &call!(client.list_resources({})));
    let updated = call!(client.update_resource({ "resourceId": id, "resourceVersion": version }));
    assert_updated(&resource, &updated);
    call!(client.remove_resource({ "resourceId": id }));
    call!(client.remove_extension({ "extensionId": extension["id"] }));
}

/// Covers the kinds that no RPC creates.
async fn clusters_tasks_and_nodes(client: &mut Client) {
    let cluster = content(&call!(client.list_clusters({})))[0].take();
    let (id, version) = (&cluster["id"], &cluster["meta"]["version"]);
    let got = call!(client.get_cluster({ "clusterId": id }));
    assert_eq!(content(&got), cluster);
    let updated = call!(client.update_cluster({ "clusterId": id, "clusterVersion": version, "spec": cluster["spec"] }));
    assert_updated(&cluster, &updated);

    let task = content(&call!(client.list_tasks({})))[0].take();
    assert_eq!(content(&call!(client.get_task({ "taskId": "t" }))), task);
    let statuses = content(&call!(client.list_service_statuses({ "services": ["s"] })));
    assert_eq!(statuses[0]["serviceId"], "s");
    call!(client.remove_task({ "taskId": "t" }));

    let node = content(&call!(client.list_nodes({})))[0].take();
    assert_eq!(content(&call!(client.get_node({ "nodeId": "n" }))), node);
    let version = &node["meta"]["version"];
    let updated =
        call!(client.update_node({ "nodeId": "n", "nodeVersion": version, "spec": node["spec"] }));
    assert_updated(&node, &updated);
    call!(client.remove_node({ "nodeId": "n" }));
}

/// Returns the methods of the service, as its `.proto` file declares them.
fn declared() -> Vec<String> {
    let files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap();
    let mut services = files.file.iter().flat_map(|file| &file.service);
    let control = services.find(|service| service.name() == "Control");
    let methods = control.unwrap().method.iter();
    methods.map(|method| method.name().to_owned()).collect()
}

fn objects(store: &Store<Orchestration>) -> usize {
    let mut count = 0;
    store.view().for_each(|_: StoreObject| count += 1);
    count
}

#[tokio::test]
async fn every_rpc_succeeds_once() {
    let store: Store<Orchestration> = Store::new(Loopback::new()).unwrap();
    bootstrap(&store, &IdSource::new()).unwrap();
    let before = objects(&store);
    // The server runs no control loops, and leaves a node alone that is down. So only the calls change objects.
    let node: Node = from_value(json!({ "id": "n", "status": { "state": "DOWN" } })).unwrap();
    let task: Task = from_value(json!({ "id": "t" })).unwrap();
    store.update(|tx| tx.create(node.clone())).unwrap();
    store.update(|tx| tx.create(task.clone())).unwrap();

    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("s");
    let (listener, _file) = bind(&socket).unwrap();
    tokio::spawn(serve(store.clone(), listener, pending(), Limits::default()));
    let endpoint = Endpoint::from_shared(format!("unix://{}", socket.display()));
    let channel = endpoint.unwrap().connect().await.unwrap();
    let (sender, calls) = mpsc::channel();
    let mut client = ControlClient::with_interceptor(channel, Recorder(sender));

    objects_with_specs(&mut client).await;
    volumes(&mut client).await;
    extensions_and_resources(&mut client).await;
    clusters_tasks_and_nodes(&mut client).await;
    assert_eq!(objects(&store), before, "each removal took effect");

    let mut called: Vec<_> = calls.try_iter().collect();
    let mut declared = declared();
    called.sort();
    declared.sort();
    assert_eq!(called, declared, "this test must call each RPC once");
}
