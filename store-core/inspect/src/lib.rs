#![doc = include_str!("../README.md")]

mod error;
mod metrics;

mod limits;

mod table;

mod changes;

mod page;
mod query;

mod routes;

mod inspector;

pub use error::HttpError;
pub use inspector::Inspector;
pub use metrics::Metrics;
pub use query::{query_events, query_page};
