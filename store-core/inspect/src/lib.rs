//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! # The API
//!
//! | `GET` | returns |
//! |---|---|
//! | `/` | the page |
//! | `/api/overview` | `version`, `has_state`, `watches`, `is_flush_overdue`, `is_checkpoint_failing`, `problems` with their public texts and advice, `tables` with their `indexes`, `reconcilers` and `tasks` with their last errors, and `cluster` with its `certificate_expiry` and `members`. Their `differing_tables` come from `compare_members` |
//! | `/api/tables/NAME?limit=N&after=KEY` | `rows` in key order, the `next` value for `after`, and the `position` of the state. Default: 50 rows; at most 1 000, or about 4 MiB |
//! | `/api/tables/NAME?index=INDEX&value=KEY` | the same, with only the rows that have this key in a [shown index](Inspector::index) |
//! | `/api/tables/NAME?key=KEY` | the same, with one row or none |
//! | `/api/tables/NAME/changes?after=POSITION` | a line of JSON for each transaction, with `position` and `changes`. At most 64 such streams |
//! | `/metrics` | the [metrics](#metrics) |
//!
//! A row has `key`, `version` and `object`. Write a key that is not a string as JSON: `7`, `["web",80]`. Each response shows the newest
//! state of this member. If an object has no JSON form, `object` is a text with the reason. A row that refers to other shown objects has
//! `references`, each with `index`, `table` and `key`. A page's `referrers` are the indexes that refer to its table.
//!
//! A member that waits to be added or bootstrapped has no state. Its overview then has `has_state: false` and no tables, a request for rows
//! gets status 503, and a stream of changes begins when the state has arrived.
//!
//! A line with `reset` means: read the table again. The stream begins with a reset if you omit `after`. It also resets when the client
//! falls behind, or more than 1 000 changes arrive at once. Empty lines keep the connection open.
//!
//! The page shows a disk that hangs, checkpoints that fail, and a certificate that expires within a week.
//!
//! # Probes
//!
//! `probes(&store)` returns the routes `/healthz` and `/readyz`, which need no token and show no data. They fail according to the severity
//! of the store's problems (`docs/operations/health.md`). `/readyz` also fails unless a linearizable read succeeds within 0.8 s.
//! `/readyz?voter` also fails while a member has no vote. Use it if readiness decides which member may stop, as with a disruption budget.
//!
//! # Queries in your own routes
//!
//! A [`Feed`] serves the queries of one table, as [streams](#streams) and in pages. Its error type is [`HttpError`], to which `?` also
//! converts command errors. `bearer_token` reads the token of a request, for your own authentication.
//!
//! An object with an infinite number or a NaN has no JSON form. The pages and streams that contain it fail, and all others work. To serve
//! such an object, give the number another form with [`Feed::map`]. A `serde_json::Value` cannot hold the number either, so convert it
//! before you pass it to `json!`.
//!
//! ## Pages of a mapped feed
//!
//! A page token contains the keys of the page's last object. After [`Feed::map`], a token is therefore encrypted unless those keys are
//! public:
//!
//! | the feed | its tokens | they work on |
//! |---|---|---|
//! | keeps the key field under its name, and the pages are in the order of that key | are plain | any server |
//! | has [`Feed::public_keys`] | are plain | any server |
//! | has [`Feed::page_secret`] | are encrypted | any server with that secret |
//! | any other | are encrypted with a random secret | the process that has made them. Others answer with status 400 |
//!
//! A stream must send the primary keys. So it ends with an error if the map hides the key field, unless the feed has [`Feed::public_keys`].
//!
//! # Commands
//!
//! `command_route(commands)` serves `POST /requests/ID`, with the command as its JSON body. `PUT` works, too. The answer is
//! `{"value":REPLY,"position":"VERSION@EPOCH"}`. `caller_routes` also names the caller of each command, with your extractor. A route of
//! your own can call `serve_command`. The crate `store-client` is the client for all of them.
//!
//! The client chooses the ID, such as a UUID, and sends `content-type: application/json`. After status 503 or a lost answer, it repeats the
//! request with the same ID, on any server. Within the server's retry window, 60 s by default, that never runs the command twice. Once
//! other commands have evicted the receipt, the answer is `already-run`. A busy server that no longer knows all IDs of that window answers
//! `unprotected`.
//!
//! The header `statehouse-since` lifts both the time limit and that refusal. It is only for an ID that has had no attempt without it:
//!
//! 1. Get a recent version: the number before the `@` of any position. If you have none, send the request with `statehouse-since: ask`.
//!    That request never runs, and its error `version-needed` has a version in the field `since`.
//! 2. Send that version with each attempt. If the server has dropped any receipt that is newer, it cannot tell whether the command has run.
//!    It then runs nothing, and answers `receipt-expired`, with a newer version in `since`.
//! 3. After `receipt-expired`, try that newer version only if you know that no earlier attempt has run. Otherwise, the outcome is unknown.
//!
//! If the ID may have had attempts before that version, also send `statehouse-maybe-retry: true`. The server then makes both checks.
//!
//! In a cluster, each answer has the header `statehouse-role`, with `leader` or `follower`. Commands are fastest at the leader. A request
//! without a body runs nothing, so a client can use it to ask for the role.
//!
//! `command_route_without_id(commands)` serves `POST /requests`, and `serve_command_without_id` is its handler for a route of your own.
//! Such a command leaves no receipt, so a repeated request runs again. If it changes nothing, it adds nothing to the log.
//!
//! # Errors
//!
//! An error is a status with a plain text. A client whose `Accept` names `application/json` or `application/problem+json` gets problem
//! details (RFC 9457) instead. The route for commands always offers them. For your other routes, add the middleware `problem_details`. The
//! errors of a proxy, and of `axum`'s extractors in such a route, keep their own form, so a client checks the content type.
//!
//! In both forms, the header `statehouse-code` has the code. An error without it may come from a proxy, even after the command has run.
//!
//! ```json
//! {"title":"Too Many Requests","status":429,"detail":"the worker has too many jobs","code":"refused","outcome":"refused","refusal":"Busy"}
//! ```
//!
//! `detail` is the plain text, and internal causes stay in the log. The errors of a well-formed command have an `outcome`, which says what
//! this request has done. It is `not-applied`, unless the table names another. The codes are stable, but later releases may add some.
//!
//! | `code` | status | meaning |
//! |---|---|---|
//! | `refused` | the refusal's | `refusal` has the typed value. The outcome is `refused` |
//! | `unreadable-refusal` | 409, or the refusal's | the refusal comes from another release, or has no JSON form |
//! | `id-reused` | 409 | the ID belongs to another command |
//! | `already-run`; `unprotected` | 409; 428 | see [Commands](#commands). The outcome is `unknown`, because an earlier request has run, or may have |
//! | `receipt-expired`, `version-needed`, `version-unknown` | 412 | see [Commands](#commands). The last one means that the store never had the version in `statehouse-since` |
//! | `command-too-large`, `reply-too-large`, `changes-too-large`, `too-many-changes` | 413 | `size` exceeds `max`. A body that is too large to decode has neither field |
//! | `over-quota` | 507 | the state would have `size` bytes, and its quota is `max` |
//! | `unavailable` | 503 | try again, on any member |
//! | `unknown` | 503 | try again with the same ID. The outcome is `unknown` |
//! | `unreadable-reply` | 500 | the reply comes from another release, or has no JSON form. The outcome is `applied` |
//! | `failed` | 500 | the program has a fault |
//! | `bad-request` | 400, 415, 422 | the ID, the body, a header or a parameter is malformed. A command with an unknown field gets 422, unless that field is null, false, zero or empty |
//! | `read-replica` | 501 | this store has no linearizable reads |
//! | `other` | any | an error from `HttpError::new` |
//!
//! # Streams
//!
//! [`Feed::stream`] sends a query's whole result and then its changes, as server-sent events. `mirror.js` is a complete client, and so is
//! the crate `store-client`. The data of each event is one line of JSON, with a `type`:
//!
//! | `type` | further fields | meaning |
//! |---|---|---|
//! | `reset` | | A whole result begins. Buffer it separately from the client's current copy. |
//! | `portion` | `changes` | A part of that result. |
//! | `complete` | `position` | The buffered result replaces the copy. |
//! | `changes` | `changes`, `position` | The changes of one transaction. |
//! | `heartbeat` | `position`, `elapsed_ms` | The copy has everything committed before a linearizable read, which began `elapsed_ms` after the request arrived. |
//! | `error` | `message` | The stream ends. The client reconnects. |
//!
//! A change is `{"put":KEY,"object":OBJECT}` or `{"delete":KEY}`. The client's copy is unordered, and a query with a `limit` is an error.
//!
//! - **Keys.** The key is always a string, so JavaScript does not round it. A key of another type is compact JSON, with the fields of a
//!   struct in alphabetical order. A put has `"is_string":true` if its key is a string that reads like such JSON, such as `80`. If a put
//!   differs in that field from the object with the same key, the table has two keys with one text, and the client should stop. If an
//!   update gives an equal key another text, such as another time zone, a delete of the old text precedes the put.
//! - **Numbers.** Large integers inside an object are still numbers. `mirror.js` returns those beyond 2^53 − 1 as a `BigInt`.
//! - **Freshness.** A heartbeat follows the first result, and then comes every 5 s. If the member cannot confirm a read within 8 s, the
//!   stream ends; an ordinary election is shorter. A read replica has no linearizable reads, so its streams and pages fail at once, with
//!   status 501 in the error.
//! - **Staleness.** A heartbeat can wait in buffers for minutes, so its arrival proves nothing. A client notes its monotonic clock as
//!   `sent` when it sends the request. Its copy is current until `sent + elapsed_ms + 14 s`, by the last heartbeat, unless the stream ends.
//!   Clocks drift, so reconnect if a stream goes stale after more than an hour. A connection is dead after 14 s without a byte; one event
//!   may take longer.
//! - **Reconnecting.** Each connection begins with a `reset`. After [`Feed::resumable`], events have an `id`, which a client may send back
//!   as `Last-Event-ID`. The stream then continues there, if the query has the same keys, and the member runs the same build and still has
//!   the missed changes in memory. Unless the cluster loses committed history, a copy never moves backwards, even on another member. A
//!   feed's own status is always 200, but a proxy's 502 ends an `EventSource`, and the client must then create a new one.
//! - **Resets.** A `reset` can come at any time: in place of a transaction with more than about 4 MiB of JSON, when the member receives its
//!   leader's Raft snapshot, and when the client falls behind the history in memory.
//! - **Limits.** A portion has at most 1 000 objects, or about 128 KiB. A client that reads no event for 30 s loses its stream, which
//!   releases its snapshot. Within a result, it gets one more second for each 4 kB sent, up to five minutes. In a store with a quota, the
//!   stream also ends if the writes during a result replace 48 MiB of objects, which is half of the limit for watchers. Each stream encodes
//!   its own events, large ones on at most one thread per processor and feed. An idle stream takes about 30 kB. [`serve`] limits the
//!   number of connections.
//! - **Shutdown.** [`Feed::stop_on`] ends the streams, but a client that does not read keeps its connection. So `serve`, which runs a
//!   router as a task of a `Service`, gives up such connections at the deadline.
//! - **Proxies.** The response tells nginx not to buffer it. With HTTP/1.1, a browser opens at most six connections to one host.
//!
//! # Metrics
//!
//! The metrics describe the store, its tables, its log, the members of its cluster, and the commands and tasks that you add with
//! [`Inspector::commands`] and [`Inspector::service`]. `docs/operations/metrics.md` lists them. `Inspector::monitoring` serves
//! them with the probes, for a port that shows no objects. To add them to a registry of your own, use [`Metrics`].

mod bearer;
mod json;
mod key_text;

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
mod open_files;

mod listener;
mod probes;
mod routes;
mod server;

mod index;
mod inspector;

pub use bearer::{bearer_token, token_hash};
pub use command_route::{
    caller_routes, command_route, command_route_without_id, serve_command, serve_command_without_id,
};
pub use error::{HttpError, problem_details};
pub use feed::Feed;
pub use inspector::{AccessChosen, AccessUnchosen, HasAccess, Inspector};
pub use metrics::Metrics;
#[doc(hidden)]
pub use open_files::raise_file_limit;
pub use probes::{probes, reason_to_restart};
pub use query::query_page;
pub use server::serve;
