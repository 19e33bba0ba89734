//! The results: printed as they arrive, and written to `cluster.json`.

use std::fs;
use std::path::PathBuf;

use serde::Serialize;

/// One figure. A value is `None` if it was not measured, or the work did not end in time.
#[derive(Serialize)]
pub(crate) struct Row {
    case: String,
    ours: Option<f64>,
    peer: Option<f64>,
    unit: &'static str,
    peer_name: Option<&'static str>,
    /// Rows with the same title form a plot.
    #[serde(skip_serializing_if = "Option::is_none")]
    plot: Option<Point>,
}

#[derive(Serialize)]
struct Point {
    title: &'static str,
    axis: &'static str,
    size: usize,
}

impl Row {
    pub(crate) fn new(case: impl Into<String>, unit: &'static str, ours: Option<f64>) -> Self {
        Self {
            case: case.into(),
            ours,
            peer: None,
            unit,
            peer_name: None,
            plot: None,
        }
    }

    /// Returns a row that is a point of a plot: `size` is a number of `axis`.
    pub(crate) fn point(
        title: &'static str,
        size: usize,
        axis: &'static str,
        unit: &'static str,
        ours: Option<f64>,
    ) -> Self {
        Self {
            plot: Some(Point { title, axis, size }),
            ..Self::new(format!("{title}: {size} {axis}"), unit, ours)
        }
    }

    pub(crate) fn beside(self, name: &'static str, peer: Option<f64>) -> Self {
        Self {
            peer,
            peer_name: Some(name),
            ..self
        }
    }
}

pub(crate) struct Report {
    rows: Vec<Row>,
    path: PathBuf,
}

impl Report {
    pub(crate) fn new(path: PathBuf) -> Self {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        Self {
            rows: Vec::new(),
            path,
        }
    }

    /// Prints a row, and writes the file again, so that a run that is cut short keeps its results.
    pub(crate) fn add(&mut self, row: Row) {
        let shown = |value: Option<f64>| match value {
            Some(value) if value >= 100.0 || value.fract() == 0.0 => format!("{value:.0}"),
            Some(value) => format!("{value:.2}"),
            None => "-".to_owned(),
        };
        let peer = row
            .peer_name
            .map(|name| format!("{name}: {}", shown(row.peer)));
        let line = format!(
            "{:<84} {:>8} {:<9} {}",
            row.case,
            shown(row.ours),
            row.unit,
            peer.unwrap_or_default()
        );
        println!("{}", line.trim_end());
        self.rows.push(row);
        fs::write(
            &self.path,
            serde_json::to_string_pretty(&self.rows).unwrap() + "\n",
        )
        .unwrap();
    }
}

#[expect(clippy::cast_precision_loss, reason = "figures have few digits")]
pub(crate) const fn float(number: usize) -> f64 {
    number as f64
}

pub(crate) fn megabytes(bytes: usize) -> f64 {
    float(bytes) / 1e6
}

pub(crate) fn median(values: impl IntoIterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<_> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied()
}

/// Returns the quotient of two figures, if both were measured.
pub(crate) fn ratio(dividend: Option<f64>, divisor: Option<f64>) -> Option<f64> {
    Some(dividend? / divisor?)
}
