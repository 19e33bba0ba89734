//! Reading one state: snapshots, the execution of queries, and pagination.
//!
//! # The way of a query
//!
//! ```text
//!  Query      BY_APP.any_of([a, b]).and(BY_TIME.range(5..)).and(BY_TIME.range(..9)).filter(f)
//!    |
//!    |  scan_plan   The first operand with ranges becomes the scans, and so gives the order. The others are the further operands.
//!    v
//!  ScanPlan   scans: app = a, app = b        further operands: time in 5..9, f
//!    |
//!    |  walk        One walk for each scan yields its pieces. A shortcut skips entries, but keeps the order of the scan.
//!    |
//!    |      the scan's range --- too many rejections ---+--> its intersection with the smallest further operand
//!    |             |                 (shortcut)         +--> the objects of that operand, sorted (shortlist)
//!    v             v                                                  |
//!  Piece    objects that may match <----------------------------------+
//!    |
//!    |  walk        An object is accepted if it matches the further operands, and is no repeat.
//!    v
//!  a reader   rows, owned_rows: in batches      cursor: entry by entry, after a place      key_page: merged by primary key
//! ```
//!
//! A `ScanPlan` never changes. A reader has one `Pass`, with the state that its walks share, and a `Walk` for each scan in progress.
//! Walks see a table as a `TableView`, so only the readers are compiled for each type of object.
//!
//! | step | module | what it decides |
//! |---|---|---|
//! | plan | `scan_plan`, `disjoint` | which ranges to scan. An *or* reads no entry twice |
//! | | `object::condition` | how to check the further operands. Watches use the same form |
//! | run | `walk` | the next piece, and whether to accept its objects. It counts the `work` |
//! | | `range_scan` | at which entry a scan returns an object that has several keys |
//! | | `shortcut`, `shortlist` | when to leave the scan's range, and how to sort |
//! | | `repeats` | which scan of an *or* returns an object |
//! | continue | `key_token`, `page_start`, `pagination` | how a place becomes a token, and whether another release may use it |
//!
//! A walk over one unique key only looks it up. `groups` walks nothing, but subtracts positions in a tree. So does `count`, if each entry
//! of its scans is one object of the result.

pub(crate) mod cursor;
mod disjoint;
pub(crate) mod expires;
pub(crate) mod groups;
pub(crate) mod key_page;
pub(crate) mod key_token;
pub(crate) mod longest_prefix;
pub(crate) mod no_state;
pub(crate) mod owned_rows;
mod page_start;
pub(crate) mod pagination;
mod range_scan;
pub(crate) mod read;
mod repeats;
pub(crate) mod rows;
mod scan_plan;
mod shortcut;
mod shortlist;
pub(crate) mod snapshot;
pub(crate) mod walk;
pub(crate) mod work;
