//! Five tables in three schemas that extend each other, with every shape of reference, and stores of them.

use std::cell::Cell;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::internal::payload;
use store_core::plumbing::{Indexes, References};
use store_core::{
    Change, Checked, DecodeError, Encoding, Event, Index, Kind, Meta, Object, Read as _,
    ReferenceError, RuleError, Rules, StateView, Store, StoreOptions, TransactionError, Version,
    WriteError, WriteTx, schema,
};

use crate::support::options;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
pub(super) struct Host {
    #[key]
    pub(super) name: String,
    pub(super) meta: Meta,
    #[references(Self, cascade)]
    pub(super) parent: Option<String>,
    #[references(Host)]
    pub(super) spares: VecDeque<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
pub(super) struct Machine {
    #[key]
    pub(super) id: u64,
    pub(super) meta: Meta,
    #[index]
    #[references(Host, cascade)]
    pub(super) host: String,
    #[references(Machine, cascade)]
    pub(super) needs: BTreeSet<u64>,
    #[references(Disk)]
    pub(super) mounts: Vec<u64>,
    pub(super) is_locked: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
pub(super) struct Disk {
    #[key]
    #[references(Machine, cascade)]
    pub(super) machine: u64,
    pub(super) meta: Meta,
    #[references(Host)]
    #[unique]
    pub(super) mirror: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[references(id.0: u64, Machine, cascade, name = BY_MACHINE)]
#[references(spec.host: Option<String>, Host, cascade)]
#[index(spec.peers: Vec<u64>)]
#[references(spec.peers: Vec<u64>, Machine)]
pub(super) struct Port {
    #[key]
    pub(super) id: (u64, u8),
    pub(super) meta: Meta,
    pub(super) spec: PortSpec,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct PortSpec {
    pub(super) host: Option<String>,
    pub(super) peers: Vec<u64>,
}

/// A table whose references and encoding are written by hand.
#[derive(Clone, Debug, Default)]
pub(super) struct Alarm {
    pub(super) id: u64,
    pub(super) meta: Meta,
    pub(super) host: Option<String>,
    pub(super) machine: Option<u64>,
}

impl Alarm {
    pub(super) const BY_HOST: Index<Self, str> =
        Index::non_unique("host", |alarm, keys| keys.extend(alarm.host.as_deref()));
    pub(super) const BY_MACHINE: Index<Self, u64> =
        Index::non_unique("machine", |alarm, keys| keys.extend(&alarm.machine));
}

impl Object for Alarm {
    type Key = u64;
    const TABLE: &'static str = "alarm";

