//! The messages that wait to be sent, the calls that wait for replies, and the limits of both. It only decides, and calls nothing.

use std::collections::{HashMap, VecDeque};
use std::sync::Weak;
use std::time::{Duration, Instant};

use proposer::{Comparer, ForwardError, Handler};
use tokio::sync::oneshot;

/// The content of one message.
pub(crate) const MESSAGE_BYTES_MAX: usize = 4 << 20;
/// A statement takes no further message once it has this many bytes or messages.
pub(crate) const BATCH_BYTES: usize = 1 << 20;
const BATCH_MESSAGES: usize = 256;
const CALLS_MAX: usize = 4_096;
/// The limit for the requests of this instance, and that for the requests and replies of its handlers.
const LOAD_BYTES_MAX: usize = 32 << 20;
/// The room that a request gets for its reply before it runs. It is the default limit of a command's reply.
const REPLY_BYTES: usize = 64 << 10;
/// The least time between two notifications about the log. One after each commit would cost a third of the rate.
const HINT_PAUSE: Duration = Duration::from_millis(5);

pub(crate) type Reply = Result<Vec<u8>, ForwardError>;

/// The numbers in the column `kind`.
pub(crate) mod kind {
    /// For the handler of the leader of the message's term.
    pub(crate) const REQUEST: i64 = 0;
    /// For the comparer.
    pub(crate) const COMPARISON: i64 = 1;
    pub(crate) const REPLY: i64 = 2;
    /// No handler has got the request. The content says why.
    pub(crate) const REFUSAL: i64 = 3;
}

pub(crate) struct Message {
    /// The other instance.
    pub(crate) peer: i64,
    pub(crate) call: i64,
    pub(crate) kind: i64,
    pub(crate) term: i64,
    pub(crate) content: Vec<u8>,
    /// Nobody waits for it after this time.
    pub(crate) deadline: Instant,
}

