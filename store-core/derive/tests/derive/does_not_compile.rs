//! Mistakes in a declaration: each file under `ui/` has some, and the file beside it has the compiler's errors.
//!
//! `TRYBUILD=overwrite cargo test -p store-derive --test derive does_not_compile` updates the errors.

#[test]
fn mistakes_are_reported_where_they_are() {
    trybuild::TestCases::new().compile_fail("tests/ui/*.rs");
}
