//! Damaged files: the journal cuts off a torn end. For any other damage, it fails with the file and offset, and never reads wrong
//! data.

use std::assert_matches;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use crate::common::{
    PATIENCE, RECORD, checkpoints, commit, copy, forget_end, log_files, payloads, seed, start,
};
use proposer::internal::SALVAGE_ADVICE;
use proposer::testing::Recorder;
use proposer::{HistoryError, Proposer, Release, Replica, Stamp, StartError, Version};
use proposer_journal::{Journal, JournalOptions};

const ENTRIES: u64 = 60;

/// Options with which the log has three files.
fn options() -> JournalOptions {
    JournalOptions {
        file_entries_max: 25,
        history_entries_kept: 0,
        ..JournalOptions::default()
    }
}

/// A copy of a stopped journal's directory, which has no zeros ahead of the records.
struct Image {
    _base: tempfile::TempDir,
    original: PathBuf,
    work: PathBuf,
}

impl Image {
    fn new() -> Self {
        Self::made(|_| {})
    }

    fn made(then: impl FnOnce(&Journal)) -> Self {
        let base = tempfile::tempdir().unwrap();
        let dir = base.path().join("dir");
        let (journal, recorder) = start(&dir, &options()).unwrap();
        commit(&journal, &recorder, 0..ENTRIES);
        then(&journal);
        drop(journal);
        let original = base.path().join("original");
        copy(&dir, &original);
        let work = base.path().join("work");
        Self {
            _base: base,
            original,
            work,
        }
    }

    /// Makes a fresh copy of the image, and returns its directory.
    fn lay(&self) -> &Path {
        self.lay_with_end();
        forget_end(&self.work);
        &self.work
    }

    /// Like [`lay`](Self::lay), but with the end that the journal noted when it stopped.
    fn lay_with_end(&self) -> &Path {
        copy(&self.original, &self.work);
        &self.work
    }

    fn last_file(&self) -> PathBuf {
        log_files(&self.work).pop().unwrap()
    }
}

fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    log_files(dir)
        .into_iter()
        .chain(checkpoints(dir))
        .map(|path| (path.clone(), fs::read(path).unwrap()))
        .collect()
}

/// Starts a journal, which must fail without changing its files. Returns the error.
fn refused(dir: &Path) -> StartError {
    let before = contents(dir);
    let error = start(dir, &options()).expect_err("the journal rejects damage");
    assert_eq!(contents(dir), before, "a failed start changes no file");
    error
}

/// Asserts that the error names the file, the offset and the last intact version, and gives advice.
fn assert_damaged(error: &StartError, file: &Path, at: u64, intact: u64) {
    let StartError::Damaged {
        path,
        offset,
        intact: last,
        lost,
        ..
    } = error
    else {
        panic!("{error:?}")
    };
    assert_eq!((Path::new(path), *offset), (file, at));
    assert_eq!(*last, Version::new(intact), "{error}");
    assert!(lost.is_none_or(|lost| lost > *last), "{error}");
    assert!(error.to_string().ends_with(SALVAGE_ADVICE), "{error}");
}

#[test]
fn a_log_cut_anywhere_in_its_last_records_ends_with_the_last_complete_one() {
    let image = Image::new();
    image.lay();
    let whole = fs::read(image.last_file()).unwrap();
    let len = whole.len() as u64;
    for cut in 1..=2 * RECORD {
        let dir = image.lay();
        let left = usize::try_from(len - cut).unwrap();
        fs::write(image.last_file(), &whole[..left]).unwrap();
        let (journal, recorder) = start(dir, &options()).unwrap();
        let lost = cut.div_ceil(RECORD);
        assert_eq!(
            recorder.payloads(),
            payloads(0..ENTRIES - lost),
            "{cut} bytes cut"
        );
        let left = (RECORD - cut % RECORD) % RECORD;
        let torn = journal.stats().torn_bytes;
        // Zeros at the end do not count.
        assert!(
            torn <= left && (torn == 0) == (left == 0),
            "{cut} bytes cut: {torn}"
        );
        recorder.assert_kept();
    }
}

