//! Draws the plots of `cargo xtask bench cluster`, from its results.

mod chart;

use std::path::PathBuf;
use std::{env, fs};

use anyhow::{Context as _, Result};
use serde::Deserialize;

use crate::chart::{Chart, render};

#[derive(Deserialize)]
struct Row {
    ours: Option<f64>,
    peer: Option<f64>,
    unit: String,
    peer_name: Option<String>,
    plot: Option<Point>,
}

#[derive(Deserialize)]
struct Point {
    title: String,
    axis: String,
    size: f64,
}

/// Writes the plots beside the results, if any row is a point of one.
fn main() -> Result<()> {
    let results = env::args_os().nth(1).map(PathBuf::from);
    let results = results.context("usage: plot-cluster RESULTS.json")?;
    let read = || anyhow::Ok(serde_json::from_slice(&fs::read(&results)?)?);
    let charts = charts(read().with_context(|| format!("failed to read {}", results.display()))?);
    println!("results: {}", results.display());
    if !charts.is_empty() {
        let path = results.with_extension("svg");
        fs::write(&path, render(&charts, 2)?)
            .with_context(|| format!("failed to write {}", path.display()))?;
        println!("plots: {}", path.display());
    }
    Ok(())
}

fn charts(rows: Vec<Row>) -> Vec<Chart> {
    let mut charts: Vec<Chart> = Vec::new();
    for row in rows {
        let Some(Point { title, axis, size }) = row.plot else {
            continue;
        };
        let known = charts.iter().position(|chart| chart.title == title);
        let chart = match known {
            Some(index) => &mut charts[index],
            None => charts.push_mut(Chart {
                title,
                across: axis,
                up: row.unit,
                lines: Vec::new(),
            }),
        };
        let ours = Some("Statehouse".to_owned()).zip(row.ours);
        for (name, value) in ours.into_iter().chain(row.peer_name.zip(row.peer)) {
            match chart.lines.iter_mut().find(|(label, _)| *label == name) {
                Some((_, points)) => points.push((size, value)),
                None => chart.lines.push((name, vec![(size, value)])),
            }
        }
    }
    charts
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rows_with_one_title_form_a_plot_without_the_missing_values() {
        let point = |size, peer: Option<f64>| json!({"ours": 1.0, "peer": peer, "unit": "s", "peer_name": "Docker", "plot": {"title": "time", "axis": "tasks", "size": size}});
        let rows = json!([point(10, Some(30.0)), {"ours": 7.0, "unit": "MB"}, point(1_000, None)]);
        let svg = render(&charts(serde_json::from_value(rows).unwrap()), 2).unwrap();
        assert_eq!(svg.matches("<circle").count(), 3);
        assert!(
            ["time", "tasks", "Docker"]
                .iter()
                .all(|text| svg.contains(text))
        );
    }
}
