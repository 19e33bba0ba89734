//! What engines and clients see of a node's networks, and the attachments that a node asks for.

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::dispatcher_client::DispatcherClient;
use controlapi_rpc::resource_allocator_client::ResourceAllocatorClient;
use controlapi_rpc::watch_client::WatchClient;
use stated_testing::until;
use stated_testing::worker::Worker;
use store_core::Read as _;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::object::Object;
use store_objects::wire::{
    AttachNetworkRequest, GetNodeRequest, ListNodesRequest, Network, NetworkAttachmentConfig,
    NetworkSpec, Node, Task, WatchActionKind, WatchRequest, watch_request::WatchEntry,
};
use store_objects::{Annotated as _, Id, IdSource, network};
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::dispatcher::{change, create, named, next};
use super::harness::Server;

/// A server with its control loops, and a node with a session.
struct Setup {
    server: Server,
    channel: Channel,
    worker: Worker,
    node: String,
    _control_loops: orchestrator::Handle,
}

impl Setup {
    /// The node is drained.
    async fn new() -> Self {
        let server = Server::start();
        // The node must not go down, although it sends no heartbeats.
        server.change_cluster(|cluster| {
            let dispatcher = cluster.spec.as_mut().unwrap().dispatcher.as_mut().unwrap();
            dispatcher.heartbeat_period.as_mut().unwrap().seconds = 3_600;
        });
        let control_loops = orchestrator::start(server.store.clone(), IdSource::new()).unwrap();
        let credentials = server.join(&server.tokens().worker).await.unwrap();
        let channel = server.connect(Some(&credentials)).await.unwrap();
        let worker = Worker::open(DispatcherClient::new(channel.clone()), "host", "").await;
        Self {
            server,
            channel,
            worker: worker.unwrap(),
            node: credentials.node,
            _control_loops: control_loops,
        }
    }

    fn set(&self, availability: Availability) {
        change::<Node>(&self.server, &self.node, |node| {
            node.spec.as_mut().unwrap().set_availability(availability);
        });
    }

    async fn attach(&self, network: &str, addresses: &[&str]) -> Result<(), Status> {
        let request = AttachNetworkRequest {
            config: Some(NetworkAttachmentConfig {
                target: network.to_owned(),
                addresses: addresses.iter().map(ToString::to_string).collect(),
                ..NetworkAttachmentConfig::default()
            }),
            container_id: "c1".to_owned(),
        };
        let mut client = ResourceAllocatorClient::new(self.channel.clone());
        client.attach_network(request).await.map(drop)
    }

    /// Returns the first node in the session's messages that has an attachment to each of these networks.
    async fn told_of(&mut self, ids: &[&str]) -> Node {
        loop {
            let node = self.worker.session.node.take().unwrap_or_default();
            let has = |id: &&str| networks(&node).any(|network| network.id == *id);
            if ids.iter().all(has) {
                return node;
            }
            self.worker.session = next(&mut self.worker.messages).await;
        }
    }

    fn ingress(&self) -> String {
        let view = self.server.store.view();
        network::ingress(&view).unwrap().id.clone()
    }
}

fn overlay(id: &str, ingress: bool) -> Network {
    Network {
        id: id.to_owned(),
        spec: Some(NetworkSpec {
            annotations: Some(named(id)),
            attachable: !ingress,
            ingress,
            ..NetworkSpec::default()
        }),
        ..Network::default()
    }
}

fn networks(node: &Node) -> impl Iterator<Item = &Network> {
    node.attachments
        .iter()
        .map(|attachment| attachment.network.as_deref().unwrap())
}

