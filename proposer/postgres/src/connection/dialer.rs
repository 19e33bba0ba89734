//! Chooses the server for all connections of an instance, logs in there, and backs off after a failure.
//!
//! Invariant: a connection is used only while its generation is the current one. Leaving a server, or finding another, begins the next.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use proposer::DatabaseProblem;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::{sleep, sleep_until};

use crate::connection::address::Host;
use crate::connection::link::{Connection, Listener};
use crate::connection::login::{Password, Target, within};
use crate::error::{Error, Origin, Result};
use crate::options::POLL;

/// A host by its place in the URL, and one of its addresses.
pub(crate) type Address = (usize, Option<IpAddr>);

/// Whether a connection may look for another server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    /// For the connection that is always in use, so that it notices a failure first.
    AnyServer,
    /// It looks for a server only if none is chosen. So its failed login disturbs no connection that works.
    ChosenServer,
}

pub(crate) struct Dialer {
    pub(crate) target: Arc<Target>,
    choice: Mutex<Choice>,
    /// It changes with the generation.
    moved: watch::Sender<()>,
    /// Held during a search, and during a login at the chosen server.
    searches: tokio::sync::Mutex<Backoff>,
    logins: tokio::sync::Mutex<Backoff>,
}

#[derive(Default)]
struct Choice {
    generation: u64,
    /// The address that has worked last, and when its server has started. A proxy may lead one address to another server.
    last: Option<(Address, SystemTime)>,
    /// The sockets to that server.
    sockets: Vec<AbortHandle>,
    is_left: bool,
    /// Why the last search has failed, if it has.
    failure: Option<Error>,
    /// Each server that has a twin, with the host of that.
    twins: Vec<(i64, String)>,
}

/// The last failure, its time, and the pause that follows it.
#[derive(Default)]
struct Backoff(Option<(Error, Instant, Duration)>);

impl Dialer {
    pub(crate) fn new(target: &Arc<Target>) -> Arc<Self> {
        Arc::new(Self {
            target: Arc::clone(target),
            choice: Mutex::default(),
            moved: watch::Sender::new(()),
            searches: tokio::sync::Mutex::default(),
            logins: tokio::sync::Mutex::default(),
        })
    }

    fn choice(&self) -> MutexGuard<'_, Choice> {
        self.choice.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_current(&self, connection: &Connection) -> bool {
        self.choice().generation == connection.generation
    }

    /// Returns why no server is chosen, if a search has failed.
    pub(crate) fn failure(&self) -> Option<Error> {
        self.choice().failure.clone()
    }

    /// Makes all connections leave the server of this generation. The next search tries it last.
    pub(super) fn leave(&self, generation: u64) {
        let mut choice = self.choice();
        if choice.generation == generation {
            choice.generation += 1;
            choice.is_left = true;
            self.moved.send_replace(());
        }
    }

    /// Waits for the pause after the last failure. Callers that wait for the same attempt share its error.
    pub(super) async fn connect(
        &self,
        reach: Reach,
        listener: Option<&Listener>,
    ) -> Result<Connection> {
        let arrived = Instant::now();
        let chosen = || {
            let choice = self.choice();
            let is_chosen =
                reach == Reach::ChosenServer && !choice.is_left && choice.failure.is_none();
            let (address, _) = choice.last.filter(|_| is_chosen)?;
            Some((address, choice.generation, self.moved.subscribe()))
        };
        loop {
            let (address, generation, mut moved) = if let Some(chosen) = chosen() {
                chosen
            } else {
                let mut backoff = self.searches.lock().await;
                let Some(chosen) = chosen() else {
                    backoff.wait(arrived).await?;
                    let found = self.search(listener).await;
                    self.choice().failure = found.as_ref().err().cloned();
                    return backoff.note(found, &self.target);
                };
                chosen
            };
            // A login at a dead machine would outlast the time that the other instances wait for this one.
            tokio::select! {
                biased;
                result = self.join(address, generation, listener, arrived) => return result,
                _ = moved.changed() => {}
            }
        }
    }

    /// Logs in at the chosen server.
    async fn join(
        &self,
        address: Address,
        generation: u64,
        listener: Option<&Listener>,
        arrived: Instant,
    ) -> Result<Connection> {
        let mut backoff = self.logins.lock().await;
        backoff.wait(arrived).await?;
        let result = match self.target.password().await {
            Ok(password) => self.log_in(address, &password, listener).await,
            Err(error) => Err(error),
        };
        if result.as_ref().is_err_and(Error::calls_for_another_server) {
            self.leave(generation);
        }
        let mut connection = backoff.note(result, &self.target)?;
        // Another connection may have left this server meanwhile.
        connection.generation = generation;
        if self.is_current(&connection) {
            self.choose(address, &mut connection);
        }
        Ok(connection)
    }

