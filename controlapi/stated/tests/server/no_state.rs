//! A manager that has not received the state does not answer from its empty tables.

use std::future::pending;

use controlapi::Control;
use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::watch_client::WatchClient;
use proposer_raft::{InProcess, MemberId, Raft, Storage};
use stated::server::{Limits, bind, serve};
use store_core::Store;
use store_objects::Orchestration;
use store_objects::wire::{
    GetNodeRequest, ListServiceStatusesRequest, ListServicesRequest, WatchRequest,
};
use tonic::Code;
use tonic::transport::Endpoint;

#[tokio::test]
async fn reads_and_watches_are_unavailable() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("s");
    let member = Raft::builder(MemberId::new(2))
        .transport(InProcess::new().member("m2"))
        .storage(Storage::in_memory().unwrap());
    let store = Store::<Orchestration>::new(member.join().unwrap()).unwrap();
    let direct = Control::new(store.clone());
    for refused in [
        direct
            .get_node(GetNodeRequest {
                node_id: "n1".to_owned(),
            })
            .await
            .err(),
        direct
            .list_services(ListServicesRequest::default())
            .await
            .err(),
        direct
            .list_service_statuses(ListServiceStatusesRequest::default())
            .await
            .err(),
    ] {
        assert_eq!(refused.unwrap().code(), controlapi::Code::Unavailable);
    }
    let (listener, _file) = bind(&socket).unwrap();
    tokio::spawn(serve(store, listener, pending(), Limits::default()));
    let endpoint = Endpoint::from_shared(format!("unix://{}", socket.display()));
    let channel = endpoint.unwrap().connect().await.unwrap();

    let (mut control, mut watch) = (
        ControlClient::new(channel.clone()),
        WatchClient::new(channel),
    );
    let node_id = "n1".to_owned();
    for refused in [
        control.get_node(GetNodeRequest { node_id }).await.err(),
        control
            .list_services(ListServicesRequest::default())
            .await
            .err(),
        watch.watch(WatchRequest::default()).await.err(),
    ] {
        assert_eq!(refused.map(|status| status.code()), Some(Code::Unavailable));
    }
}
