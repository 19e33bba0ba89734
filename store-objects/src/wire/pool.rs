//! Pools of decoded messages, so that decoding an equal message again returns the same one.

use std::collections::HashMap;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use prost::encoding::{DecodeContext, WireType, message};
use prost::{DecodeError, Message};

use super::Shared;
use super::shared::WeakShared;

/// Number of known messages before the first cleanup.
const MESSAGES_MIN: usize = 1_024;

/// Messages in use, by their encoding.
///
/// The pool keeps only weak references. A cleanup removes those that are dead once there are twice as many entries as
/// remained after the last cleanup, so its cost is proportional to the number of additions. A known message is not decoded
/// again, only compared, which also makes reading a log or a checkpoint fast.
pub(crate) struct Pool<M>(LazyLock<Mutex<Messages<M>>>);

struct Messages<M> {
    /// By the hash of the encoding. If two encodings collide, the later one stays; the only cost is an additional copy.
    known: HashMap<u64, WeakShared<M>>,
    cleanup_at: usize,
}

impl<M: Message + Default + Clone> Pool<M> {
    pub(crate) const fn new() -> Self {
        Self(LazyLock::new(|| {
            Mutex::new(Messages {
                known: HashMap::new(),
                cleanup_at: MESSAGES_MIN,
            })
        }))
    }

    /// Decodes a field of a message like prost. The first value of the field comes from the pool.
    ///
    /// # Errors
    /// If the bytes are not a valid field.
    pub(crate) fn merge(
        &self,
        field: &mut Option<Shared<M>>,
        wire_type: WireType,
        bytes: &mut &[u8],
    ) -> Result<(), DecodeError> {
        if field.is_none()
            && let Some(encoded) = split_message(wire_type, bytes)
        {
            *field = Some(self.decode(encoded)?);
            return Ok(());
        }
        let field = field.get_or_insert_default();
        message::merge(wire_type, field, bytes, DecodeContext::default())
    }

    /// Returns the message with this encoding.
    ///
    /// # Errors
    /// If the encoding is invalid.
    pub(crate) fn decode(&self, encoded: &[u8]) -> Result<Shared<M>, DecodeError> {
        if let Some(known) = self.known(encoded) {
            return Ok(known);
        }
        let message = Shared::new(M::decode(encoded)?);
        let own = Shared::encoded(&message);
        // Other programs may encode it differently: with another order of fields, or with default values.
        if *own != *encoded
            && let Some(known) = self.known(own)
        {
            return Ok(known);
        }
        self.add(&message);
        Ok(message)
    }

    fn known(&self, encoded: &[u8]) -> Option<Shared<M>> {
        let known = self.lock().known.get(&hash(encoded))?.upgrade()?;
        (*Shared::encoded(&known) == *encoded).then_some(known)
    }

    fn add(&self, message: &Shared<M>) {
        let mut messages = self.lock();
        if messages.known.len() >= messages.cleanup_at {
            messages.known.retain(|_, message| message.is_in_use());
            messages.cleanup_at = MESSAGES_MIN.max(2 * messages.known.len());
        }
        let hash = hash(Shared::encoded(message));
        messages.known.insert(hash, Shared::downgrade(message));
    }

    fn lock(&self) -> MutexGuard<'_, Messages<M>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Splits off the encoding of a message. Leaves the bytes unchanged if there is none.
pub(crate) fn split_message<'a>(wire_type: WireType, bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let mut rest = *bytes;
    if wire_type != WireType::LengthDelimited {
        return None;
    }
    let len = prost::decode_length_delimiter(&mut rest).ok()?;
    let encoded = rest.split_off(..len)?;
    *bytes = rest;
    Some(encoded)
}

/// A hash function that is fast for a kilobyte of data. Its quality affects only speed and memory.
fn hash(bytes: &[u8]) -> u64 {
    const FACTOR: u64 = 0x9e37_79b9_7f4a_7c15;
    let mix = |hash: u64, word: u64| {
        let mixed = (hash ^ word).wrapping_mul(FACTOR);
        mixed ^ mixed >> 32
    };
    let (words, rest) = bytes.as_chunks::<8>();
    let hash = words.iter().fold(bytes.len() as u64, |hash, word| {
        mix(hash, u64::from_le_bytes(*word))
    });
    rest.iter()
        .fold(hash, |hash, byte| mix(hash, (*byte).into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::Annotations;

    fn encoded(name: &str) -> Vec<u8> {
        let name = name.to_owned();
        let annotations = Annotations {
            name,
            ..Annotations::default()
        };
        annotations.encode_to_vec()
    }

    #[test]
    fn equal_encodings_return_the_same_message_while_it_is_in_use() {
        static POOL: Pool<Annotations> = Pool::new();
        let first = POOL.decode(&encoded("a")).unwrap();
        let other = POOL.decode(&encoded("b")).unwrap();
        assert_eq!((&*first.name, &*other.name), ("a", "b"));
        assert!(Shared::is_same(
            &first,
            &POOL.decode(&encoded("a")).unwrap()
        ));
        assert!(POOL.decode(&[0xff]).is_err());

        // Another order of fields, or a default value: still the same message, with the same encoding.
        let mut foreign = encoded("a");
        foreign.extend([1 << 3 | 2, 1, b'a']);
        let again = POOL.decode(&foreign).unwrap();
        assert!(Shared::is_same(&first, &again));
        assert_eq!(again.encode_to_vec(), encoded("a"));

        drop((first, other, again));
        let known = |pool: &Pool<Annotations>| pool.0.lock().unwrap().known.len();
        assert_eq!(known(&POOL), 2);
        for number in 0..3 * MESSAGES_MIN {
            drop(POOL.decode(&encoded(&number.to_string())));
        }
        assert!(
            known(&POOL) <= MESSAGES_MIN,
            "the cleanup removes messages that are not in use"
        );
    }

    #[test]
    fn changing_any_byte_changes_the_hash() {
        let long = vec![0_u8; 40];
        for at in 0..40 {
            let mut other = long.clone();
            other[at] = 1;
            assert_ne!(hash(&long), hash(&other), "{at}");
            assert_ne!(hash(&long), hash(&long[..at]), "{at}");
        }
    }

    #[test]
    fn a_repeated_field_is_merged() {
        static POOL: Pool<Annotations> = Pool::new();
        let mut field = None;
        let mut bytes = encoded("a");
        bytes.insert(0, u8::try_from(bytes.len()).unwrap());
        let merge = |field: &mut _, mut bytes: &[u8]| {
            POOL.merge(field, WireType::LengthDelimited, &mut bytes)
        };
        merge(&mut field, &bytes).unwrap();
        merge(&mut field, &[0]).unwrap();
        assert_eq!(field.as_ref().unwrap().name, "a");
        assert!(merge(&mut field, &[9, 1]).is_err(), "cut off");
        assert!(merge(&mut None, &[9, 1]).is_err(), "cut off");
    }
}
