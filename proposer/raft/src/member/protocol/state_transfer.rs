//! How a checkpoint reaches a member that misses too much of the log.
//!
//! The sender names the file, and the receiver answers how much of it has arrived. So after a broken connection, the transfer continues
//! where it stopped. Each piece is answered before the next one, so that it does not fill the buffers of the network.

use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use openraft::Snapshot;
use tokio::time::{Instant, sleep, sleep_until};

use crate::base::blocking::blocking;
use crate::base::codec::{Decoder, Encode, malformed};
use crate::base::fatal::cause;
use crate::base::types::Vote;
use crate::member::Member;
use crate::member::protocol::frame::{Channel, Frame};
use crate::member::protocol::kind;
use crate::member::protocol::link::Link;
use crate::storage::checkpoints::{Checkpoint, Checkpoints, FileId};
use crate::storage::state_machine::meta;

const PIECE_BYTES_MAX: u64 = 1 << 20;
/// How long an unfinished file waits for its next piece: several attempts to connect.
const GIVE_UP_AFTER: Duration = Duration::from_secs(30);

/// Sends a checkpoint, and returns the vote of the member that has installed it.
pub(super) async fn send(
    link: &mut Link,
    vote: &Vote,
    state: &Checkpoint,
    bytes_per_second: u64,
) -> io::Result<Vote> {
    // If the file cannot be read, or the other member refuses it, it may be damaged. Another attempt with it would fail, too.
    let suspect = |error| {
        let state = state.clone();
        tokio::spawn(blocking(move || state.check()).boxed());
        error
    };
    let FileId { len, checksum } = state.id().map_err(suspect)?;
    let begin = Frame::new(kind::STATE, |out| {
        out.number(len);
        out.number(checksum.into());
    });
    let mut offset = Decoder(&link.call(begin).await?).number()?;
    let mut file = state.file_from(offset);
    let bytes_per_second = bytes_per_second.max(1);
    let piece_bytes = bytes_per_second.min(PIECE_BYTES_MAX);
    let mut next = Instant::now();
    while offset < len {
        sleep_until(next).await;
        // A read may wait for the disk.
        let read = blocking(move || {
            let mut piece = Vec::new();
            (&mut file).take(piece_bytes).read_to_end(&mut piece)?;
            Ok::<_, io::Error>((file, piece))
        });
        let (rest, piece) = read.await?.map_err(suspect)?;
        if piece.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        file = rest;
        let write = |out: &mut Vec<u8>| {
            out.number(offset);
            out.extend_from_slice(&piece);
        };
        next = Instant::now() + duration(piece.len() as u64, bytes_per_second);
        link.call(Frame::new(kind::PIECE, write)).await?;
        offset += piece.len() as u64;
    }
    let answer = link.call(Frame::new(kind::INSTALL, |out| out.vote(vote)));
    Decoder(&answer.await.map_err(suspect)?).vote()
}

/// Returns how long a number of bytes takes at this rate.
fn duration(bytes: u64, bytes_per_second: u64) -> Duration {
    Duration::from_nanos(bytes.saturating_mul(1_000_000_000) / bytes_per_second)
}

/// Begins or continues to receive a checkpoint. Writes to `out` how much of it has arrived.
pub(super) async fn begin(
    states: &Arc<Checkpoints>,
    content: &[u8],
    out: &mut Vec<u8>,
) -> io::Result<()> {
    let mut from = Decoder(content);
    let (len, checksum) = (from.number()?, from.number()?);
    from.end()?;
    let checksum = u32::try_from(checksum).map_err(malformed)?;
    let receiving = Arc::clone(states);
    let progress = blocking(move || receiving.receive(FileId { len, checksum })).await??;
    out.number(progress.bytes);
    if progress.bytes == 0 {
        tokio::spawn(give_up_when_stuck(Arc::clone(states)).boxed());
    }
    Ok(())
}

/// Removes an unfinished file once nothing more of it arrives.
async fn give_up_when_stuck(states: Arc<Checkpoints>) {
    while let Some(progress) = states.arriving() {
        sleep(GIVE_UP_AFTER).await;
        // Removing a large file takes time.
        let states = Arc::clone(&states);
        let _panic = blocking(move || states.give_up(progress)).await;
    }
}

pub(super) async fn add_piece(states: &Arc<Checkpoints>, content: &[u8]) -> io::Result<()> {
    let mut from = Decoder(content);
    let offset = from.number()?;
    let (states, piece) = (Arc::clone(states), from.0.to_vec());
    blocking(move || states.add_piece(offset, &piece)).await?
}

/// Installs the checkpoint that has arrived. Tells the other end regularly that it takes longer.
pub(super) async fn install(member: &Member, vote: &[u8], channel: &mut Channel) -> io::Result<()> {
    let vote = Decoder(vote).vote()?;
    let (raft, states) = (member.raft.clone(), Arc::clone(&member.storage.states));
    let is_of_leader = member.metrics().vote == vote;
    let install = async move {
        let snapshot = blocking(move || states.take_arrived()).await??;
        let meta = meta(&snapshot)?;
        if is_of_leader {
            let (state, last) = (snapshot.clone(), meta.last_log_id);
            let loaded =
                raft.with_state_machine(move |machine| machine.load_ahead(state, last).boxed());
            loaded.await.map_err(cause)?;
        }
        let snapshot = Snapshot { meta, snapshot };
        let response = raft.install_full_snapshot(vote, snapshot).await;
        let vote = response.map_err(cause)?.vote;
        Ok(Frame::new(kind::ANSWER, |out| out.vote(&vote)))
    };
    // A task of its own, so that a broken connection does not waste the transfer.
    let install = tokio::spawn(install.boxed());
    channel.answer_slowly(async { install.await? }).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The unfinished file stayed until the member was stopped.
    #[tokio::test(start_paused = true)]
    async fn a_state_that_stops_arriving_is_given_up() {
        let dir = tempfile::tempdir().unwrap();
        let states = Checkpoints::open(Some(dir.path().to_owned()), None);
        let states = Arc::new(states.unwrap());
        let files = || dir.path().read_dir().unwrap().count();
        let mut begins = Vec::new();
        begins.number(1_000);
        begins.number(7);
        begin(&states, &begins, &mut Vec::new()).await.unwrap();
        sleep(GIVE_UP_AFTER / 2).await;
        states.add_piece(0, b"a piece").unwrap();
        sleep(GIVE_UP_AFTER).await;
        assert_eq!(
            files(),
            1,
            "the last piece arrived less than `GIVE_UP_AFTER` ago"
        );
        sleep(GIVE_UP_AFTER).await;
        assert_eq!(files(), 0);
    }
}
