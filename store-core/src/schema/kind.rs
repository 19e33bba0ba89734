//! Kinds: the object types of a schema, their rules, and the operations of the store on each of them.

use std::any::{TypeId, type_name};
use std::cmp::Ordering;
use std::sync::Arc;
use std::{fmt, mem};

use proposer::{DecodeError, Version};

use crate::engine::read_ahead::{self, Part, Stage};
use crate::engine::{Share, Table, TableDef};
use crate::object::caught::caught;
use crate::object::codec::measurement::Measurement;
use crate::object::codec::{kept, purpose};
use crate::object::error::{CreateError, DeleteError, RuleError, Unreadable};
use crate::object::index::IndexDef;
use crate::object::key::KeyBuf;
use crate::object::key::key_set::with_key_sets;
use crate::object::meta::Meta;
use crate::object::nesting::with_stack_for;
use crate::object::reference::{Reference, References};
use crate::object::{Object, key_text, with_buffer};
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::schema::tables::{SharedTable, StateView, Tables, share};
use crate::schema::unapplied::{check_deleted, unapplied};
use crate::wait::panics::catch;

/// An object kind of a schema. The [`schema!`](crate::schema!) macro implements this trait.
///
/// A kind with its own rules implements [`Rules`] manually. The kinds of a schema are also kinds of every schema that extends it.
pub trait Kind<S: Schema>: Object {
    /// The position of the kind in its schema.
    const ORDINAL: usize;

    /// Wraps an object of this kind.
    fn wrap(object: Arc<Self>) -> S::Any;

    /// Returns the object, if it is of this kind.
    fn unwrap(object: &S::Any) -> Option<&Arc<Self>>;

    /// Returns the definition of the table.
    fn table() -> &'static TableDef<Self>;
}

/// The schema `S` lists this table itself, instead of having it from its base. [`schema!`](crate::schema!) implements this trait.
#[diagnostic::on_unimplemented(
    message = "the store would never check these rules, because the schema `{S}` does not list `{Self}`",
    note = "implement `Rules` for the schema that lists the table `with rules`; an extension cannot add rules to a table of its base",
    note = "if the schema is a type parameter, add `where Self: ListedIn<{S}>`"
)]
pub trait ListedIn<S> {}

/// Rules for changes of a kind, in addition to unique keys.
///
/// To implement this trait for a table, list it as `Job with rules` in [`schema!`](crate::schema!), which has an example.
///
/// A rule sees the transaction before the change. The store checks the rules first, before all other conditions; for a deletion,
/// after it has found the object and checked its [references](crate::plumbing::References). In a cascade, a rule sees the deletions before its own.
/// The store also asks about deletions that it only tries, so a rule must have no side effects. Replicas do not check rules again.
///
/// The rules of a table belong to the schema that lists it. A schema that extends that one cannot replace them, or add to them.
pub trait Rules<S: Schema>: Object + ListedIn<S> {
    /// Checks a change.
    ///
    /// # Errors
    /// If the change violates a rule.
    fn check(change: &Checked<'_, Self>, state: &StateView<'_, S>) -> Result<(), RuleError> {
        let _ = (change, state);
        Ok(())
    }
}

