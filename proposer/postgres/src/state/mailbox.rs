//! The letters that wait to be sent, the calls that wait for answers, and the limits of both. It only decides, and calls nothing.

use std::collections::{HashMap, VecDeque};
use std::sync::Weak;
use std::time::{Duration, Instant};

use proposer::{Comparer, ForwardError, Handler};
use tokio::sync::oneshot;

/// The content of one letter.
pub(crate) const LETTER_BYTES_MAX: usize = 4 << 20;
/// A statement takes no further letter once it has this many bytes or letters.
pub(crate) const BATCH_BYTES: usize = 1 << 20;
pub(crate) const BATCH_LETTERS: usize = 256;
/// The limits of each [`Load`].
const LOAD_COUNT_MAX: usize = 4_096;
const LOAD_BYTES_MAX: usize = 32 << 20;
/// The least time between two notifications about the log. One after each commit would cost a third of the rate.
const HINT_PAUSE: Duration = Duration::from_millis(5);

pub(crate) type Reply = Result<Vec<u8>, ForwardError>;

/// The numbers in the column `kind`.
pub(crate) mod kind {
    /// For the handler of the leader of the letter's term.
    pub(crate) const REQUEST: i64 = 0;
    /// For the comparer.
    pub(crate) const COMPARISON: i64 = 1;
    pub(crate) const ANSWER: i64 = 2;
    /// No handler has got the request. The content says why.
    pub(crate) const REFUSAL: i64 = 3;
}

pub(crate) struct Letter {
    /// The other instance.
    pub(crate) peer: i64,
    pub(crate) call: i64,
    pub(crate) kind: i64,
    pub(crate) term: i64,
    pub(crate) content: Vec<u8>,
    /// Nobody waits for it after this time.
    pub(crate) deadline: Instant,
}

impl Letter {
    pub(crate) const fn is_reply(&self) -> bool {
        matches!(self.kind, kind::ANSWER | kind::REFUSAL)
    }
}

/// A call of this instance. Dropping `reply` tells the caller that the outcome is unknown.
pub(crate) struct Call {
    peer: i64,
    /// The term of a request that can still be taken back.
    term: Option<i64>,
    bytes: usize,
    deadline: Instant,
    pub(crate) reply: oneshot::Sender<Reply>,
}

/// Counts letters of one sort.
#[derive(Default)]
pub(crate) struct Load {
    count: usize,
    bytes: usize,
}

impl Load {
    const fn has_room(&self, bytes: usize) -> bool {
        self.count < LOAD_COUNT_MAX && self.bytes + bytes <= LOAD_BYTES_MAX
    }

    /// Returns false, and counts nothing, at a limit.
    pub(crate) const fn add(&mut self, bytes: usize) -> bool {
        let has_room = self.has_room(bytes);
        if has_room {
            (self.count, self.bytes) = (self.count + 1, self.bytes + bytes);
        }
        has_room
    }

    pub(crate) const fn remove(&mut self, bytes: usize) {
        (self.count, self.bytes) = (self.count - 1, self.bytes - bytes);
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.count == 0
    }
}

#[derive(Default)]
pub(crate) struct Mailbox {
    outbox: VecDeque<Letter>,
    unsent: Load,
    calls: HashMap<i64, Call>,
    calling: Load,
    last_call: i64,
    /// The requests of other instances that a handler works on.
    pub(crate) serving: Load,
    pub(crate) handler: Option<Weak<dyn Handler>>,
    pub(crate) comparer: Option<Weak<dyn Comparer>>,
    /// When to tell the others that the log has news, and when that was last done.
    pub(crate) hint_due: Option<Instant>,
    last_hint: Option<Instant>,
    pub(crate) is_closed: bool,
}

impl Mailbox {
    /// Gives the letter the number of a new call.
    pub(crate) fn call(&mut self, mut letter: Letter) -> Result<oneshot::Receiver<Reply>, String> {
        let bytes = letter.content.len();
        if self.is_closed {
            return Err("this instance has stopped".to_owned());
        }
        if bytes > LETTER_BYTES_MAX {
            return Err(format!(
                "the request has {bytes} bytes; {LETTER_BYTES_MAX} can be forwarded"
            ));
        }
        if !(self.unsent.has_room(bytes) && self.calling.add(bytes)) {
            return Err("too many requests of this instance wait for the leader".to_owned());
        }
        self.last_call += 1;
        letter.call = self.last_call;
        let (reply, receiver) = oneshot::channel();
        let (peer, deadline) = (letter.peer, letter.deadline);
        let term = (letter.kind == kind::REQUEST).then_some(letter.term);
        self.calls.insert(
            letter.call,
            Call {
                peer,
                term,
                bytes,
                deadline,
                reply,
            },
        );
        self.post(letter);
        Ok(receiver)
    }

