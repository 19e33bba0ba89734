//! The data structure under the tables: ordered indexes that map keys to slots, and slots that own the objects.
//!
//! A table is persistent: cloning it takes constant time and begins a new *version*. Versions share their pages, and a change copies
//! only the pages that it writes.
//!
//! ```text
//!  version 7 (committed)       version 8 (sealed)        One version of a table has a tree for the primary
//!  +------------------+        +------------------+      keys, a tree for each index, and an array of slots.
//!  | id  name  slots  |        | id  name  slots  |
//!  +--|---|------|----+        +--|---|------|----+      An update that changes no key copies the pages on the way
//!     |   |      |                |   |      |           to one slot, and touches no index.
//!     |   +------|----------------|---+      |
//!     |          |                |          |           A page records the version that created it. The open
//!     v          v                v          v           version changes its own pages in place, and copies older
//!   [ inner ]  [ radix ]  same  [ inner ]  [ radix' ]    pages once. There are no reference counts, so copying
//!    /     \      / \    pages     ...        / \       a page touches none of its children.
//!  [leaf] [leaf] [16][17]                  [16][17']
//!                  |   |                         |
//!               Arc<O> Arc<O>                 Arc<O>     Slots own the objects, once for all versions together.
//! ```
//!
//! | layer | technique | what it does |
//! |---|---|---|
//! | `table` | secondary indexes | map a key to the slot of an object, so that an update that changes no key touches no index |
//! | | slot hints | a hash table guesses the slot and the address of the object with a primary key |
//! | `btree` | copy-on-write B+tree | keeps keys sorted; inner pages count the entries below them |
//! | | partial keys | a leaf stores as much of a key as tells it from its neighbours; the object has the rest |
//! | | prefix compression | a page stores the common prefix of its keys once |
//! | | truncated separators | an inner page stores the shortest string between two children |
//! | `memory` | radix tree | finds the object in a slot |
//! | | birth stamps and dead lists, as in ZFS | decide what to copy and what to free, without reference counts |
//!
//! The layers `btree` and `memory` are modules of the crate `store-btree`, in `store-core/btree`. It contains all `unsafe` code.
//!
//! # Design
//! **Leaves.** A leaf takes up to 2 KiB, allocated in steps of 256 bytes. It stores at least four bytes of each key, so that a search for
//! an absent key nearly always ends without reading an object. An entry takes 12 bytes, plus a tail if its neighbours begin with the same
//! bytes. With its whole key (and the primary key, in a non-unique index), it would take 35 or more. Trees of primary keys store the first
//! nine bytes of each key nevertheless, so that the search for a number reads no object. If an object
//! has more than 16 keys in an index, the tree stores them whole, with up to 64 bytes of the primary key, because getting one of them from
//! the object means computing them all.
//!
//! **Gets.** In a table of more than about 2 000 objects, a get first asks a hash table for a *slot hint*: the slot of the object, and
//! the addresses of the object and of its key. It loads the three at once, and then compares the key. So it waits for memory twice,
//! instead of once for each page on the way. All versions share the hints, and a wrong or missing one only means that the get searches
//! the tree, as it does for every absent key. The hints take 32 to 64 bytes for each object of a growing table. Their number
//! doubles in small steps, so that no insert copies all of them.
//!
//! **Versions are values.** `Table::clone` begins a version, and dropping the clone ends it. A transaction needs nothing else: *sealing*
//! clones the state into the pipeline, *publishing* swaps a pointer, *rolling back* drops the later versions, and a *savepoint* is a clone
//! that lives until the step is done. `memory/versions.rs` explains what a dropped version frees, and why a snapshot keeps alive only what
//! it sees.
//!
//! **Bulk loading.** Restoring a checkpoint, or adding an index to a table in use, sorts the keys and writes every page once, from the
//! leaves up.
//!
//! | choice | reason |
//! |---|---|
//! | pages carry the version that created them | with reference counts, copying a page would cost a cache miss for each child |
//! | pages record which children changed since the copy | a rollback reads only those children (`tests/page_reads.rs` counts them) |
//! | inner pages count their entries | a range can be counted in O(log n) |
//! | leaves have variable size | less memory, and less to copy |
//! | equal keys are ordered by primary key | the order is the same on all replicas and after a restore |
//! | rows are read in batches of up to 64, with prefetch | their cache misses overlap |
//! | a large table keeps its pages in huge pages | translating the address of a page would take longer than reading it |
//! | versions report their drop | a commit processes only the versions dropped since the last commit, however many snapshots exist |
//!
//! # Example
//! A table has three objects, and a unique index by name with the keys `job/1`, `job/2` and `node/7`. The index is a single leaf. With
//! the unused space left out, these are its bytes, in the little-endian order of most processors:
//!
//! ```text
//!    0   03 00 0d 00   3 keys, room for 13
//!    4   00 00 00 00   length of the prefix
//!    8   ac 00 00 00   offset of the first tail
//!   12   2f 62 6f 6a   head "job/"
//!   16   2f 62 6f 6a   head "job/"
//!   20   65 64 6f 6e   head "node"
//!   64   ae 00 00 00   mark: the tail is at 174
//!   68   ac 00 00 00   mark: the tail is at 172
//!   72   04 00 00 00   mark: no tail, 4 bytes in the head
//!  116   00 00 00 00   slot 0
//!  120   01 00 00 00   slot 1
//!  124   02 00 00 00   slot 2
//!  172   01 32         tail "2"
//!  174   01 31         tail "1"
//! ```
//!
//! A *head* is an integer that sorts like four bytes of a key. The heads are adjacent, and a search reads little else. The heads of the
//! jobs are equal, so each job has a *tail* with the next byte, after the length of the tail. Four bytes tell `node/7` from the others, so
//! the leaf stores no more of it. To find `node/7`, a search compares the key with that of the object in slot 2. To reject `user/1`, it
//! needs only the leaf.
//!
//! **An insert.** The stored part of `node/7` is a prefix of the new key `node/8`, so the leaf cannot tell which one is smaller. The tree
//! gets the complete key from the object in slot 2. Then it stores both keys up to the first byte that differs. Their tails do not fit
//! between the arrays and the other tails, so the leaf is rewritten with less room for keys:
//!
//! ```text
//!    0   04 00 0a 00   4 keys, room for 10
//!    4   00 00 00 00   length of the prefix
//!    8   a6 00 00 00   offset of the first tail
//!   12   2f 62 6f 6a   head "job/"
//!   16   2f 62 6f 6a   head "job/"
//!   20   65 64 6f 6e   head "node"
//!   24   65 64 6f 6e   head "node"
//!   52   ae 00 00 00   mark: the tail is at 174
//!   56   ac 00 00 00   mark: the tail is at 172
//!   60   a9 00 00 00   mark: the tail is at 169
//!   64   a6 00 00 00   mark: the tail is at 166
//!   92   00 00 00 00   slot 0
//!   96   01 00 00 00   slot 1
//!  100   02 00 00 00   slot 2
//!  104   03 00 00 00   slot 3
//!  166   02 2f 38      tail "/8"
//!  169   02 2f 37      tail "/7"
//!  172   01 32         tail "2"
//!  174   01 31         tail "1"
//! ```
//!
//! **Updates while a snapshot is held.** A snapshot has the table with three objects. A transaction changes a clone of it, in two steps.
//! The counts of pages and objects are those of both versions together; the first three pages are the slots and one leaf for each tree.
//! The dead list is that of the clone:
//!
//! ```text
//!                                       pages  objects  dead list
//! a transaction clones the table            3        3  pages: 0, objects: 0
//! it replaces node/7, keeping the name      4        4  pages: 1, objects: 1
//! it renames the object to node/9           5        4  pages: 2, objects: 1
//! the snapshot is dropped                   3        3  pages: 0, objects: 0
//! ```
//!
//! 1. The first update replaces the object in its slot. It copies the page of slots, because the snapshot still uses the original.
//!    The dead list gets the original page and the old object. The two trees are shared.
//! 2. The second update also copies the leaf of the index. The page of slots belongs to the clone by now, so it is changed in place. No
//!    other version has seen the object that is replaced, so it is freed at once.
//! 3. Without the snapshot, no version uses what is on the dead list, and all of it is freed.
//!
//! In a larger table, an update also copies the pages on the path from the root.
//!
//! # Reading order
//! `safe_memory.rs`, `btree/` and `memory/` are in `store-core/btree/src`.
//!
//! 1. `safe_memory.rs`: the layer `memory` without `unsafe`. Reference counts decide what is shared.
//! 2. `btree/node.rs` (the layout of a page, and the search in it), `btree/tree.rs`.
//! 3. `table.rs`: how an operation changes slots and indexes together. Then `table/slot_hints.rs`, and `table_view.rs` for queries.
//! 4. `memory/page.rs`, `memory/open_tree.rs`, `memory/slots.rs`, `memory/versions.rs`: the same interface as in `safe_memory.rs`, with
//!    stamps instead of counts.
//! 5. `memory/pool.rs`, `memory/regions.rs`, `memory/prefetch.rs`, `read_ahead.rs`: where pages come from, and hints for the processor's
//!    cache.
//!
//! `tests/tour.rs` plays the example.

mod intersection;
pub(crate) mod read_ahead;
mod table;
mod table_view;

pub(crate) use intersection::{Intersection, Meeting, OrderedRange};
pub(crate) use store_btree::{Run, Scan};
pub(crate) use table::FEW_KEYS_MAX;
pub use table::{IndexMemory, Table, TableDef, TableMemory};
pub(crate) use table_view::{BATCH, Share, TableView};

#[cfg(test)]
mod tests;
