//! A mistake behaves the same in a cluster as on a single store, so that a test on one store finds it.

use serde::{Deserialize, Serialize};
use statehouse::inspect::{probes, serve};
use statehouse::prelude::*;
use statehouse::raft::testing::TestCluster;
use statehouse::service::{Service, Shutdown};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::oneshot;

use crate::support::{FOUR, Job};

schema! { struct Tables { Job, Receipt } }

/// Both types have the same encoding.
#[derive(Serialize, Deserialize)]
struct Name<const N: u8>;

impl<const N: u8> TypedCommand for Name<N> {
    type Schema = Tables;
    type Reply = u8;
    type Error = String;

    fn execute(&self, _: &mut WriteTx<'_, Tables>) -> Result<u8, ExecuteError<String>> {
        Ok(N)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn several_commands_work_and_a_taken_name_fails_on_each_log() {
    let (cluster, alone) = (
        TestCluster::start(Store::<Tables>::new),
        Store::in_memory().unwrap(),
    );
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let stores = [&alone, &leader.store, &follower.store];
    let all = stores.map(|it| {
        (
            Commands::<Name<1>>::new(it),
            Commands::<Name<1>>::new(it),
            Commands::<Name<2>>::new(it),
        )
    });
    for (first, again, other) in &all {
        assert_eq!(
            first.send(&RequestId::random(), &Name).await.unwrap().value,
            1
        );
        assert_eq!(
            again.send(&RequestId::random(), &Name).await.unwrap().value,
            1
        );
        assert_eq!(
            other.send(&RequestId::random(), &Name).await.unwrap().value,
            2
        );
        assert_eq!(other.send_without_id(&Name).await.unwrap().value, 2);
    }
    leader.raft.compact_now().wait().unwrap();
    for store in [&alone, &follower.store] {
        let mut service = Service::new(store, &Shutdown::default());
        service.task("comparison", async { Ok(()) });
        let failure = service.run().await.unwrap_err().to_string();
        assert!(failure.contains("another task with this name"), "{failure}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_joining_member_answers_its_probes_and_begins_its_work_once_it_has_a_state() {
    let cluster = TestCluster::start(Store::<Tables>::new);
    cluster
        .leader()
        .store
        .update(|tx| tx.create(Job::new("a")))
        .unwrap();
    let joining = cluster.restart(FOUR);
    let (mut service, (counted, count)) = (
        Service::new(&joining.store, &Shutdown::default()),
        oneshot::channel(),
    );
    let [store, for_task] = [(); 2].map(|()| joining.store.clone());
    service.task("count", async move {
        Ok(_ = counted.send(for_task.view().len::<Job>()))
    });
    let handler = async move || store.view().len::<Job>().to_string();
    let routes = probes(&joining.store).route("/jobs", axum::routing::get(handler));
    let address = serve(&mut service, "127.0.0.1:0", routes).await.unwrap();
    let status = async |path: &str| {
        let (mut connection, mut answer) =
            (TcpStream::connect(address).await.unwrap(), String::new());
        connection
            .write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes())
            .await
            .unwrap();
        connection.read_to_string(&mut answer).await.unwrap();
        answer.split(' ').nth(1).unwrap_or("no answer").to_owned()
    };
    assert_eq!(
        [status("/jobs").await, status("/healthz").await],
        ["503", "200"]
    );

    cluster
        .leader()
        .raft
        .add_member(FOUR, &*joining.address)
        .await
        .unwrap();
    assert_eq!(count.await.unwrap(), 1);
    assert_eq!(status("/jobs").await, "200");
}