    /// Drops the letter at a limit. Its caller then learns that the outcome is unknown.
    pub(crate) fn post(&mut self, letter: Letter) {
        let bytes = letter.content.len();
        if bytes <= LETTER_BYTES_MAX && self.unsent.add(bytes) {
            self.outbox.push_back(letter);
        }
    }

    pub(crate) fn has_letters(&self) -> bool {
        !self.outbox.is_empty()
    }

    pub(crate) fn has_calls(&self) -> bool {
        !self.calls.is_empty()
    }

    /// Returns the letters for one statement.
    pub(crate) fn take_batch(&mut self, now: Instant) -> Vec<Letter> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES
            && batch.len() < BATCH_LETTERS
            && let Some(letter) = self.outbox.pop_front()
        {
            self.unsent.remove(letter.content.len());
            if now < letter.deadline {
                bytes += letter.content.len();
                batch.push(letter);
            }
        }
        batch
    }

    /// Use the result without the lock, because it wakes the caller's task.
    pub(crate) fn end_call(&mut self, number: i64) -> Option<Call> {
        let call = self.calls.remove(&number)?;
        self.calling.remove(call.bytes);
        Some(call)
    }

    /// Ends the calls whose deadline has passed, or all.
    pub(crate) fn end_calls(&mut self, now: Option<Instant>) -> Vec<Call> {
        let is_late = |call: &Call| now.is_none_or(|now| call.deadline <= now);
        let late = self.calls.iter().filter(|(_, call)| is_late(call));
        let late: Vec<_> = late.map(|(number, _)| *number).collect();
        late.into_iter()
            .filter_map(|it| self.end_call(it))
            .collect()
    }

    /// Returns the recipients and the numbers of the requests for earlier terms. Their answers have time until `deadline` at most.
    pub(crate) fn give_up_before(&mut self, term: i64, deadline: Instant) -> (Vec<i64>, Vec<i64>) {
        let calls = self.calls.iter_mut();
        let outdated = calls.filter_map(|(number, call)| {
            call.term.take_if(|own| *own < term)?;
            call.deadline = call.deadline.min(deadline);
            Some((call.peer, *number))
        });
        outdated.collect()
    }

    /// Plans a notification about the log. Returns whether none was planned.
    pub(crate) fn plan_hint(&mut self, now: Instant) -> bool {
        // An answer may follow at once, and should not wait behind the notification.
        let since = if self.serving.is_empty() {
            self.last_hint
        } else {
            Some(now)
        };
        let due = since.map_or(now, |since| since + HINT_PAUSE);
        let is_new = self.hint_due.is_none();
        self.hint_due.get_or_insert(due);
        is_new
    }

    /// Returns whether a notification is planned, which the caller then sends.
    pub(crate) fn take_hint(&mut self, now: Instant) -> bool {
        let is_planned = self.hint_due.take().is_some();
        if is_planned {
            self.last_hint = Some(now);
        }
        is_planned
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_limited_in_number_and_in_bytes() {
        let deadline = Instant::now() + Duration::from_hours(1);
        let letter = |bytes| Letter {
            peer: 1,
            call: 0,
            kind: kind::REQUEST,
            term: 1,
            content: vec![0; bytes],
            deadline,
        };
        for (bytes, admitted) in [(1, 4_096), (1 << 20, 32), (LETTER_BYTES_MAX + 1, 0)] {
            let mut mailbox = Mailbox::default();
            for _ in 0..2 {
                let calls = std::iter::from_fn(|| mailbox.call(letter(bytes)).ok());
                assert_eq!(calls.count(), admitted);
                while !mailbox.take_batch(Instant::now()).is_empty() {}
                assert!(
                    mailbox.call(letter(bytes)).is_err(),
                    "a sent request still counts"
                );
                assert_eq!(mailbox.end_calls(Some(deadline)).len(), admitted);
            }
        }
    }
}
