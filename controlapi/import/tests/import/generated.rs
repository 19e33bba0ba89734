//! Random histories, whole and damaged. The rule: the reader returns a state that the manager had, and says what it has left out.

use std::assert_matches;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use controlapi_import::{Error, read};
use proposer::testing::{Random, for_each_seed};
use store_objects::StoreObject;

use crate::writer::{Writer, bytes, number};

const COMMAND: &str = "cargo test --workspace --test import generated";

/// The data of each config by its ID.
type State = BTreeMap<String, Vec<u8>>;

fn config(id: &str, data: &[u8]) -> Vec<u8> {
    [bytes(1, id.as_bytes()), bytes(3, &bytes(2, data))].concat()
}

fn request(action: u64, config: &[u8]) -> Vec<u8> {
    bytes(2, &[number(1, action), bytes(10, config)].concat())
}

/// Returns the configs of a directory, and the size of its torn tail.
fn state(dir: &Path) -> Result<(State, usize), Error> {
    let swarm = read(dir, None, |progress| {
        assert!(progress.bytes <= progress.total_bytes);
    })?;
    let configs = swarm.objects.iter().map(|object| {
        let StoreObject::Config(config) = object else {
            panic!("{object:?}")
        };
        (
            config.id.clone(),
            config.spec.as_ref().unwrap().data.clone(),
        )
    });
    Ok((configs.collect(), swarm.torn_bytes))
}

struct History {
    writer: Writer,
    snapshots: Vec<PathBuf>,
    /// The state after each of the last entries, with the size of the last file then.
    tail: Vec<(usize, State)>,
}

impl History {
    fn random(random: &mut Random) -> Self {
        let (mut writer, mut snapshots) = (Writer::new(), Vec::new());
        let (mut term, mut state, mut tail) = (1, State::new(), Vec::new());
        for index in 1..=20 {
            let is_tail = index > 16;
            if !is_tail && random.one_in(6) {
                // The next leader replaces these entries.
                for index in index..index + 3 {
                    writer.entry(term, index, &request(1, &config("lost", b"lost")));
                }
                term += 1;
            }
            let id = random.pick(&["a", "b", "c", "d"]).unwrap();
            let data = vec![index.to_le_bytes()[0]; 1 + random.below(700)];
            let removes = state.contains_key(id) && random.one_in(3);
            writer.entry(
                term,
                index,
                &request(if removes { 3 } else { 2 }, &config(id, &data)),
            );
            if removes {
                state.remove(id);
            } else {
                state.insert(id.to_owned(), data);
            }
            if !is_tail && random.one_in(8) {
                let store = state
                    .iter()
                    .flat_map(|(id, data)| bytes(9, &config(id, data)));
                snapshots.push(writer.snapshot(term, index, &store.collect::<Vec<_>>()));
            }
            if !is_tail && random.one_in(6) {
                writer.begin_file(index + 1);
            }
            tail.extend(is_tail.then(|| (writer.len(), state.clone())));
            writer.commit(term, index - 1);
        }
        Self {
            writer,
            snapshots,
            tail,
        }
    }

    fn last(&self) -> State {
        self.tail.last().unwrap().1.clone()
    }
}

#[test]
fn a_log_that_ends_anywhere_gives_the_state_after_its_last_whole_entry() {
    for_each_seed(COMMAND, 40, |seed| {
        let random = &mut Random::new(seed);
        let mut history = History::random(random);
        assert_eq!(state(history.writer.flush()).unwrap(), (history.last(), 0));
        let (first, file) = (
            history.tail[0].0,
            &mut history.writer.files.last_mut().unwrap().1,
        );
        let whole = file.clone();
        file.truncate(first + random.below(whole.len() - first));
        if random.one_in(2) {
            file.resize(whole.len() + 2_000, 0);
        }
        let mut ends = history.tail.iter();
        let expected = ends.rfind(|(end, _)| file.starts_with(&whole[..*end]));
        assert_eq!(
            state(history.writer.flush()).unwrap().0,
            expected.unwrap().1
        );
    });
}

