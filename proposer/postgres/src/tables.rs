//! What is stored: the tables, the statements that use them, and the bytes in their rows.
//!
//! | table | rows |
//! |---|---|
//! | `statehouse_head` | one: the format, the release that has created the tables, their random ID, the sealed data key, the term and its leader, and the current checkpoint. `server_start` and `written_by` tell whether the server has restarted, or anybody else has written the row |
//! | `statehouse_log` | numbered without gaps by `seq`. An entry is a group of transactions, in one row or in several `part`s, and counts once its row with `is_last` exists. `version` is the last version up to the row, and `total` the size up to it |
//! | `statehouse_checkpoint` | a checkpoint, in parts of 1 MiB. It has the log up to the head's `checkpoint_seq`, and perhaps more |
//! | `statehouse_instance` | the heartbeat of each instance, with the formats of its tables. Unlogged |
//! | `statehouse_mail` | forwarded commands, comparisons and their answers. Unlogged |
//! | `statehouse_home` | at most one: where the last election was, the version for which the log is halted, and the ranges of versions that epochs have left out. The first two count only while their `elected_at` or `halted_after` is the head's `elected_at` |
//! | `statehouse_rescue`, `statehouse_rescue_part` | the rescued states, in parts like a checkpoint. A state counts once it has its number of `parts` |
//! | `statehouse_reader` | one for each instance that has confirmed a read with a commit. Its content means nothing |
//!
//! The first start of release 0.3.0 adds the last four tables to an older log. A heartbeat's `lag` is negative if the instance is ahead of
//! the log. The last number of its `reads` is negative, and the complement of the instance's build.
//!
//! In an entry, each transaction has its version, epoch, term, incarnation and length, as eight bytes each in little-endian order, and then
//! its payload. An entry may be empty; a new leader proves with one that it can write. Each column `data` ends with a CRC-32, which also
//! covers the kind of the row, the tables' ID and the row's numbers. With a key, the content is sealed like a part of a journal's file,
//! after a preamble of its own, and bound to the same numbers.

pub(crate) mod additions;
pub(crate) mod entry;
pub(crate) mod findings;
pub(crate) mod listing;
pub(crate) mod lost;
pub(crate) mod row;
pub(crate) mod seal;
pub(crate) mod sql;

/// The format of the tables, of their functions, and of the bytes in them.
pub(crate) const FORMAT: u32 = 1;