/// A change that [`Rules`] check.
#[derive(Debug)]
pub enum Checked<'a, O> {
    /// Creates this object.
    Create(&'a O),
    /// Replaces the object with the same key by this one, if there is one.
    Update(&'a O),
    /// Deletes this stored object.
    Delete(&'a O),
}

impl<'a, O> Checked<'a, O> {
    /// Returns the same change of a part of the object.
    pub(super) fn map<P>(&self, part: impl FnOnce(&'a O) -> &'a P) -> Checked<'a, P> {
        match *self {
            Self::Create(object) => Checked::Create(part(object)),
            Self::Update(object) => Checked::Update(part(object)),
            Self::Delete(object) => Checked::Delete(part(object)),
        }
    }
}

type CheckRules<S> = fn(&Checked<'_, <S as Schema>::Any>, &Tables<S>) -> Result<(), RuleError>;
type Apply<S> = fn(&mut Tables<S>, &mut Event<S>) -> Result<(), String>;
type CheckDecoded<S> =
    fn(&<S as Schema>::Any, Option<&<S as Schema>::Any>) -> Result<(), RuleError>;
type EventKeys<S> = fn(&Event<S>, Option<usize>, &mut dyn FnMut(&[u8]));
type Scan<S> = fn(&Tables<S>, Share, &mut dyn FnMut(<S as Schema>::Any));

/// The operations of the store on one kind, independent of its type.
pub struct KindDef<S: Schema> {
    table: &'static str,
    pub(crate) format: u32,
    pub(crate) is_exact: bool,
    /// Whether the kind has `#[derive(Object)]`.
    pub(crate) is_derived: bool,
    pub(crate) is_outside_quota: bool,
    pub(super) type_id: fn() -> TypeId,
    pub(super) type_name: fn() -> &'static str,
    pub(crate) check_rules: CheckRules<S>,
    pub(crate) check_indexes: fn() -> Result<(), String>,
    pub(super) references: fn() -> Vec<Reference>,
    /// Returns the object in a slot.
    pub(crate) stored: fn(&Tables<S>, u32) -> S::Any,
    pub(crate) new_table: fn() -> SharedTable,
    pub(crate) fill_table: fn(&[S::Any]) -> Result<SharedTable, String>,
    pub(crate) fill_relaxed: fn(&[S::Any]) -> Result<SharedTable, String>,
    pub(crate) relax_unique: fn(&mut Tables<S>) -> bool,
    pub(crate) enforce_unique: fn(&mut Tables<S>) -> Result<(), String>,
    pub(crate) apply: Apply<S>,
    pub(crate) scan: Scan<S>,
    pub(crate) difference: fn(&Tables<S>, &Tables<S>, &mut Vec<Event<S>>),
    /// Returns the object of the tables that has the same content as this one.
    pub(crate) equal_in: fn(&Tables<S>, &S::Any) -> Option<S::Any>,
    pub(crate) len: fn(&Tables<S>) -> usize,
    pub(crate) check: fn(&Tables<S>),
    pub(crate) collect: fn(&Tables<S>),
    pub(crate) adopt_indexes: fn(&mut Tables<S>, &Tables<S>) -> Result<(), String>,
    pub(crate) event_keys: EventKeys<S>,
    pub(crate) key: fn(&S::Any) -> Vec<u8>,
    pub(crate) key_text: fn(&S::Any) -> String,
    /// Whether the second object has the same kind and primary key as the first.
    pub(crate) has_key_of: fn(&S::Any, &S::Any) -> bool,
    pub(crate) version: fn(&S::Any) -> Version,
    pub(crate) allocation: fn(&S::Any) -> Allocation,
    pub(crate) check_and_keep: fn(&S::Any) -> Result<Measurement, RuleError>,
    pub(crate) is_kept: fn(&S::Any) -> bool,
    pub(crate) forget: fn(&S::Any),
    /// Returns the size of a change by the schema, and reuses the measurement of its object.
    pub(crate) change_len: fn(&Event<S>, Measurement) -> usize,
    pub(crate) check_decoded: CheckDecoded<S>,
    pub(crate) without_meta: fn(&S::Any) -> Option<S::Any>,
    pub(crate) tombstone: fn(&S::Any) -> Option<S::Any>,
    pub(crate) is_tombstone: fn(&S::Any) -> bool,
    pub(crate) encode: fn(&S::Any, &mut Vec<u8>),
    pub(crate) content_hash: fn(&S::Any) -> Option<u128>,
    pub(crate) encoded_len: fn(&S::Any) -> usize,
    pub(crate) read_ahead: fn(&S::Any, Part),
    pub(crate) read_ahead_of_change: fn(&Tables<S>, &S::Any, Stage),
    pub(crate) decode: fn(u32, &[u8]) -> Result<S::Any, DecodeError>,
}

/// How an object is in memory.
pub(crate) struct Allocation {
    pub(crate) address: usize,
    pub(crate) references: usize,
    /// Whether its fields can have memory of their own.
    pub(crate) owns_memory: bool,
}

impl Allocation {
    fn of<O>(object: &Arc<O>) -> Self {
        Self {
            address: Arc::as_ptr(object).addr(),
            references: Arc::strong_count(object),
            owns_memory: std::mem::needs_drop::<O>(),
        }
    }
}

impl<S: Schema> KindDef<S> {
    /// Returns the operations for kind `O`.
    #[must_use]
    pub const fn of<O: Kind<S> + Rules<S>>() -> Self {
        Self::with_rules::<O>(|change, tables| {
            let change = change.map(|object| &**typed::<S, O>(object));
            O::check(&change, &StateView(tables))
        })
    }

    pub(super) const fn with_rules<O: Kind<S>>(check_rules: CheckRules<S>) -> Self {
        Self {
            table: O::TABLE,
            format: O::FORMAT,
            is_exact: O::ENCODING_IS_EXACT,
            is_derived: O::IS_DERIVED,
            is_outside_quota: O::IS_OUTSIDE_QUOTA,
            type_id: TypeId::of::<O>,
            type_name: type_name::<O>,
            check_rules,
            check_indexes: || O::table().check(),
            references: References::<O>::declared,
            stored: |tables, slot| O::wrap(Arc::clone(tables.get::<O>().row(slot))),
            new_table: || share(Table::with(O::table().clone())),
            fill_table: |objects| fill_table::<S, O>(O::table().clone(), objects),
            fill_relaxed: |objects| fill_table::<S, O>(O::table().relaxed(), objects),
            relax_unique: |tables| {
                tables
                    .get_mut::<O>()
                    .replace_indexes(IndexDef::relaxed)
                    .is_ok_and(|has_some| has_some)
            },
            enforce_unique: enforce_unique::<S, O>,
            apply: apply::<S, O>,
            scan: scan::<S, O>,
            difference: difference::<S, O>,
            equal_in: |tables, object| {
                let object = typed::<S, O>(object);
                let stored = tables.get::<O>().get(object.key())?;
                are_equal(stored, object).then(|| O::wrap(Arc::clone(stored)))
            },
            len: |tables| tables.get::<O>().len(),
            collect: |tables| tables.get::<O>().collect(),
            adopt_indexes: |tables, from| {
                let from = from.get::<O>();
                if tables.get::<O>().has_indexes_of(from.def()) {
                    return Ok(());
                }
                let adopted = tables.get_mut::<O>().adopt_indexes(from.def());
                adopted.map_err(|error| error.to_string())
            },
            check: |tables| tables.get::<O>().check_invariants(),
            event_keys: event_keys::<S, O>,
            key: |object| KeyBuf::of(typed::<S, O>(object).key()).as_slice().to_vec(),
            key_text: |object| key_text(typed::<S, O>(object).key()),
            has_key_of: |object, other| {
                O::unwrap(other).is_some_and(|other| other.key() == typed::<S, O>(object).key())
            },
            version: |object| typed::<S, O>(object).meta().version,
            allocation: |object| Allocation::of(typed::<S, O>(object)),
            check_and_keep: |object| kept::check_and_keep(typed::<S, O>(object)),
            is_kept: |object| kept::has(typed::<S, O>(object)),
            forget: |object| kept::forget(typed::<S, O>(object)),
            change_len: |change, measured| {
                let object = typed::<S, O>(change.object());
                kept::with_measurement(object, measured, || S::encoded_change_len(change))
            },
            check_decoded: |object, decoded| {
                typed::<S, O>(object)
                    .check_decoded(decoded.map(|decoded| &**typed::<S, O>(decoded)))
            },
            without_meta: without_meta::<S, O>,
            tombstone: |object| Some(O::wrap(Arc::new(typed::<S, O>(object).tombstone()?))),
            is_tombstone: |object| {
                let object = &**typed::<S, O>(object);
                // A struct's default value may differ between calls, and between releases.
                object.tombstone().is_some_and(|tombstone| {
                    if O::IS_DERIVED {
                        object.meta().version == Version::ZERO
                    } else {
                        encoded(&tombstone) == encoded(object)
                    }
                })
            },
            encode: |object, out| kept::encode(typed::<S, O>(object), out),
            content_hash: |object| typed::<S, O>(object).content_hash(),
            encoded_len: |object| kept::encoded_len(typed::<S, O>(object)),
            read_ahead: |object, part| read_ahead::of_object::<O>(typed::<S, O>(object), part),
            read_ahead_of_change: |tables, object, stage| {
                tables.get::<O>().read_ahead(typed::<S, O>(object), stage);
            },
            decode: decode::<S, O>,
        }
    }

    /// Returns the table's name.
    #[must_use]
    pub const fn table(&self) -> &'static str {
        self.table
    }

    /// For `store-service`: returns the table's format.
    #[doc(hidden)]
    #[must_use]
    pub const fn format(&self) -> u32 {
        self.format
    }

    /// For `store-service`: returns the type of the table's objects, if it has `#[derive(Object)]`.
    #[doc(hidden)]
    #[must_use]
    pub fn derived_type(&self) -> Option<TypeId> {
        self.is_derived.then(self.type_id)
    }

    /// For `store-service`: converts an encoded object from a format to the current one.
    ///
    /// # Errors
    /// If the store could not read the object either.
    #[doc(hidden)]
    pub fn convert(&self, format: u32, bytes: &[u8]) -> Result<Vec<u8>, DecodeError> {
        let (object, mut out) = ((self.decode)(format, bytes)?, Vec::new());
        (self.check_and_keep)(&object)?;
        (self.encode)(&object, &mut out);
        Ok(out)
    }
}

impl<S: Schema> Clone for KindDef<S> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

impl<S: Schema> fmt::Debug for KindDef<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("KindDef").field(&self.table).finish()
    }
}

