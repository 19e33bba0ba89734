//! Tests of the tree against a plain map, and of the memory against its safe twin and against misuse.

mod any_arc;
mod misuse;
#[cfg(not(feature = "safe-memory"))]
mod owners;
mod tree;
#[cfg(not(feature = "safe-memory"))]
mod twin;
