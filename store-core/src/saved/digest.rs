//! The digest of a state: equal for equal states, so replicas can be compared.

use std::fmt;

use crate::engine::Share;
use crate::object::fnv;
use crate::object::key::KeyBuf;
use crate::object::purpose::{self, Purpose};
use crate::schema::Schema;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::tables::{AnyTable, Tables};
use crate::view::snapshot::{AnySnapshot, Snapshot};
use crate::watch::subscription::EventBatch;

/// A hash of a state. Two states with the same objects have the same digest, however they were reached.
///
/// It detects mistakes, not tampering.
///
/// Two releases of your program have the same digest as long as they store the same names and values. The order of tables, fields and
/// variants does not count, and neither does an empty table, or a field that is `None`, zero, false or empty. For a table that you encode
/// by hand, its bytes count. A stowed field counts like a plain one, or with its bytes if it cannot be decoded. There are two exceptions:
///
/// - serde presents a struct with a `#[serde(flatten)]` field as a map, whose empty entries count. So any new field of such a struct, or of
///   the flattened one, changes the digest, unless `skip_serializing_if` leaves it out.
/// - The order of a `HashSet` counts, and differs between replicas and after a restart. `#[derive(Object)]` refuses one in the object's own
///   fields, but cannot see into nested structs. Use a `BTreeSet` there. Within a stowed value, the order
///   [usually does not count](crate#stowed-fields).
///
/// The text is `v2:` and 32 hexadecimal digits. A text without that prefix was computed by the method of store-core 0.2.4, and can only
/// be compared with others of its kind; see [`Schema::DIGEST_ORDER`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Digest {
    sum: u128,
    /// Whether the schema has a [`Schema::DIGEST_ORDER`].
    is_numbered: bool,
    /// Without a state, the sum must not equal that of an empty state.
    has_state: bool,
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.has_state {
            return f.write_str("no state");
        }
        let method = if self.is_numbered { "" } else { "v2:" };
        write!(f, "{method}{:032x}", self.sum)
    }
}

impl Digest {
    /// Returns the digest after a transaction, from the one before and all changes of the transaction.
    ///
    /// So the digest of a state at a version that is over can be computed from an older snapshot and a watch of
    /// [everything](crate::Watch::everything). `None` if an old object is unknown, which happens only when a watch resumes from the
    /// log.
    #[must_use]
    pub fn after<S: Schema>(self, transaction: &EventBatch<S>) -> Option<Self> {
        self.after_events(transaction.events(), S::DIGEST_ORDER)
    }

    pub(super) fn of(state: &AnySnapshot, order: Order) -> Self {
        Self {
            sum: table_sums(&state.root.tables, order).fold(0, u128::wrapping_add),
            is_numbered: !order.is_empty(),
            has_state: state.has_state,
        }
    }

    fn after_events(self, events: &[Event], order: Order) -> Option<Self> {
        let (mut sum, mut form) = (self.sum, Vec::new());
        for event in events {
            sum = sum.wrapping_add(hash_change(event, order, &mut form)?);
        }
        Some(Self {
            sum,
            has_state: true,
            ..self
        })
    }
}

impl<S: Schema> Snapshot<S> {
    /// Returns the digest of the state. If this member [has none](Snapshot::has_state), the digest differs from those of all states, and
    /// its text is `no state`.
    ///
    /// # Complexity
    /// Encodes every object of each table that has changed since the last digest, and decodes its stowed values. The digest of a table is
    /// cached, and shared by all snapshots with the same content. Transactions pay nothing for it.
    #[must_use]
    pub fn digest(&self) -> Digest {
        Digest::of(&self.any, S::DIGEST_ORDER)
    }

    /// For `store-service`: returns the name and the hash of each table after these further transactions, like [`Digest::after`].
    #[doc(hidden)]
    #[must_use]
    pub fn table_hashes_after(
        &self,
        transactions: &[EventBatch<S>],
    ) -> Option<Vec<(&'static str, u128)>> {
        let events = &mut transactions.iter().flatten();
        table_hashes_after(&self.any.root.tables, S::DIGEST_ORDER, events)
    }
}

/// The [`Schema::DIGEST_ORDER`] of a schema.
pub(super) type Order = &'static [&'static str];

fn table_hashes_after(
    tables: &Tables,
    order: Order,
    events: &mut dyn Iterator<Item = &Event>,
) -> Option<Vec<(&'static str, u128)>> {
    let (mut sums, mut form) = (table_sums(tables, order).collect::<Vec<_>>(), Vec::new());
    for event in events {
        let sum = &mut sums[event.ordinal()];
        *sum = sum.wrapping_add(hash_change(event, order, &mut form)?);
    }
    Some(tables.iter().map(AnyTable::name).zip(sums).collect())
}

fn table_sums(tables: &Tables, order: Order) -> impl Iterator<Item = u128> {
    tables.iter().enumerate().map(move |(ordinal, table)| {
        tables.digest(ordinal, || {
            let (mut sum, mut form) = (0_u128, Vec::new());
            table.scan(Share::ALL, &mut |_, object| {
                // A sum does not depend on the order of the objects.
                sum = sum.wrapping_add(hash_object(&object, order, &mut form));
            });
            sum
        })
    })
}

/// Returns what a change adds to the sum of its table. `None` if its old object is unknown.
fn hash_change(event: &Event, order: Order, form: &mut Vec<u8>) -> Option<u128> {
    let (old, new) = match event {
        Event::Created(new) => (None, Some(new)),
        Event::Updated { old, new } => (Some(old.as_ref()?), Some(new)),
        Event::Deleted(old) => (Some(old), None),
    };
    let mut hash =
        |object: Option<&DynObject>| object.map_or(0, |object| hash_object(object, order, form));
    Some(hash(new).wrapping_sub(hash(old)))
}

/// Returns the hash of an object and its kind. `form` is a buffer.
fn hash_object(object: &DynObject, order: Order, form: &mut Vec<u8>) -> u128 {
    let encode = |form| purpose::with(Purpose::Digesting, || object.erased().encode(form));
    form.clear();
    if let Some(number) = order.iter().position(|table| *table == object.table()) {
        form.extend_from_slice(&(number as u64).to_le_bytes());
        encode(form);
    } else {
        form.extend_from_slice(KeyBuf::of(object.table()).as_slice());
        match purpose::with(Purpose::Hashing, || object.erased().content_hash()) {
            Some(content) => form.extend_from_slice(&content.to_le_bytes()),
            None => encode(form),
        }
    }
    fnv::hash(form)
}
