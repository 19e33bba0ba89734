//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! # API overview
//!
//! | to | see |
//! |---|---|
//! | embed the server in your own program | [`server::serve`], [`ControlService`], [`WatchService`], [`CaService`], [`NodeCaService`], [`HealthService`] |
//! | validate a request without a store | [`validate`] |
//! | call the API as a client | [`controlapi_rpc`] |
//! | call the API in your own process, without gRPC | [`controlapi`] |
//! | look up what a status code means, and which errors to retry | the errors on the front page of [`controlapi`] |
//!
//! # Services
//!
//! - SwarmKit's `Control`, `Watch` and `Health`, completely.
//! - SwarmKit's `CA` and `NodeCA`: the root certificate, the unlock key, certificates for nodes.
//! - SwarmKit's `Dispatcher` for nodes that run tasks, without volumes; `Logs` and `LogBroker` for the logs of tasks.
//! - SwarmKit's `ResourceAllocator`, which attaches containers of `docker run` to overlay networks.
//! - SwarmKit's `RaftMembership`: `Join` adds a manager to the log, or changes its address. `Leave` is not implemented; remove the node
//!   instead.
//! - `statehouse.v1.Backup`: checks a backup without restoring it.
//! - `statehouse.v1.Lock`: unlocks a manager, and reports the managers that have not yet applied the autolock setting to their files.
//! - `statehouse.v1.Store`: saves and restores the state, and compares the managers' states.
//! - `grpc.health.v1.Health`, for the whole server and for each service by its full name, and server reflection.
//!
//! # Reads
//!
//! Each manager answers reads from its own copy of the state. A gRPC client chooses how new that copy must be, with the header
//! `statehouse-read`:
//!
//! | value | the answer contains | without a leader |
//! |---|---|---|
//! | `latest`, the default | every write that any manager has acknowledged | fails |
//! | `acknowledged` | every write that this manager has acknowledged, even before a restart | works if the manager is caught up, and has seen a leader since startup |
//! | `local` | whatever this manager has | works |
//!
//! A `latest` read costs a round trip from the leader to a majority, and on a follower another one to the leader. If the copy is still
//! stale after a second, a `Get` or `List` goes to the leader. A watch or a backup waits for the copy instead. After 10 s, the read fails
//! as `Unavailable`. A `Get` or `List` fails at once if the quorum has been lost for 10 s.
//!
//! Clients can use any manager, which relays the leader's errors unchanged. A manager that is far behind receives the leader's checkpoint
//! instead of the single changes. Its watches then end with `OutOfRange`: list the objects, and watch again.
//!
//! # Unknown outcomes
//!
//! A write that fails with `DeadlineExceeded` may have been made. After any other error that a manager returns, it was not made and never
//! will be. The error's text says whether a read settles the question:
//!
//! | the error says | what you can rely on |
//! |---|---|
//! | "may have been made, so read the state" | Another manager leads, so the outcome is final. A read shows it. |
//! | "may still be made", or "may still be committed" | The request may still be on its way to the leader, or wait in its log, so a read can miss it. It is valid only in the term for which it was sent. Once a leader has been elected after the error, a read is final. |
//! | nothing, because the client has timed out by itself | The request may still reach the manager and take effect, even after an election. |
//!
//! To settle the outcome without an election, a gRPC client can repeat the same request, with the same name, ID and version, until the
//! answer is neither `DeadlineExceeded` nor `Unavailable`. Only one of the copies takes effect; the others fail with `AlreadyExists`,
//! `NotFound` or `Aborted`. The exception is a creation, whose late copy succeeds if the name has become free again.
//!
//! # Addresses
//!
//! If you have chosen no address, a manager uses the first of these addresses that its machine has, and checks that every 5 s:
//!
//! 1. The address that `docker swarm init` or `join` has detected.
//! 2. The address that the cluster lists for the manager.
//! 3. The address that the manager has detected at its start. So restart it if the machine gets a new address without a reboot.
//!
//! If there are other managers with a vote, the cluster lists a new address only after one of them has connected to that address. That also
//! holds for an address that you have chosen, and for the leader's address. Until then, the previous address stays, and the manager logs a
//! warning.
//!
//! If the cluster has a sole manager, no other manager can confirm its address. So a worker that has connected at another address is sent
//! both, until that worker connects to the advertised address. You can therefore undo a wrong `advertise` by correcting it.
//!
//! An engine that has joined with a chosen IP address keeps giving that address to other engines. If the machine no longer has it, the
//! manager reports that, and you decide when to let the engine join again (`docs/server/networks.md`). An engine without a chosen address
//! detects it at each start. Restart an engine that has started before its network interface was up.
//!
//! Docker's manager and releases up to 0.2.4 do not record whether you chose the address. So a manager that continues their state treats
//! the address as chosen, and warns at each start if the machine does not have it. If at startup it is the address of the default route, it
//! counts as detected.
//!
//! # Sockets and units
//!
//! The server creates its socket directories with mode 0710, so the group may traverse but not list them. The same applies to an existing
//! private directory of the server's user that holds nothing but sockets. The server changes no other directory. If another directory keeps
//! the group out, the server logs a warning with the command that opens it.
//!
//! A unit of your own in `/etc/systemd/system/stated.service` hides the package's unit. To switch, move its options to the configuration
//! file, run `systemctl disable --now stated`, delete that unit, and run `systemctl daemon-reload` and `systemctl enable --now stated`. If
//! a unit sets `StateDirectory=` and `RuntimeDirectory=`, the server keeps its state and its sockets in these directories by default. But
//! if the usual default directory already has a state, the server keeps using it.
//!
//! The socket unit must have one `ListenStream=` with a path, and a `SocketMode=` that excludes other users. The server refuses anything
//! else with exit code 4. It never removes the socket, and never changes its permissions.
//!
//! `stated config check` checks the values without starting the server: their form, whether this machine has the addresses to listen on,
//! whether two listeners have one port, and the unlock key's file. A start only warns of a wrong form, and exits if it needs the bad value.
//! The check does not open the state or the ports. If the file needs `--engine`, which the package's unit passes, the check assumes that
//! option and prints a note.
//!
//! # Engines
//!
//! The engine reaches its manager locally, even if the advertised address is outdated or belongs to a router. If `--advertise` is a DNS
//! name when the engine joins, the engine advertises one of its machine's addresses. Behind NAT, advertise the public IP address instead.
//! If the name resolves to a loopback address, as Debian's own host name does, the engine advertises the IP address of `--listen-remote`,
//! or else that of the default route. Without either, the engine does not join, and the manager logs why. Like every worker, the engine
//! starts only if the machine has a route to the address at which it has joined; any default route will do.
//!
//! A new cluster network cannot share its name with a local network on the paired engine, because the name would be ambiguous there. To
//! detect a conflict, the leader asks its own engine, and so does a manager that gets the request on its Docker socket. An engine that does
//! not answer within five seconds does not prevent the creation.
//!
//! The manager never makes a working engine leave. It makes an engine leave and join again only if all of the following hold:
//!
//! - The engine has had no session for 15 s, and cannot get one. Either its certificate has expired, or no manager answers at any address
//!   that it knows, as after a change of `--listen-remote`. Reading the certificate usually needs root; the packaged service runs as root.
//! - No task container is running, or the node is down, so that the cluster has given up its tasks.
//! - All other containers that are running or have a restart policy use only the networks `bridge`, `host` and `none`.
//!
//! The manager does not undo your own actions:
//!
//! | you | the manager |
//! |---|---|
//! | take the engine out of this cluster | lets it join again only at the manager's next start. To prevent that, remove `--engine` |
//! | begin a join at the engine's socket | reports the join, and never cancels it |
//! | stop the engine | stops checking it until it starts, because systemd would start it for each check. A start of the manager or a request to its Docker socket still calls the engine, unless you also stop `docker.socket` |
//!
//! An engine learns its own addresses from its node object, which is written as a whole. So if a node has more than about 20 networks, its
//! object stores only the IDs of the additional networks. The leader also writes such a node's new addresses in batches: it waits 2 ms for
//! each additional network, and at most 5 seconds. A task on a new network may start that much later. The API still returns complete
//! network objects.
//!
//! Engines tell each other the names and addresses of their tasks by gossip. Each engine looks for its first gossip peer at port 7946 of
//! the managers. On the machine of a pair, the engine answers there. A manager without an engine forwards that port to the engines of the
//! cluster. It does not open the port while an engine of the cluster runs on the manager's machine, because that engine needs the port. If
//! the manager cannot forward, it logs the reason. Managers take no part in the gossip itself, so look for other problems in the engines'
//! logs.
//!
//! Engines gossip through a forwarding manager every minute, so the manager spreads these connections over all engines. Engines repeat this
//! exchange only with managers whose IP address they know. So the leader resolves the names in `--advertise` every 30 s, and gives the
//! engines both the name and the address.
//!
//! # Docker's socket
//!
//! A node appears in `docker node ls`, `info` and `events` once it has reported its description, such as its hostname. So an operator's
//! certificate never appears there, and neither does a machine that got a certificate but never connected. `statectl node ls` lists both,
//! and Docker's commands find them by their ID. `docker swarm ca --rotate` waits for these nodes, too. Until the rotation ends,
//! `docker info` names them in a warning, with what to do.
//!
//! The server runs one of these commands at a time. Connections to the Docker socket stay open during these commands, and so do streams
//! such as `events` and `logs` of a container. An `init` or `join` that fails is undone. If the server is killed during a command, its next
//! start either completes the command or waits again; `docker info` shows which. Repeat an interrupted `join`. It may have left a node
//! without a name, which `statectl node ls` shows and `statectl node rm` removes.
//!
//! `stated` has some of these options, too: `--listen-remote`, `--advertise`, and those for the data path and the address pools. The
//! options of `stated` have priority at every start, so use them to give a manager a new address or a DNS name. An `init` or `join` that
//! contradicts them is refused. `stated import` records the addresses of the Docker manager as `init` would, so a server with
//! `--await-cluster` needs no option for them.
//!
//! `init --force-new-cluster` can change the addresses and the cluster's settings, but not the address pools, the data path or the
//! availability.
//!
//! If the engine's API version is older than the manager's, clients that negotiate a version get the engine's version. An engine may also
//! refuse old versions: `GET /version` reports its minimum, which applies to requests about containers. Requests about the cluster work in
//! every version from 1.24 on.
//!
//! A stream of `events` ends when the engine stops, so that the client can connect again. While the engine is down, a new stream has only
//! the cluster's events, and ends when the engine is back.
//!
//! | what | limit |
//! |---|---|
//! | the body of a request about the cluster | 4 MiB, 131 072 values, 127 levels; `--receive-mib-max` and `--receive-seconds` |
//! | a URL | 1 MiB; 65 534 bytes for its path, and for a request that the engine must answer |
//! | connections, unread responses | `--connections-max` and `--send-mib-max`, counted separately for this socket |
//! | `events --since` | the last 4 096 events since this manager started. A client that falls further behind is disconnected |
//! | logs | if a client does not read, the nodes pause sending |
//!
//! # Recovery and autolock
//!
//! A manager that was down or partitioned learns of its demotion as soon as it reaches another manager, and remembers it after a restart.
//! Until then, it answers reads that [accept an old state](#reads). After a start, requests wait up to 3 s while the manager asks the
//! others.
//!
//! Watchers cannot resume from before a restore. If the file is not known to be from this cluster's history, the version also jumps
//! (`docs/internals/formats.md`) to a number with 16 digits, so that no version is used twice. After a jump, `watch --from` rejects earlier
//! versions. In `--if-version`, earlier versions match only objects that are unchanged since the backup.
//!
//! A warning of a restore lists up to 32 KiB of names, and then the number of further names. Without a quorum, the dry run compares the
//! backup with the manager's last state, and says so. A new server does not have the state of a lost cluster, so it cannot warn of the
//! changes since the backup.
//!
//! While `--force-new-cluster` runs, it answers other forces at `--listen-remote`. With that option's default, it takes the port from the
//! log. A manager does not count if its name does not resolve, or no connection reaches it. If something at its address refuses the TLS
//! handshake, it counts for the majority, so stop that server first.
//!
//! The directory of `stated restore` may be a mount point that the user's group may write. Root gives the files to the directory's owner,
//! and any other user keeps them.
//!
//! `statectl` confirms a key after it has printed it, and the Docker socket after it has sent it. Other gRPC clients send no confirmation,
//! so the cluster assumes that such a client has received the key one second after its `GetUnlockKey` request. If a command fails, run
//! `unlock-key` and keep that key.
//!
//! # A wrong clock
//!
//! This table shows what happens if the leader's clock is far ahead for a while:
//!
//! | time or deadline | while the leader's clock is ahead | after the correction |
//! |---|---|---|
//! | a manager's own certificate | The manager renews it for the wrong time. | The manager renews it again. |
//! | the certificate of a worker or an operator | A new one is valid only in the future. | A worker may connect with it, and is asked to renew it. An operator must request another one. |
//! | [revoked certificates](#revoked-certificates) | Certificates that look expired leave the revocation list, but stay revoked. After six hours they are deleted. | They return to the list. |
//! | restart delays, update delays, monitor periods | They ignore the clock's jump. | Timers that began meanwhile restart. |
//! | timeouts for placing and stopping a task | They end no sooner than 45 s after the jump. | They end no sooner than 45 s after the correction. |
//! | the `window` of a restart policy | A task that fails seems to have stayed up, which resets its count of attempts. | The count continues from there. |
//! | down nodes, orphaned tasks | These timeouts do not read the clock. A node that cannot connect goes down as usual. | The node returns. |
//! | the order of tasks and nodes by their creation | New tasks and nodes get future timestamps. | The leader moves these times to the present, and keeps their order. |
//! | other creation and update timestamps, a job's last execution, events | They show the wrong time, and `--since` and `--until` of events filter by it. | They stay wrong. No decision depends on them. |
//!
//! Versions, terms, root certificates and network keys are not harmed. If the leader stalls for more than 10 s, that pause is treated like
//! a clock jump. A new leader cannot know of an earlier jump or pause, so it measures delays by the wall clock.
//!
//! # Connections
//!
//! The server raises its limit of open files to the hard limit, and keeps 128 files for the log and for itself. The listeners share the
//! rest, and each has its own limit. Their limits are lower than in this table if the process may have only few files.
//!
//! | listener | connections | when the listener is full | timeout |
//! |---|---|---|---|
//! | the main socket, the Docker socket | `--connections-max` each | a new connection replaces the one that has been idle longest; if none is idle, it waits | `--greeting-seconds` on the main socket, `--receive-seconds` for each request |
//! | the remote port | `--workers-max` for workers, 256 more for managers and operators, and 256 more for pending connections | a manager or operator replaces an idle connection, or else the newest worker. The connections of the log are never refused or replaced | `--greeting-seconds` for TLS and again for HTTP/2, `--receive-seconds` for each request |
//! | `--listen-metrics`, `--listen-inspect`, gossip | 64 each, or 1/32 of the open files if that is less | a new connection replaces a pending one | 10 s for a pending connection |
//!
//! A manager that joins a cluster or forwards a request waits 3 s for the connection, and 10 s for the TLS handshake.
//!
//! A connection is *pending* until the server knows its client: by a certificate on the remote port, by the token on `--listen-inspect`,
//! and by the address of a node for gossip (`docs/server/networks.md`). Clients of `--listen-metrics` are always pending. On
//! `--listen-inspect` and for gossip, known clients can have at most half of the connections.
//!
//! A full port replaces a pending connection after 1 s. That time is 0.1 s if the client has sent nothing, or if most pending connections
//! come from its address; such connections are also replaced first. So a flood from one machine displaces only itself. A flood from many
//! addresses can still delay new connections, but it closes no connection of a known client.
//!
//! # Requests
//!
//! | what | limit |
//! |---|---|
//! | the size of a request | 4 MiB; 64 KiB without a certificate |
//! | the entries of all lists and maps in a request | 131 072. A string counts as 1/8 of an entry, and a number as 1/32 |
//! | the entries in one message of a stream | 8 192 |
//! | the requests on one connection that are cancelled before the server reads them | 1 024, or `--connection-requests-max` if that is more. Further cancellations close the connection |
//! | the invalid HTTP/2 streams of a client without a certificate | 1 024 in the life of a connection. The next one closes the connection |
//!
//! The server counts entries before it decodes or forwards a request, and refuses too many with `ResourceExhausted`. Each entry counts as
//! 512 bytes of `--receive-mib-max`. A request with more than 128 entries waits until that memory is free. A restore has no entries, so
//! these limits do not apply to the backup.
//!
//! # Requests through a follower
//!
//! The clients of a follower share its connections to the leader, but none of them can close or block such a connection. Small requests,
//! uploads, the sessions of workers and subscriptions to logs have separate connections. So a large write does not hold up the heartbeats.
//!
//! A connection carries 1 024 requests at once; the follower opens another connection for more. It counts as broken after 12 s without an
//! answer. The leader buffers 512 KiB of each forwarded request, and 64 KiB of a direct request. If it needs memory, it ends only the
//! streams that are not read, with `Unavailable`.
//!
//! # What nodes report
//!
//! The leader cuts a report that exceeds these limits, so that the node stays up. It logs a warning when it cuts a description. It also
//! escapes control characters, so that they cannot change your terminal. The output of containers stays as it is.
//!
//! | what | limit |
//! |---|---|
//! | the host name, the platform, the engine's version, and the names and IDs of plugins, resources, ports and containers | 255 bytes each |
//! | the labels, the plugins, the generic resources, and the volume plugins | 64 KiB for each list; whole entries are left out, the largest labels first |
//! | the ports of a task | 32 KiB, which is about 1 700 ports |
//! | a description that would grow its node beyond 1 440 KiB | the node keeps its previous description |
//! | the root certificates that a node trusts | 128 KiB, or they are left out |
//! | amounts of resources | 0 or more; at most 2^48 of a generic resource |
//! | the message and the error of a task | 1 000 bytes each; the middle is left out |
//! | invalid times and ports | left out |
//! | an unknown state of a task; an ID in a log message that is not printable ASCII or exceeds 255 bytes | refused |
//!
//! # Revoked certificates
//!
//! The cluster object lists the removed nodes in `blacklisted_certificates`, until a week after their certificates have expired. The
//! revocation of a worker first goes into a small record. It is in force at once, and requests for the cluster show it in the list. A watch
//! of the cluster sees it within a minute.
//!
//! After that week, a revocation is hidden, but stays in force until one leader's clock has agreed for six hours. So a clock that is ahead
//! for a shorter time (`docs/server/recovery.md`) loses no revocation.
//!
//! The week counts from the expiry of the node's newest certificate. An earlier certificate that was issued while the clock was far ahead
//! can outlast the revocation, so rotate the root certificate after you remove such a node.
//!
//! Records stay outside of the list if it has 20 000 entries, or if the cluster object has no room for them.
//!
//! `stated` uses the allocator mimalloc. It uses a prerelease of rustls 0.24, only to serve SwarmKit's `swarmctl` on the local socket.
//! `--no-default-features` leaves it out.
//!
//! # Differences from SwarmKit
//!
//! ## Connections and limits
//!
//! | when | SwarmKit | here | reason |
//! |---|---|---|---|
//! | an error quotes long input | messages have any length; if headers exceed 8 KiB, clients report a broken stream instead | the middle of texts over 1,000 bytes is replaced by `... (N bytes left out) ...` | the client sees the error |
//! | clients send too many or too large requests, open too many connections, or do not read their responses | accepted until memory or file descriptors run out | the server limits each, with options | no client can stop the server or lock out others |
//! | an object, or the tasks of a removed node, nearly fill a transaction | later changes fail | the server keeps room in each object, and orphans the remaining tasks afterwards | every object can be changed and removed |
//!
//! ## Watch
//!
//! | what | SwarmKit | here | reason |
//! |---|---|---|---|
//! | version of a message | missing in batches and on followers | always present: the version of the transaction | a watch can resume from any message |
//! | old object of a replayed update | never present | present as far back as the history in memory reaches | live and resumed streams are alike |
//! | filter `slot` of a task | compares the node instead of the service | compares service and slot | a bug in SwarmKit |
//! | a client that reads too slowly | memory grows without limit | the stream ends with `Aborted` and the version to resume from | one client cannot exhaust the server's memory |
//! | all watches together have more than 8,192 entries, not counting the first ten of each | accepted; each change is compared with all entries | `ResourceExhausted` with what to do | writers wait while a change is compared |
//! | the requested history is gone, or a restore replaced it | `Unknown` | `OutOfRange` with the oldest and the current version | the client can tell that it must list again |
//! | a version in the future | `Unknown`, `versions are out of order` | `OutOfRange`, same text, then both versions; a manager first catches up with the leader | as above |
//! | data of secrets; private keys and unlock keys of clusters | visible to every watcher | removed, as in Get and List; updates of nothing else are still sent, because the object has a new version | the API never returns them |
//! | more than 1000 entries in one watch | accepted | `InvalidArgument`, `too many entries` | a change that matches one entry may be compared with all others while writers wait |
//! | changes that a member has logged but not yet applied | replayed, then sent again when applied | sent once | a change is sent only after it is applied |
//! | the server stops | the stream is cancelled | the stream ends with `Unavailable` and the version to resume from | the client can resume on another server, or after a restart |
//! | two filters on the same field, the first one empty | treated as one filter | rejected, like any two filters on the same field | a bug in SwarmKit |
//! | `meta.version` of an object | the log index before the write | the version of the transaction that wrote the object | equals the version of the watch message |
//!
//! ## Nodes
//!
//! | what | SwarmKit | here | reason |
//! |---|---|---|---|
//! | the address that a manager advertises to nodes | `0.0.0.0` unless set, which cuts off nodes on other machines | `--advertise`, or the address of the default route | nodes use this address in place of the address with which they joined |
//! | secrets and configs without an owner | sent as they are; Docker cannot start the container | sent with owner and group 0 | services created with `swarmctl` and `statectl` start |
//! | status reports, registrations and assignments | collected for 100 ms | stored and sent at once, together with what arrives in the meantime; after a message to a node, its next changes gather for 20 ms | containers start sooner |
//! | the leader stalls | its nodes are down afterwards | the time does not count | the nodes are healthy |
//! | large reports, and control characters in them | stored as they are | [cut and escaped](#what-nodes-report) | one node must not fill the log or change a terminal |
//! | session of a removed node | `Unknown`, `node not found` | `NotFound`, same text | the code says what is wrong |
//! | `Dispatcher.Tasks` | deprecated | `Unimplemented` | engines use `Assignments` |
//! | network keys | the timer of their rotation restarts with each leader | the cluster stores the time of the last rotation | frequent elections do not keep a key for ever |
//! | log request without options | passed on; engines crash | passed on with default options | a request must not crash the workers |
//! | logs of a node that is down | awaited for ever | left out, and named | the command ends, and says what is missing |
//! | `AttachNetwork` on a paused or drained node, or with an address outside the network | the attachment waits | `FailedPrecondition` or `InvalidArgument` | `docker run` shows the reason instead of a timeout |
//! | `DetachNetwork` with the task of a service | deletes it | `PermissionDenied` | the call is meant for the attachments of single containers; a worker must not delete the tasks of services |
//! | volumes of the cluster | published to nodes | not published; `UpdateVolumeStatus` is `Unimplemented` | this server has no volume drivers yet |
//!
//! ## State
//!
//! | what | SwarmKit | here | reason |
//! |---|---|---|---|
//! | key of the cluster's root held by an external CA | that CA issues the certificates | no node gets a certificate, and the remote port cannot be opened | this server contacts no external CA |
//! | Docker Engine that joins with the managers' token, or is promoted | becomes a manager | `FailedPrecondition` with what to do; the node of the failed join is removed | only a `stated` can be a manager; one that waits beside the engine becomes one with `docker swarm join` |
//! | manager | also runs tasks, unless it is drained | runs none; its availability is always `DRAIN`, and other values are rejected | a paired engine runs them |
//! | manager that leaves with `--force` | deletes its state | moves its state aside | a mistake must not cost the cluster |
//! | demoted manager | becomes a worker | refuses all requests, and counts as down until it is promoted or removed | a `stated` runs no tasks; the engine beside it stays a worker |
//! | removed manager | stops taking part in the log | `stated` exits with the reason | nobody uses its old state by mistake |
//! | `RaftMembership.Leave` | removes a member | `Unimplemented`, with what to do instead | removing the node removes the member |
//! | nodes that have never connected, during a root rotation | delay its end | delay it only if the old root issued their certificate | administrators with certificates have no engine that could report |
//! | autolock | the log is always encrypted; without autolock, its key lies beside it | files are encrypted only with autolock; a locked manager answers `Unavailable`, and `statehouse.v1.Lock` unlocks it | a key beside the data protects nothing |
//! | cluster object of an earlier release, without a root certificate | does not occur | gets a root certificate and tokens at the next start | settings of a cluster without a root cannot be changed |
//! | networks `bridge` and `host` | created where the network provider has them, as Docker's does | created at every start if they are missing | services can be attached to them by name, as in Docker |
//!
//! ## Raft settings
//!
//! The server stores and returns these settings of a cluster (`spec.raft`), but they have no effect. When an update changes one of them,
//! the leader logs a warning. `statectl` has no flags for them.
//!
//! | setting | SwarmKit | here | reason |
//! |---|---|---|---|
//! | `snapshot_interval` | saves the state after this many log entries | saves it by the sizes of the log and the state | entries have any size, so their number limits neither the disk use nor how often a large state is written |
//! | `log_entries_for_slow_followers` | keeps this many entries before the checkpoint | keeps up to 1,000, within the same limit on disk use | as above |
//! | `keep_old_snapshots` | keeps this many older checkpoints | keeps only the newest | a manager must not start from an old state; `statectl save` makes backups |
//! | `heartbeat_tick`, `election_tick` | count ticks of one second | the times follow from `--election-timeout-ms`; a leader sends four heartbeats in that time | a leader's lease is safe only if all managers have the same timeout, and a stored setting would reach them at different times |
//!
//! # Design
//!
//! Each manager is a `stated` with a remote port. The managers share one log (`proposer-raft`), and each applies it to a store of its own.
//! Paths in this section are relative to `controlapi/stated`, unless they begin with `proposer`.
//!
//! - **Identity.** A manager is a node with a certificate, which it keeps in its state directory, because it must reach the others before
//!   it has read its store. The ID of a member in the log is a digest of the node's ID. So nothing has to be allocated, and a manager that
//!   was removed and joins again is a new member.
//! - **One port.** Members select their protocol by ALPN (`manager/src/tls.rs`). Their connections bypass the gRPC server, and go to Raft
//!   (`manager/src/transport.rs`). Both ends check that the other one is a manager of this cluster and was not removed.
//! - **Joining.** A new manager gets its certificate like any node, and reports its address to the leader, which adds it to the log without
//!   a vote (`manager/src/join.rs`, `manager/src/membership.rs`).
//! - **Addresses and engines.** `manager/src/membership/new_address.rs` confirms new addresses (`docs/server/operating.md`), and
//!   `manager/src/engine/keeper.rs` monitors the manager's engine (`docs/server/networks.md`).
//! - **Membership.** The leader compares the log's members with the node objects: it makes a member a voter if its node should be a
//!   manager, and removes members whose node was demoted or removed. So `node promote`, `demote` and `rm` only write to the store.
//! - **Demotion.** A demoted manager keeps its log open, so that the leader can add it again (`manager/src/demotion.rs`). Streams check the
//!   caller's role again for each message (`net/src/roles.rs`).
//! - **Leader-only tasks.** Control loops, signing certificates and watching the nodes run on the leader only (`grpc/src/leading.rs`). They
//!   start when a manager begins to lead, and stop when it no longer does. Each duty has a task of its own, because a duty that writes
//!   blocks its task. So storing the reports of workers does not delay the check of their heartbeats.
//! - **Forwarding.** Each manager answers reads from its own store if that is new enough (`docs/server/operating.md`)
//!   (`net/src/local_copy.rs`). It sends all other requests to the leader, with the identity of the client (`net/src/forward.rs`). It
//!   repeats a write only if the previous leader has certainly not applied it.
//! - **Connections.** A member keeps one connection to each other member for each purpose (`proposer/raft/src/member/protocol/link.rs`).
//!   Even without a leader, members share addresses, disk status and log positions (`proposer/raft/src/shared/peers.rs`).
//! - **Upgrades.** Managers may run different releases (`docs/server/upgrades.md`) for a while. A member says in its greeting which formats
//!   it writes, and members that cannot read them do not vote for it (`proposer/raft/src/member/protocol/server.rs`).
//! - **Autolock.** Each manager encrypts or decrypts its own directory when the unlock key in the cluster object changes
//!   (`manager/src/autolock.rs`). A locked manager runs a small server without a store (`net/src/storeless.rs`).
//! - **Phases.** With `--await-cluster`, one process waits, serves and leaves in turn (`src/program/phase.rs`). Its sockets and the
//!   connections of Docker's clients outlast the phases (`src/program/process.rs`). A file records the current step, for crash recovery
//!   (`src/program/swarm.rs`).
//! - **Disaster recovery.** `stated --force-new-cluster` adds a log entry with this manager as the only member, removes the nodes of the
//!   others, and begins a new epoch, because acknowledged changes may be lost (`src/program/recovery.rs`).
//!
//! A server without a remote port uses a `Journal` instead. It becomes the first manager of a cluster in place when it gets a remote port
//! (`src/program/open.rs`).
//!
//! - **Refusals.** A request that is refused changes nothing. One transaction changes a machine's manager and engine nodes
//!   (`controlapi/rpc/src/machine.rs`, `controlapi/stated/tests/server/docker/refusals.rs`).
//! - **Read your writes.** A manager's answers reflect every write that it has acknowledged, and its stale copy never makes it refuse a
//!   change. A write that may have been stored never ends with an error other than `DeadlineExceeded`
//!   (`controlapi/stated/tests/cluster_faults/rules.rs`).
//! - **Forwarding is fenced.** A forwarded write or command takes effect only in the term for which it was sent
//!   (`controlapi/stated/grpc/src/term.rs`, `proposer/raft/src/simulation/world/late_commands.rs`,
//!   `controlapi/stated/tests/server/late_write.rs`).

pub mod server;

mod program;

/// The entry points of the program `stated`. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::program::error::RunError;
    pub use crate::program::run::run;
    pub use crate::program::settings::Settings;
}

#[doc(inline)]
pub use controlapi::{CLUSTER_NAME, DOMAIN, NodeRefusal, Refusal, RoleProblem, WatchEnded};
#[doc(inline)]
pub use controlapi_rules as validate;
#[doc(inline)]
pub use stated_grpc::ca::{CaService, NodeCaService};
#[doc(inline)]
pub use stated_grpc::control::ControlService;
#[doc(inline)]
pub use stated_grpc::health::HealthService;
#[doc(inline)]
pub use stated_grpc::watch::{TRANSACTIONS_BEHIND_MAX, WatchService};
#[doc(inline)]
pub use stated_manager::bootstrap::{BootstrapError, INGRESS_NAME, bootstrap};
#[doc(inline)]
pub use stated_manager::shutdown::{Shutdown, ShutdownTrigger, channel as shutdown};
