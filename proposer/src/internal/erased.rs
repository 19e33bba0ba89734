//! Payloads without their type, for the logs in this workspace. Not a part of the stable API.
//!
//! A log hides the type at its `Proposer` implementation. So its crate compiles it once, and programs do not compile it again for each
//! schema.

use std::any::Any;
use std::sync::Arc;
use std::{fmt, io};

use crate::{
    AbortReason, Applied, Change, DecodeError, FirstState, LogPosition, Outcome, Payload, Peer,
    RestoreError, Term,
};

/// A [`Payload`] of any type.
pub type AnyPayload = Arc<dyn Methods>;
/// A [`crate::Proposal`] of any type.
pub type Proposal = crate::Proposal<AnyPayload>;
/// A [`crate::Rejected`] of any type.
pub type Rejected = crate::Rejected<AnyPayload>;
/// A [`crate::Replica`] of any type.
pub type Replica = dyn crate::Replica<AnyPayload>;
/// [`Payload::decode`].
pub type Decode = fn(&[u8]) -> Result<AnyPayload, DecodeError>;

/// The methods of [`Payload`].
pub trait Methods: Any + Send + Sync {
    /// [`Payload::encoded_len`].
    fn encoded_len(&self) -> usize;

    /// [`Payload::encode`].
    fn encode(&self, out: &mut Vec<u8>);

    /// [`Payload::grows`].
    fn grows(&self) -> bool;

    /// [`Payload::exempt_len`], but at most the encoded size.
    fn exempt_len(&self) -> usize;

    /// [`Payload::kept_len`].
    fn kept_len(&self) -> usize;

    /// [`Payload::shortened`].
    fn shortened(&self) -> Option<AnyPayload>;
}

impl fmt::Debug for dyn Methods {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "<{} bytes>", self.encoded_len())
    }
}

/// The other functions of [`Payload`].
#[derive(Clone, Copy, Debug)]
pub struct PayloadType {
    /// [`Payload::decode`].
    pub decode: Decode,
    /// [`Payload::formats`].
    pub formats: fn() -> Vec<u8>,
    /// [`Payload::check_formats`].
    pub check_formats: fn(&[u8]) -> Result<(), DecodeError>,
}

impl PayloadType {
    /// Returns those of a type.
    #[must_use]
    pub const fn of<T: Payload>() -> Self {
        Self {
            decode: |bytes| T::decode(bytes).map(payload),
            formats: T::formats,
            check_formats: T::check_formats,
        }
    }
}

/// A payload or a replica with its type.
struct Typed<T>(T);

/// Hides the type of a payload.
pub fn payload<T: Payload>(payload: T) -> AnyPayload {
    Arc::new(Typed(payload))
}

/// Hides the type of a replica.
#[must_use]
pub fn replica<T: Payload>(replica: Arc<dyn crate::Replica<T>>) -> Arc<Replica> {
    Arc::new(Typed(replica))
}

/// Gives a proposal to a log that does not know its type.
///
/// # Errors
/// If the log rejects it.
pub fn propose<T: Payload>(
    proposal: crate::Proposal<T>,
    log: impl FnOnce(Proposal) -> Result<(), Rejected>,
) -> Result<(), crate::Rejected<T>> {
    let (id, epoch, payload) = (proposal.id, proposal.epoch, payload(proposal.payload));
    log(Proposal { id, epoch, payload }).map_err(|Rejected { proposal, reason }| crate::Rejected {
        proposal: typed_proposal(&proposal),
        reason,
    })
}

/// Undoes [`payload`].
///
/// # Panics
/// If the payload has another type.
#[must_use]
pub fn typed<T: Payload>(payload: &AnyPayload) -> T {
    let payload: &dyn Any = &**payload;
    let Typed::<T>(payload) = payload
        .downcast_ref()
        .expect("a log has payloads of one type");
    payload.clone()
}

/// Returns the result of [`Proposer::first_changes_between`](crate::Proposer::first_changes_between), with its type.
///
/// # Panics
/// If a payload has another type.
#[must_use]
pub fn typed_changes<T: Payload>(changes: &[Change<AnyPayload>]) -> Vec<Change<T>> {
    let typed = changes.iter().map(|change| Change {
        version: change.version,
        epoch: change.epoch,
        payload: typed(&change.payload),
    });
    typed.collect()
}

fn typed_proposal<T: Payload>(proposal: &Proposal) -> crate::Proposal<T> {
    crate::Proposal {
        id: proposal.id,
        epoch: proposal.epoch,
        payload: typed(&proposal.payload),
    }
}

impl<T: Payload> Methods for Typed<T> {
    fn encoded_len(&self) -> usize {
        self.0.encoded_len()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
    }

    fn grows(&self) -> bool {
        self.0.grows()
    }

    fn exempt_len(&self) -> usize {
        self.0.exempt_len().min(self.0.encoded_len())
    }

    fn kept_len(&self) -> usize {
        self.0.kept_len()
    }

    fn shortened(&self) -> Option<AnyPayload> {
        self.0.shortened().map(payload)
    }
}

impl<T: Payload> crate::Replica<AnyPayload> for Typed<Arc<dyn crate::Replica<T>>> {
    fn apply(&self, proposal: Proposal) -> Applied {
        self.0.apply(typed_proposal(&proposal))
    }

    fn apply_group(&self, group: &mut dyn Iterator<Item = Proposal>) -> Applied {
        self.0
            .apply_group(&mut group.map(|proposal| typed_proposal(&proposal)))
    }

    fn replay(&self, encoded: &[crate::Proposal<&[u8]>]) -> usize {
        self.0.replay(encoded)
    }

    fn begin_catch_up(&self) {
        self.0.begin_catch_up();
    }

    fn end_catch_up(&self) -> Result<(), String> {
        self.0.end_catch_up()
    }

    fn settle(&self, outcome: Outcome) {
        self.0.settle(outcome);
    }

    fn lead(&self, term: Term) {
        self.0.lead(term);
    }

    fn follow(&self, leader: Option<Peer>) {
        self.0.follow(leader);
    }

    fn end(&self, reason: AbortReason) {
        self.0.end(reason);
    }

    fn log_position(&self) -> LogPosition {
        self.0.log_position()
    }

    fn save(&self, out: &mut dyn io::Write) -> io::Result<LogPosition> {
        self.0.save(out)
    }

    fn state_bytes(&self) -> Option<u64> {
        self.0.state_bytes()
    }

    fn restore(&self, from: &mut dyn io::Read) -> Result<LogPosition, RestoreError> {
        self.0.restore(from)
    }

    fn new_epoch_after(&self, last: LogPosition) -> Option<crate::Change<AnyPayload>> {
        let first = self.0.new_epoch_after(last)?;
        Some(crate::Change {
            version: first.version,
            epoch: first.epoch,
            payload: payload(first.payload),
        })
    }

    fn read_backup(&self, from: &mut dyn io::Read) -> Result<FirstState, RestoreError> {
        self.0.read_backup(from)
    }
}