#[test]
fn damage_before_the_last_record_changes_nothing_or_is_an_error() {
    let mut errors = 0;
    for_each_seed(COMMAND, 200, |seed| {
        let random = &mut Random::new(seed);
        let mut history = History::random(random);
        let (files, end) = (&mut history.writer.files, history.tail[3].0);
        let (place, last) = (random.below(files.len()), files.len() - 1);
        let file = &mut files[place].1;
        let end = if place == last { end } else { file.len() };
        // Most bytes are ciphertext, so aim at the first frames half of the time.
        let range = if random.one_in(2) { end.min(64) } else { end };
        let at = random.below(range);
        match random.below(4) {
            0 => file[at..end.min(at + 512)].fill(0),
            1 if place < last => file.truncate(at),
            _ => file[at] ^= 1 << random.below(8),
        }
        match state(history.writer.flush()) {
            Ok(found) => assert_eq!(found, (history.last(), 0)),
            Err(Error::Damaged { .. } | Error::Missing { .. }) => errors += 1,
            Err(other) => panic!("{other}"),
        }
    });
    assert!(errors > 0);
}

#[test]
fn a_missing_or_damaged_snapshot_and_a_missing_log_file_lose_nothing() {
    for_each_seed(COMMAND, 60, |seed| {
        let random = &mut Random::new(seed);
        let history = History::random(random);
        let dir = history.writer.flush();
        // In Docker's directories, the last file is there unless the one before it is full.
        let (_, older) = history.writer.files.split_last().unwrap();
        let older = older.iter().map(|(path, _)| path);
        for path in older.chain(&history.snapshots).filter(|_| random.one_in(3)) {
            fs::remove_file(path).unwrap();
        }
        match state(dir) {
            Ok(found) => assert_eq!(found, (history.last(), 0)),
            Err(error) => assert_matches!(error, Error::Missing { .. }),
        }
        if let Some(path) = history.snapshots.iter().rfind(|path| path.exists()) {
            let mut content = fs::read(path).unwrap();
            let at = random.below(content.len());
            content[at] ^= 1 << random.below(8);
            fs::write(path, content).unwrap();
            assert_matches!(state(dir), Err(Error::Damaged { .. }));
        }
    });
}

#[test]
fn a_snapshot_from_the_leader_replaces_the_entries_of_earlier_terms() {
    let mut writer = Writer::new();
    for index in 1..=4 {
        writer.entry(1, index, &request(1, &config("lost", b"lost")));
    }
    writer.snapshot(2, 2, &bytes(9, &config("kept", b"kept")));
    let (found, _) = state(writer.flush()).unwrap();
    assert_eq!(found.keys().collect::<Vec<_>>(), ["kept"]);
}

#[test]
fn an_unknown_field_is_an_error_until_an_entry_replaces_it() {
    let mut writer = Writer::new();
    let spec = [bytes(1, &bytes(1, b"site")), number(77, 1)].concat();
    writer.entry(
        1,
        1,
        &request(1, &[bytes(1, b"a"), bytes(3, &spec)].concat()),
    );
    let error = state(writer.flush()).unwrap_err().to_string();
    assert!(
        error.starts_with("config site has field 77 of `ConfigSpec`, which"),
        "{error}"
    );
    writer.entry(1, 2, &request(2, &config("a", b"plain")));
    assert_eq!(state(writer.flush()).unwrap().0["a"], b"plain");
    // A kind of object.
    writer.entry(
        1,
        3,
        &bytes(2, &[number(1, 1), bytes(12, &bytes(1, b"b"))].concat()),
    );
    assert_matches!(state(writer.flush()), Err(Error::Unknown { .. }));
}

/// Regression: etcd begins the next file one save after a file has become full, and the reader called that file missing.
#[test]
fn a_full_file_needs_a_successor_only_after_a_further_save() {
    let mut writer = Writer::new();
    writer.fill(63_999_900);
    writer.entry(1, 1, &request(1, &config("a", &[1; 400])));
    writer.commit(1, 1);
    let swarm = read(writer.flush(), None, |_| {}).unwrap();
    assert!(swarm.is_last_file_full && swarm.objects.len() == 1);
    writer.entry(1, 2, &request(1, &config("b", b"b")));
    assert_matches!(state(writer.flush()), Err(Error::Missing { .. }));
}

#[test]
fn each_flipped_bit_of_a_snapshot_is_reported() {
    let mut writer = Writer::new();
    let path = writer.snapshot(1, 1, &bytes(9, &config("kept", b"kept")));
    let (dir, whole) = (writer.flush(), fs::read(&path).unwrap());
    assert!(whole[4] >= 0x80, "the checksum takes five bytes");
    for bit in 0..whole.len() * 8 {
        let mut content = whole.clone();
        content[bit / 8] ^= 1 << (bit % 8);
        fs::write(&path, content).unwrap();
        assert_matches!(state(dir), Err(Error::Damaged { .. }), "{bit}");
    }
}