#[test]
fn a_cut_log_continues() {
    let image = Image::new();
    let dir = image.lay();
    let whole = fs::read(image.last_file()).unwrap();
    fs::write(image.last_file(), &whole[..whole.len() - 5]).unwrap();
    for round in 0..3 {
        let (journal, recorder) = start(dir, &options()).unwrap();
        let count = ENTRIES - 1 + round * 10;
        assert_eq!(recorder.payloads(), payloads(0..count));
        commit(&journal, &recorder, count..count + 10);
        let changes = journal.history(Version::ZERO, Version::new(count + 10), usize::MAX);
        assert_eq!(changes.unwrap().len() as u64, count + 10);
    }
}

#[test]
fn every_flipped_bit_in_the_last_records_is_detected() {
    let image = Image::new();
    image.lay();
    let file = image.last_file();
    let whole = fs::read(&file).unwrap();
    let len = whole.len() as u64;
    for place in len - 2 * RECORD..len {
        for bit in 0..8 {
            let mut bytes = whole.clone();
            bytes[usize::try_from(place).unwrap()] ^= 1 << bit;
            fs::write(&file, &bytes).unwrap();
            let broken = (len - place).div_ceil(RECORD);
            let error = refused(&image.work);
            assert_damaged(&error, &file, len - broken * RECORD, ENTRIES - broken);
            // The error knows the version of a record only if the header is intact.
            let lost = match broken {
                2 => &["versions 59 to 60"][..],
                _ => &["version 60", "everything after version 59"],
            };
            let error = error.to_string();
            let is_said = |lost: &&str| error.contains(&format!("; {lost} may be lost"));
            assert!(lost.iter().any(is_said), "{error}");
        }
    }
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn flipped_bits_anywhere_are_detected() {
    let image = Image::new();
    let files = log_files(image.lay());
    assert_eq!(files.len(), 3);
    let seed = seed();
    let mut random = seed;
    for _ in 0..1_500 {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        let file = &files[usize::try_from(random >> 8).unwrap() % files.len()];
        let whole = fs::read(file).unwrap();
        let mut bytes = whole.clone();
        let place = usize::try_from(random >> 16).unwrap() % bytes.len();
        bytes[place] ^= 1 << (random % 8);
        fs::write(file, &bytes).unwrap();
        let error = refused(&image.work);
        let StartError::Damaged { path, .. } = &error else {
            panic!("seed {seed}, byte {place} of {}: {error:?}", file.display())
        };
        assert_eq!(Path::new(path), file, "seed {seed}, byte {place}");
        fs::write(file, &whole).unwrap();
    }
    let (_journal, recorder) = start(&image.work, &options()).unwrap();
    assert_eq!(
        recorder.payloads(),
        payloads(0..ENTRIES),
        "the repaired log"
    );
}

/// Regression: if something cut the log or overwrote its end with zeros, that looked like an interrupted write, and acknowledged
/// transactions vanished silently.
#[test]
fn a_log_without_its_noted_end_is_refused() {
    let image = Image::new();
    let files = log_files(image.lay_with_end());
    let (last, before) = files.split_last().unwrap();
    let whole = fs::read(last).unwrap();
    let record = usize::try_from(RECORD).unwrap();
    let (cut, mut zeroed) = (
        whole[..whole.len() - 3 * record / 2].to_vec(),
        whole.clone(),
    );
    zeroed[whole.len() - record..].fill(0);
    for (bytes, left) in [(Some(cut), 58), (Some(zeroed), 59), (None, 49)] {
        let dir = image.lay_with_end();
        match bytes {
            Some(bytes) => fs::write(last, bytes).unwrap(),
            None => fs::remove_file(last).unwrap(),
        }
        let error = refused(dir).to_string();
        let text = format!("the log ends at version {left}, but it was on disk up to version 60");
        assert!(error.contains(&text), "{error}");
        forget_end(dir);
        let (_journal, recorder) = start(dir, &options()).unwrap();
        assert_eq!(recorder.payloads(), payloads(0..left));
    }
    assert_eq!(before.len(), 2);
}

/// The journal also notes the end while it runs, so that a killed process leaves it behind.
#[test]
fn a_running_journal_notes_the_end_of_its_log() {
    let base = tempfile::tempdir().unwrap();
    let (dir, work) = (base.path().join("dir"), base.path().join("work"));
    let (journal, recorder) = start(&dir, &options()).unwrap();
    commit(&journal, &recorder, 0..5);
    let begin = Instant::now();
    let error = loop {
        copy(&dir, &work);
        let file = log_files(&work).pop().unwrap();
        let bytes = fs::read(&file).unwrap();
        let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
        fs::write(file, &bytes[..end]).unwrap();
        match start(&work, &options()) {
            Err(error) => break error.to_string(),
            Ok(_) => assert!(begin.elapsed() < PATIENCE),
        }
    };
    assert!(error.contains("on disk up to version 5:"), "{error}");
}

#[test]
fn zeros_at_the_end_are_cut_off_but_other_bytes_are_damage() {
    let image = Image::new();
    image.lay();
    let whole = fs::read(image.last_file()).unwrap();

    // The file system stored the new length of the file but not its content: after the last entry, and in place of it.
    let mut longer = whole.clone();
    longer.resize(whole.len() + 4_096, 0);
    let mut instead = whole.clone();
    let last = whole.len() - usize::try_from(RECORD).unwrap();
    instead[last..].fill(0);
    for (bytes, entries) in [(longer, ENTRIES), (instead, ENTRIES - 1)] {
        let dir = image.lay();
        fs::write(image.last_file(), bytes).unwrap();
        let (_journal, recorder) = start(dir, &options()).unwrap();
        assert_eq!(recorder.payloads(), payloads(0..entries));
    }

    let dir = image.lay();
    let mut strange = whole.clone();
    strange.extend_from_slice(b"not a record, and not the beginning of one either");
    fs::write(image.last_file(), strange).unwrap();
    assert_damaged(
        &refused(dir),
        &image.last_file(),
        whole.len() as u64,
        ENTRIES,
    );
}

#[test]
fn a_torn_end_before_the_last_file_is_damage() {
    let image = Image::new();
    let dir = image.lay();
    let first = &log_files(dir)[0];
    let whole = fs::read(first).unwrap();
    fs::write(first, &whole[..whole.len() - 1]).unwrap();
    let error = refused(dir);
    // The first record of each file but the first is an entry; the first one begins with a leadership.
    assert_damaged(&error, first, whole.len() as u64 - RECORD, 23);
    assert!(
        error.to_string().contains("versions 24 to 60 may be lost"),
        "{error}"
    );
    fs::write(first, b"").unwrap();
    assert_damaged(&refused(dir), first, 0, 0);
}

#[test]
fn a_missing_file_is_detected() {
    let image = Image::new();
    for missing in 0..2 {
        let dir = image.lay();
        let files = log_files(dir);
        fs::remove_file(&files[missing]).unwrap();
        let error = refused(dir);
        let StartError::Incomplete { path, what } = &error else {
            panic!("{error:?}")
        };
        assert_eq!(Path::new(path), files[missing + 1]);
        assert!(what.contains("a log file is missing"), "{what}");
        assert!(what.ends_with(SALVAGE_ADVICE), "{what}");
    }
}

#[test]
fn a_last_file_without_a_complete_head_is_ignored() {
    let image = Image::new();
    for head in [&b""[..], &[0; 16], &[0, 0, 0]] {
        let dir = image.lay();
        let last = image.last_file();
        let number: u64 = last.file_stem().unwrap().to_str().unwrap().parse().unwrap();
        let next = last.with_file_name(format!("{:020}.wal", number + 1));
        fs::write(&next, head).unwrap();
        let (journal, recorder) = start(dir, &options()).unwrap();
        assert_eq!(recorder.payloads(), payloads(0..ENTRIES));
        commit(&journal, &recorder, ENTRIES..ENTRIES + 3);
    }
}

/// The error for an intact log of another release advised to cut it, which destroyed the state.
#[test]
fn the_error_for_a_file_of_a_later_release_names_that_release() {
    let image = Image::new();
    let dir = image.lay();
    let file = &log_files(dir)[1];
    let mut bytes = fs::read(file).unwrap();
    let newer = Stamp {
        format: 4,
        release: Release(7, 1, 0),
        ..Stamp::decode(bytes.first_chunk().unwrap()).unwrap()
    };
    bytes[..Stamp::SIZE].copy_from_slice(&newer.encode());
    fs::write(file, bytes).unwrap();
    let text = format!(
        "{}: release 7.1.0 wrote this in format 4, this release reads formats up to 3; nothing is damaged, use release 7.1.0 or \
         later",
        file.display()
    );
    assert_eq!(refused(dir).to_string(), text);
}

#[test]
fn a_damaged_checkpoint_is_an_error_unless_the_log_reaches_back_to_an_older_one() {
    let image = Image::made(|journal| {
        let saved = journal.compact_now().unwrap();
        assert_eq!(saved.version, Version::new(ENTRIES));
    });
    let dir = image.lay();
    let state = checkpoints(dir).pop().unwrap();
    let mut bytes = fs::read(&state).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&state, &bytes).unwrap();
    let error = refused(dir);
    assert_matches!(&error, StartError::Restore { path, .. } if Path::new(path) == state);

    // Here the log is complete: the node crashed after saving the state, but before compacting the log.
    let image = Image::new();
    let dir = image.lay();
    fs::write(dir.join("state-00000000000000000055"), bytes).unwrap();
    let mut older = Vec::new();
    Recorder::new().save(&mut older).unwrap();
    fs::write(dir.join("state-00000000000000000000"), older).unwrap();
    let (_journal, recorder) = start(dir, &options()).unwrap();
    assert_eq!(recorder.payloads(), payloads(0..ENTRIES));
}

