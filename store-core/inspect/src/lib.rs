// Rustdoc copies no images, so the screenshot becomes an empty one.
//! [picture]: data:image/gif;base64,R0lGODlhAQABAAAAACH5BAEKAAEALAAAAAABAAEAAAICTAEAOw==
//! [tutorial]: crate#in-the-repository
//! [`mirror.js`]: crate#in-the-repository
//! [Metrics]: crate#in-the-repository
//! [problems]: crate#in-the-repository
//! [`Feed::map`]: Feed::map
//! [`Feed::page_secret`]: Feed::page_secret
//! [`Feed::public_keys`]: Feed::public_keys
//! [`Feed::resumable`]: Feed::resumable
//! [`Feed::stop_on`]: Feed::stop_on
//! [`Feed::stream`]: Feed::stream
//! [`Feed`]: Feed
//! [`HttpError`]: HttpError
//! [`Inspector::commands`]: Inspector::commands
//! [`Inspector::service`]: Inspector::service
//! [`Metrics`]: Metrics
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/health.md`
//! - `docs/metrics.md`
//! - `store-core/inspect/page/mirror.js`
//! - `store-core/statehouse/README.md`

mod bearer;
mod json;

mod error;

mod encoders;
mod metrics;

mod limits;
mod output;
mod page_token;

mod table;

mod changes;

mod mirror;
mod page;
mod query;

mod command_body;

mod command_route;
mod feed;
mod probes;
mod routes;
mod server;

mod inspector;

pub use bearer::{bearer_token, token_hash};
pub use command_route::{
    caller_routes, command_route, command_route_without_id, serve_command, serve_command_without_id,
};
pub use error::{HttpError, problem_details};
pub use feed::Feed;
pub use inspector::{AccessChosen, AccessUnchosen, HasAccess, Inspector};
pub use metrics::Metrics;
pub use probes::probes;
pub use query::query_page;
pub use server::serve;
