//! The progress of saving a state.

/// The progress of saving a state. It is reported once per megabyte, and at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The number of objects written.
    pub objects: u64,
    /// The size of these objects in bytes, including framing.
    pub bytes: u64,
    /// The total number of objects.
    pub objects_total: u64,
}

/// Callback for progress reports.
pub(crate) type Tell<'a> = &'a mut dyn FnMut(Progress);
