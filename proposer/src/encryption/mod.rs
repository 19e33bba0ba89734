//! Keys, and the cipher that seals the files of the logs and the backups. This module opens no file, so it builds on every system.

mod aead;
pub mod cipher;
pub(crate) mod key;
