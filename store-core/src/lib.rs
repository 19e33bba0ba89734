//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! # API overview
//!
//! | to | see |
//! |---|---|
//! | declare tables | `#[derive(Object)]`, [`Index`], `#[derive(Key)]`, [`schema!`], [`Rules`]; [`Object`] and [`Encoding`] by hand |
//! | enforce foreign keys | `#[references]`, [`ReferenceError`], [`Read::dangling_references`] |
//! | read | [`Store::view`], [`Store::view_latest`], [`Snapshot`], [`Read`], [`Query`], [`Index::with`] |
//! | list in pages while others write | [`Read::page_after`] for a table or one key of an index; [`Read::page_by_index`] for ranges and prefixes |
//! | write | [`Store::modify`] for one object; [`Store::update`] with [`WriteTx`]; [`Store::submit`] to wait later; [`Store::batch`] beyond one transaction |
//! | delete many objects | [`Store::delete_where`]; inside a command, [`WriteTx::delete_portion`] |
//! | delete an object with a cascade of any size | [`Store::delete_cascade`]; inside a command, [`WriteTx::delete_cascade_portion`] |
//! | use the time, let objects expire | [`WriteTx::now`], [`Expires`] |
//! | list and watch, with a resync after a gap | [`Store::follow`], [`Followed`], [`Watch`], [`Position`], [`ResultChange`] |
//! | watch, and handle gaps yourself | [`Store::view_and_watch`], [`Store::watch`], [`Store::watch_from`], [`Subscription`] |
//! | limit the size of the state | [`Store::set_quota`] |
//! | keep tables without a log | [`Table`] |
//! | back up, restore, compare | [`Store::backup`], [`check_backup`], [`Store::restore`], [`Snapshot::digest`] |
//! | choose a log | `Loopback` (in memory) of the crate `proposer`, `Journal` (on disk) of `proposer-journal`, `Postgres` (in a database) of `proposer-postgres`, `Raft` (replicated) of `proposer-raft`, or your own implementation |
//!
//! The module [`plumbing`] has the items that most programs never name.
//!
//! The example `own_tables` uses this layer alone: `cargo run -p store-core --example own_tables`.
//!
//! # Guarantees
//!
//! - **Snapshots.** A snapshot is a read-only view of all tables at one version, and never changes. Taking one is O(1) and never blocks.
//! - **Memory.** A snapshot keeps in memory only the objects that it sees, not those created and removed later. [`Read::memory`] returns
//!   the actual size. An idle thread without a snapshot keeps no state alive, and does not slow down commits.
//! - **Transactions.** Transactions are serializable. Each commits as a whole or not at all, reads its own writes, and leaves no trace if
//!   its closure fails or panics. The store enforces unique indexes and foreign keys. A failed operation leaves its transaction unchanged.
//! - **No dirty reads.** Readers and watchers only see replicated states. The store returns the result of a transaction, even a rejection,
//!   only after everything that the transaction read is committed.
//! - **Linearizable outcomes.** Success, no change and rejection all reflect the newest state. In a cluster, a transaction without changes
//!   costs the leader one round of messages, and fails with `NotLeader` on a follower. A single store pays nothing. [`Store::view_latest`]
//!   is a linearizable read on any member.
//! - **No state.** A replica has *no state* until it has joined its cluster and synchronized for the first time. Until then,
//!   [`Store::follow`] and [`Store::wait_for`] wait; [`Store::try_view`], backups, pages and resumed watches fail; and a query on a
//!   [`Store::view`] panics, unless it runs in a handler that `store-inspect` serves. [`Snapshot::has_state`] is no readiness check, because a
//!   restarted member has a state without a quorum. Use [`Store::view_latest`] for that, as the probes of `store-inspect` do.
//! - **Parallel recovery.** Up to nine threads decode a large checkpoint or a long log, and compute the keys of a large table. The state
//!   and the first error are the same as with one thread. A small journal recovers on a single thread of its own.
//! - **Back-pressure.** Writers wait at [`StoreOptions::in_flight_max`]. [`Store::update_async`] waits without blocking its thread.
//! - **Pipelining.** A transaction starts from the result of the previous one without waiting for the log, and the log flushes them
//!   together (group commit). If a transaction is dropped, so are all transactions built on it. Each caller learns whether its transaction
//!   was aborted, or whether its outcome is unknown.
//! - **Versions.** A version is the sequence number of a committed transaction, the same on every replica. The `meta.version` of an object
//!   is the version of the transaction that last wrote it. Version numbers jump ahead after [`Store::update_in_new_epoch`] and after a
//!   restore of another store's state, so that no version of a lost history is used again.
//! - **Pagination.** [`Read::page_after`] is keyset pagination. An object that matches from the first page to the last appears exactly
//!   once, whatever is written between the pages. The tokens work on every replica, and may come from untrusted clients. A release of your
//!   program that orders the objects differently refuses them.
//! - **Watches.** A watch is a change feed for a table, an object or a query. After receiving an event, you can read at least its version.
//! - **Slow watchers.** A watch that falls behind ends with the position from which to resume; it never slows down writers, and its buffer
//!   is bounded. A watch without matching events can still learn the current position, from bookmarks or [`Subscription::progress`].
//! - **Wakers.** The committing thread wakes tasks while it holds no lock of the store. A waker may read the store, close it, or drop the
//!   last handle. It must not run a transaction, which could wait for that same thread. If a waker panics, the process's panic hook reports
//!   it; the commit, the log and all other waiters continue. The `Drop` of an object may read the store and its statistics, and nothing
//!   else.
//!
//! # Features
//!
//! All are off by default. The example above needs `derive` and `stream`.
//!
//! - `derive`: `#[derive(Object)]`, which declares a table in ten lines, the encoding that it uses, and `#[derive(Key)]`.
//! - `stream`: [`Store::follow`], and a subscription's `recv_async` and `into_stream`. They work with any executor.
//! - `safe-memory`: an engine without `unsafe` code, based on reference counts; slower.
//! - `no-huge-pages`: [large tables](#large-tables) take all memory from the global allocator, and ask for no huge pages; slower.
//! - `chrono`, `time`, `jiff`, `ipnet`, `uuid`: the times, dates, networks and IDs of these crates as keys.
//!
//! # Large tables
//!
//! With a million objects, address translation (TLB misses) takes much of the time of a read. So on Linux, a table whose indexes exceed 8
//! MiB maps further memory for them itself, in huge pages of 2 MiB, and releases each page when it is empty. The global allocator does not
//! see this memory. The feature `no-huge-pages` turns that off.
//!
//! The objects themselves always come from the global allocator. `docs/library/memory.md` says how to choose it.
//!
//! # Watch history
//!
//! The store keeps its latest changes in memory, so that watches can resume. By default, this history has as many changes as the store has
//! objects, but at least 10 000 and at most 65 536, and at most 64 MiB of encoded changes. Within these upper limits, it also keeps the
//! last 256 transactions. A watch can resume from further back if the log still has the transactions. Set
//! [`StoreOptions::history_changes_max`] for a fixed number.
//!
//! The history keeps deleted and replaced objects alive, and encodes only the large ones by itself. Transactions free old index pages only
//! gradually. So a server can call [`Store::pack_history`] every few seconds, which encodes all those objects, and includes
//! [`Store::collect`].
//!
//! # Queries and old objects
//!
//! A watch with a query receives a change if the object matches before or after it, and no other change. So a watch of one tenant's jobs
//! sees a job leave for another tenant, in its new state, but never sees a job that was not the tenant's. A snapshot is the whole state:
//! apply the query to it before you send objects to a client.
//!
//! The log does not store the old object of an update. So a watch of a table or of primary keys that resumes from the log gets its updates
//! with `old: None`, unless you add `Watch::with_old_objects`. With that call, with any other query, and for a deletion that the log has
//! shortened, the store first decodes the whole log to find the old objects. The log may no longer have them, and the store then does not
//! guess:
//!
//! | the watch | an update whose old object is unknown |
//! |---|---|
//! | a whole table, or a query on the primary key | is delivered if it matches, with `old: None` |
//! | a query on an index, or with `Query::filter` | is delivered if the new object matches. Otherwise the store cannot tell, unless a condition on the primary key decides |
//! | `Watch::filter` | is delivered if the predicate accepts it. Otherwise the store cannot tell, because the predicate may need the old object |
//! | `Watch::filter_ignoring_old` | is delivered if the predicate accepts it, and skipped otherwise |
//!
//! On a full disk, the log stores only the key of a deleted object if its table has `#[object(tombstone)]`. If no earlier entry has that
//! object, only watches that exclude its table or its key can resume from before the deletion.
//!
//! If the store cannot tell, `follow` returns a snapshot, and `watch_from` fails with `HistoryError::Compacted`. The log is read in chunks:
//! if the change lies beyond the first chunk, the watch ends with `WatchEnd::Lagged`, and resuming it fails. Changes in memory always have
//! their old objects, so a larger `StoreOptions::history_changes_max` makes all of this rarer.
//!
//! # Many watches
//!
//! A commit looks up each changed object's old and new keys in an index of the watches:
//!
//! | the watch | a commit visits it for |
//! |---|---|
//! | a key, a prefix or a range, of the primary key or of any index; the first parts of a compound key | a change with such a key |
//! | `or`, `any_of` | a change for which it would visit one of the operands |
//! | `and` | a change for which it would visit all operands |
//! | `filter`, `and_not` | a change for which it would visit the rest of the watch |
//! | a table | every change in the table |
//! | everything | every change |
//!
//! A watch is checked for every change in its table if it has no key or range, or if one operand of its `or` has none. Examples are
//! `Query::all().filter(…)` and `Query::all().and_not(…)`. So give each client a query on an index, and add the predicate to that.
//! `Stats::watch_misses` counts the visits that delivered nothing.
//!
//! An `and` looks up its single keys first, and then its ranges in their order, so put the narrowest range first. It looks up at most eight
//! conditions. For an `and` of several `or`s, it looks up at most 16 combinations of operands, or as many as the largest `or` has if that
//! is more. The remaining operands are checked like a predicate.
//!
//! Opening and closing a watch takes time logarithmic in the number of watches, also if their ranges are nested or equal. An idle watch of
//! one key or range takes less than 1 kB, if its keys are short. Each further key or range adds about 400 bytes.
//!
//! Bookmarks slow down commits. If 10 000 watches use `with_bookmarks`, each commit sends about 40 bookmarks. For that many watches, choose
//! a longer interval with `with_bookmarks_every`, or call `progress()`, which does not slow down commits.
//!
//! With `Watch::with_merged_batches`, a plain watch goes on after a checkpoint. It gets one batch with the difference between the old and
//! the new state (`EventBatch::is_merged`), even if no event matches. That is enough for a cache, but the changes in between are missing.
//!
//! # Async code
//!
//! Receive from a watch with `recv_async`, or use it as a stream. Transactions that you `submit` before you await the first can share a
//! flush.
//!
//! Unlike `update_async`, `submit` does not retry if an earlier transaction is dropped, and it blocks its thread while another closure runs
//! or the pipeline is full.
//!
//! A stream that resumes from the log reads the disk: if `may_block` is true, poll it where blocking is allowed.
//!
//! # What keeps old objects
//!
//! A replaced or deleted object stays in memory as long as one of these refers to it. Sizes are encoded sizes.
//!
//! | holder | limit |
//! |---|---|
//! | the store's history | `history_bytes_max`. Of objects above 1 KiB, only the newest eighth stay structs (`commit/packed.rs`). A store without a quota or a log on disk counts only the new objects |
//! | the log's history, of a `Journal` or a `Loopback` | `memory_bytes_max` or `history_bytes_max`, counted in the same way, plus the buffers of the transactions. `Raft` keeps only bytes |
//! | the buffers of watches | 1 024 transactions each. With a quota, also one limit in bytes for all (`commit/unread.rs`) |
//! | a watch with a capacity of its own, or that of a reconciler | that number of transactions, of any size, unless you add `Watch::limited_in_bytes` |
//! | a watch that resumes from memory | with a quota, 64 KiB and one transaction each. Otherwise the history after its position |
//! | a watch that resumes from the log | 4 MiB each. If it needs old objects, also those that its missed changes replace |
//! | the transactions in flight | `in_flight_bytes_max` counts their new objects |
//! | a `Feed` that sends a whole result | one snapshot each, for at most five minutes without progress. With a quota, half of the limit of the buffers (`commit/loan.rs`) |
//! | a checkpoint, a backup, or a comparison of members | one snapshot each, until it ends |
//! | the program's snapshots and `OwnedRows`, and the cleanups that a reconciler has yet to finish | none |
//!
//! Beyond the limit in bytes, the watches with the oldest unread transactions lag. That includes `follow`, a `Feed`, the inspector's
//! streams and the comparison of members. Only the age counts, so a watch with one small unread change can lag because another watcher has
//! stalled. Such a watch loses its buffer.
//!
//! A watch also lags when its buffer is full, after 1 024 transactions, but it first delivers that buffer. The buffers of all such watches
//! get no further commit beyond the limit. So a watch whose buffer would not fit beside the others loses it, for example if it has a large
//! restore.
//!
//! A `Feed` holds a snapshot while it sends a whole result. The objects that were replaced in these snapshots count towards the same limit,
//! and may take half of it. Beyond that, the oldest streams end, and their clients connect again. The objects that were replaced during the
//! results of other clients count for a paused stream, too. Raise the limit if the writes during one result replace more than that half.
//!
//! # Stowed fields
//!
//! A stowed field behaves like a plain one:
//!
//! - **`new` and `modify` check the value once.** They refuse one that could not be read back. So does deserializing, from any format.
//! - **JSON shows the decoded value,** and so do exports, the live page and a `Feed`. `import` reads that form.
//! - **Digests and `==` depend on the decoded value,** and on the bytes only if they do not decode. So a backup and a comparison of members
//!   decode each stowed value, and `==` decodes both sides unless their bytes are the same.
//! - **You can use a `Stowed<T>`** in an option, a list, a command, a table with `#[object(readable)]`, a flattened struct, or a named
//!   field of a tagged enum.
//!
//! These are the differences:
//!
//! - **It cannot be flattened itself,** or be the only content of an internally tagged variant. Such a write is refused.
//! - **An untagged enum cannot tell two stowed types apart,** so a write of any but the first is refused. Stow the whole enum.
//! - **The order of a map is not part of the value.** `==` ignores it, and a flattened map loses it, as does any map that tells serde no
//!   length. If the order matters, use a list.
//! - **Equal values may have different bytes.** `new` sorts a `HashMap` and a `HashSet`, but not where serde hides them: behind `serde_as`,
//!   as the only content of an internally tagged variant, or within a variant of a flattened enum. `import` may then take an unchanged
//!   object for edited. Use a `BTreeMap` or a `BTreeSet` there.
//! - **A hash collection needs a shape that the store can recognize.** Its order does not count where serde shows it as a map, or where
//!   `collect_seq` gets the collection or its iterator, also mapped or filtered. That covers the lists and pairs of `serde_as`. The order
//!   does count in a text such as that of `StringWithSeparator`, in a list that you build first or write in a loop, and in a list within a
//!   variant of a flattened enum. Each decoding then has another digest and `Hash`, so use a `BTreeMap` or a `BTreeSet` there.
//! - **`==` keeps the order of a list that has only the keys or only the values of a `HashMap`,** because another list may depend on it.
//!   Equal maps in that shape may therefore count as different.
//! - **A binary serializer of your own writes the stored form,** which in `MessagePack` is an extension. `rmp_serde` reads that form, and
//!   also the plain value that a client sends.
//! - **About 60 stowed values may lie within each other.** Each counts as 16 of the 1 023 levels of an object. A deeper value is refused in
//!   binary input, fails `check`, and counts with its bytes in digests and for `==`.
//! - **A value with more than 128 levels** is compared by its bytes with `==`.
//!
//! The rules of changing a table (`docs/library/changing-tables.md`) also hold within a stowed value. A new build opens each one once, at
//! its first start. The store converts no stowed value, so each member keeps the bytes that were written until the subcommand `rewrite`
//! stows them anew.
//!
//! - If a value of a later release does not fit your type, `get` returns an error. The member goes on, but the object has no JSON, so a
//!   page or a `Feed` that contains it fails.
//! - A retry of a command must carry the same bytes. If a release with other fields stows the value anew, the retry gets `IdReused`.
//! - serde's `default` and `alias` work as in a plain field. For any other change, convert the table.
//!
//! # Restores
//!
//! A restore loads the backup beside the current state. Both states share the objects whose encodings are equal. Each member needs memory
//! and disk space for the log entry, and with encryption, memory for a second copy.
//!
//! Other writes wait for a restore, and linearizable reads wait until their member has applied it. Heartbeats do not wait. A vote waits
//! only while its member writes the entry to disk, because both are in one log. The timeouts for a commit and for a flush grow by a second
//! for each 4 MB of the entry.
//!
//! The leader applies a restore before its followers do, and then commits further writes. A follower stores up to 64 MiB of entries that it
//! has not applied yet, each counted with 256 more bytes. Beyond that, writes that need this follower wait until it has caught up. If they
//! wait for longer than `commit_timeout`, their outcome is reported as unknown.
//!
//! # Design
//!
//! A folder of `src` imports only the folders below it in this table.
//!
//! | folder | job |
//! |---|---|
//! | `store/` | the methods of `Store`: transactions, batches, deleting by query, linearizable reads, backups, restoring, and resuming or following a watch |
//! | `commit/` | the commit pipeline: the writer lock, back-pressure, the open transaction, the replica that the log drives, and the history for watches |
//! | `saved/` | the format of a checkpoint, the check of a backup, and the digest that compares replicas |
//! | `watch/` | which events a subscription receives, and how it receives them |
//! | `view/` | reading one state: snapshots, the execution of queries, longest-prefix match, pagination, expiry |
//! | `schema/` | a schema and its kinds as values; objects and tables without their types; changes, their records and the payload; how one schema extends another |
//! | `engine/` | the data structure of one table, built on `store-btree` |
//! | `wait/` | waiting for a turn, an outcome or a version: tickets, positions, the locks under them, and the cell that publishes the committed state. `tests/loom.rs` models them |
//! | `object/` | what a table can store: objects with their indexes and topics, keys as ordered bytes (`key/`), queries (`query/`), the encoding of `#[derive(Object)]` (`codec/`), and how a type fits a stored record (`fit/`) |
//!
//! These decisions shape the store:
//!
//! - **Keys are byte strings.** One ordered structure serves every key type. Encoded keys are prefix-free, so reverse, prefix and range
//!   scans are also correct on non-unique indexes.
//! - **No statistics.** The first operand of an *and* gives it its order. If that scan rejects many objects, it counts the entries of the
//!   other operands, which is exact and takes O(log n), and continues from the smallest (`store-core/src/view/shortcut.rs`). The rejections
//!   pay for that, so no query gets much slower than its plain scan. `Query::and` states the rule.
//! - **One form checks objects.** Scans, watches and results all prepare a query as a `Condition`
//!   (`store-core/src/object/query/condition.rs`). It names no type of the user, so the planner and the matcher are compiled once for all
//!   tables.
//! - **Pagination follows the primary key.** It is the only key that never changes, so a token needs no history to return each object once.
//!   Pagination in the order of an index has a method of its own, with a weaker promise.
//! - **Deletion by query logs whole objects.** A watch that resumes from the log needs the deleted object to decide whether it matches.
//!   Deleting an object takes as many bytes as writing it, so it fits into a transaction of its own.
//! - **One delivery per transaction.** A watcher receives all matching events of a transaction as one batch with its version, not single
//!   events followed by a marker. So it never sees part of a transaction.
//! - **Watches are indexed like objects.** The topic of an event is its table, and each index is a dimension of its keys. A query becomes
//!   selectors (`store-core/src/watch/selection.rs`), which the queue keeps in hash maps and interval trees
//!   (`watch-queue/src/key_index.rs`). An *and* is a path through several of these, so no planner has to guess which operand is the
//!   narrowest. A commit computes only the keys of indexes that have watches.
//! - **A subscriber's buffer is a small ring under a lock.** A channel per subscriber is larger when empty, and slower with many
//!   subscribers. Subscribers that `select!` over several sources get a channel that only carries a wake-up token.
//! - **Context switches are the main cost of a small write.** So the waiters of a group commit wake each other
//!   (`store-core/src/wait/ticket.rs`), and the writer lock allows bounded barging (`store-core/src/wait/fair_lock.rs`).
//! - **Replay passes the log as bytes,** so that the store can decode it on several threads (`store-core/src/commit/encoded.rs`).
//! - **Bulk writes go in key order.** Indexes break ties by primary key, so a transaction copies a few pages in total for consecutive
//!   objects, but several pages for each random object. The control loops therefore give new tasks ascending IDs, and assign consecutive
//!   tasks to the same node.
//! - **An extended schema lists the tables of its base first.** They keep their ordinals, so code for the base runs on the same tables
//!   (`BaseOf`), and the handlers and control loops are compiled only for `Orchestration`. `store-core/src/__private/inheritance.rs`
//!   explains the traits.
//! - **Versions are never reused.** A restore begins a new epoch and continues the version numbers or jumps (`docs/internals/formats.md`),
//!   so that a version always identifies one state.
//! - **The log does not store old objects.** They would double its size. So a filtered watch
//!   [cannot always resume](#queries-and-old-objects) from the log (`store-core/src/watch/matching.rs`).
//! - **Readers are not registered.** Hazard pointers and epoch-based reclamation make a writer visit every thread that has ever read.
//!   Instead, readers share 64 stripes that cache the committed state (`store-core/src/wait/published.rs`).
//! - **A restore goes through the log.** It is a durable, atomic transaction like any other. Watchers receive the difference between the
//!   old and the new state. The backup is merged with the state, so only the records that differ are decoded
//!   (`store-core/src/saved/merge.rs`).
//! - **A start builds the indexes last.** Its replay changes only the primary keys, and one sort then fills each index.
//!
//! These invariants hold, besides those in `docs/ARCHITECTURE.md`:
//!
//! - **Linearizable outcomes.** A transaction without changes returns only after the log's `Quorum` has confirmed the leadership
//!   (`proposer/raft/src/simulation/`).
//! - **Any proposer.** The layers above a store ask the store for its role, its term, its size limit and whether it has a state
//!   (`store-core/src/store/standing.rs`). Their tests run on `proposer::testing::Minimal`, which reports no more than every log must.
//! - **Readiness.** A replica is not ready until it has synchronized. It has a state only once it has led, or has received a transaction or
//!   a checkpoint (`store-core/tests/store/own_proposer.rs`). A Raft member is ready once it has applied a membership entry that lists it
//!   (`proposer/raft/src/simulation/`).
//! - **Only writers check the quota.** It refuses exactly the transactions that grow the tip beyond it (`store-core/src/commit/quota.rs`,
//!   `store-core/tests/store/simulation/quota.rs`).
//! - **Cascading aborts.** If a transaction is dropped, all transactions sequenced after it are dropped too
//!   (`store-core/src/commit/pipeline.rs`, `store-core/tests/store/pipeline.rs`).
//! - **Foreign keys.** A transaction leaves no new reference without its target, also when it is accessed through a base schema. It deletes
//!   a cascade as a whole, or a portion to which no remaining object refers. All other checks precede the size check and the first portion
//!   (`store-core/src/schema/deletion_plan.rs`, `store-core/tests/store/references/`, `cargo xtask bench references`).
//! - **Acceptance.** A replica accepts a proposal if and only if its version follows the last one, and its term and incarnation are not
//!   smaller than the last accepted ones. So all replicas skip the same proposals (`store-core/src/commit/pipeline.rs`).
//! - **Tables.** Each object has one entry for each of its keys in each index, all naming its slot; no two share a unique key
//!   (`Table::check`, run by `Store::check_invariants`).
//! - **Atomic operations.** An operation computes and checks every key before it writes (`store-core/src/engine/table.rs`).
//! - **No lost wakeups.** Neither a commit nor the writer lock misses a thread or task that starts to wait at the same moment
//!   (`store-core/tests/loom.rs`, run by `cargo xtask verify loom`). The same holds for publishing to a queue while others subscribe,
//!   unsubscribe or wait (`watch-queue/tests/loom.rs`).
//! - **Round trip.** The store encodes and decodes each object, keeps the result, and refuses it if decoding fails. So the writer, its
//!   followers and its next start have the same objects (`store-core/src/schema/read_back.rs`, `tests/store/simulation/encodings.rs`).
//!   Exact tables, such as those of SwarmKit, skip this step.
//!
//! [`Object`]: trait@Object

