//! The handle of a submitted transaction.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use proposer::{AbortReason, Confirmation, Epoch, Quorum, Term, Version};

use crate::object::error::TransactionError;
use crate::wait::panics::catch;
use crate::wait::position::Position;
use crate::wait::ticket::{Ticket, Verdict};

/// The result of a committed transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Committed<T> {
    /// The return value of the closure.
    pub value: T,
    /// The version of the transaction. If it changed nothing, the version that it read.
    pub version: Version,
    /// The epoch that the version belongs to.
    pub epoch: Epoch,
}

impl<T> Committed<T> {
    /// Returns the position from which a watch sees what was committed after this transaction.
    #[must_use]
    pub const fn position(&self) -> Position {
        Position {
            epoch: self.epoch,
            version: self.version,
        }
    }
}

/// A submitted transaction. Wait for its outcome with [`Pending::wait`] or `.await`.
///
/// Dropping this value does not cancel the transaction; it only loses the outcome. A dropped read-only transaction
/// uses no more memory than one that is waited for.
///
/// Polling may wake other tasks, whose transactions completed together with this one.
#[must_use = "without waiting, you do not learn whether the transaction was committed"]
pub struct Pending<T, E> {
    /// `None` once it has been returned.
    result: Option<Result<T, E>>,
    position: Position,
    state: State,
    /// Completed when the quorum has confirmed that a transaction without changes read the newest state.
    confirmation: Option<Arc<Ticket>>,
}

enum State {
    /// Nothing was changed, and everything that was read is committed.
    Settled,
    /// The transaction was aborted before it was submitted.
    Aborted(AbortReason),
    InFlight(Arc<Ticket>),
}

impl<T, E> Pending<T, E> {
    const fn new(position: Position, state: State) -> Self {
        Self {
            result: None,
            position,
            state,
            confirmation: None,
        }
    }

    pub(crate) fn aborted(reason: AbortReason) -> Self {
        Self::new(Version::ZERO.into(), State::Aborted(reason))
    }
}

/// The outcome alone. So the code that submits a transaction is compiled once, not for each closure.
impl Pending<(), ()> {
    pub(crate) const fn settled(position: Position) -> Self {
        Self::new(position, State::Settled)
    }

    pub(crate) const fn in_flight(position: Position, ticket: Arc<Ticket>) -> Self {
        Self::new(position, State::InFlight(ticket))
    }

    /// Holds the result back until the quorum has confirmed that this replica leads `term`.
    pub(crate) fn confirmed_by(mut self, quorum: &dyn Quorum, term: Term) -> Self {
        let ticket = Arc::clone(self.confirmation.insert(Arc::default()));
        let confirmation = Confirmation::new(move |answer| {
            let verdict = answer.map_or_else(Verdict::Aborted, |()| Verdict::Committed);
            catch(|| ticket.complete(verdict));
        });
        quorum.confirm(term, confirmation);
        self
    }

    /// Adds the result of the closure.
    pub(crate) fn returning<T, E>(self, result: Result<T, E>) -> Pending<T, E> {
        Pending {
            result: Some(result),
            position: self.position,
            state: self.state,
            confirmation: self.confirmation,
        }
    }
}

impl<T, E> Pending<T, E> {
    /// Whether the transaction was aborted before it was submitted.
    pub(crate) const fn is_aborted(&self) -> bool {
        matches!(self.state, State::Aborted(_))
    }

    /// Waits for the outcome of the transaction.
    ///
    /// # Errors
    /// See [`TransactionError`].
    ///
    /// # Blocking
    /// Until the log has committed or dropped the transaction.
    pub fn wait(mut self) -> Result<Committed<T>, TransactionError<E>> {
        if let Some(confirmation) = &self.confirmation
            && let Verdict::Aborted(reason) = confirmation.wait()
        {
            return Err(TransactionError::Aborted(reason));
        }
        let verdict = match &self.state {
            State::Settled => Verdict::Committed,
            State::Aborted(reason) => Verdict::Aborted(reason.clone()),
            State::InFlight(ticket) => ticket.wait(),
        };
        self.deliver(verdict)
    }

    fn deliver(&mut self, verdict: Verdict) -> Result<Committed<T>, TransactionError<E>> {
        let Position { epoch, version } = self.position;
        match verdict {
            Verdict::Aborted(reason) => Err(TransactionError::Aborted(reason)),
            Verdict::Unknown(reason) => Err(TransactionError::Unknown { version, reason }),
            Verdict::Committed => match self.result.take().expect("a result is returned once") {
                Ok(value) => Ok(Committed {
                    value,
                    version,
                    epoch,
                }),
                Err(error) => Err(TransactionError::Rejected(error)),
            },
        }
    }
}

/// It contains no references to itself, whatever `T` and `E` are.
impl<T, E> Unpin for Pending<T, E> {}

/// # Cancel safety
/// Dropping the future loses the outcome, but does not cancel the transaction.
impl<T, E> Future for Pending<T, E> {
    type Output = Result<Committed<T>, TransactionError<E>>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let Some(confirmation) = &self.confirmation
            && let Verdict::Aborted(reason) = ready!(confirmation.poll(context))
        {
            return Poll::Ready(Err(TransactionError::Aborted(reason)));
        }
        let verdict = match &self.state {
            State::Settled => Verdict::Committed,
            State::Aborted(reason) => Verdict::Aborted(reason.clone()),
            State::InFlight(ticket) => ready!(ticket.poll(context)),
        };
        Poll::Ready(self.deliver(verdict))
    }
}

impl<T, E> fmt::Debug for Pending<T, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pending")
            .field("version", &self.position.version.get())
            .finish_non_exhaustive()
    }
}
