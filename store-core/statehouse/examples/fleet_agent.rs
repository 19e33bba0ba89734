//! The agent of the guide "Agents". Its arguments are the file with its token, and the URLs of the example `fleet`.

use std::error::Error;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use statehouse::client::{
    Client, ClientError, MirrorChange, RemoteCommand, RequestId, SendError, StoreRefusal,
};
use tokio::time::{sleep, timeout};

const HEARTBEAT: Duration = Duration::from_secs(5);

#[derive(Deserialize)]
pub(crate) struct Job {
    id: u64,
}

#[derive(Serialize)]
pub(crate) enum Report {
    Heartbeat,
    Finish { id: u64 },
}

impl RemoteCommand for Report {
    type Reply = ();
    type Refusal = StoreRefusal;
}

#[tokio::main]
async fn main() {
    let mut args = std::env::args().skip(1);
    let token_file = args.next().unwrap_or_default();
    if let Err(error) = std::fs::read_to_string(&token_file) {
        eprintln!(
            "error: cannot read the token in {token_file:?}: {error}; the arguments are TOKEN_FILE URL..."
        );
        std::process::exit(1);
    }
    match connect(token_file, args) {
        Ok(client) => match run(client).await {},
        Err(error) => eprintln!("error: {error}; the arguments are TOKEN_FILE URL..."),
    }
    std::process::exit(1);
}

pub(crate) fn connect(
    token_file: String,
    servers: impl Iterator<Item = String>,
) -> Result<Client, ClientError> {
    Ok(Client::new(servers)?.headers(move || {
        let token = std::fs::read_to_string(&token_file);
        async move { Ok([("authorization", format!("Bearer {}", token?.trim()))]) }
    }))
}

pub(crate) async fn run(client: Client) -> ! {
    tokio::spawn(send_heartbeats(client.clone()));
    loop {
        let Err(error) = work(&client).await;
        eprintln!("{error}; trying again");
        sleep(HEARTBEAT).await;
    }
}

async fn send_heartbeats(client: Client) {
    loop {
        let pause = sleep(HEARTBEAT);
        // After this deadline, the next heartbeat goes to another server.
        match timeout(HEARTBEAT, client.send_repeatable(&Report::Heartbeat)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => eprintln!("a heartbeat has failed: {error}"),
            Err(_) => eprintln!("a heartbeat has no answer"),
        }
        pause.await;
    }
}

async fn work(client: &Client) -> Result<!, Box<dyn Error + Send + Sync>> {
    let mut jobs = client.mirror::<Job>("/jobs").await?;
    loop {
        for change in jobs.next_changes().await? {
            let MirrorChange::Added(job) = change else {
                continue;
            };
            println!("running job {}", job.id);
            let finish = Report::Finish { id: job.id };
            match client.send(&RequestId::random(), &finish).await {
                // A refusal says that the job is gone.
                Ok(_) | Err(SendError::Refused(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}
