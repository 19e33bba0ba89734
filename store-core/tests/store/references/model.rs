//! A model of references on a map, which scans everything for each decision.

use std::collections::{BTreeMap, BTreeSet};

use super::tables::Limits;

/// A table, and the number of a key.
pub(super) type Id = (&'static str, u64);

/// A field that refers to a table.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Field {
    pub(super) table: &'static str,
    pub(super) name: &'static str,
    pub(super) target: &'static str,
    cascades: bool,
}

macro_rules! fields {
    ($($table:ident.$name:ident -> $target:ident $($cascade:ident)?,)+) => {
        [$(Field {
            table: stringify!($table),
            name: stringify!($name),
            target: stringify!($target),
            cascades: !stringify!($($cascade)?).is_empty(),
        }),+]
    };
}

pub(super) static FIELDS: [Field; 12] = fields! {
    host.parent -> host cascade,
    host.spares -> host,
    machine.host -> host cascade,
    machine.needs -> machine cascade,
    machine.mounts -> disk,
    disk.machine -> machine cascade,
    disk.mirror -> host,
    alarm.host -> host cascade,
    alarm.machine -> machine,
    port.machine -> machine cascade,
    port.spec_host -> host cascade,
    port.spec_peers -> machine,
};

/// An object without its key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) links: BTreeSet<(&'static Field, Id)>,
    pub(super) is_locked: bool,
}

impl Row {
    pub(super) fn keys(&self, field: &str) -> impl Iterator<Item = u64> {
        let links = self.links.iter().filter(move |(it, _)| it.name == field);
        links.map(|(_, (_, key))| *key)
    }
}

pub(super) type Rows = BTreeMap<Id, Row>;

/// What one operation has changed.
#[derive(Clone, Debug)]
pub(super) enum Effect {
    Written(Id, Row),
    Deleted(Rows),
}

/// The errors that apply to an operation, as [`violation`](super::tables::violation) writes them. The store may return any of them.
pub(super) type Errors = Vec<String>;

#[derive(Clone, Debug)]
pub(super) struct Model {
    pub(super) limits: Limits,
    pub(super) rows: Rows,
    /// The size that the deletion of each object has in the log.
    pub(super) sizes: BTreeMap<Id, usize>,
    /// The operations whose events have not been compared yet.
    pub(super) effects: Vec<Effect>,
}

impl Model {
    pub(super) fn create(&mut self, id: Id, row: &Row) -> Result<(), Errors> {
        refuse(self.missing(id, row, &Row::default()))?;
        if self.rows.contains_key(&id) {
            return Err(vec![format!("object already exists; {}", name(id))]);
        }
        self.upsert(id, row)
    }

    pub(super) fn modify(&mut self, id: Id, row: &Row) -> Result<(), Errors> {
        self.require(id)?;
        self.upsert(id, row)
    }

    pub(super) fn upsert(&mut self, id: Id, row: &Row) -> Result<(), Errors> {
        let old = self.rows.get(&id).cloned().unwrap_or_default();
        refuse(self.missing(id, row, &old))?;
        refuse(self.conflicts(id, row))?;
        self.rows.insert(id, row.clone());
        self.effects.push(Effect::Written(id, row.clone()));
        Ok(())
    }

    pub(super) fn delete(&mut self, id: Id) -> Result<(), Errors> {
        self.require(id)?;
        let doomed = self.cascade(id);
        refuse(self.refusals(&doomed))?;
        if !self.fit_together(&doomed) {
            let direct = links(&self.rows)
                .filter(|&(from, field, to)| to == id && from != id && field.cascades);
            refuse(
                direct
                    .map(|(from, field, to)| pair("too large", from, field, to))
                    .collect(),
            )?;
        }
        self.remove(&doomed);
        Ok(())
    }

    /// Returns the errors that apply to a deletion in portions.
    pub(super) fn obstacles(&self, id: Id) -> Errors {
        let doomed = self.cascade(id);
        if let Err(errors) = refuse(self.refusals(&doomed)) {
            return errors;
        }
        let referrers = |id: &Id| reach(&self.rows, *id, |_| true);
        let error = |id: &Id| {
            let mut cycle = referrers(id);
            cycle.retain(|other| referrers(other).contains(id));
            (!self.fit_together(&cycle)).then(|| format!("cycle of {}: {}", cycle.len(), name(*id)))
        };
        doomed.iter().filter_map(error).collect()
    }

    /// Checks that a portion may delete these objects of the cascade of `id`, and deletes them.
    pub(super) fn delete_part(&mut self, id: Id, part: &BTreeSet<Id>) {
        let doomed = self.cascade(id);
        assert!(part.is_subset(&doomed), "{part:?} exceeds {doomed:?}");
        assert!(!part.contains(&id) || *part == doomed);
        assert_eq!(self.refusals(part), [""; 0]);
        self.remove(part);
    }

    pub(super) fn cascade(&self, id: Id) -> BTreeSet<Id> {
        match self.require(id) {
            Ok(()) => reach(&self.rows, id, |field| field.cascades),
            Err(_) => BTreeSet::new(),
        }
    }

