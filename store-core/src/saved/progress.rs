//! Progress of saving or restoring a state.

/// Progress of saving or restoring a state. Reported once per megabyte, and at the end.
///
/// ```
/// use store_core::Progress;
/// fn show(progress: Progress) {
///     match progress.percent() {
///         Some(percent) => eprint!("\r{percent} %"),
///         None => eprint!("\r{} objects", progress.objects),
///     }
/// }
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// Number of objects written or read.
    pub objects: u64,
    /// Size of these objects in bytes, including framing.
    pub bytes: u64,
    /// Total number of objects. Unknown while a saved state is being read.
    pub objects_total: Option<u64>,
}

impl Progress {
    /// Returns the progress in percent, from 0 to 100, or `None` if the total is unknown.
    #[must_use]
    pub fn percent(&self) -> Option<u64> {
        let total = self.objects_total?;
        Some((self.objects * 100).checked_div(total).unwrap_or(100))
    }
}

/// Callback for progress reports.
pub(crate) type Tell<'a> = &'a mut dyn FnMut(Progress);
