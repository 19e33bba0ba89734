//! Carries a [`MemberChange`] from any member to the leader, and repeats it until one leader has completed it.
//!
//! Each change has connections of its own, because the leader answers only after a new member has received the whole state.

use std::collections::BTreeMap;
use std::io;

use futures_util::future::BoxFuture;
use proposer::{MemberId, Peer, RequestError};
use tokio::time::{Instant, sleep, timeout};

use crate::base::codec::{Decoder, Encode};
use crate::base::member_change::MemberChange;
use crate::member::Member;
use crate::member::protocol::frame::{Channel, Frame};
use crate::member::protocol::kind;
use crate::member::protocol::link::Link;

/// The first byte of an answer.
mod outcome {
    pub(super) const DONE: u8 = 0;
    /// A text follows that says why the change is not complete yet.
    pub(super) const TRY_AGAIN: u8 = 1;
    /// A text follows, as after the outcomes of later releases.
    pub(super) const INVALID: u8 = 2;
    pub(super) const UNKNOWN_MEMBER: u8 = 3;
    pub(super) const UNREACHABLE: u8 = 4;
    pub(super) const LAST_VOTER: u8 = 5;
    pub(super) const LOSES_QUORUM: u8 = 6;
}

/// The outcome of one attempt.
#[derive(Debug, PartialEq, Eq)]
enum Attempt {
    Ended(Result<(), RequestError>),
    /// Another attempt may succeed, perhaps with another leader.
    TryAgain(String),
}

impl From<Result<(), RequestError>> for Attempt {
    fn from(result: Result<(), RequestError>) -> Self {
        use RequestError::{Invalid, LastVoter, LosesQuorum, UnknownMember, Unreachable};
        match result {
            Ok(())
            | Err(
                Invalid(_) | UnknownMember(_) | Unreachable(_) | LastVoter(_) | LosesQuorum { .. },
            ) => Self::Ended(result),
            Err(RequestError::NotLeader { .. }) => Self::TryAgain("no leader is known".to_owned()),
            Err(error) => Self::TryAgain(error.to_string()),
        }
    }
}

/// Lets whichever member leads carry out a change. The box keeps the future out of a user's crate, which would compile it again.
pub(crate) fn request<'a>(
    member: &'a Member,
    change: &'a MemberChange,
) -> BoxFuture<'a, Result<(), RequestError>> {
    Box::pin(attempt_until_timeout(member, change))
}

async fn attempt_until_timeout(member: &Member, change: &MemberChange) -> Result<(), RequestError> {
    change.check()?;
    let options = &member.shared.options;
    let (mut links, mut first_failure) = (BTreeMap::new(), None);
    for round in 0.. {
        match attempt(member, change, &mut links, round).await {
            Attempt::Ended(Ok(())) => break,
            Attempt::Ended(refused) => return refused,
            Attempt::TryAgain(why)
                if first_failure.get_or_insert_with(Instant::now).elapsed()
                    >= options.commit_timeout =>
            {
                return Err(RequestError::TimedOut {
                    after: options.commit_timeout,
                    what: format!("{why}; the change may be incomplete, and repeating it is safe"),
                });
            }
            Attempt::TryAgain(_) => sleep(options.election_timeout / 4).await,
        }
    }
    if change.remove != Some(MemberId::new(member.shared.id)) {
        // The caller may look at the members next. The change is complete even if this fails.
        let _ = timeout(options.silence_max(), member.catch_up()).await;
    }
    Ok(())
}

/// Asks the leader. A member that is new or has just been removed hears no leader, so it asks another member in each round.
async fn attempt(
    member: &Member,
    change: &MemberChange,
    links: &mut BTreeMap<u64, Link>,
    round: usize,
) -> Attempt {
    let (own, status) = (member.shared.id, member.status());
    let leader = status
        .iter()
        .find(|other| other.is_leader)
        .map(|leader| leader.id.get());
    if leader == Some(own) {
        return member.carry_out(change).await.into();
    }
    let mut others: BTreeMap<_, _> = status
        .into_iter()
        .map(|other| (other.id.get(), other.address))
        .collect();
    if others.is_empty() {
        others = member
            .shared
            .first_members
            .get()
            .cloned()
            .unwrap_or_default();
    }
    others.retain(|id, _| *id != own && leader.is_none_or(|leader| leader == *id));
    let Some((id, address)) = others.iter().nth(round % others.len().max(1)) else {
        return Attempt::TryAgain("this member knows no other member".to_owned());
    };
    let link = links
        .entry(*id)
        .or_insert_with(|| Link::new(member.dialer.clone(), *id, address));
    let answer = link
        .call(Frame::new(kind::CHANGE, |out| encode_change(change, out)))
        .await;
    answer
        .and_then(|answer| decode_answer(&answer))
        .unwrap_or_else(|error| {
            Attempt::TryAgain(format!("cannot reach the member at {address}: {error}"))
        })
}

