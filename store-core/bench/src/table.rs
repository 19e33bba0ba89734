//! Prints tables in Markdown, a row as soon as it is measured.

use crate::worker::Worker;

/// Prints the head of a table with a column for each worker.
pub(crate) fn print_head(title: &str, workers: &[Worker]) {
    let systems: Vec<_> = workers.iter().map(|worker| worker.system).collect();
    print_columns(title, &systems);
}

/// Prints the head of a table.
pub(crate) fn print_columns(title: &str, systems: &[&str]) {
    println!("\n| {title} | {} |", systems.join(" | "));
    println!("|---|{}", "---|".repeat(systems.len()));
}

/// Prints a row, with about three significant digits. NaN stands for a figure that was not measured.
pub(crate) fn print_row(label: &str, figures: &[f64]) {
    let cell = |figure: &f64| match figure {
        _ if figure.is_nan() => String::new(),
        ..0.1 => format!("{figure:.3}"),
        ..10.0 => format!("{figure:.2}"),
        ..100.0 => format!("{figure:.1}"),
        _ => format!("{figure:.0}"),
    };
    let cells: Vec<_> = figures.iter().map(cell).collect();
    println!("| {label} | {} |", cells.join(" | "));
}
