//! Writes directories as a Docker manager does, with shapes that are hard to record: several files, replaced entries, two keys.

use std::fs;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use crypto_secretbox::aead::Aead as _;
use crypto_secretbox::{KeyInit as _, XSalsa20Poly1305};
use prost::encoding::encode_varint;
use tempfile::TempDir;

/// The current key, and the next one.
const KEYS: [[u8; 32]; 2] = [[1; 32], [2; 32]];

pub(crate) fn number(field: u64, value: u64) -> Vec<u8> {
    let mut out = Vec::new();
    encode_varint(field << 3, &mut out);
    encode_varint(value, &mut out);
    out
}

pub(crate) fn bytes(field: u64, value: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    encode_varint(field << 3 | 2, &mut out);
    encode_varint(value.len() as u64, &mut out);
    out.extend(value);
    out
}

fn seal(plain: &[u8], index: u64) -> Vec<u8> {
    let nonce = [index.to_le_bytes()[0] | 1; 24];
    let cipher = XSalsa20Poly1305::new(&KEYS[usize::from(index > 9)].into());
    let data = cipher.encrypt(&nonce.into(), plain).unwrap();
    [number(1, 1), bytes(2, &data), bytes(3, &nonce)].concat()
}

pub(crate) struct Writer {
    pub(crate) dir: TempDir,
    /// The log files, with their content.
    pub(crate) files: Vec<(PathBuf, Vec<u8>)>,
    crc: u32,
}

impl Writer {
    pub(crate) fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let [current, next] = KEYS.map(|key| STANDARD.encode(bytes(2, &key)));
        let key =
            format!("-----BEGIN PRIVATE KEY-----\nraft-dek: {current}\nraft-dek-pending: {next}\n");
        write(
            &dir.path().join("certificates/swarm-node.key"),
            key.as_bytes(),
        );
        write(&dir.path().join("certificates/swarm-node.crt"), b"");
        let (files, crc) = (Vec::new(), 0);
        let mut writer = Self { dir, files, crc };
        writer.begin_file(0);
        writer
    }

    pub(crate) fn begin_file(&mut self, index: u64) {
        let name = format!(
            "raft/wal-v3-encrypted/{:016x}-{index:016x}.wal",
            self.files.len()
        );
        self.files.push((self.dir.path().join(name), Vec::new()));
        self.record(4, &[]);
        self.record(1, b"member");
    }

    pub(crate) fn entry(&mut self, term: u64, index: u64, request: &[u8]) {
        let sealed = bytes(4, &seal(request, index));
        self.record(
            2,
            &[number(1, 0), number(2, term), number(3, index), sealed].concat(),
        );
    }

    pub(crate) fn commit(&mut self, term: u64, index: u64) {
        self.record(3, &[number(1, term), number(3, index)].concat());
    }

    /// Writes a snapshot, and returns its path.
    pub(crate) fn snapshot(&mut self, term: u64, index: u64, store: &[u8]) -> PathBuf {
        self.record(5, &[number(1, index), number(2, term)].concat());
        let last = [number(2, index), number(3, term)].concat();
        let data = [bytes(1, &seal(&bytes(3, store), index)), bytes(2, &last)].concat();
        let name = format!("raft/snap-v3-encrypted/{term:016x}-{index:016x}.snap");
        let path = self.dir.path().join(name);
        write(
            &path,
            &[number(1, crc32c::crc32c(&data).into()), bytes(2, &data)].concat(),
        );
        path
    }

    fn record(&mut self, kind: u64, data: &[u8]) {
        self.crc = crc32c::crc32c_append(self.crc, data);
        let mut record = [number(1, kind), number(2, self.crc.into())].concat();
        if !data.is_empty() {
            record.extend(bytes(3, data));
        }
        let len = record.len() as u64;
        let padding = len.next_multiple_of(8) - len;
        let head = len
            | if padding == 0 {
                0
            } else {
                (128 + padding) << 56
            };
        let file = &mut self.files.last_mut().unwrap().1;
        file.extend(head.to_le_bytes().into_iter().chain(record));
        file.resize(file.len().next_multiple_of(8), 0);
    }

    /// Fills the last file with a record without meaning, until it has about this size.
    pub(crate) fn fill(&mut self, len: usize) {
        self.record(1, &vec![0; len - self.len()]);
    }

    /// Returns the size of the last file.
    pub(crate) fn len(&self) -> usize {
        self.files.last().unwrap().1.len()
    }

    /// Writes the log files, and returns the directory.
    pub(crate) fn flush(&self) -> &Path {
        for (path, content) in &self.files {
            write(path, content);
        }
        self.dir.path()
    }
}

fn write(path: &Path, content: &[u8]) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
}
