//! Tests of the reader.

mod generated;
mod recorded;
mod writer;
