//! Recovery after a crash, which can leave zeros ahead of the records and any subset of the last group's sectors. The journal
//! cuts these off. A missing sector anywhere else is damage.

use std::assert_matches;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::common::{Paused, commit, copy, encrypt, forget_end, log_files, payloads, start};
use proposer::StartError;
use proposer::testing::{Blob, End};
use proposer_journal::JournalOptions;
use proposer_journal::internal::RaftLog;

const SECTOR: usize = 512;

/// Number of entries before the last group, with one flush each.
const BEFORE: u64 = 5;
/// Number of entries in the last group.
const GROUP: u64 = 4;
/// Size of their payloads in bytes.
const PAYLOAD: usize = 600;

fn options() -> JournalOptions {
    JournalOptions::default()
}

/// A copy of a running journal's directory. The last flush of the journal wrote a group of several entries.
struct Image {
    base: tempfile::TempDir,
    /// Byte range of the last group in the only log file.
    group: Range<usize>,
    /// Number of entries that were durable before that group.
    before: usize,
    entries: Vec<Blob>,
}

impl Image {
    fn new() -> Self {
        let group = (BEFORE..BEFORE + GROUP).map(|seed| Blob::new(seed, PAYLOAD));
        Self::made(&payloads(0..BEFORE), &group.collect::<Vec<_>>())
    }

    /// Creates a log with one flush for each entry of `before`, then one for all of `group`. Adds an entry at the beginning if
    /// there is none.
    fn made(before: &[Blob], group: &[Blob]) -> Self {
        let missing = u64::from(before.is_empty());
        let before = &[&payloads(200..200 + missing), before].concat();
        let base = tempfile::tempdir().unwrap();
        let dir = base.path().join("dir");
        let paused = Paused::after(&dir, options(), before);
        let begin = end(&fs::read(&log_files(&dir)[0]).unwrap());
        let submitted = group.iter().map(|payload| paused.submit(payload).unwrap());
        let last = submitted.last().unwrap();
        paused.resume();
        assert_eq!(paused.recorder.wait(last), End::Applied);
        assert_eq!(paused.journal.stats().flushes, before.len() as u64 + 1);
        copy(&dir, &base.path().join("original"));
        let group_at = begin..end(&fs::read(&log_files(&dir)[0]).unwrap());
        Self {
            base,
            group: group_at,
            before: before.len(),
            entries: [before, group].concat(),
        }
    }

    /// Makes a fresh copy of the image. Returns its directory, its log file, and the content of that file.
    fn lay(&self) -> (PathBuf, PathBuf, Vec<u8>) {
        let dir = self.base.path().join("work");
        copy(&self.base.path().join("original"), &dir);
        forget_end(&dir);
        let file = log_files(&dir).pop().unwrap();
        let bytes = fs::read(&file).unwrap();
        (dir, file, bytes)
    }

    /// Returns the parts of the group, split at sector boundaries.
    fn sectors(&self) -> Vec<Range<usize>> {
        let Range { start, end } = self.group;
        (start / SECTOR..end.div_ceil(SECTOR))
            .map(|sector| start.max(sector * SECTOR)..end.min((sector + 1) * SECTOR))
            .collect()
    }
}

/// Returns the offset after which only zeros follow.
fn end(bytes: &[u8]) -> usize {
    bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1)
}

fn refused(dir: &Path) -> StartError {
    start(dir, &options()).expect_err("the journal rejects damage")
}

#[test]
fn zeros_written_ahead_are_not_damage_and_are_removed_on_stop() {
    let image = Image::new();
    let (dir, file, bytes) = image.lay();
    assert!(
        bytes.len() > image.group.end + 100_000,
        "the journal wrote zeros ahead"
    );
    let (journal, recorder) = start(&dir, &options()).unwrap();
    assert_eq!(recorder.payloads(), image.entries);
    assert_eq!(journal.stats().torn_bytes, 0);
    drop(journal);
    let stopped = fs::read(file).unwrap();
    assert_eq!(end(&stopped), stopped.len());
}

#[test]
fn a_full_file_has_no_zeros_at_its_end() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options();
    options.file_entries_max = 10;
    let (journal, recorder) = start(dir.path(), &options).unwrap();
    commit(&journal, &recorder, 0..35);
    let files = log_files(dir.path());
    let (last, full) = files.split_last().unwrap();
    assert_eq!(full.len(), 3);
    for file in full {
        let bytes = fs::read(file).unwrap();
        assert_eq!(end(&bytes), bytes.len(), "{}", file.display());
    }
    let bytes = fs::read(last).unwrap();
    assert!(end(&bytes) < bytes.len());
}