fn typed<S: Schema, O: Kind<S>>(object: &S::Any) -> &Arc<O> {
    O::unwrap(object).expect("a kind's functions are called with objects of that kind")
}

/// Applies a committed change, and gives it its old object.
fn apply<S: Schema, O: Kind<S>>(
    tables: &mut Tables<S>,
    change: &mut Event<S>,
) -> Result<(), String> {
    let table = tables.get_mut::<O>();
    let given = match change {
        Event::Created(any) => {
            let object = typed::<S, O>(any);
            table.insert(object).map_err(|refusal| {
                unapplied(
                    &refusal.on_create(object).into(),
                    Some(key_text(object.key())),
                )
            })?;
            None
        }
        Event::Updated { old, new } => {
            let object = typed::<S, O>(new);
            let stored = table.replace(object, None).map_err(|refusal| {
                unapplied(
                    &refusal.on_update(object).into(),
                    Some(key_text(object.key())),
                )
            })?;
            old.replace(O::wrap(stored))
        }
        Event::Deleted(any) => {
            let logged = typed::<S, O>(any);
            let Some(slot) = table.slot_of(logged.key()) else {
                return Err(unapplied(
                    &DeleteError::not_found::<O>(logged.key()).into(),
                    None,
                ));
            };
            check_deleted(&**logged, table.row(slot))?;
            Some(mem::replace(any, O::wrap(table.remove_from(slot))))
        }
    };
    catch(|| drop(given));
    Ok(())
}

