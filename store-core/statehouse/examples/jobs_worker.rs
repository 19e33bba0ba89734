//! The worker of the tutorial's last step. Its arguments are the URLs of the example `jobs`.

use serde::{Deserialize, Serialize};
use statehouse::client::{Client, RemoteCommand, RequestId, SendError, StoreRefusal};

#[derive(Deserialize)]
struct Job {
    id: u64,
    state: String,
}

#[derive(Serialize)]
enum Request {
    Finish { id: u64 },
}

#[derive(Debug, Deserialize, thiserror::Error)]
enum Denied {
    #[error(transparent)]
    Store(StoreRefusal),
}

impl RemoteCommand for Request {
    type Reply = ();
    type Refusal = Denied;
}

#[tokio::main]
async fn main() {
    if let Err(error) = work().await {
        eprintln!("error: {error}");
        std::process::exit(1);
    }
}

async fn work() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::new(std::env::args().skip(1))?;
    let mut jobs = client.mirror::<Job>("/workers/bee/events").await?;
    loop {
        let (is_current, view) = (jobs.is_current(), jobs.view());
        let next = view.iter().find(|(_, job)| job.state == "Waiting");
        let Some((_, job)) = next.filter(|_| is_current) else {
            jobs.changed().await?;
            continue;
        };
        println!("bee runs job {}", job.id);
        let finish = Request::Finish { id: job.id };
        match client.send(&RequestId::random(), &finish).await {
            // Until the mirror has this version, it shows the job as waiting.
            Ok(done) => drop(jobs.wait_for(done.version).await?),
            // The job was deleted meanwhile.
            Err(SendError::Refused(_)) => jobs.changed().await?,
            Err(error) => return Err(error.into()),
        }
    }
}
