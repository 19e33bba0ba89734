//! The process of an instance. It answers each line of its input, and closes its store when the input ends.

use std::future::ready;
use std::io;
use std::time::Duration;

use proposer::{CompactionLimit, Key};
use proposer_postgres::Database;
use serde::{Deserialize, Serialize};
use statehouse::prelude::*;
use statehouse::service::{CommandOptions, while_leading};

use crate::ledger::{Ledger, Tables, add_line, texts};
use crate::support::{hasty, until};

/// The environment variable with the [`Setup`].
pub(super) const SETUP: &str = "INSTANCE_SETUP";

#[derive(Serialize, Deserialize)]
pub(super) struct Setup {
    pub(super) url: String,
    pub(super) schema: String,
    pub(super) is_encrypted: bool,
}

impl Setup {
    pub(super) fn database_at(&self, url: &str) -> Database {
        let mut options = hasty();
        options.compaction = CompactionLimit::Fixed(30_000);
        let database = Database::new(url, &self.schema).unwrap().options(options);
        self.is_encrypted
            .then(|| Key::from([1; 32]))
            .into_iter()
            .fold(database, Database::key)
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    Append(String),
    Read,
    Lines,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Reply {
    Appended {
        number: u64,
        token: u64,
        version: u64,
    },
    Version(u64),
    Lines(Vec<String>),
}

#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    /// The number of a request, and its result.
    Reply(u64, Option<Reply>),
    Leads(u64),
    Failed(String),
}

static STORE: std::sync::OnceLock<Ledger> = std::sync::OnceLock::new();

/// Appends a line, and returns its number with the leader's fencing token.
#[derive(Serialize, Deserialize)]
struct Fenced(String);

impl TypedCommand for Fenced {
    type Schema = Tables;
    type Reply = (u64, u64);
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(u64, u64), ExecuteError<String>> {
        // The lease may lapse at any time. Zero stands for that.
        let token = STORE.wait().leading_term().unwrap_or_default();
        Ok((add_line(tx, &self.0)?, token.get()))
    }
}

fn report(report: &Report) {
    println!("\n{}", serde_json::to_string(report).unwrap());
}

pub(super) fn run(setup: &Setup) {
    let open = || match Ledger::new(setup.database_at(&setup.url).open()) {
        Err(StartError::Database {
            problem: proposer::DatabaseProblem::Unavailable,
            ..
        }) => None,
        opened => Some(opened),
    };
    let store = match until("a start", open) {
        Ok(store) => STORE.get_or_init(|| store),
        Err(error) => return report(&Report::Failed(error.to_string())),
    };
    // Short, so that clients also repeat commands on other instances.
    let mut options = CommandOptions::default();
    options.timeout = Duration::from_secs(2);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let commands = runtime.block_on(async { Commands::with_options(store, options) });
    runtime.spawn(async {
        while_leading(store, |token| {
            report(&Report::Leads(token.get()));
            ready(())
        })
        .await;
        store
            .failure()
            .inspect(|reason| report(&Report::Failed(reason.to_string())));
    });
    for line in io::stdin().lines().map_while(Result::ok) {
        let ((number, request), commands) =
            (serde_json::from_str(&line).unwrap(), commands.clone());
        runtime.spawn(async move {
            let reply = match request {
                Request::Append(text) => commands
                    .send(&text.parse().unwrap(), &Fenced(text.clone()))
                    .await
                    .ok()
                    .map(|done| {
                        let (number, token) = done.value;
                        Reply::Appended {
                            number,
                            token,
                            version: done.version.get(),
                        }
                    }),
                Request::Read => store
                    .view_latest()
                    .await
                    .ok()
                    .map(|view| Reply::Version(view.version().get())),
                Request::Lines => store
                    .view_latest()
                    .await
                    .ok()
                    .map(|view| Reply::Lines(texts(&view))),
            };
            report(&Report::Reply(number, reply));
        });
    }
    store.close();
}
