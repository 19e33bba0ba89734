//! `mvcc-core`, at its default isolation level.

use mvcc::{Config, Mvcc};

use super::{Database, Field, Fields, VALID};

#[derive(Mvcc, Clone, Debug)]
struct Thing {
    #[mvcc(primary_key)]
    id: String,
    #[mvcc(index(unique))]
    name: String,
    #[mvcc(index)]
    group: String,
    #[mvcc(index)]
    node: String,
    note: String,
}

pub(super) struct MvccCore(mvcc::Database);

impl Database for MvccCore {
    fn new() -> Self {
        let database = mvcc::Database::open(Config::in_memory()).expect(VALID);
        database.register::<Thing>().expect(VALID);
        Self(database)
    }

    fn insert(&self, objects: Vec<Fields>) {
        let mut tx = self.0.begin();
        for Fields {
            id,
            name,
            group,
            node,
            note,
        } in objects
        {
            tx.insert(Thing {
                id,
                name,
                group,
                node,
                note,
            })
            .expect(VALID);
        }
        tx.commit().expect(VALID);
    }

    fn get(&self, id: &String) -> usize {
        let mut tx = self.0.begin();
        tx.get::<Thing>(id).expect(VALID).expect(VALID).note.len()
    }

    fn update(&self, id: &String, field: &Field) {
        let attempt = || {
            let mut tx = self.0.begin();
            let found = tx.update::<Thing>(id, |thing| match field {
                Field::Note(note) => thing.note = note.clone(),
                Field::Node(node) => thing.node = node.clone(),
            });
            assert!(found?);
            tx.commit()
        };
        // With several writers, it reports conflicts although each has objects of its own.
        while let Err(error) = attempt() {
            assert!(
                matches!(error, mvcc::Error::WriteConflict { .. }),
                "{error}"
            );
            std::thread::yield_now();
        }
    }

    fn scan(&self, group: &String) -> usize {
        let mut tx = self.0.begin();
        let found = tx
            .scan_index(Thing::GROUP, group.clone()..=group.clone())
            .expect(VALID);
        found
            .into_iter()
            .filter(|thing| !thing.note.is_empty())
            .count()
    }
}
