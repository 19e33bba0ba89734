//! The digest of a state: equal for equal states, so replicas can be compared.

use std::fmt;

use crate::schema::event::Event;
use crate::schema::{AnyObject as _, Schema};
use crate::view::read::Read as _;
use crate::view::snapshot::Snapshot;
use crate::watch::subscription::EventBatch;

/// A hash of a state. Two states with the same objects have the same digest, however they were reached.
///
/// It detects mistakes, not tampering.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Digest(u128);

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl Digest {
    /// Returns the digest after a transaction, from the one before and all changes of the transaction.
    ///
    /// So the digest of a state at a version that is over can be computed from an older snapshot and a watch of
    /// [everything](crate::Watch::everything). `None` if an old object is unknown, which happens only when a watch resumes from the
    /// log.
    #[must_use]
    pub fn after<S: Schema>(self, transaction: &EventBatch<S>) -> Option<Self> {
        let (mut sum, mut form) = (self.0, Vec::new());
        for event in transaction {
            let (old, new) = match event {
                Event::Created(new) => (None, Some(new)),
                Event::Updated { old, new } => (Some(old.as_ref()?), Some(new)),
                Event::Deleted(old) => (Some(old), None),
            };
            let mut hash = |object: Option<&S::Any>| {
                object.map_or(0, |object| hash_object::<S>(object, &mut form))
            };
            sum = sum.wrapping_sub(hash(old)).wrapping_add(hash(new));
        }
        Some(Self(sum))
    }
}

impl<S: Schema> Snapshot<S> {
    /// Returns the digest of the state.
    ///
    /// # Complexity
    /// Encodes every object of each table that has changed since the last digest. The digest of a table is cached, and
    /// shared by all snapshots with the same content. Transactions pay nothing for it.
    #[must_use]
    pub fn digest(&self) -> Digest {
        let tables = self.tables().0;
        let digests = S::kinds().iter().enumerate();
        let digests = digests.map(|(ordinal, kind)| {
            tables.digest(ordinal, || {
                let (mut sum, mut form) = (0_u128, Vec::new());
                (kind.scan)(tables, &mut |object| {
                    // A sum does not depend on the order of the objects.
                    sum = sum.wrapping_add(hash_object::<S>(&object, &mut form));
                });
                sum
            })
        });
        Digest(digests.fold(0, u128::wrapping_add))
    }
}

/// Returns the hash of an object and its kind. `form` is a buffer.
fn hash_object<S: Schema>(object: &S::Any, form: &mut Vec<u8>) -> u128 {
    let ordinal = object.ordinal();
    form.clear();
    form.extend_from_slice(&(ordinal as u64).to_le_bytes());
    (S::kinds()[ordinal].encode)(object, form);
    hash(form)
}

/// 128-bit FNV-1a: the same on every platform and in every release, so that different replicas can be compared.
fn hash(bytes: &[u8]) -> u128 {
    const OFFSET: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
    const PRIME: u128 = 0x0000_0000_0100_0000_0000_0000_0000_013b;
    bytes.iter().fold(OFFSET, |hash, byte| {
        (hash ^ u128::from(*byte)).wrapping_mul(PRIME)
    })
}