/// Regression: a damaged checkpoint was an error although the log contained everything.
#[test]
fn a_complete_log_replaces_a_damaged_checkpoint() {
    let image = Image::new();
    let dir = image.lay();
    fs::write(dir.join("state-00000000000000000055"), "damaged").unwrap();
    let (_journal, recorder) = start(dir, &options()).unwrap();
    assert_eq!(recorder.payloads(), payloads(0..ENTRIES));

    let dir = image.lay();
    let newer = dir.join("state-00000000000000000061");
    fs::write(&newer, "damaged").unwrap();
    let error = refused(dir);
    assert_matches!(&error, StartError::Restore { path, .. } if Path::new(path) == newer);
}

/// Regression: without its log, a directory that had been in use started empty.
#[test]
fn a_missing_log_is_detected() {
    let image = Image::new();
    let dir = image.lay();
    for file in log_files(dir) {
        fs::remove_file(file).unwrap();
    }
    let error = refused(dir).to_string();
    assert!(
        error.contains("its log and its checkpoint are missing"),
        "{error}"
    );

    let dir = image.lay();
    for file in log_files(dir) {
        fs::write(file, "").unwrap();
    }
    let error = refused(dir).to_string();
    assert!(
        error.contains("its log and its checkpoint are missing"),
        "{error}"
    );
}

