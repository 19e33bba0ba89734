//! Reads entries of a replicated log from memory and disk.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Seek as _};
use std::ops::Range;
use std::path::Path;
use std::sync::Mutex;

use super::SharedEntry;
use super::damage::advise_io;
use super::state::{Place, Source, State};
use crate::disk::files::open_file;
use crate::disk::head::Head;
use crate::disk::record::{Record, damage};
use crate::disk::scan::LogFile;
use crate::disk::state_dir::StateDir;
use crate::disk::vault::Vault;
use proposer::internal::cipher::Cipher;
use proposer::internal::files::if_found;
use proposer::internal::files::{FileResult as _, Operation};
use proposer::internal::lock;

/// Returns the existing entries of a range, but stops once the size of their payloads reaches `bytes`.
pub(super) fn entries(
    state_dir: &StateDir,
    state: &Mutex<State>,
    range: Range<u64>,
    bytes: usize,
) -> io::Result<Vec<SharedEntry>> {
    let vault = &state_dir.vault;
    let _names = vault.pin_names();
    let path = |file| LogFile::new(state_dir.log_path(), file).path;
    let advise = |file| move |error| advise_io(Some(&path(file)), error);
    let mut files = BTreeMap::new();
    let sources = {
        let state = lock(state);
        let sources = state.sources(range, bytes);
        // Open the files under the lock. A purge may remove them later, but open files stay readable.
        for source in &sources {
            if let Source::Disk(_, Place { file, .. }) = source
                && !files.contains_key(file)
            {
                files.insert(*file, open(&path(*file), vault).map_err(advise(*file))?);
            }
        }
        sources
    };
    let entry = |source| match source {
        Source::Memory(entry) => Ok(entry),
        Source::Disk(index, place) => {
            let file = files.get_mut(&place.file);
            read(file.expect("an open file for each place"), index, place)
                .during(Operation::Read)
                .map_err(advise(place.file))
        }
    };
    sources.into_iter().map(entry).collect()
}

/// Opens a log file, and reads its head.
fn open(path: &Path, vault: &Vault) -> io::Result<(BufReader<File>, Option<Cipher>)> {
    let file = if_found(open_file(path, File::options().read(true)))?;
    let mut file = file.ok_or_else(|| damage("the file is missing"))?;
    let (_, cipher) = Head::read(&mut file, &vault.mode()).on(Operation::Read, path)?;
    Ok((BufReader::with_capacity(1 << 18, file), cipher))
}

/// Reads the entry with this index at its place.
fn read(
    (file, cipher): &mut (BufReader<File>, Option<Cipher>),
    index: u64,
    place: Place,
) -> io::Result<SharedEntry> {
    let distance = place.offset.cast_signed() - file.stream_position()?.cast_signed();
    file.seek_relative(distance)?;
    let entry = SharedEntry::of_record(Record::read(file, place.offset, cipher.as_ref())?, index);
    entry.ok_or_else(|| damage(format!("entry {index} was overwritten")))
}
