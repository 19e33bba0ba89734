//! Memory statistics of a table.

/// Memory that a table uses, not counting its objects.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TableMemory {
    /// Number of objects in this version.
    pub objects: usize,
    /// Size of the array that owns the objects in this version, in bytes.
    pub slot_bytes: usize,
    /// The indexes. The primary key comes first, as `id`.
    pub indexes: Vec<IndexMemory>,
    /// Size of the pages of all versions in bytes, including pages that wait to be freed and the hash table of `id`.
    pub all_versions_bytes: usize,
    /// Number of these pages.
    pub all_versions_pages: usize,
    /// Number of versions that are alive or wait to be freed.
    pub versions: usize,
}

/// Memory that an index uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IndexMemory {
    /// Name of the index.
    pub name: &'static str,
    /// Number of entries in this version.
    pub entries: usize,
    /// Size of its pages in this version, in bytes. For `id`, it includes the hash table that speeds up gets in a large table.
    pub bytes: usize,
}