#[test]
fn a_missing_checkpoint_is_detected() {
    let image = Image::made(|journal| {
        journal.compact_now().unwrap();
    });
    let dir = image.lay();
    fs::remove_file(checkpoints(dir).pop().unwrap()).unwrap();
    let error = refused(dir).to_string();
    assert!(error.contains("the log begins after version"), "{error}");
}

#[test]
fn a_log_must_reach_its_checkpoint_unless_it_has_no_files() {
    let image = Image::made(|journal| {
        journal.compact_now().unwrap();
    });
    let dir = image.lay();
    // The log as it was before the save, without its last entry.
    copy(&Image::new().lay().join("log"), &dir.join("log"));
    let last = image.last_file();
    let whole = fs::read(&last).unwrap();
    let left = whole.len() - usize::try_from(RECORD).unwrap();
    fs::write(&last, &whole[..left]).unwrap();
    let error = refused(dir).to_string();
    assert!(error.contains("the log ends at version 59"), "{error}");
    assert!(error.ends_with(SALVAGE_ADVICE), "{error}");

    fs::remove_dir_all(dir.join("log")).unwrap();
    let (journal, recorder) = start(dir, &options()).unwrap();
    assert_eq!(recorder.payloads(), payloads(0..ENTRIES));
    commit(&journal, &recorder, ENTRIES..ENTRIES + 30);
    drop(journal);
    let (_journal, recorder) = start(dir, &options()).unwrap();
    assert_eq!(recorder.payloads(), payloads(0..ENTRIES + 30));
}