    async fn log_in(
        &self,
        (host, ip): Address,
        password: &Password,
        listener: Option<&Listener>,
    ) -> Result<Connection> {
        let login = self.target.log_in(host, ip, password, listener);
        within(self.target.login_time(host), login).await
    }

    /// Logs in at all addresses at once, and asks each server that takes writes. Returns the answers that arrive within the limit, and the
    /// host of each failure. The last server comes first, unless it was left.
    pub(crate) async fn ask_all<T>(
        &self,
        limit: Duration,
        ask: impl AsyncFn(&Connection) -> Result<T>,
    ) -> (Vec<(Address, Connection, T)>, Vec<(String, Error)>) {
        let password = self.target.password().await;
        let attempt = async |address: Address| {
            let answer = async {
                let password = password.as_ref().map_err(Clone::clone)?;
                let connection = self.log_in(address, password, None).await?;
                let answer = ask(&connection).await?;
                Ok((address, connection, answer))
            };
            within(limit, answer)
                .await
                .map_err(|error| (address.0, error))
        };
        let (addresses, mut failures) = self.addresses().await;
        let mut answers = Vec::new();
        for result in join_all(addresses.into_iter().map(attempt)).await {
            match result {
                Ok(answer) => answers.push(answer),
                Err(failure) => failures.push(failure),
            }
        }
        let named = |(host, error): (usize, _)| (self.target.hosts()[host].name.clone(), error);
        (answers, failures.into_iter().map(named).collect())
    }

    /// Makes all connections go to the server with the greatest rank, among those that answer within the time of one attempt. Returns all
    /// answers.
    pub(crate) async fn choose_best<T, R: Ord>(
        &self,
        ask: impl AsyncFn(&Connection) -> Result<T>,
        rank: impl Fn(&T) -> R,
    ) -> Vec<T> {
        let (mut answers, _) = self.ask_all(self.target.options.attempt(), ask).await;
        let best = answers.iter_mut().min_by_key(|it| Reverse(rank(&it.2)));
        if let Some((address, connection, _)) = best {
            self.choose(*address, connection);
            self.choice().failure = None;
        }
        answers.into_iter().map(|it| it.2).collect()
    }

    pub(crate) fn note_twins(&self, twins: Vec<(i64, String)>) {
        self.choice().twins = twins;
    }

    /// Returns the host of a server that the last survey could not tell from this one.
    pub(crate) fn twin_of(&self, server: i64) -> Option<String> {
        let choice = self.choice();
        choice
            .twins
            .iter()
            .find(|it| it.0 == server)
            .map(|it| it.1.clone())
    }

    /// Whether the URL leads to more than one address.
    pub(crate) async fn has_choice(&self) -> bool {
        self.addresses().await.0.len() > 1
    }

    fn choose(&self, address: Address, connection: &mut Connection) {
        let mut choice = self.choice();
        let server = (address, connection.server_start);
        let former = choice.last.replace(server);
        if former != Some(server) {
            choice.generation += 1;
            self.moved.send_replace(());
        }
        // A silent server must not hold up a statement for a whole timeout, because the others wait only a lease for the last leader.
        if former.is_some_and(|(_, start)| start != connection.server_start) {
            choice.sockets.drain(..).for_each(|it| it.abort());
        }
        choice.sockets.retain(|it| !it.is_finished());
        choice.sockets.push(connection.task.clone());
        choice.is_left = false;
        connection.generation = choice.generation;
    }

