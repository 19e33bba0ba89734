//! Tests of `#[derive(Object)]`. They are one program, so that generic code is compiled once.

mod does_not_compile;
mod options;