    /// Returns the rules and references that refuse the deletion of exactly these objects.
    fn refusals(&self, doomed: &BTreeSet<Id>) -> Errors {
        let locked = doomed.iter().filter(|id| self.rows[id].is_locked);
        let locked = locked.map(|id| format!("{} is locked", name(*id)));
        let held =
            links(&self.rows).filter(|(from, _, to)| doomed.contains(to) && !doomed.contains(from));
        let held = held.map(|(from, field, to)| pair("in use", from, field, to));
        locked.chain(held).collect()
    }

    fn fit_together(&self, doomed: &BTreeSet<Id>) -> bool {
        self.admits(doomed.len(), doomed.iter().map(|id| self.sizes[id]).sum())
    }

    fn remove(&mut self, doomed: &BTreeSet<Id>) {
        let deleted = self.rows.extract_if(.., |id, _| doomed.contains(id));
        self.effects.push(Effect::Deleted(deleted.collect()));
    }

    /// Returns the first object of a table whose key is at least `start`.
    pub(super) fn first(&self, (table, start): Id) -> Option<Id> {
        let mut rows = self.rows.range((table, start)..=(table, u64::MAX));
        rows.next().map(|(id, _)| *id)
    }

    pub(super) fn dangling(&self) -> Errors {
        let nothing = Row::default();
        let rows = self.rows.iter();
        rows.flat_map(|(id, row)| self.missing(*id, row, &nothing))
            .collect()
    }

    /// Returns the number of changes in the effects.
    pub(super) fn changes(&self) -> usize {
        let len = |effect: &Effect| match effect {
            Effect::Written(..) => 1,
            Effect::Deleted(rows) => rows.len(),
        };
        self.effects.iter().map(len).sum()
    }

    /// Whether a transaction of this size can be committed.
    pub(super) fn admits(&self, changes: usize, bytes: usize) -> bool {
        changes <= self.limits.changes && self.limits.bytes.is_none_or(|max| bytes <= max)
    }

    /// Returns the errors of the one unique index.
    pub(super) fn conflicts(&self, id: Id, row: &Row) -> Errors {
        let holders = links(&self.rows).filter(|&(from, field, to)| {
            field.name == "mirror" && from != id && row.links.contains(&(field, to))
        });
        let text = |(holder, ..): (Id, _, _)| {
            let holder = name(holder);
            format!("mirror conflicts with an existing object; {holder} holds it")
        };
        holders.map(text).collect()
    }

    fn require(&self, id: Id) -> Result<(), Errors> {
        let error = || vec![format!("object does not exist; {}", name(id))];
        self.rows.get(&id).map(drop).ok_or_else(error)
    }

    fn missing(&self, id: Id, row: &Row, old: &Row) -> Errors {
        let new = row.links.difference(&old.links);
        let missing = new.filter(|(_, to)| *to != id && !self.rows.contains_key(to));
        let text = |&(field, to)| pair("missing", id, field, to);
        missing.map(text).collect()
    }
}

/// Checks that the objects of a cascade were deleted before their targets, unless the two lie on a cycle.
pub(super) fn check_order(deleted: &Rows, order: &[Id]) {
    let place = |id| order.iter().position(|it| *it == id);
    for (from, _, to) in links(deleted) {
        let is_late = place(to).is_some() && place(from) > place(to);
        assert!(
            !is_late || reach(deleted, from, |_| true).contains(&to),
            "{from:?} is deleted after {to:?}: {order:?} of {deleted:?}"
        );
    }
}

/// Returns the name of a host. Each is a prefix of the next, and the first is empty.
pub(super) fn host_name(key: u64) -> String {
    "h".repeat(key.try_into().unwrap())
}

fn name((table, key): Id) -> String {
    match table {
        "host" => format!("host {}", host_name(key)),
        "port" => format!("port ({key}, 0)"),
        _ => format!("{table} {key}"),
    }
}

fn pair(kind: &str, from: Id, field: &Field, to: Id) -> String {
    format!("{kind}: {} ({}) -> {}", name(from), field.name, name(to))
}

fn refuse(errors: Errors) -> Result<(), Errors> {
    if errors.is_empty() {
        Ok(())
    } else {
        Err(errors)
    }
}

fn links(rows: &Rows) -> impl Iterator<Item = (Id, &'static Field, Id)> {
    rows.iter()
        .flat_map(|(from, row)| row.links.iter().map(|&(field, to)| (*from, field, to)))
}

/// Returns an object, and all that refer to it through any number of such fields.
fn reach(rows: &Rows, start: Id, follows: fn(&Field) -> bool) -> BTreeSet<Id> {
    let mut found = BTreeSet::from([start]);
    loop {
        let before = found.len();
        for (from, field, to) in links(rows) {
            if follows(field) && found.contains(&to) {
                found.insert(from);
            }
        }
        if found.len() == before {
            return found;
        }
    }
}
