//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! `Client::headers` adds a token to each attempt, and the token may change while the client runs. For TLS or a proxy, add `reqwest` 0.13
//! with the features that you need, and put your `reqwest::Client` into `ClientOptions::http`. Turn its redirects off. The default client
//! speaks only plain HTTP, and needs no certificates. But if your program enables `rustls-no-provider` in `reqwest`, install a provider
//! before you create a client.
//!
//! # Commands
//!
//! `Client::send` posts a command to `/requests/ID` below a base URL. After a failure that may pass, it tries the next server with the same
//! ID. The pauses grow from 50 ms to 2 s, and are partly random. A server that sends `Retry-After` gets no attempt of this call for that
//! time, up to five minutes. A status such as 401 or 404 ends the call once each server has given it. If you drop a call while it waits for
//! an answer, the next call begins at another server. A command with an infinite number or a NaN has no JSON form, and ends as
//! `NotApplied`.
//!
//! A follower forwards a command, which takes several times as long. So after such an answer, the client asks its other URLs which of them
//! leads, and sends its commands there. With one URL, it closes the connection instead, so that a balancer of connections chooses again.
//! The pause between two searches grows from 50 ms to 30 s. Mirrors and pages stay where they are.
//!
//! | result | the command | what to do |
//! |---|---|---|
//! | `Ok` | was applied once | use its `value` and its `version` |
//! | `Refused` | has changed nothing | handle your typed refusal |
//! | `NotApplied` | was certainly not applied by this call | remove the cause, and send it again. A refusal that your type lacks also arrives here, with its text |
//! | `Unknown` | may have been applied, or may still be | read the state, unless the command is idempotent. Behind a proxy, an outage ends this way, because status 502 proves nothing |
//! | `UnreadableReply` | was applied | read the state, and correct the reply's type |
//!
//! **No attempt runs once the receipt of an earlier attempt with that ID may have expired,** also in a later call. The leader checks that
//! by versions, so it depends on no clock. A client that has learned no version in the last ten seconds first asks for one, which takes one
//! more round trip. An ID that was parsed from a text does not know its earlier uses, so the server protects those only within its retry
//! window, which is 60 s by default.
//!
//! Only a failed connect, or an answer with the header `statehouse-code`, proves that an attempt has not run. Each `HttpError` has that
//! header. Any other error page may follow an applied command, so the client retries, and ends with `Unknown` if each server turns it down
//! again. A wrong URL or token that already fails the question for a version ends with `NotApplied`.
//!
//! A proxy must pass on all headers whose names begin with `statehouse-`, and must not repeat a `POST`. By default, nginx meets both
//! conditions. A handwritten `PUT` route cannot make that check; the client then reports status 405 as `NotApplied`.
//!
//! `Client::send_repeatable` is for messages that are harmless to repeat, such as heartbeats. It retries in the same way, but leaves no
//! receipt, so the command may run several times. If the command changes nothing, it adds nothing to the log.
//!
//! # Mirrors
//!
//! `Client::mirror` returns once it has the first whole result. A task then applies each transaction. It reconnects to the next server,
//! resumes if the `Feed` is resumable, and otherwise swaps a new result in whole. Dropping the last clone of the mirror ends that task.
//!
//! | to | call |
//! |---|---|
//! | read the objects of one version, without waiting | `view`, and then `iter`, or `get` with a key of any type |
//! | wait for a change | `changed` |
//! | get the added, changed and removed objects, with their old values | `next_changes`, or `take_changes` without waiting |
//! | wait until the mirror shows your command | `wait_for`, with the command's version |
//! | know whether you may act on the objects | `is_current`, and `last_error` for the reason |
//!
//! - **A view always equals the query's result at its version.** It goes back only if the service loses committed history.
//! - **A current mirror has everything that was committed more than 14 s ago.** It becomes current with the heartbeat that follows its
//!   result. The time in which the client's machine is suspended may not count.
//! - **Mirrors spread over the servers.** Each client takes them in a random order. Two to four minutes after a failure, a resumable
//!   mirror returns to the first of them, if that can continue its stream. It stays current meanwhile.
//! - **A refusal, such as status 401, wakes `changed` at once.** If no server gives a stream for a whole `timeout` after it, `changed` and
//!   `wait_for` return that refusal. The mirror goes on trying, and recovers when the cause ends.
//! - **An object that does not decode ends the mirror,** and so do a limit, an unknown kind of change, and two keys with the same text,
//!   such as `80` and `"80"`. `changed` and `wait_for` then return that error. Unknown events and fields are ignored, and a proxy's page or
//!   a malformed event only causes a new connection.
//!
//! # Pages
//!
//! `Client::list` returns the objects of all pages as a `Stream`. Each page is a linearizable read of its own, on any server.
//!
//! # Limits
//!
//! | option | default | limits |
//! |---|---|---|
//! | `timeout` | 30 s | a command or a page with its retries, and the retries of a new mirror |
//! | `attempt_timeout` | 12 s | one attempt |
//! | `reply_bytes_max` | 32 MiB | the JSON of a reply, a refusal or a page |
//! | `event_bytes_max` | 32 MiB | one event of a stream |
//! | `mirror_bytes_max` | 256 MiB | the JSON and the keys of a mirror's objects, plus 128 bytes for each. While a new result arrives, the mirror holds two. Decoded objects can be several times larger |
//!
//! serde cannot read a map with integer keys from JSON if that map is within a flattened field, or within an enum that is `untagged` or has
//! only a `tag`. Such a command gets status 422, and such an object is an error in a mirror or a page. Give the map text keys, or give the
//! enum serde's default form.
//!
//! A value may have 127 levels of JSON, and a mirror gives up a connection that is silent for 14 s. If a proxy keeps a dead stream open
//! with comments, the mirror is stale, and reconnects within an hour.

// Each module imports only those before it.
mod error;
mod search;

mod client;

mod answer;

mod leader;

mod retry;

mod command;
mod mirror;
mod pages;

pub use client::{Client, ClientOptions};
pub use command::{RemoteCommand, SendError};
pub use error::ClientError;
pub use mirror::{Mirror, MirrorChange, MirrorView};
#[doc(no_inline)]
pub use store_core::{Committed, Position, Version};
#[doc(no_inline)]
pub use store_service::{RequestId, StoreRefusal};
