//! The file that lets previous unlock keys open a directory until a client has received the cluster's key.
//!
//! The file is a chain of links. Each link is a key, sealed with the key that it has replaced. A directory that was plain has the
//! previous key [`NONE`], so it opens without a key. A link is durable before the directory uses its key, so both keys work after a crash.
//!
//! The file has the magic and a byte for the format, and then one link for each change of the unlock key. A link is a nonce (12 bytes), the
//! new key encrypted with the previous key by AES-256-GCM (32), and the tag (16); the first nine bytes of the file are the associated data.
//! If the directory was plain, the previous key is 32 zeros.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use proposer::Key;
use proposer::internal::files::{flush_dir, flush_file, write_file};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};

use super::network_keys::random_key;

const NAME: &str = "previous-keys";
/// The magic, and the number of the format.
const HEAD: &[u8] = b"STATEPRV\x01";
/// A nonce, a key and a tag.
const LINK_BYTES: usize = NONCE_LEN + 32 + 16;
/// Stands for the key of a plain directory.
const NONE: [u8; 32] = [0; 32];

/// Lets `old` stand in for `new`.
pub(crate) fn add(dir: &Path, old: Option<&Key>, new: &Key) -> io::Result<()> {
    if successors(dir, old)?.contains(new) {
        return Ok(());
    }
    let (nonce, mut sealed) = (random_key(NONCE_LEN), new.as_bytes().to_vec());
    Nonce::try_assume_unique_for_key(&nonce)
        .and_then(|nonce| cipher(old).seal_in_place_append_tag(nonce, Aad::from(HEAD), &mut sealed))
        .map_err(|_| io::Error::other("cannot seal the unlock key"))?;
    write_file(
        &dir.join(NAME),
        &[HEAD, &links(dir)?, &nonce, &sealed].concat(),
    )
}

/// Returns the keys for which `key` stands in.
pub fn successors(dir: &Path, key: Option<&Key>) -> io::Result<Vec<Key>> {
    let mut found = Vec::new();
    for link in links(dir)?.as_chunks::<LINK_BYTES>().0 {
        let next = open(link, key).or_else(|| found.iter().find_map(|key| open(link, Some(key))));
        found.extend(next);
    }
    Ok(found)
}

pub(crate) fn exist(dir: &Path) -> bool {
    dir.join(NAME).exists()
}

/// Makes all previous keys invalid.
pub(crate) fn remove(dir: &Path) -> io::Result<()> {
    let path = dir.join(NAME);
    let mut file = File::options().write(true).open(&path)?;
    let bytes = file.metadata()?.len();
    io::copy(&mut io::Read::take(io::repeat(0), bytes), &mut file)?;
    // Not simulated: free blocks must not keep a link from `NONE`, which anybody can open.
    flush_file(&file)?;
    fs::remove_file(path)?;
    flush_dir(dir)
}

/// Returns the whole links of the file. A file without its head was being removed.
fn links(dir: &Path) -> io::Result<Vec<u8>> {
    let bytes = match fs::read(dir.join(NAME)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        bytes => bytes?,
    };
    let links = bytes.strip_prefix(HEAD).unwrap_or_default();
    Ok(links[..links.len() - links.len() % LINK_BYTES].to_vec())
}

fn open(link: &[u8], key: Option<&Key>) -> Option<Key> {
    let (nonce, sealed) = link.split_first_chunk()?;
    let (nonce, mut sealed) = (Nonce::assume_unique_for_key(*nonce), sealed.to_vec());
    let opened = cipher(key).open_in_place(nonce, Aad::from(HEAD), &mut sealed);
    Some(<[u8; 32]>::try_from(&*opened.ok()?).ok()?.into())
}

fn cipher(key: Option<&Key>) -> LessSafeKey {
    let bytes = key.map_or(&NONE, Key::as_bytes);
    let key = UnboundKey::new(&AES_256_GCM, bytes);
    LessSafeKey::new(key.expect("a key for AES-256 because it has 32 bytes"))
}

#[cfg(test)]
mod tests {
    use proposer::internal::power_loss::{Run, simulate};
    use proposer::testing::for_each_seed;

    use super::*;

    fn key(byte: u8) -> Key {
        [byte; 32].into()
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
    fn a_power_loss_keeps_the_links_until_they_are_removed() {
        // The number of acknowledged links, and whether the removal is acknowledged.
        let program = |run: &mut Run<(u8, bool)>| {
            let (dir, (links, is_removed)) = (&run.dir.clone(), *run.promised());
            assert!(successors(dir, None).unwrap().len() >= links.into());
            if is_removed {
                return assert!(!exist(dir));
            }
            // The start of the log flushes the directory.
            proposer::internal::files::create_dir(&dir.join("log")).unwrap();
            // Ten links take two sectors.
            for new in links + 1..=10 {
                add(dir, (new > 1).then(|| key(new - 1)).as_ref(), &key(new)).unwrap();
                run.promise(|it| it.0 = new);
            }
            run.promise(|it| it.0 = 0);
            remove(dir).unwrap();
            run.promise(|it| it.1 = true);
        };
        let replay = "cargo test --workspace --lib power_loss";
        for_each_seed(replay, 1, |seed| simulate(seed, 30, program));
    }

    /// The fixture leads from no key to the key of ones, and from there to the key of twos.
    #[test]
    fn a_recorded_chain_leads_only_forward_until_it_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let recorded = include_bytes!("../../tests/fixtures/previous-keys-1");
        fs::write(dir.join(NAME), recorded).unwrap();
        add(dir, Some(&key(2)), &key(3)).unwrap();
        assert_eq!(successors(dir, None).unwrap(), [1, 2, 3].map(key));
        assert_eq!(successors(dir, Some(&key(2))).unwrap(), [key(3)]);
        assert_eq!(successors(dir, Some(&key(9))).unwrap(), []);
        remove(dir).unwrap();
        assert_eq!(successors(dir, None).unwrap(), []);
    }
}
