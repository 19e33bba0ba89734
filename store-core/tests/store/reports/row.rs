//! One table with the indexes that the reports are about.

use std::sync::Arc;

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{CreateError, Index, Meta, Object, Schema, Store, schema};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[object(index = BY_GROUP, index = BY_NUMBER, index = BY_GROUP_AND_NUMBER, index = BY_GROUP_TAG_COLOUR)]
pub(crate) struct Row {
    #[key]
    pub(crate) id: String,
    pub(crate) meta: Meta,
    pub(crate) group: String,
    pub(crate) tags: Vec<String>,
    pub(crate) colours: Vec<String>,
    pub(crate) number: i64,
}

pub(crate) const BY_GROUP: Index<Row, str> =
    Index::non_unique("group", |row, keys| keys.push(&row.group));
pub(crate) const BY_NUMBER: Index<Row, i64> =
    Index::unique("number", |row, keys| keys.push(&row.number));
pub(crate) const BY_GROUP_AND_NUMBER: Index<Row, (String, i64)> =
    Index::non_unique("group and number", |row, keys| {
        keys.push(&(row.group.clone(), row.number));
    });
/// One key for each pair of a tag and a colour.
pub(crate) const BY_GROUP_TAG_COLOUR: Index<Row, ((String, String), String)> =
    Index::non_unique("group, tag, colour", |row, keys| {
        for tag in &row.tags {
            for colour in &row.colours {
                keys.push(&((row.group.clone(), tag.clone()), colour.clone()));
            }
        }
    });

#[derive(Debug)]
pub(crate) struct Rows;

schema! {
    /// One object of any kind.
    pub(crate) enum AnyRow for Rows { Row }
}

impl Schema for Rows {
    type Any = AnyRow;
}

pub(crate) type LocalStore = Store<Rows>;

pub(crate) fn store() -> LocalStore {
    Store::new(Loopback::new()).unwrap()
}

pub(crate) fn row(id: &str, group: &str, number: i64) -> Row {
    Row {
        id: id.to_owned(),
        meta: Meta::default(),
        group: group.to_owned(),
        tags: Vec::new(),
        colours: Vec::new(),
        number,
    }
}

/// Creates rows in one transaction.
pub(crate) fn create(store: &Store<Rows>, rows: impl IntoIterator<Item = Row>) {
    let rows: Vec<Row> = rows.into_iter().collect();
    let created = store.update(|tx| {
        for row in &rows {
            tx.create(row.clone())?;
        }
        Ok::<_, CreateError>(())
    });
    created.unwrap();
}

pub(crate) fn delete(store: &Store<Rows>, id: &str) {
    store.update(|tx| tx.delete::<Row>(id)).unwrap();
}

pub(crate) fn ids<'a>(rows: impl IntoIterator<Item = &'a Arc<Row>>) -> Vec<&'a str> {
    rows.into_iter().map(|row| row.id.as_str()).collect()
}
