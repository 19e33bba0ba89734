//! Random operations on a store and on the [model](super::model), through every path that writes, with small limits and dangling data.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use proposer::Follower;
use proposer::testing::{Random, for_each_seed};
use store_core::internal::payload;
use store_core::{
    BaseOf, DeleteError, Deleted, Event, Kind, Query, Read as _, Schema, Snapshot, Store,
    Subscription, TransactionError, Watch, WriteError, WriteTx,
};

use super::model::{Effect, Errors, FIELDS, Id, Model, Row, Rows, check_order, host_name};
use super::tables::*;

const KEYS: usize = 6;

/// Converts between the objects of a table and the rows of the model.
trait Modelled: Kind<Monitored> + Clone {
    fn of(key: u64, row: &Row) -> Self;
    /// Returns the key, the keys in each field in the order of [`FIELDS`], and whether the object is locked.
    fn parts(&self) -> (u64, Vec<Vec<u64>>, bool);
    fn from_key(key: u64) -> Query<Self>;

    fn row(&self) -> (Id, Row) {
        let (key, keys, is_locked) = self.parts();
        let fields = FIELDS.iter().filter(|field| field.table == Self::TABLE);
        let links = fields.zip(keys).flat_map(|(field, keys)| {
            keys.into_iter()
                .map(move |key| (field, (field.target, key)))
        });
        let links = links.collect();
        ((Self::TABLE, key), Row { links, is_locked })
    }
}

fn numbers<'a>(hosts: impl IntoIterator<Item = &'a String>) -> Vec<u64> {
    hosts.into_iter().map(|name| name.len() as u64).collect()
}

impl Modelled for Host {
    fn of(key: u64, row: &Row) -> Self {
        Self {
            parent: row.keys("parent").next().map(host_name),
            spares: row.keys("spares").map(host_name).collect(),
            ..host(&host_name(key))
        }
    }
    fn parts(&self) -> (u64, Vec<Vec<u64>>, bool) {
        let keys = vec![numbers(&self.parent), numbers(&self.spares)];
        (self.name.len() as u64, keys, false)
    }
    fn from_key(key: u64) -> Query<Self> {
        Query::key_range(host_name(key).as_str()..)
    }
}

impl Modelled for Machine {
    fn of(key: u64, row: &Row) -> Self {
        Self {
            needs: row.keys("needs").collect(),
            // A list may repeat a key.
            mounts: row.keys("mounts").chain(row.keys("mounts")).collect(),
            is_locked: row.is_locked,
            ..machine(key, &host_name(row.keys("host").next().unwrap_or(0)))
        }
    }
    fn parts(&self) -> (u64, Vec<Vec<u64>>, bool) {
        let needs = self.needs.iter().copied().collect();
        let keys = vec![numbers([&self.host]), needs, self.mounts.clone()];
        (self.id, keys, self.is_locked)
    }
    fn from_key(key: u64) -> Query<Self> {
        Query::key_range(&key..)
    }
}

impl Modelled for Disk {
    fn of(key: u64, row: &Row) -> Self {
        let mirror = row.keys("mirror").next().map(host_name);
        Self {
            mirror,
            ..disk(key)
        }
    }
    fn parts(&self) -> (u64, Vec<Vec<u64>>, bool) {
        let keys = vec![vec![self.machine], numbers(&self.mirror)];
        (self.machine, keys, false)
    }
    fn from_key(key: u64) -> Query<Self> {
        Query::key_range(&key..)
    }
}

impl Modelled for Alarm {
    fn of(key: u64, row: &Row) -> Self {
        let host = row.keys("host").next().map(host_name);
        alarm(key, host.as_deref(), row.keys("machine").next())
    }
    fn parts(&self) -> (u64, Vec<Vec<u64>>, bool) {
        let keys = vec![numbers(&self.host), Vec::from_iter(self.machine)];
        (self.id, keys, false)
    }
    fn from_key(key: u64) -> Query<Self> {
        Query::key_range(&key..)
    }
}

