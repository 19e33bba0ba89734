//! Carries out the requests of the commands, by calling the store and its member.

use std::io::{self, BufWriter, Write};
use std::os::unix::net::UnixStream;

use proposer::{Cluster, RequestError};
use store_core::internal::COMMITS;
use store_core::internal::offline::log_key;
use store_core::{BackupError, BackupReport, Schema, Store};

use crate::Result;
use crate::admin::former_backup;
use crate::admin::maintenance::{self, Compaction};
use crate::admin::message::{self, Answer, Request};
use crate::admin::restorer::Restorer;
use crate::admin::status::{Status, noun};
use crate::creation::Creation;
use crate::objects;
use crate::place::OpenPlace;
use crate::prefix::Prefix;

const PIECE_BYTES: usize = 1 << 16;

pub(super) struct Service<S: Schema> {
    pub(super) store: Store<S>,
    pub(super) member: Option<Box<dyn Member>>,
    pub(super) compaction: Option<Compaction>,
    pub(super) restorer: Restorer,
    /// `None` if the program has opened its log by itself.
    pub(super) place: Option<OpenPlace>,
    pub(super) prefix: Prefix,
}

/// A `Raft`, which exists only with the feature `raft`.
pub(super) trait Member: Send + Sync {
    /// Carries out a request about the members, and says what has happened. Tells `stream` what it is waiting for.
    fn carry_out(&self, request: Request, stream: &UnixStream) -> Result<String>;

    /// Founds the cluster, with the backup that follows on `stream`, or empty.
    fn found(&self, has_backup: bool, stream: &UnixStream) -> io::Result<()>;

    /// Says what to do while the member has no state, if it waits for an `init` then.
    fn advice(&self) -> Option<String>;
}

impl<S: Schema> Service<S> {
    /// Returns the last answer. Sends the earlier ones to `stream`.
    pub(super) fn answer(&self, request: Request, stream: &UnixStream) -> Result<Answer> {
        let place = self.place.as_ref().map(|it| &it.place);
        let cause = |name: &str| tracing::debug_span!(target: COMMITS, "subcommand", name);
        match (request, &self.member) {
            (Request::Status, member) => {
                let advice = member.as_ref().and_then(|member| member.advice());
                Ok(Answer::Status(Box::new(Status::of(&self.store, place, advice.as_deref()))))
            }
            (Request::Init { has_backup }, Some(member)) => {
                let _turn = self.restorer.await_turn();
                member.found(has_backup, stream)?;
                let report = Creation { place, has_source: has_backup, prefix: &self.prefix }.describe(&self.store, "");
                tracing::warn!("`init` has {report}");
                Ok(Answer::Done(report))
            }
            (Request::Init { .. }, None) => Err("the service at this socket exists already, and is no member; check the settings".into()),
            (Request::Backup { allow_stale, with_position }, _) => {
                let report = self.backup(allow_stale, stream)?;
                let (epoch, version) = (report.epoch.get(), report.version.get());
                if with_position {
                    message::send(stream, &Answer::Position { epoch, version })?;
                }
                let place = place.map_or(String::new(), |it| format!("\n{}", it.line()));
                Ok(Answer::Done(format!("{report}\nepoch {epoch}{place}")))
            }
            (Request::Compact, _) => maintenance::compact(&self.store, self.compaction.as_ref()).map(Answer::Done),
            (Request::Rewrite { table }, _) => cause("rewrite").in_scope(|| maintenance::rewrite(&self.store, &table)).map(Answer::Done),
            (Request::Objects(request), _) => {
                let mut out = BufWriter::with_capacity(PIECE_BYTES, Pieces(stream.try_clone()?));
                let answered = objects::answer(&self.store, &request, &mut out);
                out.flush()?;
                answered.map(|()| Answer::Done(String::new()))
            }
            (Request::PositionOf, _) => former_backup::answer(log_key(&self.store).as_ref(), stream),
            (Request::Restore { is_confirmed, key }, _) => {
                let _cause = cause("restore").entered();
                self.restorer.run(&self.store, place, stream, key.map(Into::into), is_confirmed).map(Answer::Done)
            }
            (request, Some(member)) => member.carry_out(request, stream).map(Answer::Done),
            (request, None) if let Some(instances) = self.store.cluster().and_then(Cluster::as_instances) => match request {
                Request::HandOver => {
                    hand_over(instances.hand_over(), "instance", "no other instance runs that could lead").map(Answer::Done)
                }
                _ => Err("the instances share one log, so nobody adds or removes them; start or stop an instance instead".into()),
            },
            (_, None) if self.store.cluster().is_some() => {
                Err("the program has not given its member to the socket; it must call `AdminSocket::member`".into())
            }
            (_, None) => Err("the service is no member of a cluster, so it has neither `member` nor `hand-over`".into()),
        }
    }

