//! Identifies the running build.

use std::any::TypeId;
use std::fs::File;
use std::hash::{BuildHasher as _, DefaultHasher, Hash as _, Hasher as _, RandomState};
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::sync::LazyLock;

/// How much of the executable is hashed. A debug build is large, and hashes slowly. Its first pages have the sizes of its sections, and
/// usually the linker's hash of all its content.
const HASHED_BYTES_MAX: u64 = if cfg!(debug_assertions) {
    64 << 10
} else {
    u64::MAX
};

/// A program that cannot read its executable counts as a new build at each start. That only makes its checks stricter.
static EXECUTABLE: LazyLock<(u64, u32)> =
    LazyLock::new(|| hash_executable().unwrap_or_else(|_| (RandomState::new().hash_one(0), 0)));

/// A hash of an executable and of a schema, with 48 bits. So one test program can have several releases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Build(pub(crate) u64);

impl Build {
    /// A canary adds this to the build that it tells the other members. Release 0.3 only shows that number.
    pub(crate) const CANARY: u64 = 1 << 48;

    pub(crate) fn running(schema: TypeId) -> Self {
        let mut hasher = DefaultHasher::new();
        (*EXECUTABLE, schema).hash(&mut hasher);
        Self(hasher.finish() >> 16)
    }
}

/// Returns the size and the checksum of the executable.
fn hash_executable() -> io::Result<(u64, u32)> {
    // On Linux, this link still leads to the running file after an upgrade has replaced it.
    let file = if cfg!(target_os = "linux") {
        File::open("/proc/self/exe")
    } else {
        File::open(std::env::current_exe()?)
    }?;
    let (len, mut checksum) = (file.metadata()?.len(), crc32fast::Hasher::new());
    let mut from = BufReader::with_capacity(64 << 10, file.take(HASHED_BYTES_MAX));
    while let read @ [_, ..] = from.fill_buf()? {
        checksum.update(read);
        let len = read.len();
        from.consume(len);
    }
    Ok((len, checksum.finalize()))
}
