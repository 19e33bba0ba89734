//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! Mount `StoreCommand` with `#[command(subcommand)]`, or with `#[command(flatten)]` in your own enum of subcommands. It consists of these
//! types, which you can also mount alone. `ServiceCommand` has the last four, for a program that opens its log by itself.
//!
//! | type | with it, an operator |
//! |---|---|
//! | `InitCommand` | [creates a service](#creating-a-service). It is one subcommand, which you name, as in `Init(InitCommand)` |
//! | `ResumeCommand`, `RescuedCommand` | [ends the halt](#a-halted-log) of a log in PostgreSQL. Each is one subcommand, and needs the feature `postgres` |
//! | `DataCommand` | checks, exports and corrects [stored data](#stored-data) |
//! | `AdminCommand` | inspects, backs up and repairs the [running service](#a-running-service) |
//! | `ObjectCommand` | shows and corrects [single objects](#single-objects) of the running service |
//! | `RestoreCommand` | restores a backup into the running service. It is one subcommand, which you name, as in `Restore(RestoreCommand)` |
//!
//! # The settings
//!
//! Mount `StoreSettings` with `#[command(flatten)]`. Its `open` or `open_until` returns the store with its quota and its socket. Before
//! that, and before a subcommand, your program can call `key`, `store_options`, `journal_options`, `postgres_options` and `raft_options`.
//!
//! - If your program has variables with the names of ours, add a prefix with `VariablePrefix`.
//! - An empty value counts as not set, so an empty flag such as `--database-url=` overrides its variable.
//! - A final line break is ignored. If a file or a log exists whose name has it, the start fails until you rename that.
//! - No directory and no schema is created whose name has quotes around it or spaces at its ends. Data under such a name opens.
//!
//! `docs/operations/running.md` lists the flags.
//!
//! # Creating a service
//!
//! A start with `StoreSettings` never creates data. `init` creates an empty service, and `init --from FILE` one with the state of a backup
//! from any log. `-` means standard input. An encrypted backup must have the key of the settings.
//!
//! | log | a start without data | `init` |
//! |---|---|---|
//! | a journal | fails | creates the directory. `--from` may also name a damaged journal, which it salvages |
//! | PostgreSQL | fails | creates the tables in one transaction |
//! | members | waits | asks the running member with the smallest ID; any other member names that one. All listed members must be empty, and it waits for two minutes for them to answer |
//!
//! - `init` prints the directory or the schema, and the fields of the backup that this program keeps without reading them.
//! - Without `--from`, it says that the service is empty. It then reads no standard input, and fails if the variable `FROM_BACKUP` is set.
//! - `init` fails if data exists, so of two commands at once, only one succeeds.
//! - After an interruption, repeat it. It then either creates the service, or says that the first command has done so.
//! - A damaged backup leaves no data, so a start fails or waits as before. A journal's directory keeps only its lock file.
//! - A backup above the quota is loaded, and `init` says so. The state then cannot grow until you raise the quota.
//! - The versions of members begin at a large number, even without a backup. Only a backup makes fencing tokens exceed those of a lost
//!   service.
//!
//! # A halted log
//!
//! These commands talk to PostgreSQL, with the settings of the service. They need no running instance, and load one state at a time.
//!
//! | command | what it does |
//! |---|---|
//! | `resume` | Changes nothing. Shows why the log is halted, if it is, and the version and the counts of the database's state and of each rescued one. |
//! | `resume --rescued` | Ends the halt with the newest rescued state. |
//! | `resume --database` | Ends the halt with the database's state. On a copy, it must reach the original. Both forms halt the original, or refuse if that has newer writes. Both wait 30 s for an instance that is still rescuing, and then refuse. |
//! | `resume … --give-up` | Goes on in spite of such a refusal, and contacts no other server. It loses the writes that only the original or that instance has, and marks the epoch as unwitnessed. |
//! | `rescued save VERSION FILE` | Writes a rescued state as a backup. `-` means standard output. |
//! | `rescued delete VERSION` | Deletes a rescued state. |
//!
//! # Stored data
//!
//! | command | what it does |
//! |---|---|
//! | `check SOURCE [--memory-limit-mib N]` | Verifies each checksum and decodes each object. Prints the version, the epoch, the digest, the versions that `--at` reaches, each table's size, and the ID of a member's cluster. On Linux, it also prints the memory that the state takes, and the quota (`docs/library/memory.md`) for that limit. Counts the objects of retired tables. Fails with the refusal that a start of this build would get, or with a list of the damaged files, or of up to 100 duplicates and dangling references. |
//! | `export SOURCE [--output FILE] [--table NAME] [--at VERSION]` | Prints JSON Lines in key order, **in plain text**. `--output` writes them to a new file that only its owner can read; if your program has a global `--output`, this flag is called `--export-output`. `--at` stops the replay early. A damaged source needs it, unless no transaction is in doubt. |
//! | `import FILE BACKUP` | Turns a complete export into a new backup, and prints the counts before and after. It touches no store, and overwrites no file. |
//!
//! A source is a backup, or the directory of a stopped journal or member. Members need the feature `raft`. `--key-file` names a file or
//! pipe with the key; with `StoreCommand`, the default is the key of the settings. For each file that a command reads, `-` means standard
//! input, so `gunzip < jobs.backup.gz | jobs check -` works.
//!
//! ## Guarantees
//!
//! - **Reading changes no byte,** and works on a read-only mount. A directory that is in use is refused, and its store cannot start during
//!   the read.
//! - **A member shows only what it knows to be committed,** and says how many log entries with transactions it has left out. They may
//!   include acknowledged writes, so prefer a backup while the cluster works.
//! - **`check` reports each damaged log file and checkpoint,** even if a start can do without it.
//! - **Every object is exported, and an unchanged export imports with the same digest, versions and times.** If JSON cannot represent an
//!   object, its line has the field `base64` with its encoding, and `export` names it on standard error. Examples are a float that is not
//!   finite, and a map whose keys are structs.
//! - **A `Stowed` field shows its value.** `check` fails if this program cannot read such a value.
//! - **A stored field that this program does not know survives.** The line of its object also has `base64`, which `import` prefers. So does
//!   a line with a stowed value that this program would encode differently. To edit such an object, remove `base64`, which loses those
//!   fields.
//! - **An edited or added object gets a new version.** After the restore, watchers see it, and a write from its old version conflicts.
//! - **`import` refuses mistakes:** an empty or truncated file, the export of one table, an unknown table or field, a key that occurs
//!   twice, a duplicate, a dangling reference, and numbers that a tool such as jq 1.6 has rounded or turned into integers. It accepts CRLF,
//!   a byte order mark, blank lines and indented JSON. The error names the line, and for a wrong value also the field and the column.
//! - **Edited and added objects must pass your `Rules`,** unless you give `--skip-rules`. A line without `hash`, or the copy of another
//!   line, counts as a creation, and its rule sees all other imported objects. Any other edit counts as an update.
//!
//! ## Limits
//!
//! - Two changes do not count as edits, so the object keeps its version. One is a whole line from an older export, whose object is as it
//!   was at that version. The other is a new order of a map's entries, as `jq -S` writes it, even if the type keeps that order. To give
//!   such an object a new version, change a digit of the field `hash` in its line.
//! - An export has no old values. So the rule for an update finds the edited object in the state, and no rule sees a deleted line.
//! - An edited or added object must fit into one transaction, and no line may have more values or bytes of `base64` than a transaction has
//!   bytes. If your log has a larger `payload_bytes_max` than the default, pass it to `import` as `--payload-bytes-max`. A line may have
//!   twice that size, or 64 MiB if that is more.
//! - An object with more than 64 MiB of JSON or 127 levels is in base64. The state must fit in memory.
//! - A table without `#[derive(Object)]` appears as base64 of its encoding. An object may count as edited if the order of its encoding
//!   varies: with a nested `HashSet`, or with a `HashMap` in such a table.
//! - Unknown fields are found only in tables with `#[derive(Object)]`.
//! - `--at` reaches back only to the last compaction.
//! - Export and import with the same release of your program. The crate needs Unix.
//!
//! # A running service
//!
//! `StoreSettings` or `AdminSocket` opens a Unix socket, and the commands connect to it. Only the service's user and root can open the
//! socket, so the commands need no port and no token. All but `restore` and `rewrite` work on any member.
//!
//! **A command fails if its settings name a log, and the service behind the socket has another one.** The error names both.
//! `StoreSettings::socket` checks this, so the rule also holds if you mount a type alone.
//!
//! | the settings name | the service must have |
//! |---|---|
//! | only `--admin-socket` | any log |
//! | a directory | that directory, under any of its names, and as a member if members are listed. If no log is at the path any more, the service must have opened that path |
//! | members without a directory | the default directory, a cluster with one of those addresses, or no cluster yet |
//! | a schema | a schema of that name |
//! | a URL | the same database on a server with one of those names or addresses. Otherwise the command logs in there, and looks for the heartbeat of the instance. If the database is away or the tables are lost, use the URL of the service |
//!
//! `status`, `backup` and `restore` print that log in the line `place`. A program that opens an `AdminSocket` by itself does not tell its
//! log, so it gets no check and no line.
//!
//! | command | what it does | on a journal |
//! |---|---|---|
//! | `status [--json]` | Shows the version, the epoch, the size of the state and the log, the last checkpoint, the members with their builds and formats, the unknown fields that this member keeps, and each problem that `Store::health` returns, with advice. It needs no quorum. | yes |
//! | `backup FILE [--allow-stale]` | Saves a backup, and prints its version and epoch. The command writes the file, and `-` means standard output; the report then goes only to a terminal. It replaces no better file (`docs/operations/backups.md`), and no symbolic link or device. | yes |
//! | `backup --dir DIR --keep COUNT` | Adds a backup to a directory, and removes those of the same epoch with the lowest versions. If your program has a global `--dir` or `--keep`, the flag here is called `--backup-dir` or `--backup-keep`. | yes |
//! | `restore FILE [--yes]` | Shows the backup's epoch, version and counts beside the current ones, how many objects it would create, change and delete with the first keys, and the fields that this program does not read. With `--yes`, it then restores the backup, and otherwise it fails. `-` means standard input. `--key-file` names a key other than the log's. A follower names the leader. | yes |
//! | `compact` | Saves a checkpoint, and removes the log before it. On PostgreSQL, only the leader does that. A program that opens an `AdminSocket` by itself must give it the log. | yes |
//! | `rewrite TABLE` | Calls `Store::rewrite`, which stores old records anew (`docs/library/changing-tables.md`). | yes |
//! | `member add ID ADDRESS` | Calls `Raft::add_member`. | no |
//! | `member remove ID` | Calls `Raft::remove_member`. | no |
//! | `member replace OLD NEW ADDRESS` | Calls `Raft::replace_member`. | no |
//! | `hand-over` | Calls `Raft::hand_over` if this member leads. On a follower, it succeeds and changes nothing. | no |
//!
//! On a log in PostgreSQL, the commands speak of instances, and all but `member` work. `hand-over` needs no call of `AdminSocket::member`
//! there.
//!
//! - A command ends with status 0 or 1. `status` succeeds whenever the service answers, so let a script read its field `problems`. In its
//!   JSON, IDs and the epoch are text, and times are seconds since 1970.
//! - `member add` and `member replace` wait for two minutes for the new member to answer, which outlasts a DNS cache. They say so on
//!   standard error.
//! - Interrupting a command ends that wait, but does not cancel a change of the members. Repeating it is safe.
//! - At most 16 commands run at once. A backup fails if its reader stalls for a minute. `status` gives up after ten seconds.
//! - `restore` has the limits of `Store::restore`. Even without `--yes`, the service loads the backup beside its state. It loads no more
//!   than its quota allows, and refuses a larger backup with that backup's size.
//! - One restore runs at a time. A backup that is damaged, is cut short, or stalls for a minute changes nothing. Once the command has
//!   printed the comparison, interrupting it no longer cancels the restore.
//!
//! ## Single objects
//!
//! | command | what it does |
//! |---|---|
//! | `get TABLE KEY`, `list TABLE` | Prints objects as JSON, **in plain text**. The read is linearizable, unless you add `--allow-stale`. |
//! | `history TABLE KEY` | Shows each version that the log or the memory still has, with its time in UTC and its changed fields. If the receipt of its command is still there, it also names the request and the caller. Without a receipt, a deletion has no time, and neither has a rewrite. |
//! | `put TABLE FILE [--yes]` | Replaces the object that has the version in the file's `meta`, or creates one if that is 0. The file has the output of `get`, or a line of an export, in at most 24 MiB. |
//! | `delete TABLE KEY [--yes --if-version N [--if-cascade COUNT]]` | Deletes an object with its cascade, in one transaction. It fails unless the cascade has that many objects, or none without the flag. |
//!
//! - They need a table with `#[derive(Object)]`. `put` refuses an unknown field, and ignores the times in `meta`.
//! - An object has the form and the guards of an export. A guard is a further member, `$guard` or `$float_guard`, and only an object that
//!   needs one has it. If JSON cannot represent an object, it has only the members `$debug` and `$base64`, and `put` refuses an edit.
//! - Without a guard, `put` refuses an integer from 2^53 on whose digits are those of a rounded one.
//! - A change first shows its difference, and is tried on the leader. Without `--yes`, it then fails.
//! - A follower forwards the change to the leader's `Commands`. A leader of another build refuses it if it would read the object
//!   differently.

mod service_command;
mod store_command;

#[cfg(feature = "postgres")]
mod halt_commands;
mod init_command;
mod settings;

mod admin;
mod command;

mod check;
mod export;
mod global_flags;
mod import;
mod objects;

mod creation;
mod format;

mod flaws;
mod input;
mod json;
mod lines;
mod log;
mod memory;
mod mistake;
mod place;
mod prefix;
mod progress;
mod source;
mod tables;
mod terminal;
mod values;

pub use admin::{
    AdminCommand, AdminServer, AdminSocket, MemberCommand, ObjectCommand, RestoreCommand,
};
pub use command::DataCommand;
#[cfg(feature = "postgres")]
pub use halt_commands::{RescuedCommand, ResumeCommand};
pub use init_command::InitCommand;
pub use log::{Log, start_log};
pub use service_command::ServiceCommand;
pub use settings::{OpenStore, StoreSettings, VariablePrefix};
pub use store_command::StoreCommand;

/// An error is a text for the operator.
type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;