/// The journal did not start, although the checkpoint had everything in that file.
#[test]
fn a_start_does_without_damaged_files_before_the_checkpoint_and_says_so() {
    let (dir, mut options) = (tempfile::tempdir().unwrap(), options());
    options.history_entries_kept = ENTRIES;
    let (journal, recorder) = start(dir.path(), &options).unwrap();
    commit(&journal, &recorder, 0..ENTRIES);
    journal.compact_now().unwrap();
    commit(&journal, &recorder, ENTRIES..ENTRIES + 3);
    drop(journal);
    let files = log_files(dir.path());
    fs::write(&files[0], "damaged").unwrap();
    fs::remove_file(&files[2]).unwrap();

    let (journal, recorder) = start(dir.path(), &options).unwrap();
    assert_eq!(recorder.payloads(), payloads(0..ENTRIES + 3));
    let [damaged, missing] = &journal.stats().damaged_files[..] else {
        panic!("{:?}", journal.stats())
    };
    assert!(damaged.starts_with(files[0].to_str().unwrap()), "{damaged}");
    assert_eq!(*missing, format!("{}: it is missing", files[2].display()));
    let history = journal.history(Version::new(30), Version::new(ENTRIES + 3), usize::MAX);
    assert_matches!(history, Err(HistoryError::Compacted { .. }));
    drop(journal);
    assert_eq!(log_files(dir.path()), files[3..]);
}

#[test]
fn a_salvage_needs_a_replica_that_begins_a_new_epoch() {
    let (image, new) = (Image::new(), tempfile::tempdir().unwrap());
    let journal = Journal::open_or_create(&new, options()).unwrap();
    let started = journal
        .bootstrap_from(image.lay())
        .start(Arc::new(Recorder::new()));
    let error = started.unwrap_err().to_string();
    assert!(error.contains("`Replica::new_epoch_after`"), "{error}");
    assert!(checkpoints(new.path()).is_empty());
}

/// A journal on a volume that was not mounted began empty.
#[test]
fn only_a_journal_that_has_started_exists() {
    let (base, key) = (tempfile::tempdir().unwrap(), [7; 32].into());
    for dir in [base.path(), &base.path().join("missing")] {
        for opened in [
            Journal::open(dir, options()),
            Journal::open_encrypted(dir, options(), &key),
        ] {
            let error = opened.unwrap_err().to_string();
            assert!(error.contains("that its volume is mounted"), "{error}");
            assert!(error.contains("`Journal::open_or_create"), "{error}");
        }
    }
    assert_eq!(base.path().read_dir().unwrap().count(), 0);
    drop(Journal::open_or_create(&base, options()).unwrap());
    Journal::open(&base, options()).unwrap_err();
    drop(start(base.path(), &options()).unwrap());
    Journal::open(&base, options()).unwrap();
}