    fn backup(&self, allows_stale: bool, stream: &UnixStream) -> Result<BackupReport> {
        let backup = self.store.backup();
        let backup = if allows_stale {
            backup.allow_stale()
        } else {
            backup
        };
        let out = BufWriter::with_capacity(PIECE_BYTES, Pieces(stream.try_clone()?));
        let (mut out, report) = backup.to_writer(out).wait().map_err(|error| match error {
            BackupError::View(_) if self.store.view().has_state() => {
                format!(
                    "{error}. `--allow-stale` saves the state that this {} has",
                    noun(&self.store)
                )
            }
            _ => error.to_string(),
        })?;
        out.flush()?;
        Ok(report)
    }
}

/// Sends each write as an [`Answer::Piece`].
struct Pieces(UnixStream);

impl Write for Pieces {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = message::send(&self.0, &Answer::Piece(bytes.len() as u64))
            .and_then(|()| self.0.write_all(bytes));
        if sent.is_err() {
            // Whatever followed half a piece would be read as a part of it.
            let _ = self.0.shutdown(std::net::Shutdown::Both);
        }
        sent.map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(feature = "raft")]
impl Member for std::sync::Arc<proposer_raft::Raft> {
    fn found(&self, has_backup: bool, stream: &UnixStream) -> io::Result<()> {
        crate::admin::init::carry_out(self, has_backup, stream)
    }

    fn advice(&self) -> Option<String> {
        self.advice_before_init()
    }

    fn carry_out(&self, request: Request, stream: &UnixStream) -> Result<String> {
        use proposer::MemberId;

        let (before, id) = (self.members(), MemberId::new);
        let (result, new, old) = match request {
            Request::Add {
                id: new,
                address,
                wait_seconds,
            } => {
                let add = || self.add_member(id(new), &address).wait();
                (
                    await_answer(add, &address, wait_seconds, stream),
                    Some(new),
                    None,
                )
            }
            Request::Remove { id: old } => (self.remove_member(id(old)).wait(), None, Some(old)),
            Request::Replace {
                old,
                new,
                address,
                wait_seconds,
            } => {
                let replace = || self.replace_member(id(old), id(new), &address).wait();
                (
                    await_answer(replace, &address, wait_seconds, stream),
                    Some(new),
                    Some(old),
                )
            }
            Request::HandOver => {
                return hand_over(self.hand_over().wait(), "member", "no other voter answers");
            }
            Request::Status
            | Request::Backup { .. }
            | Request::PositionOf
            | Request::Compact
            | Request::Objects(_)
            | Request::Rewrite { .. }
            | Request::Restore { .. }
            | Request::Init { .. } => {
                unreachable!("the service answers these")
            }
        };
        let after = self.members();
        let waiting = after
            .iter()
            .find(|member| Some(member.id.get()) == new && !member.is_voter);
        result.map_err(|error| match waiting.map(|member| member.id) {
            Some(new) => format!("{error}. Member {new} stays listed without a vote; repeat the command, or run `member remove {new}`"),
            None => error.to_string(),
        })?;
        // A repetition must succeed, so only the text can point to a mistyped ID. A new member has known no members before.
        let removed = old.map(|old| {
            if before.is_empty() || before.iter().any(|member| member.id.get() == old) {
                format!("the cluster has no member {old} now")
            } else {
                format!("there was no member {old} to remove; check the ID")
            }
        });
        let added = new.map(|new| format!("member {new} has a vote"));
        let lines: Vec<_> = added.into_iter().chain(removed).collect();
        Ok(lines.join("\n"))
    }
}

/// Repeats an addition while the new member does not answer, until `wait_seconds` have passed or the command has ended.
///
/// The leader waits for several election timeouts in each attempt, so this needs no pause.
#[cfg(feature = "raft")]
fn await_answer(
    addition: impl Fn() -> std::result::Result<(), RequestError>,
    address: &str,
    wait_seconds: Option<u64>,
    stream: &UnixStream,
) -> std::result::Result<(), RequestError> {
    let began = std::time::Instant::now();
    loop {
        let result = addition();
        let left = wait_seconds
            .unwrap_or(0)
            .saturating_sub(began.elapsed().as_secs());
        let (Err(RequestError::Unreachable(new)), 1..) = (&result, left) else {
            return result;
        };
        let text = format!(
            "waiting up to {left} s for member {new} at {address} to answer; it may still be starting, or a DNS cache may have its old address"
        );
        if message::send(stream, &Answer::Waiting(text)).is_err() {
            return result;
        }
    }
}

/// Describes the result of a hand-over by a `replica`. `if_alone` says why nobody could take over.
fn hand_over(
    result: std::result::Result<bool, RequestError>,
    replica: &str,
    if_alone: &str,
) -> Result<String> {
    use RequestError::NotLeader;

    match result {
        Ok(true) => Ok(format!("another {replica} has taken over")),
        Ok(false) => Err(format!("this {replica} still leads, because {if_alone}").into()),
        Err(NotLeader {
            leader: Some(leader),
        }) => Ok(format!(
            "this {replica} does not lead; the leader is {leader}"
        )),
        Err(NotLeader { leader: None }) => {
            Ok(format!("this {replica} does not lead, and knows no leader"))
        }
        Err(error) => Err(error.into()),
    }
}
