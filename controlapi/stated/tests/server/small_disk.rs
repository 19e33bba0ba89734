//! A server on a disk of 20 MB survives writing more log than the disk can hold, and a full disk.
//!
//! Regression: 33 small services and their old log filled such a disk, and the server could not be restarted.

use std::time::{Duration, Instant};

use controlapi_rpc::control_client::ControlClient;
use stated_testing::disk::Disk;
use stated_testing::{PATIENCE, Stated, command, create, create_config, socket_in};
use store_objects::wire::{ListConfigsRequest, RemoveConfigRequest};
use tokio::time::sleep;
use tonic::transport::Channel;
use tonic::{Code, Status};

async fn make(client: &mut ControlClient<Channel>, number: usize) -> Result<String, Status> {
    let request = create_config(&format!("config-{number}"), 200_000);
    let config = client.create_config(request).await?.into_inner().config;
    Ok(config.unwrap().id)
}

async fn remove(client: &mut ControlClient<Channel>, id: &str) {
    let config_id = id.to_owned();
    let request = RemoveConfigRequest { config_id };
    client.remove_config(request).await.unwrap();
}

async fn configs(client: &mut ControlClient<Channel>) -> usize {
    let listed = client.list_configs(ListConfigsRequest::default()).await;
    listed.unwrap().into_inner().configs.len()
}

#[tokio::test]
#[ignore = "needs user namespaces: cargo xtask ci ignored"]
async fn a_full_disk_rejects_growth_until_something_is_removed() {
    let directory = tempfile::tempdir().unwrap();
    let Some(disk) = Disk::new() else { return };
    let socket = socket_in(directory.path());
    let start = || {
        Stated::start_by(
            disk.inside(&command(&disk.path("state"), &socket)),
            socket.clone(),
        )
    };
    let mut server = start();
    let mut client = server.control().await;
    for number in 0..33 {
        let request = create(&format!("service-{number}"));
        client.create_service(request).await.unwrap();
    }
    // Writes twice as much log as the disk can hold.
    for number in 0..200 {
        let id = make(&mut client, number).await.unwrap();
        remove(&mut client, &id).await;
    }

    let mut ids = Vec::new();
    let status = loop {
        match make(&mut client, ids.len()).await {
            Ok(id) => ids.push(id),
            Err(status) => break status,
        }
        assert!(ids.len() < 100, "the disk becomes full");
    };
    assert_eq!(status.code(), Code::ResourceExhausted, "{status:?}");
    assert!(status.message().contains("has no room"), "{status:?}");
    assert!(ids.len() > 30, "{} configs fit", ids.len());
    assert_eq!(configs(&mut client).await, ids.len());

    server.kill();
    server.ended();
    let server = start();
    let mut client = server.control().await;
    assert_eq!(configs(&mut client).await, ids.len());
    // The last configs may have taken space that the next checkpoint needs.
    let (first, others) = ids.split_at(4);
    for id in first {
        remove(&mut client, id).await;
    }
    for (number, id) in others.iter().enumerate().take(10) {
        remove(&mut client, id).await;
        let begun = Instant::now();
        // The log saves the state, and then removes its old files.
        while let Err(status) = make(&mut client, number).await {
            assert!(begun.elapsed() < PATIENCE, "{status:?}");
            sleep(Duration::from_millis(20)).await;
        }
    }
}
