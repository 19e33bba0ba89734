//! Maps of the standard library under a lock, changed in place: no snapshots, no rollback and no watches.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, RwLock};

use super::{Database, Field, Fields, VALID};

pub(super) struct Maps(RwLock<Table>);

/// The indexes lead to IDs.
#[derive(Default)]
struct Table {
    objects: HashMap<String, Arc<Fields>>,
    by_name: BTreeMap<String, String>,
    by_group: BTreeSet<(String, String)>,
    by_node: BTreeSet<(String, String)>,
}

impl Database for Maps {
    fn new() -> Self {
        Self(RwLock::default())
    }

    fn insert(&self, objects: Vec<Fields>) {
        let mut table = self.0.write().expect(VALID);
        for object in objects {
            let id = || object.id.clone();
            assert!(table.by_name.insert(object.name.clone(), id()).is_none());
            table.by_group.insert((object.group.clone(), id()));
            table.by_node.insert((object.node.clone(), id()));
            assert!(table.objects.insert(id(), Arc::new(object)).is_none());
        }
    }

    fn get(&self, id: &String) -> usize {
        self.0.read().expect(VALID).objects[id].note.len()
    }

    fn update(&self, id: &String, field: &Field) {
        let table = &mut *self.0.write().expect(VALID);
        let object = Arc::make_mut(table.objects.get_mut(id).expect(VALID));
        match field {
            Field::Note(note) => object.note = note.clone(),
            Field::Node(node) => {
                let old = std::mem::replace(&mut object.node, node.clone());
                let (_, id) = table.by_node.take(&(old, id.clone())).expect(VALID);
                table.by_node.insert((node.clone(), id));
            }
        }
    }

    fn scan(&self, group: &String) -> usize {
        let table = self.0.read().expect(VALID);
        let entries = table.by_group.range((group.clone(), String::new())..);
        let entries = entries.take_while(|(other, _)| other == group);
        let objects = entries.map(|(_, id)| &table.objects[id]);
        objects.filter(|object| !object.note.is_empty()).count()
    }
}
