//! Reading one state: snapshots, the execution of queries, and pagination.

pub(crate) mod cursor;
pub(crate) mod disjoint;
pub(crate) mod expires;
pub(crate) mod key_page;
pub(crate) mod key_token;
pub(crate) mod longest_prefix;
mod page_start;
pub(crate) mod pagination;
pub(crate) mod range_scan;
pub(crate) mod read;
pub(crate) mod rows;
pub(crate) mod scan_plan;
mod shortcut;
mod shortlist;
pub(crate) mod snapshot;
mod walk;