impl Modelled for Port {
    fn of(key: u64, row: &Row) -> Self {
        let host = row.keys("spec_host").next().map(host_name);
        let peers = row.keys("spec_peers").collect();
        Self {
            id: (key, 0),
            spec: PortSpec { host, peers },
            ..Self::default()
        }
    }
    fn parts(&self) -> (u64, Vec<Vec<u64>>, bool) {
        let PortSpec { host, peers } = &self.spec;
        (
            self.id.0,
            vec![vec![self.id.0], numbers(host), peers.clone()],
            false,
        )
    }
    fn from_key(key: u64) -> Query<Self> {
        Query::key_range(&(key, 0)..)
    }
}

/// Calls a generic function for each table, and returns the results.
macro_rules! for_each_table {
    ($function:ident($($argument:expr),*)) => {[
        $function::<Host>($($argument),*),
        $function::<Machine>($($argument),*),
        $function::<Disk>($($argument),*),
        $function::<Alarm>($($argument),*),
        $function::<Port>($($argument),*),
    ]};
}

/// The model with its source of randomness. A copy repeats the same operations, as a step that runs again must.
#[derive(Clone)]
struct Player {
    model: Model,
    random: Random,
    /// The host whose cascade is deleted in portions, between the other operations.
    doomed: u64,
}

/// A schema whose transactions the player writes.
trait Level: Schema {
    /// Runs an operation on one of the tables, or some operations in a base.
    fn operate(player: &mut Player, tx: &mut WriteTx<'_, Self>);
}

impl Level for Hardware {
    fn operate(player: &mut Player, tx: &mut WriteTx<'_, Self>) {
        player.operate::<_, Host>(tx);
    }
}

impl Level for Cloud {
    fn operate(player: &mut Player, tx: &mut WriteTx<'_, Self>) {
        match player.random.below(5) {
            0 | 1 => player.operate::<_, Machine>(tx),
            2 | 3 => player.operate::<_, Disk>(tx),
            _ => Hardware::write(tx, |tx| player.play(tx)),
        }
    }
}

impl Level for Monitored {
    fn operate(player: &mut Player, tx: &mut WriteTx<'_, Self>) {
        match player.random.below(12) {
            0 => player.operate::<_, Host>(tx),
            1 | 2 => player.operate::<_, Machine>(tx),
            3 => player.operate::<_, Disk>(tx),
            4 | 5 => player.operate::<_, Alarm>(tx),
            6 | 7 => Cloud::write(tx, |tx| player.play(tx)),
            8 | 9 => player.operate::<_, Port>(tx),
            10 => player.cascade_portion(tx),
            _ => Hardware::write(tx, |tx| player.play(tx)),
        }
    }
}

impl Player {
    /// Runs a few operations and steps.
    fn play<S: Level>(&mut self, tx: &mut WriteTx<'_, S>) {
        for _ in 0..=self.random.below(3) {
            if !self.random.one_in(8) {
                S::operate(self, tx);
                continue;
            }
            let before = self.model.clone();
            let step = tx.step(|tx| {
                self.play(tx);
                self.random.one_in(2).then_some(()).ok_or(())
            });
            if step.is_err() {
                self.model = before;
            }
        }
    }

    fn operate<S: Schema, O: Modelled + Kind<S>>(&mut self, tx: &mut WriteTx<'_, S>) {
        let object = self.object::<O>();
        let ((id, row), key) = (object.row(), object.key());
        let (stored, expected): (Result<_, WriteError>, _) = match self.random.below(12) {
            0..=2 => (
                tx.create(object.clone()).map_err(Into::into),
                self.model.create(id, &row),
            ),
            3..=7 => (tx.upsert(object.clone()), self.model.upsert(id, &row)),
            8 => (
                tx.modify::<O>(key, |old| old.clone_from(&object))
                    .map_err(Into::into),
                self.model.modify(id, &row),
            ),
            9 | 10 => (
                tx.delete::<O>(key).map_err(Into::into),
                self.model.delete(id),
            ),
            _ => {
                let (limit, before) = (self.random.below(4), tx.bytes());
                let deleted = tx.delete_portion(O::from_key(id.1).limit(limit));
                return self.check_portion(id, limit, deleted, [before, tx.bytes()]);
            }
        };
        match (stored, expected) {
            (Ok(stored), Ok(())) => self.note_size(id, <O as Kind<Monitored>>::wrap(stored)),
            (Err(error), Err(errors)) => check_error(&error, &errors),
            (stored, expected) => panic!("{object:?}: {stored:?} instead of {expected:?}"),
        }
    }

