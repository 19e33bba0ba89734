//! `store-core`, with a derived table, a log in memory and default options.

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{CreateError, Meta, Object, Read as _, Schema, Store, schema};

use super::{Database, Field, Fields, VALID};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(exact)]
struct Thing {
    #[key]
    id: String,
    meta: Meta,
    #[unique]
    name: String,
    #[index]
    group: String,
    #[index]
    node: String,
    note: String,
}

#[derive(Debug)]
struct Things;
schema! { enum AnyObject for Things { Thing } }
impl Schema for Things {
    type Any = AnyObject;
}

pub(super) struct Ours(Store<Things>);

impl Database for Ours {
    fn new() -> Self {
        Self(Store::new(Loopback::new()).expect(VALID))
    }

    fn insert(&self, objects: Vec<Fields>) {
        let things: Vec<_> = objects.into_iter().map(thing).collect();
        let insert = self.0.submit(|tx| {
            for thing in things {
                tx.create(thing)?;
            }
            Ok::<_, CreateError>(())
        });
        insert.wait().expect(VALID);
    }

    fn get(&self, id: &String) -> usize {
        self.0.view().get::<Thing>(id).expect(VALID).note.len()
    }

    fn update(&self, id: &String, field: Field) {
        let update = self.0.submit(|tx| {
            tx.modify::<Thing>(id, |thing| match field {
                Field::Note(note) => thing.note = note,
                Field::Node(node) => thing.node = node,
            })
        });
        update.wait().expect(VALID);
    }

    fn scan(&self, group: &String) -> usize {
        let view = self.0.view();
        view.find(Thing::BY_GROUP.eq(group))
            .filter(|thing| !thing.note.is_empty())
            .count()
    }
}

fn thing(fields: Fields) -> Thing {
    let Fields {
        id,
        name,
        group,
        node,
        note,
    } = fields;
    Thing {
        id,
        meta: Meta::default(),
        name,
        group,
        node,
        note,
    }
}
