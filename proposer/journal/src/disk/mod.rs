//! The files of a state directory: records, log files, checkpoints, and their encryption.
//!
//! `journal` and `raft_log` both keep their log in these files. This module starts no threads and applies nothing.
//!
//! It needs Unix: the logs rely on flushes of directories, the identity of files, and permissions for the owner alone.
//!
//! # The log
//!
//! A log file starts with a head of 76 bytes:
//!
//! | bytes | |
//! |---|---|
//! | 24 | the stamp that starts every stored file: `STATELOG`, the format (3), the release that wrote the file, a checksum |
//! | 4 x 8 | position of the log before this file: version, epoch, term, incarnation |
//! | 8 | the greatest term that this node has led under |
//! | 8 | number of entries and leaderships before this file |
//! | 4 | checksum |
//!
//! Records follow. All numbers are little-endian:
//!
//! | bytes | |
//! |---|---|
//! | 4 | kind: `STen` for an entry (a committed transaction), `STld` for a new leadership |
//! | 4 | length of the payload |
//! | 4 x 8 | version, epoch, term, incarnation |
//! | 8 | offset of the record in its group (the records flushed together), in bytes |
//! | 4 | CRC-32 of the payload |
//! | 4 | checksum of all of the above |
//! | ... | the payload |
//! | 1 | `A5`, so that the last sector of a complete record is never all zeros |
//!
//! The checksums of heads and headers are CRC-32 values. They also cover the offset in the file (8 bytes), so that a copy of a record
//! elsewhere, for example inside a payload, is not mistaken for a record.
//!
//! The layout of the stamp never changes. So a release can tell that a newer file is intact, and name the release that reads it. Release
//! 0.1.0 wrote format 2: the same records, but a head of 56 bytes without the release and the number of records. The journal still reads
//! such files, and continues the log in a new file.
//!
//! The store defines the payload of an entry. `store-core` stores the table name and the format version with each object, so that two
//! programs with different schemas never misread each other's data (`store-core/src/schema/codec.rs`).
//!
//! If the header of a record is intact but its kind is unknown, the error says that a later release wrote it, and does not report damage.
//!
//! Except for leaps, versions have no gaps, within a file or between files; each file begins where the previous one ended. Each start
//! writes one `STld` record, so that its term is greater than all earlier ones even if nothing else is written.
//!
//! The log of a cluster member has more kinds of records:
//!
//! | kind | |
//! |---|---|
//! | `STen`, `STld` | an entry with one transaction, a new leadership (Raft's blank entry): as in the log of a single node |
//! | `STgr`, `STmc` | an entry with several transactions, an entry that changes the members |
//! | `STtr` | truncates the log: the index of the next entry, and the term of the last one (8 bytes each) |
//! | `STpu` | purges the log up to a boundary of the same form. If the log ends before the boundary, it continues there |
//! | `STvt`, `STcm` | the newest vote and committed position, opaque to the log |
//! | `STcl` | the ID of the cluster that the member belongs to (8 bytes). It is odd; while the member forces a new cluster, its lowest bit is cleared |
//!
//! **Numbers.** Entries are numbered from 0. The number of an entry follows from the number in the head of its file and the records before
//! it. Single nodes number their entries and leaderships in the same way. So a member can continue the log of a single node. A single node
//! can continue the log of a member only as long as the member has written no vote and no entry of its own.
//!
//! **History before entry 0.** Files of release 0.1.0 have no numbers, and a log that begins at a checkpoint counts from 0 there. The first
//! member replays the directory as a journal does, saves the state, and votes. Then it purges all entries of the journal, so that new
//! members get the checkpoint. After a crash, the next start repeats or completes these steps.
//!
//! **Truncation** appends a record, and removes nothing. So it needs no flush of its own, cannot lose a vote that was saved after the
//! truncated entries, and is durable before the entries that replace them. A purge removes the files later.
//!
//! **Notes.** Every file begins with the newest records of the kinds `STpu`, `STvt`, `STcm` and `STcl`. So earlier files can be removed.
//! Each start repeats them before it removes anything, because a crash may have interrupted the beginning of a file.
//!
//! # Encryption
//!
//! An encrypted file begins with a preamble: its stamp and 32 random bytes. Its key is HKDF-SHA256 of the data key, with the preamble as
//! salt and the file's purpose as info. A sealed part is the AES-256-GCM ciphertext, the tag (16 bytes) and the nonce (12).
//!
//! | file | after the preamble | associated data |
//! |---|---|---|
//! | `data-key` | one part, sealed with the user's key in place of the data key: the data key, and a byte that is 1 if no plain file is left; a CRC-32 | none |
//! | log | the plain head, and an empty part | the head |
//! | | records with sealed payloads | the header, with the record's offset in place of the checksums |
//! | checkpoints, `manager.pem`, `demoted` | parts of 256 KiB, then a shorter one, which may be empty | the offset in the content |
//!
//! Checksums cover the sealed bytes. So a wrong checksum is damage or a torn end, as without encryption. If the checksum is right but the
//! tag is wrong, the cause is a wrong key in the case of `data-key`, and tampering in the case of a record. Where no checksum applies,
//! damage is reported as tampering, too.
//!
//! **Nonces.** Each group of records and each part of another file takes 96 new random bits from the operating system; within a group,
//! nonces count up. Nothing stored enters a nonce, so a truncation, a crash or a copied directory cannot repeat a nonce. Only chance can:
//! with n parts under one file's key, in all its copies, the probability is below n² / 2^97, or 2^-65 for the 65 536 records of a full log
//! file. A group that is written again after a failed flush has either the same bytes or new nonces.
//!
//! **Conversion** has three steps: write `data-key` with the byte 0; continue the log in a new file, and replace each other file by a
//! rename; set the byte to 1, or remove `data-key`. Each file says whether it is encrypted, so the key opens the directory after a crash at
//! any point, and that start encrypts what is plain. Replaced files are overwritten with zeros, unless they have another hard link.

pub(crate) mod convert;
pub(crate) mod disk_space;
#[cfg(test)]
mod failed_flushes;
pub(crate) mod files;
pub(crate) mod head;
pub(crate) mod key_file;
pub(crate) mod log;
pub(crate) mod log_end;
pub(crate) mod mode;
pub(crate) mod notes;
pub(crate) mod options;
pub(crate) mod read;
pub(crate) mod record;
pub(crate) mod reserve;
pub(crate) mod saved;
pub(crate) mod scan;
pub(crate) mod state_dir;
pub(crate) mod stored_file;
pub(crate) mod survey;
pub(crate) mod torn;
pub(crate) mod vault;