#![forbid(unsafe_code)]

// The layers, from the bottom. Each imports only those before it; `cargo xtask tidy` checks that.
mod object;

mod wait;

mod engine;

mod schema;

mod view;

mod watch;

mod saved;

mod commit;

mod store;

pub mod plumbing;

#[cfg(feature = "derive")]
pub mod messagepack;

#[doc(hidden)]
pub mod internal;

#[doc(hidden)]
pub mod __private;

pub use commit::base_of::BaseOf;
pub use commit::options::StoreOptions;
pub use commit::portion::Deleted;
pub use commit::timer::Operation;
pub use commit::write::WriteTx;
pub use engine::{Table, TableMemory};
pub use object::Object;
#[cfg(feature = "derive")]
pub use object::codec::stowed::{StowError, Stowed};
pub use object::encoding::Encoding;
pub use object::error::{
    CreateError, DeleteError, RuleError, TransactionError, UpdateError, WriteError,
};
pub use object::index::Index;
pub use object::key::{KEY_BYTES_MAX, Key, KeyBuf};
pub use object::meta::Meta;
pub use object::query::Query;
pub use object::query::limited::Limited;
pub use object::reference::ReferenceError;
pub use proposer::{
    AbortReason, DecodeError, Epoch, HistoryError, RestoreError, StartError, Version,
};
pub use saved::check::{BackupReport, check_backup};
pub use saved::digest::Digest;
pub use schema::Schema;
pub use schema::dyn_object::DynObject;
pub use schema::event::{Change, Event};
pub use schema::kind::{Checked, Kind, Rules};
pub use schema::tables::StateView;
pub use store::Store;
pub use store::backup::{Backup, BackupError, PendingBackup};
pub use store::batch::{Batch, BatchError, BatchReport};
pub use store::batch_each::{EachError, FailedItem, ItemError, MapError};
#[cfg(feature = "stream")]
pub use store::follow::{Follow, Followed};
pub use store::health::Stats;
pub use store::problem::{Problem, ProblemKind, Severity};
pub use store::read::{NoState, ViewError};
pub use store::reports::ProblemReporter;
pub use store::restore_error::RestoreStateError;
#[cfg(feature = "derive")]
pub use store_derive::{Key, Object};
pub use view::expires::Expires;
pub use view::key_page::KeyPage;
pub use view::owned_rows::OwnedRows;
pub use view::pagination::PageError;
pub use view::read::Read;
pub use view::snapshot::Snapshot;
pub use view::work::QueryWork;
pub use wait::pending::{Committed, Pending};
pub use wait::position::Position;
pub use watch::Watch;
pub use watch::any_subscription::{NoBatch, WatchEnd};
pub use watch::result_change::ResultChange;
pub use watch::subscription::{EventBatch, Subscription};