    /// Returns an object whose targets mostly exist.
    fn object<O: Modelled>(&mut self) -> O {
        let mut row = Row {
            is_locked: self.random.one_in(12),
            ..Row::default()
        };
        for field in FIELDS.iter().filter(|field| field.table == O::TABLE) {
            let is_required = (field.table, field.name) == ("machine", "host");
            let count = self.random.pick(&[0, 0, 0, 1, 1, 2]).unwrap();
            for _ in 0..count.max(is_required.into()) {
                let any = (field.target, self.key());
                let existing = self.model.first(any).filter(|_| !self.random.one_in(8));
                row.links.insert((field, existing.unwrap_or(any)));
            }
        }
        O::of(self.key(), &row)
    }

    fn key(&mut self) -> u64 {
        self.random.below(KEYS) as u64
    }

    fn note_size(&mut self, id: Id, object: Any) {
        let bytes = encoded_len(&[Event::Deleted(object.into())]);
        self.model.sizes.insert(id, bytes);
    }

    /// `bytes` has the size of the transaction before and after the portion.
    fn check_portion(
        &mut self,
        start: Id,
        limit: usize,
        deleted: Result<Deleted, DeleteError>,
        bytes: [usize; 2],
    ) {
        match deleted {
            Ok(Deleted { count, more, .. }) => {
                self.delete_first(start, count);
                let is_left = count < limit && self.model.first(start).is_some();
                assert!(count <= limit && more == is_left && (count > 0 || !more));
                assert!(count < 2 || self.model.changes() <= self.model.limits.portion);
                assert!(count == 0 || self.model.admits(self.model.changes(), bytes[1]));
            }
            Err(DeleteError::TransactionFull { .. }) => assert!(bytes[0] > 0),
            Err(error) => self.check_first_refusal(start, error),
        }
    }

    /// Deletes a portion of the doomed host. Every other one is lent to the base schema.
    fn cascade_portion(&mut self, tx: &mut Tx<'_>) {
        let (id, name) = (("host", self.doomed), host_name(self.doomed));
        let (before, is_alone) = (tx.changes().len(), tx.bytes() == 0);
        let obstacles = self.model.obstacles(id);
        let deleted = if self.random.one_in(2) {
            Hardware::write(tx, |tx| tx.delete_cascade_portion::<Host>(&name))
        } else {
            tx.delete_cascade_portion::<Host>(&name)
        };
        let part = ids(&tx.changes()[before..]);
        self.model.delete_part(id, &part);
        match deleted {
            Ok(Deleted { count, more, .. }) => {
                assert_eq!(
                    (count, more),
                    (part.len(), self.model.rows.contains_key(&id))
                );
                assert!(count > 0 || !more);
                assert!(count == 0 || self.model.admits(self.model.changes(), tx.bytes()));
                if !more {
                    self.doomed = self.key();
                }
            }
            Err(DeleteError::TransactionFull { .. }) => assert!(!is_alone && part.is_empty()),
            Err(error) => {
                assert!(part.is_empty());
                check_error(&error.into(), &obstacles);
                self.doomed = self.key();
            }
        }
    }

    /// Deletes the rest of the doomed host, or nothing. Checks each portion.
    fn delete_cascade(&mut self, store: &Store<Monitored>) {
        let (id, mut watch) = (("host", self.doomed), store.watch(Watch::everything()));
        let (obstacles, objects) = (self.model.obstacles(id), self.model.cascade(id).len());
        match store.delete_cascade::<Host>(&host_name(id.1)) {
            Ok(Deleted { count, more, .. }) => {
                assert_eq!((count, more, obstacles), (objects, false, vec![]));
            }
            Err(error) => {
                let (0, TransactionError::Rejected(cause)) = (error.committed.steps, error.cause)
                else {
                    panic!("a refusal comes before the first portion");
                };
                check_error(&cause.into(), &obstacles);
            }
        }
        while let Ok(portion) = watch.try_recv() {
            self.model.delete_part(id, &ids(portion.events()));
        }
        self.doomed = self.key();
    }

