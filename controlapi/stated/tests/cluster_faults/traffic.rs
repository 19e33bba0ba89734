//! Clients that create configs on three managers, and watchers that follow them. They move on to another manager after each error.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::watch_client::WatchClient;
use stated_testing::managers::Manager;
use stated_testing::{PATIENCE, create_config, until};
use store_objects::wire::object::Object;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{ListConfigsRequest, Version, WatchRequest};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::transport::{Channel, Endpoint};

pub(crate) struct Traffic {
    pub(crate) shared: Arc<Shared>,
    writers: JoinSet<()>,
    watchers: JoinSet<BTreeSet<String>>,
}

impl Traffic {
    /// Starts this number of writers, and three watchers.
    pub(crate) async fn start(managers: &[Manager; 3], clients: usize) -> Self {
        let sockets = managers.iter().map(|manager| manager.server.socket());
        let shared = Arc::new(Shared {
            sockets: sockets
                .map(|path| format!("unix://{}", path.display()))
                .collect(),
            is_over: AtomicBool::new(false),
            expected: AtomicUsize::new(usize::MAX),
            acknowledged: Mutex::default(),
        });
        let (mut writers, mut watchers) = (JoinSet::new(), JoinSet::new());
        // The watches begin at a version from before the first write, however late they open.
        let node = managers[0].nodes().await.unwrap().remove(0);
        let before = node.meta.unwrap().version;
        for number in 0..3 {
            watchers.spawn(Arc::clone(&shared).watch(number, before));
        }
        for number in 0..clients {
            writers.spawn(Arc::clone(&shared).write(number));
        }
        Self {
            shared,
            writers,
            watchers,
        }
    }

    /// Waits until every writer has made ten more changes.
    pub(crate) async fn go_on(&self) {
        let before = self.shared.acknowledged.lock().unwrap().len();
        until("every client makes some changes", async || {
            let acknowledged = self.shared.acknowledged.lock().unwrap();
            (0..self.writers.len()).all(|client| {
                let own = format!("c{client}-");
                let names = acknowledged[before..].iter().map(|(_, name)| name);
                names.filter(|name| name.starts_with(&own)).count() > 10
            })
        })
        .await;
    }

    /// Ends the clients, and checks that every manager and every watcher has all acknowledged changes. Returns when those were.
    pub(crate) async fn end(self, managers: &[Manager; 3]) -> Vec<Instant> {
        self.go_on().await;
        self.shared.is_over.store(true, Ordering::Relaxed);
        let ended = timeout(PATIENCE, self.writers.join_all()).await;
        ended.expect("every call ends");
        let acknowledged = self.shared.acknowledged.lock().unwrap().clone();
        let (times, acknowledged): (Vec<_>, BTreeSet<_>) = acknowledged.into_iter().unzip();
        let mut all = BTreeSet::new();
        for manager in managers {
            until("every manager has everything", async || {
                let names = configs(manager).await;
                let is_complete = names.is_superset(&acknowledged) && names.is_superset(&all);
                all = names;
                is_complete
            })
            .await;
        }
        println!("{} changes, {} acknowledged", all.len(), acknowledged.len());
        self.shared.expected.store(all.len(), Ordering::Relaxed);
        let watched = timeout(PATIENCE, self.watchers.join_all()).await;
        for names in watched.expect("every watcher hears of everything") {
            assert_eq!(names, all);
        }
        times
    }
}

/// What the clients have in common.
pub(crate) struct Shared {
    pub(crate) sockets: Vec<String>,
    is_over: AtomicBool,
    /// The number of configs in the end.
    expected: AtomicUsize,
    /// When each acknowledged change was.
    acknowledged: Mutex<Vec<(Instant, String)>>,
}

impl Shared {
    async fn connect(&self, number: usize) -> Option<Channel> {
        let endpoint = Endpoint::from_shared(self.sockets[number % 3].clone());
        endpoint.unwrap().connect().await.ok()
    }

    pub(crate) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    /// Creates configs, on another manager after each error.
    async fn write(self: Arc<Self>, client: usize) {
        let mut number = client;
        let mut control = None;
        for change in 0.. {
            if self.is_over() {
                return;
            }
            if change % 50 == 0 {
                // Come back, so that no manager keeps all clients.
                (number, control) = (client, None);
            }
            if control.is_none() {
                control = self.connect(number).await;
            }
            let Some(channel) = control.take() else {
                number += 1;
                sleep(Duration::from_millis(20)).await;
                continue;
            };
            let name = format!("c{client}-{change}");
            let mut client = ControlClient::new(channel.clone());
            let create = client.create_config(create_config(&name, 4));
            // A paused manager accepts connections, but does not answer.
            if let Ok(Ok(_)) = timeout(Duration::from_secs(1), create).await {
                let mut acknowledged = self.acknowledged.lock().unwrap();
                acknowledged.push((Instant::now(), name));
                control = Some(channel);
            } else {
                number += 1;
            }
        }
    }

    /// Watches configs, and resumes on another manager when one fails. Returns the names of all that were created, once it has seen as
    /// many as are expected.
    async fn watch(
        self: Arc<Self>,
        mut number: usize,
        mut resume_from: Option<Version>,
    ) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        loop {
            number += 1;
            let Some(channel) = self.connect(number).await else {
                sleep(Duration::from_millis(20)).await;
                continue;
            };
            let entry = WatchEntry {
                kind: "config".to_owned(),
                action: 1,
                ..WatchEntry::default()
            };
            let request = WatchRequest {
                entries: vec![entry],
                resume_from,
                ..WatchRequest::default()
            };
            let mut client = WatchClient::new(channel);
            let watch = timeout(Duration::from_secs(1), client.watch(request));
            let Ok(Ok(watch)) = watch.await else {
                // This manager has not caught up, or no longer has the events.
                sleep(Duration::from_millis(100)).await;
                continue;
            };
            let mut watch = watch.into_inner();
            loop {
                if names.len() >= self.expected.load(Ordering::Relaxed) {
                    return names;
                }
                let next = timeout(Duration::from_secs(3), watch.message()).await;
                let Ok(Ok(Some(message))) = next else {
                    break;
                };
                for event in &message.events {
                    let object = event
                        .object
                        .as_ref()
                        .and_then(|object| object.object.as_ref());
                    let Some(Object::Config(config)) = object else {
                        panic!("{event:?} is not about a config");
                    };
                    let annotations = config
                        .spec
                        .as_ref()
                        .and_then(|spec| spec.annotations.as_ref());
                    let name = annotations.unwrap().name.clone();
                    assert!(names.insert(name), "a watch reports {event:?} twice");
                }
                resume_from = message.version.or(resume_from);
            }
        }
    }
}

async fn configs(manager: &Manager) -> BTreeSet<String> {
    let mut control = manager.server.control().await;
    let configs = control.list_configs(ListConfigsRequest::default()).await;
    let configs = configs.unwrap().into_inner().configs;
    let names = configs.iter().filter_map(|config| {
        let annotations = config.spec.as_ref()?.annotations.as_ref()?;
        Some(annotations.name.clone())
    });
    names.collect()
}