#[test]
fn any_sectors_of_the_last_group_may_be_missing() {
    let image = Image::new();
    let sectors = image.sectors();
    assert!((5..=8).contains(&sectors.len()), "{}", sectors.len());
    for missing in 1..1_u32 << sectors.len() {
        let (dir, file, mut bytes) = image.lay();
        for (place, sector) in sectors.iter().enumerate() {
            if missing >> place & 1 == 1 {
                bytes[sector.clone()].fill(0);
            }
        }
        fs::write(&file, &bytes).unwrap();
        let (journal, recorder) = start(&dir, &options()).unwrap();
        let found = recorder.payloads();
        assert!(
            (image.before..image.entries.len()).contains(&found.len()),
            "missing {missing:b}"
        );
        assert_eq!(found, image.entries[..found.len()], "missing {missing:b}");
        if missing % 16 == 1 {
            // New entries overwrite the old group. Nothing of it may reappear after them.
            commit(&journal, &recorder, 100..102);
            drop(journal);
            let (_journal, again) = start(&dir, &options()).unwrap();
            assert_eq!(again.payloads(), recorder.payloads());
        }
    }
}

/// The payload of a torn group contained a log record. The journal mistook it for a record of a later group, and reported damage.
#[test]
fn a_log_inside_a_payload_is_not_mistaken_for_the_log() {
    let (_, _, log) = Image::new().lay();
    let log = Blob::from(&log[..end(&log)]);
    let image = Image::made(&payloads(0..2), &[Blob::new(2, PAYLOAD), log]);
    for sector in image.sectors() {
        let (dir, file, mut bytes) = image.lay();
        bytes[sector].fill(0);
        fs::write(&file, &bytes).unwrap();
        let (_journal, recorder) = start(&dir, &options()).unwrap();
        let found = recorder.payloads();
        assert!(found.len() >= image.before && found == image.entries[..found.len()]);
    }
}

#[test]
fn a_missing_sector_before_a_later_group_is_damage() {
    let image = Image::new();
    let (dir, file, _) = image.lay();
    let (journal, recorder) = start(&dir, &options()).unwrap();
    commit(&journal, &recorder, 100..101);
    drop(journal);
    let whole = fs::read(&file).unwrap();
    for sector in image.sectors() {
        let mut bytes = whole.clone();
        bytes[sector.clone()].fill(0);
        fs::write(&file, &bytes).unwrap();
        let error = refused(&dir);
        assert_matches!(&error, StartError::Damaged { path, .. } if Path::new(path) == file,
            "{sector:?}: {error:?}");
    }
}

#[test]
fn a_flipped_bit_in_the_last_group_is_damage() {
    let image = Image::new();
    let (dir, file, whole) = image.lay();
    for place in image.group.clone().step_by(7) {
        let mut bytes = whole.clone();
        bytes[place] ^= 1 << (place % 8);
        fs::write(&file, &bytes).unwrap();
        assert_matches!(refused(&dir), StartError::Damaged { .. }, "{place}");
    }
}

#[test]
fn a_log_file_with_an_unexpected_name_is_not_ignored() {
    let image = Image::new();
    let (dir, file, bytes) = image.lay();
    let strange = file.with_file_name("r-00_000_000_000_000_000_000.wal");
    fs::write(&strange, bytes).unwrap();
    let error = refused(&dir).to_string();
    assert!(error.contains(&strange.display().to_string()), "{error}");
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn an_encrypted_log_survives_the_same_crashes() {
    encrypt();
    zeros_written_ahead_are_not_damage_and_are_removed_on_stop();
    any_sectors_of_the_last_group_may_be_missing();
    a_missing_sector_before_a_later_group_is_damage();
    a_flipped_bit_in_the_last_group_is_damage();
}

/// With encryption, the head of a member's new file and the notes after it can exceed a sector.
#[test]
fn a_new_file_may_lack_its_first_sector_until_it_gets_a_group() {
    for has_group in [false, true] {
        let (dir, vote) = (tempfile::tempdir().unwrap(), [7; SECTOR]);
        let open = |file_entries_max| {
            RaftLog::open(
                dir.path(),
                &JournalOptions {
                    file_entries_max,
                    ..options()
                },
            )
        };
        open(1).unwrap().save_vote(&vote).unwrap();
        if has_group {
            open(100).unwrap().save_vote(&[8]).unwrap();
        }
        forget_end(dir.path());
        let file = log_files(dir.path()).pop().unwrap();
        let mut bytes = fs::read(&file).unwrap();
        bytes[..SECTOR].fill(0);
        fs::write(file, bytes).unwrap();
        let kept = open(100).ok().and_then(|log| log.vote());
        assert_eq!(kept, (!has_group).then(|| vote.into()));
    }
}

#[test]
fn a_short_file_that_was_durable_may_not_lack_its_first_sector() {
    let dir = tempfile::tempdir().unwrap();
    let mut short = options();
    short.file_entries_max = 10;
    let (journal, recorder) = start(dir.path(), &short).unwrap();
    // The first file also has a note, so the tenth entry begins the second.
    commit(&journal, &recorder, 0..10);
    drop(journal);
    let file = log_files(dir.path()).pop().unwrap();
    fs::write(file, [[0; SECTOR], [7; SECTOR]].concat()).unwrap();
    refused(dir.path());
    forget_end(dir.path());
    let (_journal, recorder) = start(dir.path(), &options()).unwrap();
    assert_eq!(recorder.payloads(), payloads(0..9));
}
