//! A request to a running member, and why it can fail.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use proposer::{AbortReason, Peer};
use tokio::sync::oneshot;

use crate::base::member_id::MemberId;

/// The result of a request, once there is one. Wait for it with [`wait`](Request::wait), or await it in any executor.
///
/// Dropping it does not cancel the request.
#[derive(Debug)]
#[must_use = "the request may fail"]
pub struct Request<T>(pub(crate) oneshot::Receiver<Result<T, RequestError>>);

impl<T> Request<T> {
    /// Waits for the result.
    ///
    /// # Errors
    /// If the request failed.
    ///
    /// # Panics
    /// In an asynchronous task of tokio. Await the request there.
    pub fn wait(self) -> Result<T, RequestError> {
        let result = self.0.blocking_recv();
        result.unwrap_or(Err(RequestError::Stopped))
    }
}

impl<T> Future for Request<T> {
    type Output = Result<T, RequestError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let result = Pin::new(&mut self.0).poll(context);
        result.map(|result| result.unwrap_or(Err(RequestError::Stopped)))
    }
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// Only the leader can do this.
    #[error("this member is not the leader{}", leader.as_ref().map(|peer| format!("; ask the leader, {peer}")).unwrap_or_default())]
    NotLeader {
        /// The leader, if known.
        leader: Option<Peer>,
    },
    /// The cluster has no such member.
    #[error("the cluster has no member {0}")]
    UnknownMember(MemberId),
    /// The member does not answer.
    #[error("member {0} does not answer; start it, or check its address")]
    Unreachable(MemberId),
    /// The member leads the cluster.
    #[error("member {0} leads the cluster; hand the leadership over first")]
    Leads(MemberId),
    /// The member is the only one with a vote.
    #[error("member {0} is the only one with a vote; promote another one first")]
    LastVoter(MemberId),
    /// Too few members would be left to commit anything.
    #[error(
        "this would leave only {answering} of {voters} voting members reachable, but {} are needed; first start or remove {}",
        voters / 2 + 1, names(missing)
    )]
    LosesQuorum {
        /// Number of the remaining voting members that answer.
        answering: usize,
        /// Number of the remaining voting members.
        voters: usize,
        /// Those that do not answer.
        missing: Vec<Peer>,
    },
    /// Another change of the membership is not complete.
    #[error("another change of the membership is in progress; try again when it is complete")]
    ChangeInProgress,
    /// The cluster did not answer in time.
    #[error("no answer after {} s: {what}", after.as_secs_f32())]
    TimedOut {
        /// The time that has passed.
        after: Duration,
        /// What went wrong last.
        what: String,
    },
    /// The member was stopped, or has not been started.
    #[error("the member is not running")]
    Stopped,
    /// The member failed.
    #[error("the request failed: {0}")]
    Failed(String),
    /// The cluster has removed this member.
    #[error("{}", AbortReason::Removed)]
    Removed,
    /// The request contradicts itself or the current members, for example because another member has the address.
    #[error("{0}")]
    Invalid(String),
    /// The leader cannot take this request from another member.
    #[error(
        "the leader, {0}, runs an earlier release, which takes no changes of the members from other members; upgrade it first"
    )]
    Outdated(Peer),
}

fn names(peers: &[Peer]) -> String {
    let names: Vec<_> = peers.iter().map(ToString::to_string).collect();
    names.join(", ")
}
