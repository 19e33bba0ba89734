//! `store-core`, with a derived table, a log in memory and default options: once declared exact, and once with the check of each write.

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{CreateError, Meta, Object, Read as _, Store, schema};

use super::{Database, Field, Fields, VALID};

/// Most objects have an enum.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
enum Stage {
    #[default]
    Queued,
    Running,
}

macro_rules! database {
    ($name:ident $(, #[$attribute:meta])?) => {
        pub(crate) mod $name {
            use super::*;

            #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
            $(#[$attribute])?
            pub(crate) struct Thing {
                #[key]
                id: String,
                meta: Meta,
                #[unique]
                name: String,
                #[index]
                group: String,
                #[index]
                node: String,
                pub(crate) note: String,
                stage: Stage,
            }

            schema! { pub(crate) struct Things { Thing } }

            pub(crate) struct Ours(pub(crate) Store<Things>);

            impl Database for Ours {
                fn new() -> Self {
                    Self(Store::new(Loopback::new()).expect(VALID))
                }

                fn insert(&self, objects: Vec<Fields>) {
                    let thing = |Fields { id, name, group, node, note }| {
                        Thing { id, name, group, node, note, ..Thing::default() }
                    };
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

                fn update(&self, id: &String, field: &Field) {
                    let update = self.0.update(|tx| {
                        tx.modify::<Thing>(id, |thing| match field {
                            Field::Note(note) => thing.note = note.clone(),
                            Field::Node(node) => thing.node = node.clone(),
                        })
                    });
                    update.expect(VALID);
                }

                fn scan(&self, group: &String) -> usize {
                    let view = self.0.view();
                    view.find(Thing::BY_GROUP.eq(group))
                        .filter(|thing| !thing.note.is_empty())
                        .count()
                }
            }
        }
    };
}

database!(exact, #[object(exact)]);
database!(checked);
