//! Compiles a store for a table of its own, so that a user's crate compiles less after each edit.
//!
//! Generic code has many parts that name none of the user's types, such as a `Vec` of tickets or serde's code for a `String`. A debug build
//! reuses each such instance that a dependency has. An optimized build does not, so it lacks this module. `cargo xtask bench compile` shows
//! the effect.

use std::error::Error;

use proposer::{DecodeError, Loopback};

use crate::object::codec::messagepack;
use crate::plumbing::Indexes;
use crate::{Index, Meta, Object, Read as _, Store, Watch, schema};

/// Its key and its `Meta`.
#[derive(Clone, Debug, Default)]
struct Sample((String, Meta));

const BY_KEY: Index<Sample, str> = Index::non_unique("key", |it, keys| keys.push(it.key()));

impl Object for Sample {
    type Key = str;
    const TABLE: &'static str = "sample";

    fn key(&self) -> &str {
        &self.0.0
    }

    fn meta(&self) -> Meta {
        self.0.1
    }

    fn set_meta(&mut self, meta: Meta) {
        self.0.1 = meta;
    }

    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_KEY);
    }

    fn encode(&self, out: &mut Vec<u8>) {
        messagepack::encode(&self.0, out);
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        messagepack::decode(bytes).map(Self)
    }
}

schema! { struct Samples { Sample } }

/// Nothing calls this function. It is public, because the compiler would otherwise leave it out.
pub fn precompile(bytes: &mut Vec<u8>) -> Result<usize, Box<dyn Error>> {
    let (store, sample) = (Store::<Samples>::new(Loopback::new())?, Sample::default());
    messagepack::encode_checked(&sample.0, bytes)?;
    messagepack::measure(&sample.0)?;
    messagepack::content_hash(&sample.0);
    let mut events = store.watch(Watch::query(BY_KEY.eq("")));
    store.update(|tx| tx.create(sample.clone()))?;
    events.recv()?;
    Ok(store.view().count(BY_KEY.eq("")) + messagepack::encoded_len(&sample.0))
}
