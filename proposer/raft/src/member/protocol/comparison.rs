//! Carries the requests of a [`Comparer`](proposer::Comparer) to another member. Their content is up to the comparer.

use std::io;

use crate::member::Member;
use crate::member::protocol::frame::{Channel, Frame};
use crate::member::protocol::kind;
use crate::member::protocol::link::Lane;

pub(crate) async fn ask(member: &Member, other: u64, request: Vec<u8>) -> Option<Vec<u8>> {
    let members = member.metrics().membership_config;
    let link = member.links.get(
        other,
        members.membership().get_node(&other)?,
        Lane::Comparisons,
    );
    // An abandoned request may still be waiting there. Further ones must not pile up behind it.
    let mut link = link.try_lock().ok()?;
    link.call(Frame::new(kind::COMPARE, |out| out.extend(request)))
        .await
        .ok()
}

pub(super) async fn answer(
    member: &Member,
    request: Vec<u8>,
    channel: &mut Channel,
) -> io::Result<()> {
    let work = async {
        let comparer = member.shared.calls.comparer.get();
        let comparer =
            comparer.ok_or_else(|| io::Error::other("this program compares no states"))?;
        let answer = comparer.answer(request).await;
        Ok(Frame::new(kind::ANSWER, |out| out.extend(answer)))
    };
    channel.answer_slowly(work).await
}
