#![doc = include_str!("../README.md")]

mod metrics;

mod table;

mod changes;

mod page;

mod routes;

mod inspector;

pub use inspector::Inspector;
pub use metrics::Metrics;
