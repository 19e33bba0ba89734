//! The process of an instance. It answers each line of its input, and closes its store when the input ends.

use std::future::ready;
use std::io;
use std::path::PathBuf;
use std::sync::{Condvar, Mutex};
use std::time::Duration;

use proposer::{CompactionLimit, Key};
use proposer_postgres::{Database, PostgresOptions};
use serde::{Deserialize, Serialize};
use statehouse::cli::AdminSocket;
use statehouse::prelude::*;
use statehouse::service::{CommandOptions, while_leading};

use crate::ledger::{Ledger, Line, Tables, add_line, texts};
use crate::support::{hasty, problems, until};

/// The environment variable with the [`Setup`].
pub(super) const SETUP: &str = "INSTANCE_SETUP";
/// A line that ends with this also pads the first line with spaces, so that its transaction takes two rows. The next one removes them.
pub(super) const LARGE: char = 'L';

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Setup {
    pub(super) url: String,
    pub(super) schema: String,
    pub(super) is_encrypted: bool,
    pub(super) repairs: bool,
    pub(super) name: String,
    pub(super) socket: PathBuf,
}

impl Setup {
    pub(super) fn options(&self) -> PostgresOptions {
        let mut options = hasty();
        options.name.clone_from(&self.name);
        options.compaction = CompactionLimit::Fixed(30_000);
        options.repair_window.take_if(|_| !self.repairs);
        // The last leader must reach the new server within a lease, on a busy machine, too.
        options.lease *= 3;
        options
    }

    pub(super) fn key(&self) -> Option<Key> {
        self.is_encrypted.then(|| Key::from([1; 32]))
    }

    pub(super) fn database_at(&self, url: &str) -> Database {
        let database = Database::new(url, &self.schema).unwrap();
        let key = self.key();
        key.into_iter()
            .fold(database.options(self.options()), Database::key)
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    Append(String),
    Read,
    Lines,
    Problems,
    /// Begins or ends blocking the filter of a watch.
    Block(bool),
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
    Problems(Vec<String>),
}

#[derive(Serialize, Deserialize)]
pub(super) enum Report {
    /// The number of a request, and its result.
    Reply(u64, Option<Reply>),
    Leads(u64),
    Failed(String),
}

static STORE: std::sync::OnceLock<Ledger> = std::sync::OnceLock::new();
static IS_BLOCKED: (Mutex<bool>, Condvar) = (Mutex::new(false), Condvar::new());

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
        let number = add_line(tx, &self.0)?;
        let is_large = self.0.ends_with(LARGE);
        if is_large != tx.get::<Line>(&0).unwrap().text.ends_with(' ') {
            tx.modify::<Line>(&0, |line| {
                line.text
                    .truncate(line.text.find(' ').unwrap_or(line.text.len()));
                line.text += &" ".repeat(if is_large { 1_100_000 } else { 0 });
            })?;
        }
        Ok((number, token.get()))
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
    let _admin = AdminSocket::new(store).listen(&setup.socket).unwrap();
    let _watch = store.watch(Watch::everything().filter(|_| {
        *IS_BLOCKED
            .1
            .wait_while(IS_BLOCKED.0.lock().unwrap(), |it| *it)
            .unwrap()
    }));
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
        let (number, request) = serde_json::from_str(&line).unwrap();
        // A blocked store may hold up the threads of the runtime.
        match request {
            Request::Block(is_blocked) => {
                *IS_BLOCKED.0.lock().unwrap() = is_blocked;
                IS_BLOCKED.1.notify_all();
                report(&Report::Reply(number, None));
            }
            Request::Problems => report(&Report::Reply(
                number,
                Some(Reply::Problems(problems(store))),
            )),
            request => {
                let commands = commands.clone();
                runtime.spawn(async move {
                    let reply = answer(store, &commands, request).await;
                    report(&Report::Reply(number, reply));
                });
            }
        }
    }
    store.close();
}

async fn answer(store: &Ledger, commands: &Commands<Fenced>, request: Request) -> Option<Reply> {
    if let Request::Append(text) = request {
        let done = commands
            .send(&text.parse().unwrap(), &Fenced(text.clone()))
            .await
            .ok()?;
        let (number, token) = done.value;
        let version = done.version.get();
        return Some(Reply::Appended {
            number,
            token,
            version,
        });
    }
    let view = store.view_latest().await.ok()?;
    Some(match request {
        Request::Lines => Reply::Lines(texts(&view)),
        _ => Reply::Version(view.version().get()),
    })
}
