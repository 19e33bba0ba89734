//! The parameter `filters` of lists and events. The values of one key are alternatives, except for labels; all keys must match.

use std::collections::BTreeMap;

use crate::error::{Error, Result};
use crate::json::{FromJson, Value, Words};
use crate::lookup::Selection;

pub(crate) struct Filters(BTreeMap<String, Values>);

/// `["a"]` from docker-py, or `{"a": true}` from Go.
struct Values(Vec<String>);

impl FromJson for Values {
    fn read(json: &Value) -> Result<Self> {
        Ok(Self(match json {
            Value::Object(_) => BTreeMap::<String, bool>::read(json)?.into_keys().collect(),
            _ => Vec::read(json)?,
        }))
    }
}

impl Filters {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        if text.is_empty() {
            return Ok(Self(BTreeMap::new()));
        }
        let filters = Value::parse(text.as_bytes()).and_then(|json| BTreeMap::read(&json));
        filters
            .map(Self)
            .map_err(|error| error.within(format_args!("filters")))
    }

    /// Fails if there is another key than these.
    pub(crate) fn only(self, keys: &[&str]) -> Result<Self> {
        match self.0.keys().find(|key| !keys.contains(&key.as_str())) {
            Some(key) => Err(Error::invalid(format!(
                "Invalid filter '{key}'; use one of {}",
                keys.join(", ")
            ))),
            None => Ok(self),
        }
    }

    pub(crate) fn values(&self, key: &str) -> &[String] {
        self.0.get(key).map_or(&[], |values| &values.0)
    }

    pub(crate) fn numbers(&self, key: &str, words: &Words) -> Result<Vec<i32>> {
        let number = |word: &String| {
            words
                .number(word)
                .map_err(|error| error.within(format_args!("filters")))
        };
        self.values(key).iter().map(number).collect()
    }

    /// Returns the runtimes to list. The default is containers, because Docker's client crashes on others.
    pub(crate) fn runtimes(&self) -> impl Iterator<Item = &str> {
        let given = self.values("runtime");
        given
            .iter()
            .map(String::as_str)
            .chain(given.is_empty().then_some("container"))
    }

    /// Whether a key has no values, or one that matches.
    pub(crate) fn allows(&self, key: &str, matches: impl Fn(&str) -> bool) -> bool {
        let values = self.values(key);
        values.is_empty() || values.iter().any(|value| matches(value))
    }

    /// Whether there are all labels that a key asks for. An empty value matches any.
    pub(crate) fn allows_labels(
        &self,
        key: &str,
        labels: Option<&BTreeMap<String, String>>,
    ) -> bool {
        self.labels(key).all(|(name, wanted)| {
            let value = labels.and_then(|labels| labels.get(name));
            value.is_some_and(|value| wanted.is_empty() || wanted == value)
        })
    }

    /// Returns the filters that the control API applies to every kind.
    pub(crate) fn selection(&self) -> Selection {
        let mut labels = BTreeMap::new();
        labels.extend(
            self.labels("label")
                .map(|(name, value)| (name.to_owned(), value.to_owned())),
        );
        Selection {
            names: self.values("names").to_vec(),
            name_prefixes: self.values("name").to_vec(),
            id_prefixes: self.values("id").to_vec(),
            labels,
        }
    }

    fn labels(&self, key: &str) -> impl Iterator<Item = (&str, &str)> {
        self.values(key)
            .iter()
            .map(|label| label.split_once('=').unwrap_or((label, "")))
    }
}