/// Such attachments used to wait, and the engine reported only a timeout.
#[tokio::test]
async fn an_attachment_that_could_never_run_is_refused_with_the_reason() {
    let setup = Setup::new().await;
    create(&setup.server, &overlay("back", false));
    for availability in [Availability::Drain, Availability::Pause] {
        setup.set(availability);
        let status = setup.attach("back", &[]).await.unwrap_err();
        assert_eq!(status.code(), Code::FailedPrecondition);
        assert!(status.message().contains("--availability active"));
    }
    setup.set(Availability::Active);
    let ipam = || {
        let view = setup.server.store.view();
        view.get::<Network>(Id::new("back")).unwrap().ipam.clone()
    };
    until("the network is allocated", async || ipam().is_some()).await;
    let gateway = ipam().unwrap().configs.remove(0).gateway;
    for address in ["192.0.2.1", "fd00::1", "text", &gateway] {
        let status = setup.attach("back", &[address]).await.unwrap_err();
        assert_eq!(status.code(), Code::InvalidArgument, "{address}");
    }
    assert_eq!(setup.server.store.view().len::<Task>(), 0);
    let inside = format!("{gateway}0");
    setup.attach("back", &[&inside, ""]).await.unwrap();
}

#[tokio::test]
async fn clients_see_the_whole_networks_of_a_node_that_has_many() {
    let mut setup = Setup::new().await;
    setup.set(Availability::Active);
    let mut ids: Vec<_> = (0..40).map(|number| format!("net{number}")).collect();
    for id in &ids {
        create(&setup.server, &overlay(id, false));
        setup.attach(id, &[]).await.unwrap();
    }
    ids.push(setup.ingress());
    let ids: Vec<_> = ids.iter().map(String::as_str).collect();
    let told = setup.told_of(&ids).await;
    assert!(networks(&told).any(|network| network.spec.is_none()));
    assert!(networks(&told).any(|it| network::is_ingress(it) && it.ipam.is_some()));
    assert!(told.attachments.iter().all(|it| it.addresses.len() == 1));

    let server = &setup.server;
    let operator = server.join(&server.tokens().manager).await.unwrap();
    let channel = server.connect(Some(&operator)).await.unwrap();
    let request = WatchRequest {
        entries: vec![WatchEntry {
            kind: "node".to_owned(),
            action: WatchActionKind::WatchActionUpdate.into(),
            filters: Vec::new(),
        }],
        ..WatchRequest::default()
    };
    let watch = WatchClient::new(channel.clone()).watch(request).await;
    let mut watch = watch.unwrap().into_inner();
    setup.set(Availability::Pause);
    let watched = loop {
        let event = next(&mut watch).await.events.pop();
        if let Some(Object::Node(node)) = event.and_then(|event| event.object?.object)
            && node.id == setup.node
        {
            break node;
        }
    };
    let mut control = ControlClient::new(channel);
    let node_id = setup.node.clone();
    let got = control.get_node(GetNodeRequest { node_id }).await.unwrap();
    let listed = control.list_nodes(ListNodesRequest::default()).await;
    let mut listed = listed.unwrap().into_inner().nodes.into_iter();
    let listed = listed.find(|node| node.id == setup.node);
    let view = server.store.view();
    for node in [watched, got.into_inner().node.unwrap(), listed.unwrap()] {
        assert!(networks(&node).any(|network| network.name() == "ingress"));
        for network in networks(&node) {
            assert_eq!(network, &**view.get(Id::new(&network.id)).unwrap());
        }
    }
}

/// An engine fails to create an ingress network while it removes the previous one, and tries again only if its node changes.
#[tokio::test]
async fn an_engine_gets_a_new_ingress_network_in_two_different_messages() {
    let mut setup = Setup::new().await;
    let old = setup.ingress();
    setup.told_of(&[&old]).await;
    let replaced = setup.server.store.update(|tx| {
        tx.delete::<Network>(Id::new(&old)).unwrap();
        tx.create(overlay("wide", true))
    });
    replaced.unwrap();
    for session in ["the same session", "a later session"] {
        let first = setup.told_of(&["wide"]).await;
        let second = setup.told_of(&["wide"]).await;
        assert_ne!(first.attachments, second.attachments, "{session}");
        let stored = setup.server.node(&setup.node).unwrap();
        assert_eq!(second.attachments, stored.attachments);
        let client = setup.worker.client.clone();
        setup.worker = Worker::open(client, "host", "").await.unwrap();
    }
}