    fn key(&self) -> &u64 {
        &self.id
    }
    fn meta(&self) -> Meta {
        self.meta
    }
    fn set_meta(&mut self, meta: Meta) {
        self.meta = meta;
    }
    fn indexes(list: &mut Indexes<Self>) {
        list.add(Self::BY_HOST).add(Self::BY_MACHINE);
    }
    fn references(list: &mut References<Self>) {
        list.add_cascading::<Host>(Self::BY_HOST)
            .add::<Machine>(Self::BY_MACHINE);
    }
}

impl Encoding for Alarm {
    fn encode(&self, out: &mut Vec<u8>) {
        self.meta.encode(out);
        let machine = self.machine.map_or(String::new(), |id| id.to_string());
        let host = self.host.as_deref().unwrap_or("-");
        out.extend_from_slice(format!("{} {host} {machine}", self.id).as_bytes());
    }
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (meta, bytes) = Meta::decode(bytes)?;
        let fields: Vec<_> = std::str::from_utf8(bytes)?.split(' ').collect();
        let [id, host, machine] = fields.try_into().map_err(|_| "wrong number of fields")?;
        Ok(Self {
            id: id.parse()?,
            meta,
            host: (host != "-").then(|| host.to_owned()),
            machine: machine.parse().ok(),
        })
    }
}

schema! { pub(super) struct Hardware { Host } }
schema! { pub(super) struct Cloud: Hardware { Disk, Machine with rules } }
schema! { pub(super) struct Monitored: Cloud { Alarm, Port } }

/// The errors of the rules of [`Machine`].
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error("machine {0} is locked")]
    Locked(u64),
    #[error("machine {0} still has its disk")]
    HasDisk(u64),
    #[error("the name of the host is reserved")]
    Reserved,
}

/// A locked machine with this ID can be deleted once its disk is gone.
pub(super) const UNLOCKED_BY_ITS_DISK: u64 = 99;

/// The rule panics at the deletion of the machine with this ID.
pub(super) const PANICS: u64 = 9_999;

thread_local! {
    /// How often this thread has asked the rule of a machine.
    pub(super) static CHECKS: Cell<u64> = const { Cell::new(0) };
}

impl Rules<Cloud> for Machine {
    fn check(change: &Checked<'_, Self>, state: &StateView<'_, Cloud>) -> Result<(), RuleError> {
        CHECKS.set(CHECKS.get() + 1);
        let refusal = match *change {
            Checked::Create(machine) | Checked::Update(machine) => {
                (machine.host == "reserved").then_some(Refusal::Reserved)
            }
            Checked::Delete(Self { id: PANICS, .. }) => std::panic::resume_unwind(Box::new(())),
            Checked::Delete(Self { id, .. }) if *id == UNLOCKED_BY_ITS_DISK => {
                state.get::<Disk>(id).map(|_| Refusal::HasDisk(*id))
            }
            Checked::Delete(machine) => machine.is_locked.then_some(Refusal::Locked(machine.id)),
        };
        refusal.map_or(Ok(()), |refusal| Err(RuleError::new(refusal)))
    }
}

pub(super) type Tx<'a> = WriteTx<'a, Monitored>;
pub(super) type Any = <Monitored as store_core::Schema>::Any;

pub(super) fn any<O: Kind<Monitored>>(object: O) -> Any {
    O::wrap(Arc::new(object))
}

pub(super) fn host(name: &str) -> Host {
    Host {
        name: name.into(),
        ..Host::default()
    }
}

pub(super) fn machine(id: u64, host: &str) -> Machine {
    Machine {
        id,
        host: host.into(),
        ..Machine::default()
    }
}

pub(super) fn disk(machine: u64) -> Disk {
    Disk {
        machine,
        ..Disk::default()
    }
}

pub(super) fn alarm(id: u64, host: Option<&str>, machine: Option<u64>) -> Alarm {
    Alarm {
        id,
        meta: Meta::default(),
        host: host.map(str::to_owned),
        machine,
    }
}

impl Host {
    pub(super) fn below(mut self, parent: &str) -> Self {
        self.parent = Some(parent.into());
        self
    }

    pub(super) fn with_spare(mut self, spare: &str) -> Self {
        self.spares.push_back(spare.into());
        self
    }
}

impl Machine {
    pub(super) fn needing(mut self, others: &[u64]) -> Self {
        self.needs.extend(others);
        self
    }

    pub(super) fn mounting(mut self, disks: &[u64]) -> Self {
        self.mounts.extend(disks);
        self
    }

    pub(super) const fn locked(mut self) -> Self {
        self.is_locked = true;
        self
    }
}

/// The limits of a store in a test.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) changes: usize,
    pub(super) portion: usize,
    pub(super) bytes: Option<usize>,
}

impl Limits {
    pub(super) const WIDE: Self = Self {
        changes: 1 << 20,
        portion: 200,
        bytes: None,
    };

    /// Returns a store with these objects, whose references are not checked.
    pub(super) fn store_of(self, objects: impl IntoIterator<Item = Any>) -> Store<Monitored> {
        let options = StoreOptions {
            transaction_changes_max: self.changes,
            batch_changes_max: self.portion,
            ..options()
        };
        let log = Loopback::new().with_payload_bytes_max(self.bytes.unwrap_or(usize::MAX));
        let store = Store::with_options(log, options).unwrap();
        // Only a restore over an earlier transaction may exceed the limit.
        store.update(|tx| tx.create(host("first"))).unwrap();
        let objects = Vec::from_iter(objects);
        store.restore_objects(Version::ZERO, objects).unwrap();
        store
    }
}

/// Returns a store with wide limits and these objects.
macro_rules! store_of {
    ($($object:expr),* $(,)?) => { Limits::WIDE.store_of([$(any($object)),*]) };
}
pub(super) use store_of;

