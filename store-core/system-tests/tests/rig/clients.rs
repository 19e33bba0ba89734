//! The clients that use HTTP, most of them behind proxies, and the rules for what they see.
//!
//! 1. No command runs twice. An acknowledged command has run at its version, and one that is reported as not applied never runs.
//! 2. A mirror always equals the query's result at its version, and never goes back.
//! 3. A mirror that claims to be current has everything that was acknowledged [`BOUND`] before.
//!
//! A failover of the database that loses writes suspends the rules for mirrors.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Mutex, MutexGuard, OnceLock};
use std::thread::{self, Scope};
use std::time::{Duration, Instant};

use proposer::testing::Random;
use proposer_testing::{Flow, Proxy};
use statehouse::client::{Client, ClientOptions, Mirror, SendError};
use statehouse::prelude::*;
use tokio::runtime::Runtime;

use crate::history::History;
use crate::ledger::{Echo, Slot, Switch};
use crate::machine::Machine;
use crate::support::until;

pub(crate) const BOUND: Duration = Duration::from_secs(14);
const SLOTS: u64 = 12;

/// The marks of the slots that are on.
type Slots = BTreeMap<u64, u64>;

pub(crate) struct Clients<'a> {
    /// One in front of each machine.
    pub(crate) proxies: Vec<Proxy>,
    direct: Vec<u16>,
    history: &'a History,
    marks: AtomicU64,
    mirrors: OnceLock<(Vec<Mirror<Slot>>, Mirror<Echo>)>,
    seen: Mutex<Seen>,
    runtime: Runtime,
}

#[derive(Default)]
struct Seen {
    /// By its mark, the version of each command whose outcome is known, or `None` if it was not applied.
    outcomes: BTreeMap<u64, Option<u64>>,
    /// The time and the version of each reply, and the [era](History::era) in which its whole call lies.
    acknowledged: Vec<(Instant, u64, Option<u64>)>,
    views: Vec<(u64, Slots)>,
}

fn client(ports: &[u16], options: ClientOptions) -> Client {
    let urls = ports.iter().map(|port| format!("http://127.0.0.1:{port}"));
    Client::with_options(urls, options).unwrap()
}

impl<'a> Clients<'a> {
    pub(crate) fn new(machines: &[Machine], history: &'a History) -> Self {
        let direct: Vec<_> = machines.iter().map(Machine::http_port).collect();
        let delays = (0..).map(|at| Duration::from_millis(2 + 8 * at));
        Self {
            proxies: direct
                .iter()
                .zip(delays)
                .map(|(port, delay)| Proxy::new(*port, delay))
                .collect(),
            direct,
            history,
            marks: AtomicU64::new(1),
            mirrors: OnceLock::new(),
            seen: Mutex::default(),
            runtime: Runtime::new().unwrap(),
        }
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap()
    }

    pub(crate) fn have_begun(&self) -> bool {
        self.mirrors.get().is_some()
    }

