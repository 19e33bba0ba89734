//! Lets any thread of a log decode payloads, although `stop` must drop the replica.

use std::sync::{Arc, OnceLock, Weak};

use crate::cluster::MemberProgram;
use crate::{AbortReason, DecodeError, Payload, Replica};

/// A weak reference to the replica of a log. The default is not connected yet.
#[derive(Debug, Default)]
pub struct WeakReplica(OnceLock<Weak<dyn Replica>>);

impl WeakReplica {
    /// Refers to this replica from now on. Only the first call has an effect, because a log serves one replica.
    pub fn connect(&self, replica: &Arc<dyn Replica>) {
        self.0.get_or_init(|| Arc::downgrade(replica));
    }

    /// Calls [`Replica::decode`]. Without a replica, returns a copy of the bytes, which a later reader decodes.
    ///
    /// # Errors
    /// If the replica cannot decode the bytes.
    pub fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        match self.upgrade() {
            Some(replica) => replica.decode(bytes),
            None => Ok(Arc::new(bytes.to_vec())),
        }
    }

    /// Calls [`Replica::check_formats`].
    ///
    /// # Errors
    /// If the replica cannot decode these formats, or there is no replica.
    pub fn check_formats(&self, formats: &[u8]) -> Result<(), DecodeError> {
        let replica = self.upgrade().ok_or(AbortReason::Stopped)?;
        replica.check_formats(formats)
    }

    /// Calls [`Replica::has_unwritten_formats_for`]. Returns false if there is no replica.
    #[must_use]
    pub fn has_unwritten_formats_for(&self, formats: &[u8]) -> bool {
        self.upgrade()
            .is_some_and(|it| it.has_unwritten_formats_for(formats))
    }

    /// Calls [`Replica::refuses_more_than`]. Returns false if there is no replica.
    #[must_use]
    pub fn refuses_more_than(&self, other: &MemberProgram) -> bool {
        self.upgrade().is_some_and(|it| it.refuses_more_than(other))
    }

    fn upgrade(&self) -> Option<Arc<dyn Replica>> {
        self.0.get()?.upgrade()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Blob, Recorder};

    #[test]
    fn payloads_stay_encoded_once_the_replica_is_gone() {
        let (weak, replica) = (WeakReplica::default(), Arc::new(Recorder::new()) as _);
        weak.connect(&replica);
        assert!(weak.decode(b"a").unwrap().downcast_ref::<Blob>().is_some());
        weak.check_formats(b"").unwrap();
        drop(replica);
        let payload = weak.decode(b"a").unwrap();
        assert_eq!(payload.downcast_ref::<Vec<u8>>().unwrap(), b"a");
        weak.check_formats(b"").unwrap_err();
    }
}
