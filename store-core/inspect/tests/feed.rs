//! Streams and pages of a [`Feed`]. `page/mirror.test.js` tests them with a browser, a proxy and three processes.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, UNIX_EPOCH};

use axum::body::{Body, BodyDataStream, to_bytes};
use axum::http::{HeaderMap, Uri};
use axum::response::IntoResponse as _;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use proposer::testing::{Random, for_each_seed};
use proposer::{
    AbortReason, Accepted, Caller, Change, Cluster, ClusterFuture, ClusterStats, Confirmation,
    Follower, ForwardError, Handler, HistoryError, Key, Limits, LogHealth, Loopback,
    LoopbackOptions, Proposal, Proposer, Quorum, Rejected, Replica, StartError, Term, Version,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store_core::{
    Index, Meta, Object, Position, Query, Read as _, Snapshot, Store, StoreOptions, WriteError,
    schema,
};
use store_inspect::Feed;
use store_service::Shutdown;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

const SECOND: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[object(index = BY_NUMBER)]
struct Note {
    #[key]
    id: u64,
    #[index]
    is_hidden: bool,
    text: String,
    meta: Meta,
}

/// Counts its calls for the notes with the text [`COUNTED`].
const BY_NUMBER: Index<Note, u64> = Index::non_unique("number", |note, keys| {
    KEYS.fetch_add((note.text == COUNTED).into(), Ordering::Relaxed);
    keys.push(&note.id);
});
const COUNTED: &str = "counted";
static KEYS: AtomicUsize = AtomicUsize::new(0);

schema! { struct Tables { Note } }

fn shown() -> Query<Note> {
    Note::BY_IS_HIDDEN.eq(&false)
}

/// Writes notes in one transaction.
fn put(store: &Store<Tables>, ids: Range<u64>, text: &str) {
    let note = |id| Note {
        id,
        text: text.to_owned(),
        ..Note::default()
    };
    let written = store.update(|tx| ids.clone().try_for_each(|id| tx.upsert(note(id)).map(drop)));
    written.unwrap();
}

/// A client with the logic of `page/mirror.js`.
#[derive(Default)]
struct Client {
    events: Option<BodyDataStream>,
    last_id: String,
    objects: BTreeMap<String, Value>,
    position: Option<Position>,
    /// How many events the network holds for this client.
    buffered: usize,
    /// The stream's time in the last heartbeat.
    elapsed: Duration,
}

impl Client {
    fn connect(&mut self, feed: &Feed<Note, Tables>, query: Query<Note>) {
        let mut headers = HeaderMap::new();
        headers.insert("last-event-id", self.last_id.as_bytes().try_into().unwrap());
        let response = feed.stream(query, &headers);
        assert_eq!(response.status(), 200);
        let mut events = response.into_body().into_data_stream();
        let first = events.next().now_or_never().flatten();
        assert_eq!(first.unwrap().unwrap(), "retry: 1000\n\n");
        if self.buffered > 0 {
            let (network, mut arrived) = mpsc::channel(self.buffered);
            tokio::spawn(async move {
                while let Some(event) = events.next().await
                    && network.send(event).await.is_ok()
                {}
            });
            events = Body::from_stream(stream::poll_fn(move |context| arrived.poll_recv(context)))
                .into_data_stream();
        }
        self.events = Some(events);
    }

    /// Applies the next event, and returns its type.
    async fn next(&mut self) -> Option<String> {
        let text = String::from_utf8(self.events.as_mut()?.next().await?.unwrap().into()).unwrap();
        let field = |name| text.lines().find_map(|line| line.strip_prefix(name));
        if let Some(id) = field("id:") {
            id.trim().clone_into(&mut self.last_id);
        }
        let data: Value = serde_json::from_str(field("data: ").unwrap()).unwrap();
        if data["type"] == "reset" {
            self.objects.clear();
        }
        for change in data["changes"].as_array().into_iter().flatten() {
            match change["put"].as_str() {
                Some(key) => self
                    .objects
                    .insert(key.to_owned(), change["object"].clone()),
                None => self.objects.remove(change["delete"].as_str().unwrap()),
            };
        }
        self.elapsed = data["elapsed_ms"]
            .as_u64()
            .map_or(self.elapsed, Duration::from_millis);
        self.position = data["position"].as_str().map(|text| text.parse().unwrap());
        Some(data["type"].as_str().unwrap().to_owned())
    }

    /// Returns the types of the events up to the next heartbeat, or up to the end.
    async fn read(&mut self) -> String {
        let mut types = Vec::new();
        while types.last().is_none_or(|last| last != "heartbeat")
            && let Some(next) = timeout(14 * SECOND, self.next()).await.unwrap()
        {
            types.push(next);
        }
        types.join(" ")
    }
}

#[tokio::test(start_paused = true)]
async fn only_an_id_of_the_declared_revision_resumes() {
    const WHOLE: &str = "reset portion complete heartbeat";
    let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
    let feed = |revision| Feed::new(&store).resumable(revision);
    for (feed, prefix, expected) in [
        (feed(1), "", WHOLE),
        (feed(1), "", "changes heartbeat"),
        (feed(11), "", WHOLE),
        (feed(11), "9", WHOLE),
        (feed(11), "ü", WHOLE),
        (Feed::new(&store), "", WHOLE),
        (feed(11), "", WHOLE),
    ] {
        put(&store, 0..2, "\r\n\nid: 1@1/1\ndata: <b>");
        client.last_id.insert_str(0, prefix);
        client.connect(&feed, shown());
        assert_eq!(client.read().await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_first_result_of_an_and_costs_what_its_smallest_operand_costs() {
    static READ: AtomicUsize = AtomicUsize::new(0);
    let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
    (0..10).for_each(|part| put(&store, 200 * part..200 * (part + 1), ""));
    let counted = shown().filter(|_| {
        READ.fetch_add(1, Ordering::Relaxed);
        true
    });
    client.connect(&Feed::new(&store), counted.and(Query::key_range(&1_990..)));
    client.read().await;
    assert_eq!(client.objects.len(), 10);
    assert!(READ.load(Ordering::Relaxed) < 100, "{READ:?} objects");
}

#[tokio::test(start_paused = true)]
async fn a_long_list_of_keys_costs_a_few_keys_for_each_object() {
    let list = || BY_NUMBER.any_of(&(0..500).map(|half| 2 * half).collect::<Vec<_>>());
    let in_or = shown().and(list()).or(Note::BY_IS_HIDDEN.eq(&true));
    for query in [list(), list().and(shown()), shown().and_not(list()), in_or] {
        let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
        put(&store, 0..1_000, COUNTED);
        KEYS.store(0, Ordering::Relaxed);
        client.connect(&Feed::new(&store), query.clone());
        client.read().await;
        put(&store, 0..1_000, COUNTED);
        assert_eq!(client.read().await, "changes heartbeat");
        assert_eq!(client.objects.len(), 500);
        assert!(KEYS.load(Ordering::Relaxed) < 20_000, "{KEYS:?}, {query:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_event_ids_of_earlier_releases_get_the_whole_result() {
    let options = StoreOptions {
        clock: Arc::new(|| UNIX_EPOCH + SECOND),
        ..StoreOptions::default()
    };
    let store = Store::with_options(Loopback::new(), options).unwrap();
    (0..2).for_each(|id| put(&store, id..id + 1, ""));
    for id in ["1@1000000000/7/3mwNdVge-91s", "1@1000000000/7"] {
        let mut client = Client {
            last_id: id.to_owned(),
            ..Client::default()
        };
        client.connect(&Feed::new(&store).resumable(7), shown());
        assert_eq!(client.read().await, "reset portion complete heartbeat");
        // The hash differs for each build.
        let hash = client.last_id.strip_prefix("2@1000000000/7/");
        assert_eq!(hash.map(str::len), Some(12));
    }
}

#[tokio::test(start_paused = true)]
async fn events_are_bounded_and_a_backlog_causes_no_reset() {
    let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
    client.connect(&Feed::new(&store), shown());
    client.read().await;
    (0..1_100).for_each(|id| put(&store, id..id + 1, ""));
    assert_eq!(client.read().await, "changes ".repeat(1_100) + "heartbeat");
    put(&store, 0..3, &"x".repeat(3 << 20));
    let events = client.read().await;
    assert!(
        events.starts_with("reset portion portion portion portion"),
        "{events}"
    );
    assert_eq!(client.objects.len(), 1_100);
}

#[tokio::test(start_paused = true)]
async fn a_stream_ends_without_a_reader_after_a_mistake_and_at_the_signal() {
    let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
    let feed = Feed::new(&store).stop_on(sleep(33 * SECOND));
    put(&store, 0..1, "");
    client.connect(&feed, shown());
    for (seconds, watches) in [(29, 1), (2, 0)] {
        sleep(seconds * SECOND).await;
        assert_eq!(store.stats().watches, watches);
    }
    let no_json = feed.clone().map(|_| BTreeMap::from([((), 0)]));
    client.connect(&no_json, shown());
    assert_eq!(client.read().await, "reset error");
    client.connect(&feed, shown());
    assert!(client.read().await.ends_with("heartbeat"));
    assert_eq!(client.read().await, "");
    client.connect(&feed, shown());
    assert_eq!(client.read().await, "");
}

#[tokio::test(start_paused = true)]
async fn a_result_is_complete_only_after_all_portions_of_its_last_page() {
    let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
    put(&store, 0..5, &"x".repeat(100_000));
    client.connect(&Feed::new(&store), shown());
    assert!(client.read().await.ends_with("complete heartbeat"));
    assert_eq!(client.objects.len(), 5);
}

/// The stream ended while its client was still reading the first portions from the buffers, so a large result never loaded.
#[tokio::test(start_paused = true)]
async fn a_result_waits_for_a_slow_link_but_not_for_ever() {
    let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
    put(&store, 0..4, &"x".repeat(1 << 20));
    client.connect(&Feed::new(&store), shown());
    for expected in ["reset", "portion", "portion"] {
        assert_eq!(client.next().await.unwrap(), expected);
        sleep(250 * SECOND).await;
        assert_eq!(store.stats().watches, 1);
    }
    sleep(51 * SECOND).await;
    assert_eq!(store.stats().watches, 0);
}

/// Each subscriber encoded a large transaction on tokio's workers, which stalled all other requests.
#[tokio::test(start_paused = true)]
async fn only_a_small_transaction_is_encoded_on_a_worker() {
    let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
    let worker = thread::current().id();
    client.connect(
        &Feed::new(&store)
            .map(move |it: &Note| (thread::current().id() == worker, it.text.len()))
            .public_keys(),
        shown(),
    );
    client.read().await;
    for (count, bytes, is_on_worker) in [(900, 1, false), (1, 100_000, false), (2, 100, true)] {
        put(&store, 0..count, &"x".repeat(bytes));
        assert_eq!(client.read().await, "changes heartbeat");
        assert_eq!(client.objects["0"][0], is_on_worker);
    }
}

/// After 8 s, it told the client to try again.
#[tokio::test(start_paused = true)]
async fn a_read_replica_says_at_once_that_it_serves_nothing() {
    let (mut world, follower) = (World::new(0), Arc::new(Follower::default()));
    world.write();
    let feed = Feed::new(&Store::<Tables>::new(Arc::clone(&follower)).unwrap());
    follower.restore(&*world.backup).unwrap();
    let events = to_bytes(feed.stream(shown(), &HeaderMap::new()).into_body(), 1_000);
    let events = timeout(SECOND / 100, events).await.unwrap().unwrap();
    assert!(String::from_utf8_lossy(&events).contains("a read replica"));
    assert_eq!(
        feed.page(shown(), &Uri::default())
            .await
            .into_response()
            .status(),
        501
    );
}

/// A table of sessions has their tokens as its keys, and the stream sent them beside the mapped objects.
#[tokio::test(start_paused = true)]
async fn a_stream_sends_no_key_that_the_map_hides() {
    const WHOLE: &str = "reset portion complete heartbeat";
    let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
    let hiding = Feed::new(&store).map(|note: &Note| json!({ "text": note.text }));
    client.connect(&hiding, shown());
    assert_eq!(client.read().await, WHOLE);
    put(&store, 0..2, "a");
    assert_eq!(client.read().await, "reset error");
    let showing = Feed::new(&store).map(|note: &Note| json!({ "id": note.id }));
    for (feed, expected) in [
        (hiding.clone(), "reset error"),
        (hiding.public_keys(), WHOLE),
        (showing, WHOLE),
    ] {
        client.connect(&feed, shown());
        assert_eq!(client.read().await, expected);
    }
}

#[tokio::test]
async fn a_page_shows_the_mapped_objects() {
    let store = Store::new(Loopback::new()).unwrap();
    put(&store, 0..2, "secret");
    let feed = Feed::new(&store).map(|note: &Note| note.text.len());
    let page = feed.page(shown(), &Uri::default()).await.unwrap();
    let body = to_bytes(page.into_body(), 100).await.unwrap();
    assert_eq!(body, r#"{"objects":[6,6],"next":null}"#);
    let no_json = feed.map(|_| BTreeMap::from([((), 0)]));
    let error = no_json.page(shown(), &Uri::default()).await.unwrap_err();
    // The map hides the key, so the error does, too.
    assert!(error.to_string().ends_with("log has its key"), "{error}");
}

/// The log of a member that receives transactions and confirms reads only when the test says so.
#[derive(Default)]
struct Lagging {
    follower: Follower,
    reads: Mutex<Vec<Confirmation>>,
    has_state: tokio::sync::watch::Sender<bool>,
}

impl Proposer for Lagging {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.follower.start(replica)
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        self.follower.propose(proposal, caller)
    }

    fn history(&self, _: Version, _: Version, _: usize) -> Result<Vec<Change>, HistoryError> {
        panic!("a stream reads no log")
    }

    fn limits(&self) -> Limits {
        Limits {
            is_read_replica: false,
            ..self.follower.limits()
        }
    }

    fn health(&self) -> LogHealth {
        self.follower.health()
    }

    fn key(&self) -> Option<Key> {
        self.follower.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(self)
    }

    fn stop(&self) {
        self.follower.stop();
    }
}

impl Quorum for Lagging {
    fn confirm(&self, _: Term, _: Confirmation) {}

    fn catch_up(&self, _: Result<Term, AbortReason>, read: Confirmation) {
        self.reads.lock().unwrap().push(read);
    }

    fn raise_term(&self, _: Term, confirmation: Confirmation) {
        confirmation.answer(Ok(()));
    }
}

impl Cluster for Lagging {
    fn leading_term(&self) -> Option<Term> {
        None
    }

    fn has_state(&self) -> bool {
        *self.has_state.borrow()
    }

    fn changed(&self) -> ClusterFuture<()> {
        let mut has_state = self.has_state.subscribe();
        Box::pin(async move { drop(has_state.changed().await) })
    }

    fn forward(&self, _: Vec<u8>) -> ClusterFuture<Result<Vec<u8>, ForwardError>> {
        unreachable!("the test sends no commands")
    }

    fn serve(&self, _: std::sync::Weak<dyn Handler>) -> bool {
        false
    }

    fn stats(&self) -> ClusterStats {
        ClusterStats::default()
    }
}

/// A leader with all its states, and three members that serve clients.
struct World {
    random: Random,
    log: Arc<Loopback>,
    leader: Store<Tables>,
    states: HashMap<Position, (Instant, Snapshot<Tables>)>,
    backup: Vec<u8>,
    members: [(Arc<Lagging>, Store<Tables>); 3],
}

impl World {
    fn new(seed: u64) -> Self {
        let log = Arc::new(Loopback::new());
        let member = |log: Arc<Lagging>| (Arc::clone(&log), Store::new(log).unwrap());
        Self {
            random: Random::new(seed),
            leader: Store::new(Arc::clone(&log)).unwrap(),
            log,
            states: HashMap::new(),
            backup: Vec::new(),
            members: std::array::from_fn(|_| member(Arc::default())),
        }
    }

    /// Commits a transaction, or restores the first state.
    fn write(&mut self) {
        let Self { random, leader, .. } = self;
        let written = leader.update_mut(|tx| {
            for _ in 0..=random.below(3) {
                let id = u64::MAX - random.below(8) as u64;
                let (is_hidden, text) = (random.one_in(3), random.number().to_string());
                tx.upsert(Note {
                    id,
                    is_hidden,
                    text,
                    ..Note::default()
                })?;
                if random.one_in(4) {
                    tx.delete::<Note>(&id)?;
                }
            }
            Ok::<_, WriteError>(())
        });
        written.unwrap();
        let mut note =
            |view: Snapshot<_>| self.states.insert(view.position(), (Instant::now(), view));
        note(leader.view());
        if self.backup.is_empty() {
            leader.save(&mut self.backup).unwrap();
        } else if random.one_in(30) {
            leader.restore(&*self.backup).unwrap();
            note(leader.view());
        }
    }

    /// Brings a member up to date, from the log or with a checkpoint, and answers its reads.
    fn sync(&mut self, member: usize) {
        let (log, store) = &self.members[member];
        let missing = self.log.history(
            store.view().version(),
            self.leader.view().version(),
            usize::MAX,
        );
        let applies = |change: &Change| log.follower.apply(&change.encoded()).is_ok();
        if self.random.one_in(10) || !missing.is_ok_and(|all| all.iter().all(applies)) {
            let mut saved = Vec::new();
            self.leader.save(&mut saved).unwrap();
            log.follower.restore(&*saved).unwrap();
        }
        log.has_state.send_replace(true);
        for read in log.reads.lock().unwrap().drain(..) {
            let is_refused = self.random.one_in(10);
            read.answer(if is_refused {
                Err(AbortReason::Superseded)
            } else {
                Ok(())
            });
        }
    }
}

/// The rule: at each event with a position, the mirror is the query's result there, and that position never moves backwards. A heartbeat
/// covers all that was committed before its time, even for a slow reader behind buffers. A member without reads ends its stream.
async fn simulate(seed: u64) {
    let (mut world, mut client) = (World::new(seed), Client::default());
    let (mut member, mut revision, mut cut_off) = (0, 0, 0);
    let (mut newest, mut heartbeats) = (Version::ZERO, 0);
    // When the client has connected, and since when it has waited for an event.
    let (mut connected, mut waits_since) = (Instant::now(), Instant::now());
    world.write();
    for step in 0..1_000 {
        match world.random.below(40) {
            0 => cut_off = world.random.below(5),
            1 => client.events = None,
            2..20 => world.write(),
            _ => {}
        }
        if client.events.is_none() {
            (member, revision) = (world.random.below(3), world.random.below(5) as u64 / 4);
            client.buffered = world.random.below(2) * 200;
            let feed = Feed::new(&world.members[member].1).resumable(revision);
            client.connect(
                &feed
                    .map(move |note: &Note| json!([note.text, revision]))
                    .public_keys(),
                shown(),
            );
            (connected, waits_since) = (Instant::now(), Instant::now());
        }
        if member != cut_off && world.random.one_in(2) {
            world.sync(member);
        }
        if client.buffered > 0 && !world.random.one_in(4) {
            sleep(SECOND).await;
            continue;
        }
        let Ok(event) = timeout(SECOND, client.next()).await else {
            assert!(waits_since.elapsed() < 14 * SECOND, "step {step}: silence");
            continue;
        };
        waits_since = Instant::now();
        client.events.take_if(|_| event.is_none());
        let Some(position) = client.position.take() else {
            continue;
        };
        let entry = |note: &Arc<Note>| (note.id.to_string(), json!([note.text, revision]));
        let result = world.states[&position].1.find(shown()).map(entry).collect();
        assert_eq!(client.objects, result, "step {step}");
        assert!(newest <= position.version, "step {step}: backwards");
        newest = position.version;
        if event.unwrap() == "heartbeat" {
            let mut later = world
                .states
                .values()
                .filter(|state| state.1.version() > newest);
            assert!(
                later.all(|state| state.0 >= connected + client.elapsed),
                "step {step}: stale"
            );
            let is_current = connected.elapsed() < client.elapsed + 14 * SECOND;
            assert!(
                is_current || client.buffered > 0,
                "step {step}: a fast reader is stale"
            );
            heartbeats += 1;
        }
    }
    assert!(heartbeats > 10, "{heartbeats}");
}

#[test]
fn a_mirror_is_a_result_of_its_query_and_as_fresh_as_its_heartbeat() {
    for_each_seed("cargo test --workspace --test feed a_mirror", 10, |seed| {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(simulate(seed));
    });
}

/// Each stream kept its snapshot for up to five minutes, however much the store had changed since.
#[tokio::test(start_paused = true)]
async fn a_stalled_result_counts_towards_the_limit_for_watchers() {
    for (quota, keys, expected) in [
        (Some(u64::MAX), 10, "portion error"),
        // Thirty writes to two keys replace only two objects of the snapshot.
        (Some(u64::MAX), 2, "complete heartbeat"),
        (None, 10, "complete heartbeat"),
    ] {
        let log = Loopback::with(LoopbackOptions {
            history_entries_max: 0,
            ..LoopbackOptions::default()
        });
        let options = StoreOptions {
            history_changes_max: 0,
            ..StoreOptions::default()
        };
        let (store, mut client) = (
            Store::with_options(log, options).unwrap(),
            Client::default(),
        );
        store.set_quota(quota);
        store.set_unread_bytes_max(1 << 20);
        let text = "x".repeat(100_000);
        put(&store, 0..20, &text);
        let replaced = Arc::downgrade(store.view().get::<Note>(&10).unwrap());
        // The query does not match the later writes.
        client.connect(&Feed::new(&store), Query::key_range(..&10));
        assert_eq!(client.next().await.unwrap(), "reset");
        assert_eq!(client.next().await.unwrap(), "portion");
        // Virtual time passes only once the stream has encoded its next portions, and waits for the client.
        sleep(SECOND).await;
        for id in (10..10 + keys).cycle().take(30) {
            put(&store, id..id + 1, &text);
        }
        // Another thread frees the snapshot.
        let began = std::time::Instant::now();
        while expected.ends_with("error") && replaced.strong_count() > 0 {
            assert!(began.elapsed() < 60 * SECOND, "the snapshot is alive");
            thread::yield_now();
            store.collect();
        }
        let events = client.read().await;
        assert!(events.ends_with(expected), "{events}");
    }
}

/// `stop_on` replaced the check of `while_valid`, and a condition was asked only when its object changed.
#[tokio::test(start_paused = true)]
async fn each_condition_ends_a_stream_in_any_order_before_it_shows_a_later_write() {
    type Notes = Feed<Note, Tables>;
    for (first, cause) in (0..4).flat_map(|first| (0..4).map(move |cause| (first, cause))) {
        let (store, mut client) = (Store::new(Loopback::new()).unwrap(), Client::default());
        put(&store, 0..2, "");
        let (shutdowns, end) = (
            [Shutdown::default(), Shutdown::default()],
            Instant::now() + 3_600 * SECOND,
        );
        let conditions: [&dyn Fn(Notes) -> Notes; 4] = [
            &|feed| feed.stop_on(shutdowns[0].begun()),
            &|feed| feed.while_valid::<Note>(&0, |_| true),
            &|feed| feed.stop_on(shutdowns[1].begun()),
            &|feed| feed.while_valid::<Note>(&1, move |_| Instant::now() < end),
        ];
        let in_turn = conditions.iter().cycle().skip(first).take(4);
        client.connect(
            &in_turn.fold(Feed::new(&store), |feed, add| add(feed)),
            Query::key(&7),
        );
        assert_eq!(client.read().await, "reset portion complete heartbeat");
        match cause {
            1 => _ = store.update(|tx| tx.delete::<Note>(&0)).unwrap(),
            3 => {
                while Instant::now() + 5 * SECOND < end {
                    client.read().await;
                }
            }
            _ => shutdowns[cause / 2].begin(),
        }
        sleep(if cause == 3 {
            end - Instant::now()
        } else {
            SECOND
        })
        .await;
        put(&store, 7..8, "secret");
        while timeout(14 * SECOND, client.next()).await.unwrap().is_some() {}
        assert!(client.objects.is_empty(), "{first} and {cause}");
    }
}

#[tokio::test]
async fn a_short_secret_fails_each_page() {
    let feed =
        Feed::<Note, Tables>::new(&Store::new(Loopback::new()).unwrap()).page_secret("short");
    let error = feed.page(shown(), &Uri::default()).await.unwrap_err();
    assert!(error.to_string().contains("at least 16 bytes"), "{error}");
}