    fn delete_first(&mut self, start: Id, count: usize) {
        for _ in 0..count {
            let next = self.model.first(start).expect("the count is too high");
            self.model.delete(next).unwrap();
        }
    }

    /// Checks that an error applies to the first object of a query that cannot be deleted.
    fn check_first_refusal(&self, start: Id, error: DeleteError) {
        let mut model = self.model.clone();
        while let Some(next) = model.first(start) {
            if let Err(errors) = model.delete(next) {
                return check_error(&error.into(), &errors);
            }
        }
        panic!("nothing explains this: {error}");
    }

    fn transaction(&mut self, store: &Store<Monitored>, play: fn(&mut Self, &mut Tx<'_>)) {
        let (before, mut bytes) = (self.model.clone(), 0);
        let done = store.update_mut(|tx| {
            play(self, tx);
            bytes = tx.bytes();
            assert_eq!(bytes, encoded_len(tx.changes()));
            // The largest deleted object does not count towards the log's limit.
            let deletions = (tx.changes().chunks(1)).filter(|it| matches!(it, [Event::Deleted(_)]));
            bytes -= deletions.map(encoded_len).max().unwrap_or(0);
            Ok::<_, ()>(())
        });
        assert_eq!(done.is_ok(), self.model.admits(self.model.changes(), bytes));
        if done.is_err() {
            self.model = before;
        }
    }

    fn batch(&mut self, store: &Store<Monitored>) {
        let mut effects = Vec::new();
        let done = store.batch(|batch| {
            for _ in 0..3 {
                let step = batch.step(|tx| {
                    let (before, mut after) = (tx.bytes(), self.clone());
                    after.play(tx);
                    // A step that is too large would end the batch.
                    let fits = after
                        .model
                        .admits(after.model.changes(), tx.bytes() - before);
                    if fits {
                        Ok(after)
                    } else {
                        Err(Box::new(after))
                    }
                });
                let is_applied = step.is_ok();
                let after = step.unwrap_or_else(|it| *it);
                self.random = after.random;
                if is_applied {
                    self.model = after.model;
                    effects.append(&mut self.model.effects);
                }
            }
            Ok::<_, ()>(())
        });
        done.unwrap();
        self.model.effects = effects;
    }

    fn delete_where<O: Modelled>(&mut self, store: &Store<Monitored>) {
        let (start, limit) = ((O::TABLE, self.key()), self.random.below(KEYS));
        match store.delete_where(O::from_key(start.1).limit(limit)) {
            Ok(Deleted { count, more, .. }) => {
                self.delete_first(start, count);
                assert!(!more && (count == limit || self.model.first(start).is_none()));
            }
            Err(error) => {
                self.delete_first(start, error.committed.steps);
                let TransactionError::Rejected(cause) = error.cause else {
                    panic!("{error}");
                };
                self.check_first_refusal(start, cause);
            }
        }
    }
}

fn check_error(error: &WriteError, errors: &Errors) {
    let error = violation(error);
    assert!(errors.contains(&error), "`{error}` is none of {errors:?}");
}

/// Adds objects to the model without checking their references, and returns them.
fn populate<O: Modelled>(player: &mut Player) -> Vec<Any> {
    let mut objects = BTreeMap::new();
    for _ in 0..KEYS {
        let object = player.object::<O>();
        let (id, row) = object.row();
        if player.model.conflicts(id, &row).is_empty() {
            player.model.rows.insert(id, row);
            player.note_size(id, any(object.clone()));
            objects.insert(id, any(object));
        }
    }
    objects.into_values().collect()
}

fn rows<O: Modelled>(view: &Snapshot<Monitored>) -> Vec<(Id, Row)> {
    view.find(Query::<O>::all()).map(|it| it.row()).collect()
}

fn dangling<O: Modelled>(view: &Snapshot<Monitored>) -> Errors {
    let found = view.dangling_references::<O>();
    found.iter().map(|(_, error)| fields(error)).collect()
}

fn row_of<O: Modelled>(event: &Event) -> Option<(Id, Row)> {
    Some(event.of::<O>()?.object().row())
}

fn ids(events: &[Event]) -> BTreeSet<Id> {
    let rows = events
        .iter()
        .flat_map(|event| for_each_table!(row_of(event)));
    rows.flatten().map(|(id, _)| id).collect()
}

/// Passes the new transactions to the follower, and returns their events.
fn replicate(watch: &mut Subscription<Monitored>, follower: &Follower) -> Vec<Event> {
    let mut events = Vec::new();
    while let Ok(batch) = watch.try_recv() {
        let change = proposer::Change {
            version: batch.version(),
            epoch: batch.position().epoch,
            payload: payload(batch.events().to_vec()),
        };
        follower.apply(&change.encoded()).unwrap();
        events.extend_from_slice(batch.events());
    }
    events
}

fn check_events(effects: Vec<Effect>, events: &[Event]) {
    let mut events = events.iter();
    let mut next = |is_deletion| {
        let event = events.next().expect("an event is missing");
        assert_eq!(matches!(event, Event::Deleted(_)), is_deletion, "{event:?}");
        let rows = for_each_table!(row_of(event));
        rows.into_iter().flatten().next().unwrap()
    };
    for effect in effects {
        match effect {
            Effect::Written(id, row) => assert_eq!(next(false), (id, row)),
            Effect::Deleted(rows) => {
                let deleted: Vec<_> = rows.iter().map(|_| next(true)).collect();
                let order: Vec<_> = deleted.iter().map(|(id, _)| *id).collect();
                check_order(&rows, &order);
                assert_eq!(Rows::from_iter(deleted), rows);
            }
        }
    }
    assert_eq!(describe(events.as_slice()), "");
}

fn simulate(seed: u64) {
    let mut random = Random::new(seed);
    let limits = Limits {
        changes: random.pick(&[4, 7, 1_000]).unwrap(),
        portion: random.pick(&[1, 2, 5, 200]).unwrap(),
        bytes: random.pick(&[None, Some(400), Some(800)]).unwrap(),
    };
    let model = Model {
        limits,
        rows: Rows::new(),
        sizes: BTreeMap::new(),
        effects: Vec::new(),
    };
    let mut player = Player {
        model,
        random,
        doomed: 0,
    };
    let store = limits.store_of(for_each_table!(populate(&mut player)).concat());
    let (log, mut saved) = (Arc::new(Follower::new()), Vec::new());
    let follower = Store::<Monitored>::new(Arc::clone(&log)).unwrap();
    store.save(&mut saved).unwrap();
    log.restore(&*saved).unwrap();
    let mut watch = store.watch(Watch::everything());
    for _ in 0..40 {
        match player.random.below(22) {
            0 => player.delete_where::<Host>(&store),
            1 => player.delete_where::<Machine>(&store),
            2..=4 => player.batch(&store),
            5 => player.delete_cascade(&store),
            6..=10 => player.transaction(&store, Player::cascade_portion),
            _ => player.transaction(&store, Player::play),
        }
        let effects = std::mem::take(&mut player.model.effects);
        check_events(effects, &replicate(&mut watch, &log));
        let rows = for_each_table!(rows(&store.view()));
        assert_eq!(Rows::from_iter(rows.concat()), player.model.rows);
    }
    let mut found = for_each_table!(dangling(&store.view())).concat();
    let mut expected = player.model.dangling();
    found.sort();
    expected.sort();
    assert_eq!(found, expected);
    assert_eq!(follower.view().digest(), store.view().digest());
    store.check_invariants();
}

#[test]
fn the_store_decides_like_the_model_on_every_path() {
    let command = "cargo test --workspace --test store references::simulation";
    for_each_seed(command, 5, simulate);
}
