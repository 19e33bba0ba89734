//! What to do if the directory of a journal is damaged.
//!
//! Cutting the log by hand would discard intact records, and the journal would then use the lost versions again.

/// The end of every error about a damaged or missing file of a journal.
pub const SALVAGE_ADVICE: &str = "Do not cut or remove any file. If you have a backup, copy the newest one into the journal's directory \
    under the name `backup`. Then salvage that directory: start an empty one with its path in place of a backup \
    (`Journal::bootstrap_from`). This keeps everything that can be rebuilt, gives up the rest, and begins a new epoch";
