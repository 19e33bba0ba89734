//! How a wrapper names its inner proposer. It is no `&dyn Proposer<T>`, because the trait's defaults would then need `T: 'static`.

use std::any::Any;
use std::fmt;
use std::time::Duration;

use crate::process::Process;
use crate::{Cluster, Key, LogStats, Proposer, Quorum};

/// The proposer inside a wrapper. See [`Proposer::wrapped`].
pub struct Wrapped<'a> {
    pub(crate) proposer: &'a dyn Any,
    pub(crate) quorum: fn(&dyn Any) -> Option<&dyn Quorum>,
    pub(crate) cluster: fn(&dyn Any) -> Option<&dyn Cluster>,
    pub(crate) overdue_flush: fn(&dyn Any) -> Option<Duration>,
    pub(crate) log_stats: fn(&dyn Any) -> Option<LogStats>,
    pub(crate) payload_bytes_max: fn(&dyn Any) -> Option<usize>,
    pub(crate) is_read_replica: fn(&dyn Any) -> bool,
    pub(crate) key: fn(&dyn Any) -> Option<Key>,
    pub(crate) encodes_payloads: fn(&dyn Any) -> bool,
    pub(crate) process: fn(&dyn Any) -> Option<Process>,
}

impl<'a> Wrapped<'a> {
    /// Names a proposer.
    #[must_use]
    pub fn new<T, P: Proposer<T>>(proposer: &'a P) -> Self {
        Self {
            proposer,
            quorum: |any| typed::<P>(any).quorum(),
            cluster: |any| typed::<P>(any).cluster(),
            overdue_flush: |any| typed::<P>(any).overdue_flush(),
            log_stats: |any| typed::<P>(any).log_stats(),
            payload_bytes_max: |any| typed::<P>(any).payload_bytes_max(),
            is_read_replica: |any| typed::<P>(any).is_read_replica(),
            key: |any| typed::<P>(any).key(),
            encodes_payloads: |any| typed::<P>(any).encodes_payloads(),
            process: |any| typed::<P>(any).process(),
        }
    }
}

impl fmt::Debug for Wrapped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wrapped").finish_non_exhaustive()
    }
}

fn typed<P: Any>(proposer: &dyn Any) -> &P {
    let typed = proposer.downcast_ref();
    typed.expect("the functions were made for this proposer")
}