fn fill_table<S: Schema, O: Kind<S>>(
    def: TableDef<O>,
    objects: &[S::Any],
) -> Result<SharedTable, String> {
    let table = Table::fill(def, objects.len(), &|at| typed::<S, O>(&objects[at]));
    let error = match table {
        Ok(table) => return Ok(share(table)),
        Err(error) => error,
    };
    if matches!(error, CreateError::KeyTooLong { .. }) {
        for object in objects {
            let object = typed::<S, O>(object);
            if O::table().has_overlong_key(object) {
                return Err(unapplied(&error.into(), Some(key_text(object.key()))));
            }
        }
    }
    Err(unapplied(&error.into(), None))
}

/// Makes the relaxed indexes of the table unique again.
fn enforce_unique<S: Schema, O: Kind<S>>(tables: &mut Tables<S>) -> Result<(), String> {
    if !tables
        .get::<O>()
        .def()
        .indexes()
        .iter()
        .any(|index| index.is_relaxed)
    {
        return Ok(());
    }
    let enforced = tables.get_mut::<O>().replace_indexes(IndexDef::enforced);
    enforced.map(drop).map_err(|error| {
        format!(
            "{error}; the log has two objects with this key. Open it with the program that wrote them, and change or delete one, or \
             do not declare the index as unique"
        )
    })
}

fn scan<S: Schema, O: Kind<S>>(tables: &Tables<S>, share: Share, visit: &mut dyn FnMut(S::Any)) {
    // Visitors encode or hash whole objects, whose strings lie anywhere in memory after many updates.
    // So each object waits in a short queue while the processor loads its struct, and then its strings.
    const WAIT: usize = 16;
    let (mut queue, mut at) = ([None::<&Arc<O>>; WAIT], 0);
    let mut push = |object| {
        at = (at + 1) % WAIT;
        if let Some(halfway) = queue[(at + WAIT / 2) % WAIT] {
            read_ahead::of_object::<O>(halfway, Part::Strings);
        }
        if let Some(oldest) = mem::replace(&mut queue[at], object) {
            visit(O::wrap(Arc::clone(oldest)));
        }
    };
    tables.get::<O>().for_each_row_of(share, &mut |_, object| {
        read_ahead::of_object::<O>(object, Part::Struct);
        push(Some(object));
    });
    for _ in 0..WAIT {
        push(None);
    }
}

