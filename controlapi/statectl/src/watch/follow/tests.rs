//! Watches a fake server that ends each watch in a given way.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use controlapi_rpc::ca_client::CaClient;
use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::logs_client::LogsClient;
use controlapi_rpc::node_ca_client::NodeCaClient;
use controlapi_rpc::statehouse::backup_client::BackupClient;
use controlapi_rpc::statehouse::lock_client::LockClient;
use controlapi_rpc::statehouse::store_client::StoreClient;
use controlapi_rpc::watch_client::WatchClient;
use controlapi_rpc::watch_server::{Watch, WatchServer};
use store_objects::wire::watch_message::Event;
use tempfile::TempDir;
use tokio::net::UnixListener;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::transport::{Channel, Endpoint, Server};
use tonic::{Request, Response};
use tonic_types::ErrorDetails;

use super::*;

type Step = Result<WatchMessage, Status>;

/// Short enough for a test.
const HASTE: Patience = Patience {
    attempts_max: 3,
    pause: Duration::from_millis(1),
    steady: Duration::from_mins(1),
};

/// Each watch is told the next act of the play, and then ends.
#[derive(Clone, Default)]
struct Play {
    acts: Arc<Mutex<VecDeque<Vec<Step>>>>,
    /// From which version each watch was asked for.
    asked: Arc<Mutex<Vec<Option<u64>>>>,
}

#[tonic::async_trait]
impl Watch for Play {
    type WatchStream = tokio_stream::Iter<std::vec::IntoIter<Step>>;

    async fn watch(
        &self,
        request: Request<WatchRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let from = request
            .into_inner()
            .resume_from
            .map(|version| version.index);
        self.asked.lock().unwrap().push(from);
        match self.acts.lock().unwrap().pop_front() {
            Some(act) => Ok(Response::new(tokio_stream::iter(act))),
            None => Err(Status::out_of_range("the play is over")),
        }
    }
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "it is a step, which may be an error"
)]
fn granted() -> Step {
    Ok(WatchMessage::default())
}

#[expect(
    clippy::unnecessary_wraps,
    reason = "it is a step, which may be an error"
)]
fn change(version: u64) -> Step {
    Ok(WatchMessage {
        events: vec![Event::default()],
        version: Some(Version { index: version }),
    })
}

fn lagged(resume_from: u64) -> Step {
    let facts = [("resume_from".to_owned(), resume_from.to_string())];
    let details = ErrorDetails::with_error_info("WATCH_LAGGED", "statehouse", facts);
    Err(Status::with_error_details(
        Code::Aborted,
        "the watch ended: the client fell behind",
        details,
    ))
}

/// What came of a play.
struct Outcome {
    error: String,
    asked: Vec<Option<u64>>,
    told: Vec<String>,
}

async fn perform(acts: Vec<Vec<Step>>, resume_from: Option<u64>) -> Outcome {
    let play = Play {
        acts: Arc::new(Mutex::new(acts.into())),
        ..Default::default()
    };
    let directory = TempDir::new().unwrap();
    let channel = serve(play.clone(), &directory).await;
    let mut client = Client {
        freshness: controlapi_rpc::Freshness::default(),
        backup: BackupClient::new(channel.clone()),
        ca: CaClient::new(channel.clone()),
        nodes: NodeCaClient::new(channel.clone()),
        control: ControlClient::new(channel.clone()),
        lock: LockClient::new(channel.clone()),
        logs: LogsClient::new(channel.clone()),
        store: StoreClient::new(channel.clone()),
        restore: StoreClient::new(channel.clone()),
        watch: WatchClient::new(channel),
    };
    let request = WatchRequest {
        resume_from: resume_from.map(|index| Version { index }),
        ..Default::default()
    };

    let mut told = Vec::new();
    let result = follow(&mut client, request, HASTE, |news| {
        told.push(match news {
            News::Watching => "watching".into(),
            News::Message(message) => format!("version {}", message.version.unwrap().index),
            News::Broken(text) => text,
            News::Resumed => "resumed".into(),
        });
        Ok(())
    });
    let error = result.await.unwrap_err().to_string();
    let asked = play.asked.lock().unwrap().clone();
    Outcome { error, asked, told }
}

