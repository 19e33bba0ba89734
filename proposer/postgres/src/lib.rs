//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! The log needs a role that owns one schema. Several services can share a database, each with its own schema. The names of the nine tables
//! and the two functions begin with `statehouse_`.
//!
//! # The URL
//!
//! The URL has libpq's form, `postgres://USER:PASSWORD@HOST:PORT,HOST:PORT/DATABASE?KEY=VALUE`; a string such as `host=db user=jobs` works,
//! too. A start asks all hosts, and uses the one that takes writes and has the latest election. It reads no `PG` variables and no password
//! file. [`Database::password`] supplies a password that changes. Give that callback a timeout, because four calls that hang prevent all
//! further logins. No message shows a password. Since a `=` in a value may belong to a stray `password=`, only a password and `options` may
//! contain one without quotes or escapes.
//!
//! | parameter | meaning |
//! |---|---|
//! | `sslmode` | `disable`, `allow`, `prefer`, `require`, `verify-ca` or `verify-full`, as in libpq. **The default is `verify-full`,** which alone checks that the server is the one that you have named. For `localhost` and a loopback address, it is `prefer`, or `verify-ca` with a `sslrootcert`. A socket never has TLS |
//! | `sslrootcert` | a file with the server's authority, or `system`. The default is `~/.postgresql/root.crt` if that exists, and else `system` for a URL without a mode. With a file, each mode checks the server's chain. Certificates must have X.509 version 3. Unlike libpq, the log supports no key on the curve P-521, no ECDSA with SHA-512, no server certificate with `CA:true` that an authority has signed, and no channel binding with RSA-PSS |
//! | `sslcert`, `sslkey` | the files of a client certificate, and of its unencrypted key. Each login reads all three files again |
//! | `pgbouncer=true` | says that a pooler in transaction mode lies between. The instance then polls more often, and uses no `LISTEN`, no `NOTIFY` and no prepared statement. Without it, such a pooler works, too, but [commands wait for polls](#forwarded-commands) |
//! | `durable_without_fsync=true` | accepts a server with `fsync = off`, as the same field of [`PostgresOptions`] does. Set it only if your provider makes commits durable in another way |
//! | `connect_timeout` | the seconds for each address of a host. The default is the option `timeout` |
//! | `keepalives`, `keepalives_idle`, `keepalives_interval`, `keepalives_count` | as in libpq, but the defaults are 30 s, 10 s and three probes |
//! | `target_session_attrs`, `load_balance_hosts`, `gssencmode`, `gssdelegation`, `client_encoding`, `sslcompression`, `sslsni`, `sslcertmode`, `ssl_min_protocol_version` | only the values that allow what the log does anyway, such as `read-write` and `UTF8` |
//! | `user`, `password`, `dbname`, `host`, `hostaddr`, `port`, `options`, `application_name`, `fallback_application_name`, `channel_binding`, `ssl=true`, `sslnegotiation`, `tcp_user_timeout` | as in libpq. Any other parameter is an error |
//!
//! [`Database::key`] encrypts the log, the checkpoints and the forwarded commands with AES-256-GCM, before they leave the process. The
//! server still sees their sizes and versions, and the names of the instances and of your tables. [`Database::change_key`] replaces the
//! key.
//!
//! # Forwarded commands
//!
//! A command through a follower takes five round trips: the request and its notification, the leader's read of it, the append, the reply
//! and its notification, and the follower's read of the reply and the row. A follower could save one trip by taking the receipt from the
//! log. It does not, because only the leader knows whether the standby has the row, and only a row that the leader has confirmed is sure to
//! be repaired.
//!
//! An instance also polls, because a notification may be lost. The polls slow down from 0.1 s to 5 s while nothing happens, and the
//! heartbeat then looks for new rows and forwarded commands once a second. If a poll finds work that no notification has announced, the
//! polls stay at 0.1 s until one arrives. If that lasts for a lease, the instance warns once, and names `pgbouncer=true`.
//!
//! # Invariants
//!
//! 1. **An append succeeds only in its writer's term, and only after that writer's last row.** One statement checks both, and inserts the
//!    row. It holds a shared lock on the row with the term, so an election waits for it.
//! 2. **An election is a conditional update of that term.** The winner reads the log to its end before it leads.
//! 3. **Repeating an append is harmless,** because each row has a number and a random stamp. A leader that cannot learn the outcome of an
//!    append writes no more in that term.
//! 4. **A linearizable read waits for a statement that was sent after it.** It needs no leader. On a server with synchronous standbys, each
//!    batch of reads also waits for one small commit, so an old primary that has lost its standby answers none.
//! 5. **A forwarded command is deleted before it runs,** and runs only in the term for which it was sent.
//! 6. **No lock outlives a statement,** except in `init` and `resume`. So a frozen instance cannot block the others.
//! 7. **An instance gives up no transaction that the log lacks,** until a rescued state has it.
//! 8. **None of this depends on a clock.** The lease only says when to try an election.
//!
//! # Progress and health
//!
//! 1. **All connections of an instance go to one server, which takes writes.** If a statement times out, a commit fails, or the server
//!    turns out to be read-only, the instance leaves it with all connections, and tries the other hosts first. No linearizable read
//!    succeeds on a read-only server, so a backup there needs `--allow-stale`.
//! 2. **Commands succeed within three timeouts and a lease,** which is 35 s by default, once the URL leads to a server that can commit.
//!    Each further silent address adds a third of the timeout, and an instance that lags must first catch up. After a promotion
//!    that no instance has survived, add five leases. A leader that cannot write,
//!    or cannot exchange commands, is replaced. So is one whose callback blocks, such as the filter of a watch. A callback counts as
//!    blocked after the timeout or the lease, whichever is longer, and a further second for each MiB that it works on. So a restore causes
//!    no election.
//! 3. **While commands through an instance fail, `status` and the log name the cause,** and the metric `store_instance_problems` is above
//!    zero. Only a new row in the log ends a problem with writes. An instance tries an empty one by itself, so the problem also ends
//!    without clients. `/readyz` only says whether linearizable reads succeed.
//! 4. **No fault of the network or the server is reported as damage,** or lets an instance write a new format while an old release runs.
//!
//! After a failed login, an instance waits for up to about a second, or three if the server has refused it, with some jitter. While a
//! login hangs, the instance looks the hosts up and tries again each second. So give `pgbouncer` the role's SCRAM secret. It may hash a
//! plain password at each login, and can then fall behind these attempts if it lacks processor time.
//!
//! # Failures
//!
//! | event | what happens |
//! |---|---|
//! | The leader closes its store, or hands over. | Another instance leads within milliseconds. |
//! | The leader is killed, frozen or cut off. | Another one leads after the lease, which is 5 s by default. Commands with an ID are repeated. |
//! | The database is away. | Local reads and watches go on, and `/healthz` stays good. A write waits for the timeout, which is 10 s by default. It then fails as *aborted* if it was never sent, and as *unknown* otherwise. Linearizable reads and `/readyz` fail, and `status` shows why. Running instances recover by themselves, but a start fails. |
//! | The database answers, but commits nothing, as with a full disk or without its synchronous standby. | Writes fail as above, and the instances try the other hosts of the URL. On a server with synchronous standbys, linearizable reads and `/readyz` fail, too. On any other, they go on, and an idle service notices the fault at its next write. |
//! | The database has restarted, or another server has taken over. | The next leader begins an epoch, because it cannot tell whether writes are lost. A watch that resumes from an older position gets a snapshot. |
//! | The database has gone back in time. | After a failover, the instances [repair](#the-repair-after-a-failover) the log. Otherwise they rescue their state, and [halt](#halts) it. |
//! | The database is a copy. | The log counts as [halted](#halts) there. |
//! | A row is damaged. | Each row has a checksum. An instance that needs the row fails, and names it. Run `backup --allow-stale` on an instance that still runs. |
//! | The tables are gone, or belong to another service. | Running instances wait, and may have the only copy of the state. Run `backup --allow-stale` before you restart them. |
//!
//! **If no instance survives, a commit is as durable as your server makes it.** The next leader then sets the metric
//! `store_unwitnessed_epoch_timestamp_seconds`. A failover must also stop the old primary if that can still commit, because two primaries
//! would hold two services. An instance never cancels a commit. If somebody else cancels its wait for a standby, the leader waits again
//! before it acknowledges, but local reads on followers may show the write meanwhile.
//!
//! After a loss, no version is used twice and the fencing tokens grow, even if no instance has seen it happen. Both then rely on clocks
//! that do not go back: the versions on the leader's, and the tokens on the server's. There are two exceptions if all instances were
//! stopped. A snapshot of a running server, with its memory, goes unnoticed. And if the lost time included a `restore` of another history,
//! a token may be lower than a lost one.
//!
//! A statement whose last bytes are lost keeps its lock. An election that fails therefore ends each connection of its own role that has
//! held the lock on the log's newest position for a whole lease while it waits for its client. Such a connection is not committing. The
//! leader likewise ends a read whose client has taken no data for a whole timeout, so that a frozen instance does not hold up vacuum.
//!
//! # Halts
//!
//! A halted log allows no election and no linearizable read. Its instances stay up, and serve local reads, but are not ready. `status`, the
//! log and the metric `store_log_halted` show the halt, and its cause is one of these:
//!
//! | cause | how an instance tells | what it writes |
//! |---|---|---|
//! | The log has lost writes. | It has a transaction that the log lacks, and may not repair that. | It marks the log, and then *rescues* its state. |
//! | The tables are a dump, a subscriber, or a copy from a template. | Each election records the server's system identifier and the OIDs of the database and the table. After `pg_upgrade`, the table has the same OID, and its rows the same transaction IDs. | nothing, unless it has a state to rescue |
//! | The server may be a physical copy. | The server has restarted or was replaced, and a starting instance has reached it through a host that the last leader's URL lacks. | nothing |
//! | Two servers take writes. | A start asks all hosts, and finds two with the same last election, of which neither has run since then. One may be an old primary. The halt ends by itself once only one answers. | nothing |
//!
//! So a rollout to the URL of a copy stalls, while the old instances serve. A restart, a crash, `pg_upgrade`, a new name for the running
//! server, and a failover without a loss need no command. An instance treats a physical copy with the same name as a failover.
//!
//! The subcommand `resume` of `store-cli`, or [`Database::resume`], ends a halt with the newest rescued state or with the database's. It
//! first asks the hosts of its URL and of the last election. If the service still exists there, it halts that one, or refuses if that one
//! has newer writes. If the chosen rescued state has another epoch than the database's, it rescues the database's, too. The chosen state
//! then begins an epoch, and replaces the log as a checkpoint. The instances load it, and go on.
//!
//! `resume` refuses the state of a copy whose original it cannot reach. It also waits three timeouts for an instance that is still rescuing,
//! and then refuses with that instance's error. Its flag `--give-up`, or [`Database::resume_giving_up`], goes on in both cases. It contacts no
//! other server, and marks the epoch as unwitnessed.
//!
//! An instance may find its writes lost after a later term has begun. It then rescues its state without a halt, and rejoins with a
//! checkpoint that the leader saves for it. If no other instance leads for two leases and a timeout, it fails, and a restart lets it
//! rejoin.
//!
//! A stop waits up to a timeout for a rescue that is due. A rescued state is encrypted like a checkpoint. The database keeps the greatest
//! version of each epoch until you delete it, with the subcommand `rescued delete` or from the table `statehouse_rescue`. Until then,
//! `status` and the metric `store_rescued_states` show it. A follower cannot tell whether its last row was acknowledged, so some halts and
//! some rescued states are needless.
//!
//! # The repair after a failover
//!
//! Each instance keeps its committed rows of the last 60 s, and appends them again if a standby has taken over without them. The option
//! `repair_window`, or the setting `DATABASE_REPAIR_SECONDS`, changes that window. A repair must not undo a deliberate recovery, so it
//! needs four facts about the server:
//!
//! | the server | this rules out |
//! |---|---|
//! | has been a standby since its start | a recovery to a point in time, a disk snapshot, and a standby that has restarted since its promotion |
//! | started before the first lost row was written | an old backup that was started as a standby |
//! | got its tables by physical replication | a restored dump |
//! | has no recovery target | a standby that has stopped at a target |
//!
//! Otherwise the log halts, as it does if the server refuses to tell the first or the last fact. `status` then says that the repair is not
//! available. A standby that you detach on purpose, and promote within the window, still looks like a failover.
//!
//! **A failover loses no acknowledged write, and needs no command,** if those facts and these conditions hold:
//!
//! - The last leader survives, and reaches the new server within a lease of the first instance that has survived, too. An instance that
//!   has started since waits six leases, which is 30 s by default.
//! - The standby lacks at most 16 MiB of rows, all from within the window, and all from after that leader's start. The window ends when the
//!   instance has last reached the old server, so the outage does not count.
//!
//! If the leader fails, too, the followers save the rows that they have read. An instance whose rows do not continue the server's last row
//! writes none. It halts the log at once, and that halt ends by itself if another instance brings the rows.
//!
//! 1. An instance first appends the rows that the server lacks, unchanged. It logs their versions, and the metric
//!    `store_repaired_versions_total` counts their transactions.
//! 2. Each such statement checks the stamp of the server's last row, and the term that the instance has just read. It raises that term
//!    above all that the instance has seen, which fails any concurrent repair or election.
//! 3. After a promotion, each instance waits that time before it stands for election or answers linearizable reads, and `status` says so. An
//!    election ends that wait, and any other new term or a failed read restarts it. The last leader ends it early if its outage was shorter than a lease, and the server
//!    has the rows of all instances that it knew. After a restart, only the last leader goes on at once.
//! 4. The next leader still begins an epoch, because the standby may lack an election whose winner has used further versions.
//!
//! So the repair only makes the server look like a standby with less lag. Clocks decide whether a write stays in the log or in a rescued
//! state, but no invariant depends on them.
//!
//! # Releases
//!
//! Instances of two releases can run together, as in a rolling update of a `Deployment`.
//!
//! - The order of the restarts does not matter. Until a new format or table is first written, the leader makes way for any running instance
//!   that could not read it.
//! - An instance that cannot read the log fails, says why, and never leads.
//! - Only the leader saves checkpoints, so run the subcommand `compact` or call [`Postgres::compact_now`] there.
//!
//! # Limits
//!
//! | what | limit |
//! |---|---|
//! | connections of an instance | two, and a third for checkpoints and old history |
//! | instances that `status` lists, and that an election considers | 256 |
//! | a transaction; a restore | `payload_bytes_max`, by default 1.5 MiB; 1 023 MiB. A row holds 1 MiB, so a larger entry takes several |
//! | the data of a statement | 5 MiB |
//! | transactions that wait for the log | 8 192, within the store's `in_flight_bytes_max` |
//! | the history in memory | 4 096 transactions, and 16 MiB. Older ones are read from the table |
//! | the rows for the repair | 16 MiB, where a row counts as its content and 100 bytes. Tiny rows take up to twice as much memory |
//! | `statehouse_checkpoint` | two states: the current checkpoint, and the previous or the next one |
//! | `statehouse_rescue_part` | one state for each epoch that has lost writes, until you delete it |
//! | `statehouse_log` | the rows since the previous checkpoint. The leader saves one by the rules of a journal: after 16 MiB to 64 MB, or 7/8 of a larger state |
//! | forwarded commands | 4 MiB each. An instance waits for 4 096 replies and 32 MiB of requests at most. A leader works on 32 MiB, and counts 64 KiB for each reply, so on up to 512 at once; the others wait in the table |
//! | `statehouse_mail`, `statehouse_instance` | unlogged. Each minute, the leader removes the messages that nobody has read, and the instances that have been gone for a minute |
//!
//! These are the live rows. No transaction stays open, so autovacuum reuses the space of the others, unless another client holds an old
//! snapshot. The tables then grow by all that is written. A restore does not check for room.
//!
//! # Design
//!
//! `State` in `src/state.rs` is the one owner of an instance's role, term, cursor and health. The role is either `Following`, with a
//! `Reader` of the log, or `Leading`, with a `Pipeline` of proposals and rows. The state only decides. It gets the time as an argument, and
//! returns an `Action` or `Effects`, so its rules have tests without a server.
//!
//! | part | job | connection |
//! |---|---|---|
//! | the driver, a thread | asks the state for the next `Action`, carries it out, and reports the result. It reads, appends and repairs rows, stands for election, halts the log, and calls the replica | the first |
//! | the control thread | sends heartbeats, requests and replies, and keeps the deadlines. It never calls the replica, so it goes on while that is busy | the second |
//! | the threads of the program | hand proposals and reads to the state, and requests to the `Mailbox`. While the driver sleeps, a blocking writer outside of a tokio runtime borrows its `Turn`, and commits its own proposal | the first, during such a turn |
//! | `Bulk` | saves and loads checkpoints and rescued states, and reads old history | the third, while it is needed |
//! | the `Dialer` | chooses the server for all three, logs in, and backs off. Leaving a server begins a new generation, which retires each older connection. Finding another server closes them | |
//!
//! **Only the driver's calls replace the role,** in `take_lead` and `step_down`. Another thread can at most make a leader resign, which
//! then takes no more proposals. A follower stands for election if no able instance leads, reads the log to its end, and takes the lead. A
//! leader steps down when the fence refuses a row, a read shows another head or row, a row has failed for a whole timeout, the beginning of
//! its term fails, or it has resigned and has no row left. `Repair` belongs to the state, and keeps its rows through each change of the
//! role.
//!
//! The *head* is the row with the term. It is *in place* until the server restarts, or anybody but a leader writes it. While it is, and the
//! log continues the replica's rows, one statement serves a follower. Any other read is followed by an inspection, whose `Findings` say
//! whether the server is promoted, a copy, or halted. `src/state/doubt.rs` decides from those alone.
//!
//! Each module imports only those below it:
//!
//! | module | job |
//! |---|---|
//! | `database.rs`, `log.rs`, `instance/` | the public types, and the calls of a program |
//! | `driver/` | the thread that carries out the state's actions: it reads the log, appends, and calls the replica |
//! | `control/` | the thread for heartbeats, forwarded commands and deadlines, which go on while the replica is busy |
//! | `setup.rs`, `rescue.rs`, `history.rs`, `checkpoint.rs` | creating the tables, reading old transactions, and saving and loading states |
//! | `shared/`, `mailbox.rs` | what the threads share, and the requests and replies that wait |
//! | `state/` | the owner of the role, the term, the cursor and the health. It only decides |
//! | `servers.rs` | asking the servers which of them has the service |
//! | `tables/` | all statements, and the bytes in the rows |
//! | `connection/` | the URL, TLS, the choice of the server, the login, and statements with a deadline |
// The rules for checkpoints are those of the journal, which needs Unix.
#![cfg(unix)]

// Each module imports only those before it.
mod error;

mod options;

mod connection;

mod tables;

mod servers;

mod mailbox;

mod state;

mod shared;

mod checkpoint;

mod history;

mod rescue;

mod setup;

mod control;

mod driver;

mod instance;

mod log;

mod database;

#[doc(hidden)]
pub mod probe;

pub use database::Database;
pub use log::Postgres;
pub use options::{PostgresOptions, Resume};
