//! The process's limit on open files.

/// `OPEN_MAX` of macOS. That system reports no maximum, although it has one.
#[cfg(unix)]
const MACOS_FILES_MAX: u64 = 10_240;

/// Raises the limit on open files to the maximum, and returns it. Returns `None` if there is no limit.
#[cfg(unix)]
#[doc(hidden)]
#[expect(clippy::must_use_candidate, reason = "it has an effect")]
pub fn raise_file_limit() -> Option<u64> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    let current = if cfg!(target_os = "macos") {
        Some(maximum.map_or(MACOS_FILES_MAX, |files| files.min(MACOS_FILES_MAX)))
    } else {
        maximum
    };
    // If this fails, the listeners share the lower limit.
    let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
    getrlimit(Resource::Nofile).current
}

/// Other systems have no such limit.
#[cfg(not(unix))]
#[doc(hidden)]
pub const fn raise_file_limit() -> Option<u64> {
    None
}
