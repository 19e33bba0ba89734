//! Runs the saved inputs of the fuzz targets: those that once failed, and a few with good coverage.
//!
//! `cargo xtask verify fuzz` searches for new ones. Save an input that fails in `fuzz/corpus`, with a file name that says
//! what was wrong.

#[path = "../../fuzz/src/table/mod.rs"]
mod table;

use std::fs;
use std::path::Path;

#[test]
fn the_saved_inputs_of_table_match_the_model() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus/table");
    let mut inputs: Vec<_> = fs::read_dir(corpus)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    inputs.sort();
    assert!(!inputs.is_empty());
    for input in inputs {
        println!("{}", input.display());
        table::run(&fs::read(input).unwrap());
    }
}