impl Message {
    pub(crate) const fn is_reply(&self) -> bool {
        matches!(self.kind, kind::REPLY | kind::REFUSAL)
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

impl Call {
    /// Whether it is a request for the newest leader.
    pub(crate) const fn is_for_leader(&self) -> bool {
        self.term.is_some()
    }
}

/// The room for a request that a handler works on, and for its reply.
#[must_use]
pub(crate) struct Reservation(usize);

/// When there is something to send.
pub(crate) enum Work {
    Now,
    At(Instant),
    None,
    /// There will be nothing any more.
    Done,
}

#[derive(Default)]
pub(crate) struct Mailbox {
    unsent: VecDeque<Message>,
    /// The size of the replies among them.
    reply_bytes: usize,
    reserved_bytes: usize,
    calls: HashMap<i64, Call>,
    call_bytes: usize,
    last_call: i64,
    pub(crate) handler: Option<Weak<dyn Handler>>,
    pub(crate) comparer: Option<Weak<dyn Comparer>>,
    /// When to tell the others that the log has news, and when that was last done.
    hint_due: Option<Instant>,
    last_hint: Option<Instant>,
    is_closed: bool,
}

impl Mailbox {
    /// Gives the message the number of a new call.
    pub(crate) fn call(
        &mut self,
        mut message: Message,
    ) -> Result<oneshot::Receiver<Reply>, String> {
        let bytes = message.content.len();
        if self.is_closed {
            return Err("this instance has stopped".to_owned());
        }
        if bytes > MESSAGE_BYTES_MAX {
            return Err(format!(
                "the request has {bytes} bytes; {MESSAGE_BYTES_MAX} can be forwarded"
            ));
        }
        if self.calls.len() >= CALLS_MAX || self.call_bytes + bytes > LOAD_BYTES_MAX {
            return Err("too many requests of this instance wait for the leader".to_owned());
        }
        self.call_bytes += bytes;
        self.last_call += 1;
        message.call = self.last_call;
        let (reply, receiver) = oneshot::channel();
        let peer = message.peer;
        let deadline = message.deadline;
        let term = (message.kind == kind::REQUEST).then_some(message.term);
        self.calls.insert(
            message.call,
            Call {
                peer,
                term,
                bytes,
                deadline,
                reply,
            },
        );
        self.post(message);
        Ok(receiver)
    }

    /// Returns how many messages one statement may read. No reply is ever dropped, so each request needs room for one before it runs.
    pub(crate) fn room(&self) -> usize {
        let free = LOAD_BYTES_MAX.saturating_sub(self.reserved_bytes + self.reply_bytes);
        (free / REPLY_BYTES).min(BATCH_MESSAGES)
    }

    pub(crate) const fn reserve(&mut self, request_bytes: usize) -> Reservation {
        let bytes = request_bytes + REPLY_BYTES;
        self.reserved_bytes += bytes;
        Reservation(bytes)
    }

    /// Ends the work on a request. A reply above the limit that the handler was told counts as none.
    #[expect(clippy::needless_pass_by_value, reason = "it ends the reservation")]
    pub(crate) fn reply(&mut self, reservation: Reservation, reply: Option<Message>) {
        self.reserved_bytes -= reservation.0;
        if let Some(reply) = reply.filter(|it| it.content.len() <= MESSAGE_BYTES_MAX) {
            self.post(reply);
        }
    }

    pub(crate) fn post(&mut self, message: Message) {
        if message.is_reply() {
            self.reply_bytes += message.content.len();
        }
        self.unsent.push_back(message);
    }

    pub(crate) fn work(&self) -> Work {
        match self.hint_due {
            _ if !self.unsent.is_empty() => Work::Now,
            Some(due) => Work::At(due),
            None if self.is_closed && self.reserved_bytes == 0 => Work::Done,
            None => Work::None,
        }
    }

    /// Takes no more calls, and tells the others to look at the log.
    pub(crate) const fn close(&mut self, now: Instant) {
        self.is_closed = true;
        self.hint_due = Some(now);
    }

    pub(crate) const fn is_closed(&self) -> bool {
        self.is_closed
    }

    pub(crate) fn has_calls(&self) -> bool {
        !self.calls.is_empty()
    }

    /// Returns the messages for one statement.
    pub(crate) fn take_batch(&mut self, now: Instant) -> Vec<Message> {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while bytes < BATCH_BYTES
            && batch.len() < BATCH_MESSAGES
            && let Some(message) = self.unsent.pop_front()
        {
            if message.is_reply() {
                self.reply_bytes -= message.content.len();
            }
            if now < message.deadline {
                bytes += message.content.len();
                batch.push(message);
            }
        }
        batch
    }

    /// Use the result without the lock, because it wakes the caller's task.
    pub(crate) fn end_call(&mut self, number: i64) -> Option<Call> {
        let call = self.calls.remove(&number)?;
        self.call_bytes -= call.bytes;
        Some(call)
    }

    /// Ends the calls whose deadline has passed, or all.
    pub(crate) fn end_calls(&mut self, now: Option<Instant>) -> Vec<Call> {
        let is_late = |call: &Call| now.is_none_or(|now| call.deadline <= now);
        let late = self.calls.iter().filter(|(_, call)| is_late(call));
        let mut late: Vec<_> = late.map(|(number, _)| *number).collect();
        late.sort_unstable();
        if !late.is_empty() {
            // A login may hold up the sender, and new calls take the room of these.
            let is_awaited = |request: &Message| late.binary_search(&request.call).is_err();
            self.unsent.retain(|it| it.is_reply() || is_awaited(it));
        }
        late.into_iter()
            .filter_map(|it| self.end_call(it))
            .collect()
    }

    /// Returns the recipients and the numbers of the requests for earlier terms. Their replies have time until `deadline` at most.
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
        // A reply may follow at once, and should not wait behind the notification.
        let since = if self.reserved_bytes == 0 {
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
        let message = |bytes| Message {
            peer: 1,
            call: 0,
            kind: kind::REQUEST,
            term: 1,
            content: vec![0; bytes],
            deadline,
        };
        for (bytes, admitted) in [(1, 4_096), (1 << 20, 32), (MESSAGE_BYTES_MAX + 1, 0)] {
            let mut mailbox = Mailbox::default();
            for _ in 0..2 {
                let calls = std::iter::from_fn(|| mailbox.call(message(bytes)).ok());
                assert_eq!(calls.count(), admitted);
                while !mailbox.take_batch(Instant::now()).is_empty() {}
                assert!(
                    mailbox.call(message(bytes)).is_err(),
                    "a sent request still counts"
                );
                assert_eq!(mailbox.end_calls(Some(deadline)).len(), admitted);
            }
        }
    }
}