/// Answers the request of another member.
pub(super) async fn answer(
    member: &Member,
    request: &[u8],
    channel: &mut Channel,
) -> io::Result<()> {
    let work = async {
        let attempt = member.carry_out(&decode_change(request)?).await.into();
        Ok(Frame::new(kind::ANSWER, |out| encode_answer(&attempt, out)))
    };
    channel.answer_slowly(work).await
}

fn encode_change(change: &MemberChange, out: &mut Vec<u8>) {
    out.push(change.add.is_some().into());
    if let Some((id, address)) = &change.add {
        out.number(id.get());
        out.bytes(address.as_bytes());
    }
    out.push(change.remove.is_some().into());
    if let Some(id) = change.remove {
        out.number(id.get());
    }
}

fn decode_change(request: &[u8]) -> io::Result<MemberChange> {
    let mut from = Decoder(request);
    let add = if from.flag()? {
        Some((MemberId::new(from.number()?), from.text()?))
    } else {
        None
    };
    let remove = if from.flag()? {
        Some(MemberId::new(from.number()?))
    } else {
        None
    };
    from.end()?;
    Ok(MemberChange { add, remove })
}

fn encode_answer(attempt: &Attempt, out: &mut Vec<u8>) {
    let mut about = |outcome, id: &MemberId| {
        out.push(outcome);
        out.number(id.get());
    };
    match attempt {
        Attempt::Ended(Ok(())) => out.push(outcome::DONE),
        Attempt::TryAgain(why) => {
            out.push(outcome::TRY_AGAIN);
            out.bytes(why.as_bytes());
        }
        Attempt::Ended(Err(RequestError::UnknownMember(id))) => about(outcome::UNKNOWN_MEMBER, id),
        Attempt::Ended(Err(RequestError::Unreachable(id))) => about(outcome::UNREACHABLE, id),
        Attempt::Ended(Err(RequestError::LastVoter(id))) => about(outcome::LAST_VOTER, id),
        Attempt::Ended(Err(RequestError::LosesQuorum {
            answering,
            voters,
            missing,
        })) => {
            out.push(outcome::LOSES_QUORUM);
            for number in [*answering, *voters, missing.len()] {
                out.number(number as u64);
            }
            for member in missing {
                out.bytes(member.name().as_bytes());
            }
        }
        Attempt::Ended(Err(error)) => {
            out.push(outcome::INVALID);
            out.bytes(error.to_string().as_bytes());
        }
    }
}

/// Reads an answer. Ignores what later releases append to it.
fn decode_answer(answer: &[u8]) -> io::Result<Attempt> {
    let mut from = Decoder(answer);
    let count = |from: &mut Decoder<'_>| usize::try_from(from.number()?).map_err(io::Error::other);
    let error = match from.byte()? {
        outcome::DONE => return Ok(Attempt::Ended(Ok(()))),
        outcome::TRY_AGAIN => return Ok(Attempt::TryAgain(from.text()?)),
        outcome::UNKNOWN_MEMBER => RequestError::UnknownMember(MemberId::new(from.number()?)),
        outcome::UNREACHABLE => RequestError::Unreachable(MemberId::new(from.number()?)),
        outcome::LAST_VOTER => RequestError::LastVoter(MemberId::new(from.number()?)),
        outcome::LOSES_QUORUM => RequestError::LosesQuorum {
            answering: count(&mut from)?,
            voters: count(&mut from)?,
            missing: (0..from.number()?)
                .map(|_| from.text().map(Peer::new))
                .collect::<io::Result<_>>()?,
        },
        _ => RequestError::Invalid(from.text()?),
    };
    Ok(Attempt::Ended(Err(error)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A request and all kinds of answers, each with its length.
    const FORMAT_1: &[u8] = include_bytes!("../../../tests/fixtures/change-1");

    #[test]
    fn requests_and_answers_keep_their_format() {
        let ([old, new], mut recorded) = ([3, 300].map(MemberId::new), Decoder(FORMAT_1));
        let change = MemberChange {
            add: Some((new, "new".to_owned())),
            remove: Some(old),
        };
        let (request, mut out) = (recorded.bytes().unwrap(), Vec::new());
        encode_change(&change, &mut out);
        assert_eq!((&*out, decode_change(request).unwrap()), (request, change));
        let errors = [
            RequestError::Invalid("no".to_owned()),
            RequestError::UnknownMember(old),
            RequestError::Unreachable(new),
            RequestError::LastVoter(old),
            RequestError::LosesQuorum {
                answering: 1,
                voters: 2,
                missing: vec![Peer::new("b")],
            },
        ];
        let others = [
            Attempt::Ended(Ok(())),
            Attempt::TryAgain("later".to_owned()),
        ];
        for attempt in others
            .into_iter()
            .chain(errors.map(|error| Err(error).into()))
        {
            let (answer, mut out) = (recorded.bytes().unwrap(), Vec::new());
            encode_answer(&attempt, &mut out);
            assert_eq!((&*out, decode_answer(answer).unwrap()), (answer, attempt));
        }
        recorded.end().unwrap();
    }
}