async fn serve(play: Play, directory: &TempDir) -> Channel {
    let path = directory.path().join("play.sock");
    let connections = UnixListenerStream::new(UnixListener::bind(&path).unwrap());
    tokio::spawn(
        Server::builder()
            .add_service(WatchServer::new(play))
            .serve_with_incoming(connections),
    );
    let address = format!("unix://{}", path.display());
    Endpoint::from_shared(address)
        .unwrap()
        .connect()
        .await
        .unwrap()
}

#[tokio::test]
async fn an_interrupted_watch_resumes_after_the_last_version() {
    let acts = vec![
        vec![
            granted(),
            change(4),
            change(5),
            Err(Status::unavailable("shutting down")),
        ],
        vec![granted(), change(6)],
    ];
    let outcome = perform(acts, None).await;
    assert_eq!(outcome.asked, [None, Some(5), Some(6)]);
    assert_eq!(
        outcome.told,
        [
            "watching",
            "version 4",
            "version 5",
            "the watch was interrupted: shutting down (Unavailable); resuming after version 5 (attempt 1 of 3)",
            "resumed",
            "version 6",
            "the watch was interrupted: the server ended the watch (Unavailable); resuming after version 6 (attempt 1 of 3)",
        ]
    );
    assert_eq!(outcome.error, "the play is over (OutOfRange)");
}

#[tokio::test]
async fn a_server_that_drops_a_watch_says_where_to_resume() {
    let outcome = perform(vec![vec![granted(), lagged(9)]], None).await;
    assert_eq!(outcome.asked, [None, Some(9)]);
}

#[tokio::test]
async fn a_watch_that_might_miss_changes_says_so() {
    let outcome = perform(vec![vec![granted()]], None).await;
    assert_eq!(outcome.asked, [None, None]);
    assert!(
        outcome.told[1].contains("changes in the meantime are missed"),
        "{:?}",
        outcome.told
    );
    let outcome = perform(vec![vec![granted()]], Some(3)).await;
    assert_eq!(outcome.asked, [Some(3), Some(3)]);
}

#[tokio::test]
async fn the_number_of_attempts_is_limited() {
    let outcome = perform(
        vec![vec![granted()], vec![granted()], vec![], vec![granted()]],
        Some(3),
    )
    .await;
    assert_eq!(outcome.asked.len(), 1 + 3);
    assert_eq!(
        outcome.error,
        "the watch was interrupted, and 3 attempts to resume it failed: the server ended the watch (Unavailable)"
    );
}

#[tokio::test]
async fn attempts_are_counted_anew_after_a_change() {
    let idle = || vec![granted()];
    let acts = vec![
        idle(),
        idle(),
        idle(),
        vec![granted(), change(4)],
        idle(),
        idle(),
    ];
    let outcome = perform(acts, Some(3)).await;
    assert_eq!(
        outcome.asked,
        [
            Some(3),
            Some(3),
            Some(3),
            Some(3),
            Some(4),
            Some(4),
            Some(4)
        ]
    );
}

#[tokio::test]
async fn a_rejected_watch_is_not_retried() {
    let outcome = perform(vec![], None).await;
    assert_eq!((outcome.asked, outcome.told), (vec![None], vec![]));
    let refused = vec![Err(Status::unavailable("not now"))];
    assert_eq!(
        perform(vec![refused], None).await.error,
        "not now (Unavailable)"
    );
}

#[tokio::test]
async fn a_version_that_the_server_no_longer_has_ends_the_watch() {
    let acts = vec![
        vec![granted(), change(4), Err(Status::out_of_range("compacted"))],
        vec![granted()],
    ];
    let outcome = perform(acts, None).await;
    assert_eq!(
        (outcome.asked.len(), outcome.error.as_str()),
        (1, "compacted (OutOfRange)")
    );
}