/// Appends the events that change a table from one state into another: deletions, then updates, then creations.
///
/// If an object takes over a unique key of another one, its update becomes a deletion and a creation. So the events can be
/// applied in order even if two objects swap their keys. Objects are compared by their encodings, so an object with a `HashMap` may get an
/// update that changes nothing.
fn difference<S: Schema, O: Kind<S>>(
    before: &Tables<S>,
    after: &Tables<S>,
    events: &mut Vec<Event<S>>,
) {
    let (before, after) = (before.get::<O>(), after.get::<O>());
    if before.is_empty() {
        events.reserve(after.len());
        after.for_each_row(&mut |_, new| events.push(Event::Created(O::wrap(Arc::clone(new)))));
        return;
    }
    let (mut updated, mut created, mut common) = (Vec::new(), Vec::new(), 0);
    let any = |object: &Arc<O>| O::wrap(Arc::clone(object));
    after.for_each_row(&mut |_, new| {
        let old = before.get(new.key());
        common += usize::from(old.is_some());
        match old {
            Some(old) if are_equal(old, new) => {}
            Some(old) if !before.holds_unique_key_of(new) => {
                let (old, new) = (Some(any(old)), any(new));
                updated.push(Event::Updated { old, new });
            }
            _ => {
                if let Some(old) = old {
                    events.push(Event::Deleted(any(old)));
                }
                created.push(Event::Created(any(new)));
            }
        }
    });
    if common < before.len() {
        before.for_each_row(&mut |_, old| {
            if after.get(old.key()).is_none() {
                events.push(Event::Deleted(any(old)));
            }
        });
    }
    events.append(&mut updated);
    events.append(&mut created);
}

/// Compares the encodings of two objects. Equal versions prove nothing, because the objects may be from different histories.
fn are_equal<O: Object>(one: &Arc<O>, other: &Arc<O>) -> bool {
    Arc::ptr_eq(one, other)
        || with_buffer(|first| {
            with_buffer(|second| {
                one.encode(first);
                other.encode(second);
                first == second
            })
        })
}

fn decode<S: Schema, O: Kind<S>>(format: u32, bytes: &[u8]) -> Result<S::Any, DecodeError> {
    let read = |decode: &(dyn Fn() -> Result<O, DecodeError> + Sync)| {
        let object = || Ok(O::wrap(Arc::new(purpose::decoding(decode)?)));
        caught(|| with_stack_for(bytes, object))
            .map_err(|cause| Unreadable::new(O::TABLE, O::KEY_FIELD, bytes, cause).into())
    };
    match format.cmp(&O::FORMAT) {
        Ordering::Equal => read(&|| O::decode(bytes)),
        Ordering::Less => read(&|| O::decode_older(format, bytes)),
        Ordering::Greater => Err(format!(
            "an object of table `{}` has format {format}, this program reads formats up to {}: a later version of the program \
             wrote it",
            O::TABLE,
            O::FORMAT
        )
        .into()),
    }
}

/// Returns a copy without the version and the times. Objects need not implement `Clone`, so it is decoded.
fn without_meta<S: Schema, O: Kind<S>>(object: &S::Any) -> Option<S::Any> {
    let bytes = encoded(&**typed::<S, O>(object));
    let mut copy = Arc::clone(typed::<S, O>(&decode::<S, O>(O::FORMAT, &bytes).ok()?));
    Arc::get_mut(&mut copy)?.set_meta(Meta::default());
    Some(O::wrap(copy))
}

fn encoded<O: Object>(object: &O) -> Vec<u8> {
    let mut out = Vec::new();
    object.encode(&mut out);
    out
}

/// Visits every key that the object of an event has or had in an index. `None` stands for the primary key.
fn event_keys<S: Schema, O: Kind<S>>(
    event: &Event<S>,
    index: Option<usize>,
    visit: &mut dyn FnMut(&[u8]),
) {
    let object = typed::<S, O>(event.object());
    let Some(index) = index else {
        return visit(KeyBuf::of(object.key()).as_slice());
    };
    let Some(index) = O::table().indexes().get(index) else {
        return;
    };
    let old = event.old().and_then(O::unwrap);
    with_key_sets(|keys, old_keys| {
        index.fill_keys(object, keys);
        keys.visit(visit);
        if let Some(old) = old.filter(|old| !(index.is_unchanged)(old, object)) {
            index.fill_keys(old, old_keys);
            if !old_keys.is_same(keys) {
                old_keys.visit(visit);
            }
        }
    });
}
