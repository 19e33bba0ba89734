//! The indexes that the program shows. The page filters by them, and links those that are references.

use std::any::Any;
use std::borrow::Borrow as _;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use store_core::__private::TypeVisitor;
use store_core::internal::{for_each_key, target_of};
use store_core::{Index, Key, Object, Query};

use crate::key_text::{key_text, parse_key};

const OF_ITS_TABLE: &str = "an index is asked only about its own table";

type Find = dyn Fn(&str) -> serde_json::Result<Box<dyn Any>> + Send + Sync;
type KeyTexts = dyn Fn(&dyn Any) -> Vec<String> + Send + Sync;

/// An index without the types of its objects and keys.
struct Shown {
    table: &'static str,
    name: &'static str,
    /// The table to which its keys refer.
    target: Option<&'static str>,
    /// Parses a key, and returns the query for it.
    find: Box<Find>,
    key_texts: Box<KeyTexts>,
}

/// The indexes of all tables.
#[derive(Default)]
pub(crate) struct Indexes(Vec<Shown>);

impl Indexes {
    /// Forgets the indexes of a table.
    pub(crate) fn remove(&mut self, table: &str) {
        self.0.retain(|it| it.table != table);
    }

    /// Forgets the indexes of the tables that are not shown, and that any index refers to one of them.
    pub(crate) fn restrict(&mut self, is_shown: impl Fn(&str) -> bool) {
        self.0.retain(|it| is_shown(it.table));
        for index in &mut self.0 {
            index.target.take_if(|table| !is_shown(table));
        }
    }

    fn of(&self, table: &str) -> impl Iterator<Item = &Shown> {
        self.0.iter().filter(move |it| it.table == table)
    }

    pub(crate) fn names(&self, table: &str) -> Vec<&'static str> {
        self.of(table).map(|it| it.name).collect()
    }

    /// Returns the query for the objects that have this key in an index, or what is wrong with the name or the key.
    pub(crate) fn find<O: Object>(&self, name: &str, key: &str) -> Result<Query<O>, String> {
        let index = self.of(O::TABLE).find(|it| it.name == name);
        let index =
            index.ok_or_else(|| format!("no such index; there are {:?}", self.names(O::TABLE)))?;
        let query = (index.find)(key)
            .map_err(|error| format!("this is not a value of the index {name}: {error}"))?;
        Ok(*query.downcast().expect(OF_ITS_TABLE))
    }

    /// Lists the objects to which this one refers.
    pub(crate) fn references<O: Object>(&self, object: &O) -> Vec<Value> {
        let mut references = Vec::new();
        for index in self.of(O::TABLE).filter(|it| it.target.is_some()) {
            let describe = |key| json!({ "index": index.name, "table": index.target, "key": key });
            references.extend((index.key_texts)(object).into_iter().map(describe));
        }
        references
    }

    /// Lists the indexes that refer to a table.
    pub(crate) fn referrers(&self, table: &str) -> Value {
        let referrers = self.0.iter().filter(|it| it.target == Some(table));
        referrers
            .map(|it| json!({ "table": it.table, "index": it.name }))
            .collect()
    }
}

impl TypeVisitor for Indexes {
    fn encoded<O: Object>(&mut self) {}

    fn derived<O: Object>(&mut self) {}

    fn index<O: Object, K>(&mut self, index: Index<O, K>)
    where
        K: Key + Serialize + ToOwned<Owned: DeserializeOwned> + ?Sized + 'static,
    {
        let (table, name) = (O::TABLE, index.name());
        if self.of(table).any(|it| it.name == name) {
            return;
        }
        self.0.push(Shown {
            table,
            name,
            target: target_of::<O>(name),
            find: Box::new(move |text| Ok(Box::new(index.eq(parse_key::<K>(text)?.borrow())))),
            key_texts: Box::new(move |object| {
                let (object, mut texts) = (object.downcast_ref().expect(OF_ITS_TABLE), Vec::new());
                for_each_key(index, object, |key| texts.push(key_text(key)));
                texts
            }),
        });
    }
}
