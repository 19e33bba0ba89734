//! Encrypts or decrypts the files of a directory, one at a time, while the log continues in a new file.
//!
//! All records stay, so it needs neither a replica nor a quorum. `vault.rs` says why a crash does no harm.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, BufWriter, Seek as _, Write as _};
use std::path::Path;

use crate::disk::files::paths_in;
use crate::disk::head::Head;
use crate::disk::mode::Tampered;
use crate::disk::record::{Header, Record};
use crate::disk::state_dir::StateDir;
use crate::disk::stored_file::{NewFile, StoredFile};
use crate::disk::vault::Vault;
use crate::disk::{saved, scan};
use proposer::internal::cipher::SEAL_BYTES;
use proposer::internal::files::PART;
use proposer::internal::files::{FileResult as _, Operation, take_path};
use proposer::internal::files::{flush_dir, flush_file};
use proposer::internal::files::{if_found, remove_if_found};

/// The new offsets of a file's records, by their old ones.
pub(crate) type Offsets = HashMap<u64, u64>;

/// Converts all files but the log files from number `current` on. `moved` gets each converted log file before anybody reads it.
pub(crate) fn convert(
    state_dir: &StateDir,
    current: u64,
    moved: impl Fn(u64, &Offsets),
) -> io::Result<()> {
    let vault = &state_dir.vault;
    let _writing = vault.writing();
    for path in [paths_in(state_dir.path())?, paths_in(state_dir.log_path())?].concat() {
        if path.extension().is_some_and(|extension| extension == PART) {
            remove_if_found(&path)?;
            // An interrupted decryption has left plain text in it, which must not come back.
            flush_dir(&path.with_file_name("."))?;
        }
    }
    // A compaction may remove a file at any time.
    let done = |path: &Path, result| {
        if_found(result).map_err(|mut error| {
            let path = take_path(&mut error).unwrap_or_else(|| path.to_owned());
            let kind = match error.get_ref() {
                Some(cause) if cause.is::<Tampered>() => io::ErrorKind::InvalidData,
                _ => error.kind(),
            };
            io::Error::new(kind, format!("{}: {error}", path.display()))
        })?;
        state_dir.check()
    };
    for file in scan::files(state_dir.log_path()).map_err(io::Error::other)? {
        if file.number < current {
            done(
                &file.path,
                log_file(vault, &file.path, |offsets| moved(file.number, offsets)),
            )?;
        }
    }
    let states = saved::list(state_dir.path())?
        .into_iter()
        .map(|(_, path)| (path, saved::PURPOSE));
    for (path, purpose) in states.chain(
        vault
            .attached
            .iter()
            .map(|name| (vault.dir().join(name), *name)),
    ) {
        done(&path, stored_file(vault, &path, purpose))?;
    }
    vault.await_removals();
    Ok(())
}

fn log_file(vault: &Vault, path: &Path, moved: impl FnOnce(&Offsets)) -> io::Result<()> {
    let mode = vault.mode();
    let mut from = BufReader::with_capacity(1 << 18, File::open(path).during(Operation::Open)?);
    let (head, old) = Head::read(&mut from, &mode).during(Operation::Read)?;
    if mode.fits(old.as_ref()) {
        return Ok(());
    }
    let write = |file| {
        let mut out = BufWriter::with_capacity(1 << 18, file);
        let (mut bytes, mut new) = head.encode(&mode)?;
        out.write_all(&bytes)?;
        let (mut read, mut written) = (from.stream_position()?, bytes.len() as u64);
        let mut offsets = Offsets::new();
        while !from.fill_buf().on(Operation::Read, path)?.is_empty() {
            let Record {
                kind,
                position,
                payload,
            } = Record::read(&mut from, read, old.as_ref()).on(Operation::Read, path)?;
            bytes.clear();
            Record::put(&mut bytes, written, new.as_mut(), kind, position, |out| {
                out.extend_from_slice(&payload);
            })?;
            out.write_all(&bytes)?;
            offsets.insert(read, written);
            read +=
                (Header::SIZE + payload.len() + old.as_ref().map_or(0, |_| SEAL_BYTES) + 1) as u64;
            written += bytes.len() as u64;
        }
        flush_file(&out.into_inner()?)?;
        Ok(offsets)
    };
    vault.replace(path, write, |part, path, offsets| {
        rename_over(part, path).map(|()| moved(&offsets))
    })
}

fn stored_file(vault: &Vault, path: &Path, purpose: &str) -> io::Result<()> {
    let mode = vault.mode();
    let old = StoredFile::open(File::open(path).during(Operation::Open)?, &mode, purpose)?;
    if old.fits(&mode) {
        return Ok(());
    }
    let write = |file| {
        let mut new = NewFile::begin(file, &mode, purpose)?;
        io::copy(&mut old.read(0..u64::MAX), &mut new)?;
        new.finish().map(drop)
    };
    vault.replace(path, write, |part, path, ()| rename_over(part, path))
}

/// Fails with `NotFound` instead of bringing back a removed file.
fn rename_over(part: &Path, path: &Path) -> io::Result<()> {
    path.metadata()?;
    fs::rename(part, path)
}