/// Runs a transaction, and returns its changes as in `+host a, ~disk 1, -machine 1`, or the error of its closure.
pub(super) fn run(
    store: &Store<Monitored>,
    write: &dyn Fn(&mut Tx<'_>) -> Result<(), WriteError>,
) -> Result<String, WriteError> {
    let done = store.update(|tx| {
        let result = write(tx);
        assert_eq!(tx.bytes(), encoded_len(tx.changes()));
        result.map(|()| describe(tx.changes()))
    });
    store.check_invariants();
    match done {
        Ok(committed) => Ok(committed.value),
        Err(TransactionError::Rejected(error)) => Err(error),
        Err(error) => panic!("{error}"),
    }
}

/// Runs one operation as a transaction. Returns its changes, or its [`violation`]. A failed operation must leave no trace.
pub(super) fn outcome<T, E: Into<WriteError>>(
    store: &Store<Monitored>,
    operation: impl Fn(&mut Tx<'_>) -> Result<T, E>,
) -> String {
    let before = contents(&store.view());
    let result = run(store, &|tx| {
        let error = operation(tx).err();
        if error.is_some() {
            assert_eq!((contents(tx), tx.changes().len()), (before.clone(), 0));
        }
        error.map_or(Ok(()), |error| Err(error.into()))
    });
    result.unwrap_or_else(|error| violation(&error))
}

pub(super) fn delete_host(store: &Store<Monitored>, name: &str) -> String {
    outcome(store, |tx| tx.delete::<Host>(name))
}

pub(super) fn delete_machine(store: &Store<Monitored>, id: u64) -> String {
    outcome(store, |tx| tx.delete::<Machine>(&id))
}

/// Returns the fields of a `ReferenceError`, or the text of another error.
pub(super) fn violation(error: &WriteError) -> String {
    error.rule().map_or_else(|| error.to_string(), fields)
}

/// Returns the variant and the fields, as in `in use: machine 1 (mounts) -> disk 2`.
pub(super) fn fields(error: &ReferenceError) -> String {
    macro_rules! describe {
        ($($variant:ident: $text:literal),+) => {
            match error {
                $(ReferenceError::$variant { table, key, index, target_table, target_key, .. } => {
                    format!("{}: {table} {key} ({index}) -> {target_table} {target_key}", $text)
                })+
                ReferenceError::PortionTooLarge { table, key, objects, .. } => format!("cycle of {objects}: {table} {key}"),
                other => panic!("a new variant: {other}"),
            }
        };
    }
    describe!(Missing: "missing", InUse: "in use", CascadeTooLarge: "too large")
}

pub(super) fn encoded_len(changes: &[Event]) -> usize {
    payload(changes.to_vec()).encoded_len()
}

pub(super) fn describe(changes: &[Event]) -> String {
    fn of<O: Kind<Monitored>>(event: &Event) -> Option<String> {
        Some(match event.of::<O>()? {
            Change::Created(object) => format!("+{}", name(&**object)),
            Change::Updated { new, .. } => format!("~{}", name(&**new)),
            Change::Deleted(object) => format!("-{}", name(&**object)),
        })
    }
    let tables = [
        of::<Host>,
        of::<Machine>,
        of::<Disk>,
        of::<Alarm>,
        of::<Port>,
    ];
    let one = |event| tables.iter().find_map(|of| of(event)).unwrap();
    changes.iter().map(one).collect::<Vec<_>>().join(", ")
}

/// Returns all objects, as in `host a, machine 1`.
pub(super) fn contents(state: &impl store_core::Read<Schema = Monitored>) -> String {
    fn of<O: Kind<Monitored>>(state: &StateView<'_, Monitored>) -> Vec<String> {
        let objects = state.find(store_core::Query::<O>::all());
        objects.map(|object| name(&**object)).collect()
    }
    let tables = [
        of::<Host>,
        of::<Machine>,
        of::<Disk>,
        of::<Alarm>,
        of::<Port>,
    ];
    tables.map(|of| of(&state.tables())).concat().join(", ")
}

fn name<O: Object>(object: &O) -> String {
    format!("{} {:?}", O::TABLE, object.key()).replace('"', "")
}
