//! The references between the tables of a schema: whether their targets exist, and which objects refer to a target.

use std::any::Any;
use std::cell::RefCell;
use std::collections::HashSet;
use std::sync::Arc;

use crate::engine::Share;
use crate::object::erased::Erased;
use crate::object::reference::{Reference, ReferenceError};
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::KindDef;
use crate::schema::row::{ObjectId, Row};
use crate::schema::tables::Tables;

/// A reference with the ordinals of its table and of its target.
pub(crate) struct Link {
    reference: Reference,
    from: usize,
    to: usize,
}

impl Link {
    fn resolve(kinds: &[&KindDef], from: usize, reference: Reference) -> Result<Self, String> {
        match kinds
            .iter()
            .position(|kind| kind.type_id == reference.target)
        {
            Some(to) => Ok(Self {
                reference,
                from,
                to,
            }),
            None => Err(format!(
                "table `{}` refers to table `{}`, which the schema does not have; list it, too",
                reference.table, reference.target_table
            )),
        }
    }

    /// Returns an error for each target that an object lacks, unless its previous state has lacked it, too.
    fn missing(
        &self,
        tables: &Tables,
        object: &dyn Erased,
        old: Option<&dyn Any>,
    ) -> impl Iterator<Item = ReferenceError> {
        let targets = tables.any(self.to);
        let is_own = |key: &[u8]| self.from == self.to && object.encoded_key().as_slice() == key;
        let exists = |key: &[u8]| targets.slot(key).is_some() || is_own(key);
        let keys = (self.reference.missing_keys)(object, old, &exists);
        keys.into_iter()
            .map(|target| self.reference.missing(object.key_text(), target))
    }

    pub(super) const fn cascades(&self) -> bool {
        self.reference.cascades
    }

    /// Visits the objects that refer to a target, until `visit` returns false.
    pub(super) fn visit_referrers(
        &self,
        tables: &Tables,
        target: Row,
        mut visit: impl FnMut(Row) -> bool,
    ) {
        let (key, ordinal) = (tables.any(self.to).key(target.slot), self.from);
        let mut visit = |slot| visit(Row { ordinal, slot });
        tables
            .any(ordinal)
            .visit_slots(self.reference.index, key, &mut visit);
    }
}

/// All references of a schema.
pub(crate) struct Links {
    /// By the ordinal of their table.
    outgoing: Vec<Vec<Arc<Link>>>,
    /// By the ordinal of their target.
    incoming: Vec<Vec<Arc<Link>>>,
}

/// A reference of one object to another.
pub(crate) struct Edge {
    link: Arc<Link>,
    pub(crate) from: Row,
    pub(crate) to: Row,
}

impl Edge {
    pub(super) fn new(link: &Arc<Link>, from: Row, to: Row) -> Self {
        let link = Arc::clone(link);
        Self { link, from, to }
    }

    pub(crate) fn in_use(&self, tables: &Tables) -> ReferenceError {
        let (key, target) = (text(tables, self.from), text(tables, self.to));
        self.link.reference.in_use(key, target)
    }

    pub(crate) fn too_large(&self, tables: &Tables) -> ReferenceError {
        let (key, target) = (text(tables, self.from), text(tables, self.to));
        self.link.reference.too_large(key, target)
    }
}

impl Links {
    /// Collects the references of a schema. Returns `None` if it has none.
    ///
    /// # Errors
    /// If the schema does not have a target.
    pub(super) fn of(kinds: &[&KindDef]) -> Result<Option<Self>, String> {
        let mut links = Vec::new();
        for (from, kind) in kinds.iter().enumerate() {
            for reference in (kind.references)() {
                links.push(Link::resolve(kinds, from, reference)?);
            }
        }
        Ok(Self::between(kinds.len(), links))
    }

    fn between(tables: usize, links: Vec<Link>) -> Option<Self> {
        let (mut outgoing, has_any) = (vec![Vec::new(); tables], !links.is_empty());
        let mut incoming = outgoing.clone();
        for link in links.into_iter().map(Arc::new) {
            incoming[link.to].push(Arc::clone(&link));
            outgoing[link.from].push(link);
        }
        has_any.then_some(Self { outgoing, incoming })
    }

    /// Whether a reference of a table uses this index.
    pub(crate) fn use_index(&self, ordinal: usize, name: &str) -> bool {
        let mut links = self.outgoing[ordinal].iter();
        links.any(|link| link.reference.index == name)
    }

    /// Checks that the targets exist that an object has gained since its previous state.
    pub(crate) fn check_targets(
        &self,
        tables: &Tables,
        object: &DynObject,
        old: Option<&DynObject>,
    ) -> Result<(), ReferenceError> {
        let old = old.map(DynObject::as_any);
        let mut links = self.outgoing[object.ordinal()].iter();
        let missing = links.find_map(|link| link.missing(tables, object.erased(), old).next());
        missing.map_or(Ok(()), Err)
    }

    /// Returns each object of a table with an error for each target that it lacks.
    pub(crate) fn dangling(
        &self,
        tables: &Tables,
        ordinal: usize,
    ) -> Vec<(DynObject, ReferenceError)> {
        let mut dangling = Vec::new();
        tables.any(ordinal).scan(Share::ALL, &mut |_, object| {
            for link in &self.outgoing[ordinal] {
                let errors = link.missing(tables, object.erased(), None);
                dangling.extend(errors.map(|error| (object.clone(), error)));
            }
        });
        dangling
    }

    /// Returns the links through which others can refer to an object.
    pub(crate) fn to(&self, target: Row) -> impl Iterator<Item = &Arc<Link>> {
        self.incoming[target.ordinal].iter()
    }

    /// Returns the targets of an object, and whether each reference cascades.
    pub(crate) fn targets(&self, object: &DynObject) -> Vec<(ObjectId, bool)> {
        let targets = RefCell::new(Vec::new());
        for link in &self.outgoing[object.ordinal()] {
            (link.reference.missing_keys)(object.as_any(), None, &|key| {
                let target = ObjectId(link.to, key.into());
                targets.borrow_mut().push((target, link.cascades()));
                true
            });
        }
        targets.into_inner()
    }

    /// Whether an object outside of a group refers to one within it.
    pub(crate) fn has_other_referrers(&self, tables: &Tables, group: &[Row]) -> bool {
        let (members, mut is_closed) = (group.iter().collect::<HashSet<_>>(), true);
        for target in group {
            for link in self.to(*target) {
                link.visit_referrers(tables, *target, |row| {
                    is_closed &= members.contains(&row);
                    is_closed
                });
            }
        }
        !is_closed
    }
}

fn text(tables: &Tables, row: Row) -> String {
    tables.any(row.ordinal).key_text(row.slot)
}
