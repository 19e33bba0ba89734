//! The tests that compare the engine with a simpler model. Add new tests of this kind here and to `main.rs`.
//!
//! The safe twin and the sanitizers build this program, which is much smaller than the whole.

mod indexes;
mod model;
mod queries;
mod support;
mod transactions;
