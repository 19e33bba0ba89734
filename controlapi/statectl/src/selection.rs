//! Filters of lists: `--filter KEY=VALUE`.

use std::collections::BTreeMap;

use crate::error::Error;

/// Filters for the objects of one kind.
///
/// An object must match one value of each key, and all labels. Without filters, all objects match.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Selection {
    pub(super) names: Vec<String>,
    pub(super) name_prefixes: Vec<String>,
    pub(super) id_prefixes: Vec<String>,
    pub(super) labels: BTreeMap<String, String>,
    /// Filters that only this kind has.
    pub(super) special: Vec<(&'static str, String)>,
}

impl Selection {
    /// Parses filters. `special` contains the keys that only this kind has.
    ///
    /// # Errors
    /// If a filter has no value, or an unknown key.
    pub(super) fn parse(
        filters: &[String],
        special: &'static [&'static str],
    ) -> Result<Self, Error> {
        let mut selection = Self::default();
        for filter in filters {
            let Some((key, value)) = filter
                .split_once('=')
                .filter(|(_, value)| !value.is_empty())
            else {
                return Err(Error::Usage(format!(
                    "invalid filter {filter:?}; write KEY=VALUE"
                )));
            };
            match (key, value.strip_suffix('*')) {
                ("name", Some(prefix)) => selection.name_prefixes.push(prefix.into()),
                ("name", None) => selection.names.push(value.into()),
                ("id", _) => selection.id_prefixes.push(value.into()),
                ("label", _) => {
                    // For the server, an empty value means any value.
                    let (label, value) = value.split_once('=').unwrap_or((value, ""));
                    selection.labels.insert(label.into(), value.into());
                }
                _ => match special.iter().find(|known| **known == key) {
                    Some(known) => selection.special.push((known, value.into())),
                    None => return Err(unknown(key, special)),
                },
            }
        }
        Ok(selection)
    }

    /// Selects objects with this name.
    pub(super) fn of_name(name: &str) -> Self {
        Self {
            names: vec![name.into()],
            ..Self::default()
        }
    }

    /// Selects objects whose names start with a prefix.
    pub(super) fn of_name_prefix(prefix: &str) -> Self {
        Self {
            name_prefixes: vec![prefix.into()],
            ..Self::default()
        }
    }

    /// Selects objects whose IDs start with a prefix.
    pub(super) fn of_id_prefix(prefix: &str) -> Self {
        Self {
            id_prefixes: vec![prefix.into()],
            ..Self::default()
        }
    }

    /// Returns the values of a key that only this kind has.
    pub(super) fn special(&self, key: &str) -> impl Iterator<Item = &str> {
        self.special
            .iter()
            .filter(move |(known, _)| *known == key)
            .map(|(_, value)| value.as_str())
    }

    /// Returns the values of a key as numbers of an enum.
    ///
    /// # Errors
    /// If the enum has no such value.
    pub(super) fn numbers<E: TryFrom<i32>>(
        &self,
        key: &str,
        name: impl Fn(&E) -> &'static str,
    ) -> Result<Vec<i32>, Error> {
        self.choices(key, enum_values(name))
    }

    /// Returns what the values of a key stand for.
    ///
    /// # Errors
    /// If a value is none of the known names.
    pub(super) fn choices<T: Copy>(
        &self,
        key: &str,
        known: impl Iterator<Item = (T, String)>,
    ) -> Result<Vec<T>, Error> {
        let known: Vec<_> = known.collect();
        let parse = |value: &str| {
            let found = known
                .iter()
                .find(|(_, name)| value.eq_ignore_ascii_case(name));
            found.map(|(choice, _)| *choice).ok_or_else(|| {
                let names: Vec<_> = known.iter().map(|(_, name)| name.as_str()).collect();
                Error::Usage(no_value(key, value, &names))
            })
        };
        self.special(key).map(parse).collect()
    }
}

/// Upper limit for numbers of enums. The states of tasks go up to 832.
const NUMBER_MAX: i32 = 1_023;

/// Returns the numbers of an enum with their names, as users write them: in lower case, with hyphens.
pub(super) fn enum_values<E: TryFrom<i32>>(
    name: impl Fn(&E) -> &'static str,
) -> impl Iterator<Item = (i32, String)> {
    (0..=NUMBER_MAX).filter_map(move |number| {
        let value = E::try_from(number).ok()?;
        Some((number, name(&value).to_lowercase().replace('_', "-")))
    })
}

/// Returns the error text for an invalid value of a filter.
pub(super) fn no_value(key: &str, value: &str, known: &[&str]) -> String {
    format!(
        "invalid value {value:?} of the filter {key}; expected {}",
        known.join(", ")
    )
}

fn unknown(key: &str, special: &[&str]) -> Error {
    let known = ["id", "name", "label"]
        .iter()
        .chain(special)
        .copied()
        .collect::<Vec<_>>()
        .join(", ");
    Error::Usage(format!("unknown filter {key:?}; expected {known}"))
}

#[cfg(test)]
mod tests {
    use store_objects::wire::{NodeRole, TaskState};

    use super::*;

    fn parse(filters: &[&str]) -> Result<Selection, String> {
        let filters: Vec<String> = filters.iter().map(ToString::to_string).collect();
        Selection::parse(&filters, &["role"]).map_err(|error| error.to_string())
    }

    #[test]
    fn names_can_end_with_a_star() {
        let selection = parse(&["name=web", "name=a*", "id=0ab"]).unwrap();
        assert_eq!(selection.names, ["web"]);
        assert_eq!(selection.name_prefixes, ["a"]);
        assert_eq!(selection.id_prefixes, ["0ab"]);
    }

    #[test]
    fn a_label_needs_no_value() {
        let selection = parse(&["label=tier=front", "label=green"]).unwrap();
        let labels =
            [("green", ""), ("tier", "front")].map(|(key, value)| (key.into(), value.into()));
        assert_eq!(selection.labels, labels.into());
    }

    #[test]
    fn enum_values_are_in_lower_case() {
        let selection = parse(&["role=manager", "role=WORKER"]).unwrap();
        assert_eq!(
            selection.numbers("role", NodeRole::as_str_name).unwrap(),
            [1, 0]
        );
        let error = parse(&["role=king"])
            .unwrap()
            .numbers("role", NodeRole::as_str_name)
            .unwrap_err();
        assert_eq!(
            error.to_string(),
            "invalid value \"king\" of the filter role; expected worker, manager"
        );
    }

    #[test]
    fn every_state_of_a_task_is_a_value() {
        let all = (0..=i32::from(u16::MAX)).filter_map(|number| TaskState::try_from(number).ok());
        for state in all {
            let filter = format!("role={}", state.as_str_name());
            assert_eq!(
                parse(&[&filter])
                    .unwrap()
                    .numbers("role", TaskState::as_str_name)
                    .unwrap(),
                [i32::from(state)]
            );
        }
    }

    #[test]
    fn unknown_filters_are_errors() {
        assert_eq!(
            parse(&["mode=global"]).unwrap_err(),
            "unknown filter \"mode\"; expected id, name, label, role"
        );
        assert_eq!(
            parse(&["web"]).unwrap_err(),
            "invalid filter \"web\"; write KEY=VALUE"
        );
        assert!(parse(&["name="]).is_err());
    }
}
