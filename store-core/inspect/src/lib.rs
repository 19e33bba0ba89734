#![doc = include_str!("../README.md")]

mod error;

mod encoders;
mod metrics;

mod limits;
mod output;

mod table;

mod changes;

mod mirror;
mod page;
mod query;

mod feed;
mod probes;
mod routes;

mod inspector;

pub use error::HttpError;
pub use feed::Feed;
pub use inspector::Inspector;
pub use metrics::Metrics;
pub use probes::probes;
#[expect(deprecated, reason = "released programs use it")]
pub use query::{query_events, query_page};