    fn mirror<T: serde::de::DeserializeOwned + Send + Sync + 'static>(
        &self,
        ports: &[u16],
        path: &str,
    ) -> Mirror<T> {
        let client = client(ports, ClientOptions::default());
        self.runtime.block_on(client.mirror(path)).unwrap()
    }

    pub(crate) fn begin<'s>(
        &'s self,
        scope: &'s Scope<'s, '_>,
        random: &mut Random,
        is_over: &'s AtomicBool,
    ) {
        let proxied: Vec<_> = self.proxies.iter().map(Proxy::port).collect();
        let slots = [
            (&self.direct, "/resumable"),
            (&proxied, "/resumable"),
            (&proxied, "/slots"),
        ];
        let mut slots = Vec::from(slots.map(|(ports, path)| self.mirror(ports, path)));
        // Each of these resumes on a process that has just started.
        slots.extend(
            proxied
                .iter()
                .map(|port| self.mirror(&[*port], "/resumable")),
        );
        let echoes = self.mirror(&self.direct, "/echoes");
        for mirror in &self.mirrors.get_or_init(|| (slots, echoes)).0 {
            scope.spawn(|| self.watch(mirror, || is_over.load(SeqCst)));
        }
        for ports in [&self.direct, &proxied, &proxied, &proxied] {
            let (mut random, mut options) =
                (Random::new(random.number()), ClientOptions::default());
            options.timeout = Duration::from_secs(4);
            options.attempt_timeout = Duration::from_millis(100 + random.number() % 900);
            let client = client(ports, options);
            scope.spawn(move || {
                while !is_over.load(SeqCst) {
                    _ = self.send(&client, [(); 2].map(|()| random.number() % SLOTS));
                    thread::sleep(Duration::from_millis(random.number() % 150));
                }
            });
        }
    }

    fn send(&self, client: &Client, [on, off]: [u64; 2]) -> Result<(), String> {
        let (mark, era) = (self.marks.fetch_add(1, SeqCst), self.history.era());
        let (id, switch) = (RequestId::random(), Switch { on, off, mark });
        let sent = self
            .history
            .unless_paused(|| self.runtime.block_on(client.send(&id, &switch)));
        let era = era.filter(|_| era == self.history.era());
        let mut seen = self.seen();
        match &sent {
            Ok(done) => {
                seen.outcomes.insert(mark, Some(done.version.get()));
                seen.acknowledged
                    .push((Instant::now(), done.version.get(), era));
            }
            Err(SendError::Unknown(_)) => {}
            Err(_) => _ = seen.outcomes.insert(mark, None),
        }
        sent.map(drop).map_err(|error| error.to_string())
    }

    /// Without a fault, a client with default options gets each command through each machine.
    pub(crate) fn check_all_succeed(&self) {
        for port in &self.direct {
            let client = client(&[*port], ClientOptions::default());
            (0..20).for_each(|_| self.send(&client, [0, 1]).unwrap());
        }
    }

    fn watch(&self, mirror: &Mirror<Slot>, is_over: impl Fn() -> bool) {
        let mut last = (0, None);
        while !is_over() {
            let (now, era) = (Instant::now(), self.history.era());
            let (is_current, view) = (mirror.is_current(), mirror.view());
            let (version, era) = (
                view.position().version.get(),
                era.filter(|_| era == self.history.era()),
            );
            let mut seen = self.seen();
            let old = seen.acknowledged.partition_point(|it| it.0 + BOUND < now);
            let is_missed = |(_, needed, then): &(_, u64, _)| *needed > version && *then == era;
            if era.is_some() && is_current && seen.acknowledged[..old].last().is_some_and(is_missed)
            {
                self.history
                    .violate("a stale mirror claims to be current".to_owned());
            }
            if era.is_some() && era == last.1 && version < last.0 {
                self.history
                    .violate(format!("a mirror goes back to version {version}"));
            }
            if version != last.0 {
                seen.views.push((
                    version,
                    view.iter().map(|(_, it)| (it.id, it.mark)).collect(),
                ));
            }
            drop(seen);
            last = (version, era);
            thread::sleep(Duration::from_millis(5));
        }
    }

    /// Watches a mirror whose first heartbeat is 2 s old when it arrives. Nothing follows that heartbeat.
    pub(crate) fn watch_a_late_mirror(&self, is_over: impl Fn() -> bool) {
        let slow = Proxy::new(self.direct[0], Duration::from_secs(4));
        let mirror = self.mirror(&[slow.port()], "/slots");
        until("a late mirror", || {
            (mirror.is_current() || is_over()).then_some(())
        });
        slow.set(Flow::Silent);
        self.watch(&mirror, is_over);
    }

    /// Returns the mark of the next command.
    pub(crate) fn next_mark(&self) -> u64 {
        self.marks.load(SeqCst)
    }

    /// Returns whether each mirror is current, and shows this command or a later one.
    pub(crate) fn is_mirrored(&self, mark: u64) -> bool {
        let shows =
            |it: &Mirror<Slot>| it.is_current() && it.view().iter().any(|(_, it)| it.mark >= mark);
        self.mirrors
            .get()
            .is_none_or(|(slots, _)| slots.iter().all(shows))
    }

    /// Returns whether the reconciler has worked on this command or a later one.
    pub(crate) fn is_reconciled(&self, mark: u64) -> bool {
        let echoes = self.mirrors.get().map(|(_, echoes)| echoes.view());
        echoes.is_none_or(|it| it.iter().any(|(_, it)| it.mark >= mark))
    }

    /// Checks the outcomes and the views against the runs in the last state, and returns a summary.
    pub(crate) fn check(&self, runs: &[(u64, Switch)]) -> String {
        let (mut versions, mut slots) = (BTreeMap::new(), Slots::new());
        let mut results = BTreeMap::from([(0, slots.clone())]);
        for &(version, Switch { on, off, mark }) in runs {
            assert_eq!(
                versions.insert(mark, version),
                None,
                "command {mark} has run twice"
            );
            slots.insert(on, mark);
            slots.remove(&off);
            results.insert(version, slots.clone());
        }
        let seen = self.seen();
        for (mark, version) in &seen.outcomes {
            let kept = version.filter(|it| !self.history.is_lost(*it));
            assert_eq!(
                versions.get(mark),
                kept.as_ref(),
                "the outcome of command {mark}"
            );
        }
        // Around a failover, a mirror may show a state that is lost or replaced later. The replies of each era bound the others.
        let mut eras = BTreeMap::new();
        for &(_, version, era) in &seen.acknowledged {
            if era.is_some() && !self.history.is_lost(version) {
                let (first, last) = eras.entry(era).or_insert((version, version));
                (*first, *last) = (version.min(*first), version.max(*last));
            }
        }
        let is_kept =
            |view: &&(u64, Slots)| eras.values().any(|it| (it.0..=it.1).contains(&view.0));
        let views: Vec<_> = seen.views.iter().filter(is_kept).collect();
        for (version, slots) in &views {
            let result = results.range(..=version).next_back().unwrap().1;
            let near = runs.iter().filter(|it| it.0.abs_diff(*version) < 20);
            let shown = seen.views.iter().filter(|it| it.0.abs_diff(*version) < 20);
            assert_eq!(
                slots,
                result,
                "a mirror at version {version}, near {:?} {:?}",
                Vec::from_iter(near),
                Vec::from_iter(shown)
            );
        }
        assert!(
            !runs.is_empty() && !views.is_empty(),
            "the run has shown too little"
        );
        let (commands, known) = (self.next_mark() - 1, seen.outcomes.len());
        format!(
            "{commands} commands over HTTP, {known} with a known outcome, and {} views",
            views.len()
        )
    }
}
