//! Output formats: tables, lists of fields, JSON and YAML.
//!
//! Control characters in text from the server are escaped, because they could change the terminal. Widths are counted in
//! characters.

mod applicable;

use std::fmt::Write as _;

use serde::Serialize;
use store_objects::Annotated;
use store_objects::wire::Service;

use self::applicable::Node;
use crate::error::Error;
use crate::printable::printable;

/// Output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Format {
    /// Table
    #[default]
    Table,
    /// Table with more columns
    Wide,
    /// JSON: an array for a list, otherwise an object
    Json,
    /// The same as YAML
    Yaml,
    /// Only names, one per line
    Name,
}

/// A table with columns as wide as their content.
#[derive(Debug)]
pub(super) struct Table {
    header: Vec<&'static str>,
    rows: Vec<Vec<String>>,
}

impl Table {
    /// Returns a table without rows.
    pub(super) fn new(header: &[&'static str]) -> Self {
        Self {
            header: header.to_vec(),
            rows: Vec::new(),
        }
    }

    /// Adds a row with one cell per column.
    pub(super) fn row<const N: usize>(&mut self, cells: [String; N]) {
        assert_eq!(N, self.header.len(), "a row has a cell for each column");
        self.rows.push(cells.map(|cell| printable(&cell)).into());
    }

    /// Adds a column on the right, with one cell per row.
    pub(super) fn column(&mut self, header: &'static str, cells: impl IntoIterator<Item = String>) {
        self.header.push(header);
        for (row, cell) in self.rows.iter_mut().zip(cells) {
            row.push(printable(&cell));
        }
        assert!(
            self.rows.iter().all(|row| row.len() == self.header.len()),
            "a column has a cell for each row"
        );
    }

    /// Returns the lines. Each ends with a newline.
    pub(super) fn render(&self, headers: bool) -> String {
        let header: Vec<String> = self.header.iter().map(ToString::to_string).collect();
        let lines = headers.then_some(&header).into_iter().chain(&self.rows);
        let mut widths = vec![0; self.header.len()];
        for line in lines.clone() {
            for (width, cell) in widths.iter_mut().zip(line) {
                *width = cell.chars().count().max(*width);
            }
        }
        let mut out = String::new();
        for line in lines {
            let start = out.len();
            for (cell, &width) in line.iter().zip(&widths) {
                _ = write!(out, "{cell:width$}  ");
            }
            out.truncate(start + out[start..].trim_end().len());
            out.push('\n');
        }
        out
    }
}

/// Names and values of fields, one per line. Empty values are left out.
#[derive(Debug, Default)]
pub(super) struct Fields(Vec<(&'static str, String)>);

impl Fields {
    /// Adds a line.
    pub(super) fn put(&mut self, label: &'static str, value: impl Into<String>) {
        self.0.push((label, printable(&value.into())));
    }

    /// Adds a line for each value. Only the first line has the label.
    pub(super) fn put_all(
        &mut self,
        label: &'static str,
        values: impl IntoIterator<Item = String>,
    ) {
        for (at, value) in values.into_iter().enumerate() {
            self.0
                .push((if at == 0 { label } else { "" }, printable(&value)));
        }
    }

    /// Returns the lines. Each ends with a newline.
    pub(super) fn render(&self) -> String {
        let shown = self.0.iter().filter(|(_, value)| !value.is_empty());
        let width = shown
            .clone()
            .map(|(label, _)| label.len() + 1)
            .max()
            .unwrap_or_default();
        let mut out = String::new();
        for (label, value) in shown {
            let label = if label.is_empty() {
                String::new()
            } else {
                format!("{label}:")
            };
            _ = writeln!(out, "{label:width$} {value}");
        }
        out
    }
}

/// Returns an object or a list as JSON, with a newline at the end.
pub(super) fn json<T: Serialize + ?Sized>(value: &T) -> Result<String, serde_json::Error> {
    serde_json::to_string_pretty(value).map(|text| text + "\n")
}

/// Like [`json`], for objects of a kind. The policies of a service state what `apply` would otherwise change.
pub(super) fn json_of<K: Annotated>(
    value: &(impl Serialize + ?Sized),
) -> Result<String, serde_json::Error> {
    if K::KIND == Service::KIND {
        json(&Node::of(value)?)
    } else {
        json(value)
    }
}

/// Returns an object or a list as YAML, with a newline at the end. File modes are octal.
pub(super) fn yaml<T: Serialize + ?Sized>(value: &T) -> Result<String, Error> {
    let mut node = Node::of(value)?;
    node.make_modes_octal();
    let mut text = serde_saphyr::to_string(&node)?;
    if !text.ends_with('\n') {
        text.push('\n');
    }
    Ok(text)
}

/// Returns `key=value` of all pairs, in one line.
pub(super) fn pairs<'a>(pairs: impl IntoIterator<Item = (&'a String, &'a String)>) -> String {
    let pairs: Vec<_> = pairs
        .into_iter()
        .map(|(key, value)| format!("{key}={value}"))
        .collect();
    pairs.join(", ")
}

/// Returns the name of an enum's value, or its number if it has no name.
pub(super) fn enum_name<E: TryFrom<i32>>(number: i32, name: impl Fn(&E) -> &'static str) -> String {
    E::try_from(number).map_or_else(|_| number.to_string(), |value| name(&value).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table() -> Table {
        let mut table = Table::new(&["ID", "NAME"]);
        table.row(["1".into(), "über".into()]);
        table.row(["22".into(), String::new()]);
        table
    }

    #[test]
    fn columns_are_aligned_without_trailing_spaces() {
        assert_eq!(table().render(true), "ID  NAME\n1   über\n22\n");
        assert_eq!(table().render(false), "1   über\n22\n");
    }

    #[test]
    fn a_column_can_be_added() {
        let mut table = table();
        table.column("AGE", ["old".into(), "new".into()]);
        assert_eq!(
            table.render(true),
            "ID  NAME  AGE\n1   über  old\n22        new\n"
        );
    }

    #[test]
    fn control_characters_are_escaped() {
        let mut table = Table::new(&["NAME"]);
        table.row(["a\u{1b}[2Jb\nc".into()]);
        assert_eq!(table.render(false), "a\\u{1b}[2Jb\\nc\n");
    }

    #[test]
    fn empty_fields_are_left_out() {
        let mut fields = Fields::default();
        fields.put("ID", "7");
        fields.put("Driver", "");
        fields.put_all("Env", ["A=1".into(), "B=2".into()]);
        fields.put_all("Ports", []);
        assert_eq!(fields.render(), "ID:  7\nEnv: A=1\n     B=2\n");
    }

    #[test]
    fn an_enum_value_without_a_name_is_its_number() {
        use store_objects::wire::TaskState;
        assert_eq!(enum_name(512, TaskState::as_str_name), "RUNNING");
        assert_eq!(enum_name(513, TaskState::as_str_name), "513");
    }
}
