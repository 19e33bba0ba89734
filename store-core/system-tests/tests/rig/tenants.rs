//! The agents, each of which also holds a lease. The first three report each second. A visitor joins, and then is silent.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread::Scope;
use std::time::Duration;

use serde_json::{Value, json};
use statehouse::client::{Client, RemoteCommand, StoreRefusal};
use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout};

use crate::history::History;
use crate::machine::Machine;
use crate::protocol::{Reply, Request};
use crate::support::until;

const HOLDERS: [u64; 3] = [0, 1, 2];
/// After this time, the next report goes to another server.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Tenants {
    urls: Vec<String>,
    visitors: AtomicU64,
    /// Whether the agents are of a later release than the service, with one more field and one more kind of report.
    pub(crate) are_later: AtomicBool,
    runtime: Runtime,
}

#[derive(serde::Serialize)]
struct Json(Value);

impl RemoteCommand for Json {
    type Reply = bool;
    type Refusal = StoreRefusal;
}

impl Tenants {
    pub(crate) fn new(machines: &[Machine]) -> Self {
        let url = |it: &Machine| format!("http://127.0.0.1:{}/agents", it.http_port());
        Self {
            urls: machines.iter().map(url).collect(),
            visitors: AtomicU64::new(100),
            are_later: AtomicBool::new(false),
            runtime: Runtime::new().unwrap(),
        }
    }

    fn join(&self, id: u64) {
        let (client, join) = (
            Client::new(&self.urls).unwrap(),
            Json(json!({ "Join": { "id": id } })),
        );
        until("a new agent", || {
            self.runtime.block_on(client.send_repeatable(&join)).ok()
        });
    }

    pub(crate) fn visit(&self) {
        self.join(self.visitors.fetch_add(1, SeqCst));
    }

    pub(crate) fn begin<'a>(
        &'a self,
        scope: &'a Scope<'a, '_>,
        history: &'a History,
        is_over: &'a AtomicBool,
    ) {
        for id in HOLDERS {
            self.join(id);
            let mut client = Client::new(&self.urls).unwrap();
            if id == 0 {
                // Like a script with `curl`, it needs a new connection for each report.
                client = client.headers(async || Ok([("connection", "close".to_owned())]));
            }
            let report = async move |kind: &str| {
                let mut fields = json!({ "id": id });
                if self.are_later.load(SeqCst) {
                    fields["load"] = 1.into();
                } else if kind == "Inventory" {
                    return;
                }
                let report = Json(json!({ kind: fields }));
                let answer = timeout(REPORT_TIMEOUT, client.send_repeatable(&report)).await;
                if matches!(answer, Ok(Ok(done)) if !done.value) {
                    history.violate(format!(
                        "agent {id} has ended, although it keeps sending `{kind}`"
                    ));
                }
            };
            scope.spawn(move || {
                self.runtime.block_on(async {
                    while !is_over.load(SeqCst) {
                        let pause = sleep(Duration::from_secs(1));
                        tokio::join!(
                            report("Heartbeat"),
                            report("Renew"),
                            report("Inventory"),
                            pause
                        );
                    }
                });
            });
        }
    }

    /// Returns whether each visitor is declared gone, and has lost its lease.
    pub(crate) fn are_visitors_gone(machine: &Machine) -> bool {
        matches!(machine.state(&Request::Tenants), Reply::Tenants(both) if both == [HOLDERS; 2])
    }
}
