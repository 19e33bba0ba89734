//! The references between the tables of a schema: whether their targets exist, and what a deletion takes with it.
//!
//! Tables are known only by their ordinals here. So the links of an extension also work on the tables that it lends to its base.

use std::any::Any;
use std::collections::HashSet;
use std::sync::Arc;

use crate::object::key::KeyBuf;
use crate::object::key_text;
use crate::object::reference::{Reference, ReferenceError, References};
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::schema::tables::Tables;

/// A stored object.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Row {
    pub(crate) ordinal: usize,
    pub(crate) slot: u32,
}

/// A reference with the ordinals of its table and of its target.
struct Link {
    reference: Reference,
    from: usize,
    to: usize,
}

impl Link {
    fn resolve<S: Schema>(from: usize, reference: Reference) -> Result<Self, String> {
        let mut kinds = S::kinds().iter();
        match kinds.position(|kind| (kind.type_id)() == reference.target) {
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
    fn missing<S: Schema, O: Kind<S>>(
        &self,
        tables: &Tables<S>,
        object: &O,
        old: Option<&O>,
    ) -> impl Iterator<Item = ReferenceError> {
        let targets = tables.any(self.to);
        let is_own =
            |key: &[u8]| self.from == self.to && KeyBuf::of(object.key()).as_slice() == key;
        let exists = |key: &[u8]| targets.contains(key) || is_own(key);
        let old = old.map(|old| old as &dyn Any);
        let keys = (self.reference.missing_keys)(object, old, &exists);
        keys.into_iter()
            .map(|target| self.reference.missing(key_text(object.key()), target))
    }

    /// Visits the objects that refer to a target, until `visit` returns false.
    fn visit_referrers<S>(
        &self,
        tables: &Tables<S>,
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

/// The objects that one deletion removes, if they are several.
pub(crate) struct Cascade {
    /// Each object comes before its targets, except in a cycle. The last is the one whose deletion was asked for.
    pub(crate) rows: Vec<Row>,
    /// The error to return if they do not fit into a transaction.
    pub(crate) too_large: ReferenceError,
}

impl Links {
    /// Collects the references of a schema. Returns `None` if it has none.
    ///
    /// # Errors
    /// If the schema does not have a target.
    pub(crate) fn of<S: Schema>() -> Result<Option<Self>, String> {
        let mut outgoing = vec![Vec::new(); S::kinds().len()];
        let mut incoming = outgoing.clone();
        for (from, kind) in S::kinds().iter().enumerate() {
            for reference in (kind.references)() {
                let link = Arc::new(Link::resolve::<S>(from, reference)?);
                incoming[link.to].push(Arc::clone(&link));
                outgoing[from].push(link);
            }
        }
        let has_any = outgoing.iter().any(|links| !links.is_empty());
        Ok(has_any.then_some(Self { outgoing, incoming }))
    }

    /// Whether a reference of a table uses this index.
    pub(crate) fn use_index(&self, ordinal: usize, name: &str) -> bool {
        let mut links = self.outgoing[ordinal].iter();
        links.any(|link| link.reference.index == name)
    }

    /// Checks that the targets exist that an object has gained since its previous state.
    pub(crate) fn check_targets<S: Schema, O: Kind<S>>(
        &self,
        tables: &Tables<S>,
        object: &O,
        old: Option<&O>,
    ) -> Result<(), ReferenceError> {
        let mut links = self.outgoing[O::ORDINAL].iter();
        let missing = links.find_map(|link| link.missing(tables, object, old).next());
        missing.map_or(Ok(()), Err)
    }

    /// Returns what the deletion of an object removes; `None` if that is only the object itself.
    ///
    /// # Errors
    /// If an object that would stay refers to one that would be removed.
    pub(crate) fn cascade<S>(
        &self,
        tables: &Tables<S>,
        root: Row,
    ) -> Result<Option<Cascade>, ReferenceError> {
        if self.incoming[root.ordinal].is_empty() {
            return Ok(None);
        }
        let (mut doomed, mut open) = (HashSet::from([root]), vec![root]);
        let mut first = None;
        while let Some(target) = open.pop() {
            let links = self.incoming[target.ordinal].iter();
            for link in links.filter(|link| link.reference.cascades) {
                link.visit_referrers(tables, target, |row| {
                    if doomed.insert(row) {
                        first.get_or_insert((link, row));
                        open.push(row);
                    }
                    true
                });
            }
        }
        let rows = self.ordered(tables, root, &doomed)?;
        Ok(first.map(|(link, row)| {
            let too_large = link
                .reference
                .too_large(text(tables, row), text(tables, root));
            Cascade { rows, too_large }
        }))
    }

    /// Sorts the objects of a cascade by a depth-first search along all references, and checks that none comes from outside.
    fn ordered<S>(
        &self,
        tables: &Tables<S>,
        root: Row,
        doomed: &HashSet<Row>,
    ) -> Result<Vec<Row>, ReferenceError> {
        enum Visit {
            Enter(Row),
            Leave(Row),
        }
        let (mut rows, mut entered) = (Vec::with_capacity(doomed.len()), HashSet::new());
        let mut visits = vec![Visit::Enter(root)];
        while let Some(visit) = visits.pop() {
            match visit {
                Visit::Leave(row) => rows.push(row),
                Visit::Enter(target) if entered.insert(target) => {
                    visits.push(Visit::Leave(target));
                    for link in &self.incoming[target.ordinal] {
                        let mut stays = None;
                        link.visit_referrers(tables, target, |row| {
                            visits.push(Visit::Enter(row));
                            stays = Some(row).filter(|row| !doomed.contains(row));
                            stays.is_none()
                        });
                        if let Some(row) = stays {
                            let (key, target) = (text(tables, row), text(tables, target));
                            return Err(link.reference.in_use(key, target));
                        }
                    }
                }
                Visit::Enter(_) => {}
            }
        }
        Ok(rows)
    }
}

fn text<S>(tables: &Tables<S>, row: Row) -> String {
    tables.any(row.ordinal).key_text(row.slot)
}

/// Returns an object and an error for each reference whose target does not exist.
pub(crate) fn dangling<'a, S: Schema, O: Kind<S>>(
    tables: &Tables<S>,
    objects: impl Iterator<Item = &'a Arc<O>>,
) -> Vec<(Arc<O>, ReferenceError)> {
    let resolve = |reference| {
        Link::resolve::<S>(O::ORDINAL, reference).expect("the store has checked its schema")
    };
    let links: Vec<_> = References::<O>::declared()
        .into_iter()
        .map(resolve)
        .collect();
    let mut dangling = Vec::new();
    for object in objects {
        let errors = links
            .iter()
            .flat_map(|link| link.missing(tables, &**object, None));
        dangling.extend(errors.map(|error| (Arc::clone(object), error)));
    }
    dangling
}