    /// Tries each address. A silent one holds up the next only for one attempt's time.
    ///
    /// A name may move while a login hangs. So with each heartbeat, it looks the hosts up, and tries each address again that is due.
    async fn search(&self, listener: Option<&Listener>) -> Result<Connection> {
        let options = &self.target.options;
        let password = &self.target.password().await?;
        let (addresses, mut failures) = self.addresses().await;
        let attempt = async |address, is_first| {
            (
                address,
                is_first,
                self.log_in(address, password, listener).await,
            )
        };
        let resolve_later = async || {
            sleep(options.heartbeat().max(POLL)).await;
            self.addresses().await.0
        };
        let mut lookup = Box::pin(resolve_later());
        let mut attempts = FuturesUnordered::new();
        let mut untried = addresses.into_iter();
        let mut first_attempts = 0;
        let mut next_start = Instant::now();
        let mut banned_until = HashMap::new();
        while first_attempts + untried.len() > 0 {
            tokio::select! {
                biased;
                Some((address, is_first, result)) = attempts.next() => match result {
                    Ok(mut connection) => {
                        self.choose(address, &mut connection);
                        return Ok(connection);
                    }
                    Err(error) => {
                        let pause = longest_pause(&error, &self.target).saturating_sub(options.heartbeat());
                        banned_until.insert(address, Instant::now() + pause);
                        if is_first {
                            first_attempts -= 1;
                            next_start = Instant::now();
                            failures.push((address.0, error));
                        }
                    }
                },
                () = until(next_start), if untried.len() > 0 => {
                    attempts.extend(untried.next().map(|address| attempt(address, true)));
                    first_attempts += 1;
                    next_start = Instant::now() + options.attempt();
                }
                mut found = &mut lookup => {
                    found.retain(|it| !untried.as_slice().contains(it));
                    found.retain(|it| banned_until.get(it).is_none_or(|end| *end <= Instant::now()));
                    attempts.extend(found.into_iter().map(|address| attempt(address, false)));
                    lookup.set(resolve_later());
                }
            }
        }
        Err(self.summarize(&failures))
    }

    /// Looks all hosts up. The last server comes first, or last if it was left. Also returns the lookups that have failed.
    async fn addresses(&self) -> (Vec<Address>, Vec<(usize, Error)>) {
        let lookup = async |(at, host): (usize, &Host)| {
            (
                at,
                within(self.target.login_time(at), host.addresses()).await,
            )
        };
        let lookups = self.target.hosts().iter().enumerate().map(lookup);
        let mut addresses = Vec::new();
        let mut failures = Vec::new();
        for (host, found) in join_all(lookups).await {
            match found {
                Ok(found) => addresses.extend(found.into_iter().map(|ip| (host, ip))),
                Err(error) => failures.push((host, error)),
            }
        }
        let choice = self.choice();
        let last = choice
            .last
            .and_then(|(last, _)| addresses.iter().position(|it| *it == last));
        if let Some(last) = last {
            addresses.rotate_left(last + usize::from(choice.is_left));
        }
        (addresses, failures)
    }

    fn summarize(&self, failures: &[(usize, Error)]) -> Error {
        let hosts = self.target.hosts();
        let text = |(host, error): &(usize, Error)| match hosts {
            [_] => error.to_string(),
            _ => format!("{}: {error}", hosts[*host].name),
        };
        let mut texts: Vec<_> = failures.iter().map(text).collect();
        // The order of the attempts must not make the same failure look new.
        texts.sort();
        texts.dedup();
        let mut summary = Error::unavailable(texts.join("; "));
        // A server that has answered says more than an address without one.
        for (_, error) in failures {
            if error.problem == DatabaseProblem::Settings {
                summary.problem = error.problem;
            }
            if error.origin == Origin::Refusal {
                summary.origin = error.origin;
            }
        }
        summary
    }
}

/// A timer would round the time up to a millisecond.
async fn until(time: Instant) {
    if Instant::now() < time {
        sleep_until(time.into()).await;
    }
}

/// Providers ban a client for refused logins, but a server that is away should be found soon.
fn longest_pause(error: &Error, target: &Target) -> Duration {
    let is_refused = error.origin == Origin::Refusal || error.problem == DatabaseProblem::Settings;
    let heartbeats = if is_refused { 3 } else { 1 };
    (target.options.heartbeat() * heartbeats).max(POLL)
}

impl Backoff {
    async fn wait(&self, arrived: Instant) -> Result {
        match &self.0 {
            Some((error, failed, _)) if *failed > arrived => return Err(error.clone()),
            Some((_, failed, pause)) => until(*failed + *pause).await,
            None => {}
        }
        Ok(())
    }

    fn note(&mut self, result: Result<Connection>, target: &Target) -> Result<Connection> {
        let pause = self.0.take().map_or(POLL, |(_, _, pause)| pause * 2);
        result.inspect_err(|error| {
            // So that the instances do not all return in the same moment.
            let jitter =
                0.75 + f64::from(getrandom::u32().unwrap_or(0)) / f64::from(u32::MAX) / 2.0;
            let pause = pause.min(longest_pause(error, target)).mul_f64(jitter);
            self.0 = Some((error.clone(), Instant::now(), pause));
        })
    }
}
