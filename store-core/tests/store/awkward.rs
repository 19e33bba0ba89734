//! Tables whose objects do not survive their encoding, each value in another way.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{BuildHasherDefault, DefaultHasher};

use proposer::testing::Random;
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};
use store_core::{Encoding, DecodeError, Meta, Object, Schema, schema};

#[derive(Debug)]
pub(crate) struct Tables;
schema! { pub(crate) enum AnyObject for Tables { Job, Note } }
impl Schema for Tables {
    type Any = AnyObject;
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Object)]
pub(crate) struct Job {
    #[key]
    #[serde(deserialize_with = "lowercase")]
    pub(crate) id: String,
    pub(crate) meta: Meta,
    #[unique]
    #[serde(deserialize_with = "lowercase")]
    pub(crate) name: String,
    pub(crate) values: Vec<Value>,
}

impl Job {
    pub(crate) fn new(id: &str, values: Vec<Value>) -> Self {
        Self {
            id: id.to_owned(),
            meta: Meta::default(),
            name: id.to_owned(),
            values,
        }
    }
}

fn lowercase<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    String::deserialize(from).map(|text| text.to_lowercase())
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(clippy::option_option, reason = "the encoding has only one `None`")]
pub(crate) enum Value {
    Required {
        #[serde(skip_serializing_if = "Vec::is_empty")]
        args: Vec<u8>,
    },
    Skipped {
        #[serde(skip)]
        cache: u8,
    },
    Optional(Option<Option<u8>>),
    /// `None` becomes the default.
    Defaulted {
        #[serde(default = "one", skip_serializing_if = "Option::is_none")]
        limit: Option<Option<u8>>,
    },
    Flattened {
        size: u8,
        #[serde(flatten)]
        more: BTreeMap<String, u8>,
    },
    Untagged(Untagged),
    Tagged(Tagged),
    Float(Float),
    Wide(u128),
    Map(HashMap<u8, Option<Option<u8>>>),
    /// Its order is the same in each process, but depends on the order of insertion.
    Set(HashSet<u8, BuildHasherDefault<DefaultHasher>>),
    Nested(Box<Value>),
    Custom(Custom),
    Reversed(#[serde(deserialize_with = "reversed")] Vec<u8>),
    #[serde(skip_deserializing)]
    Unknown,
}

#[expect(clippy::option_option, clippy::unnecessary_wraps, reason = "a default")]
const fn one() -> Option<Option<u8>> {
    Some(Some(1))
}

fn reversed<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
    Vec::deserialize(from).map(|list| list.into_iter().rev().collect())
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Untagged {
    Small(u8),
    Large(u64),
    Wide(u128),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
pub(crate) enum Tagged {
    Struct { size: u8 },
    Wide { size: u128 },
    Number(u8),
}

/// Compares bits, so that NaN equals itself and -0 does not equal 0.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Float(f64);

impl PartialEq for Float {
    fn eq(&self, other: &Self) -> bool {
        self.0.to_bits() == other.0.to_bits()
    }
}

/// What its code does depends on the number.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Custom(u8);

impl Serialize for Custom {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            0 => Err(ser::Error::custom("no encoding")),
            1 => panic!("in the encoder"),
            number => to.serialize_u8(number),
        }
    }
}

impl<'de> Deserialize<'de> for Custom {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match u8::deserialize(from)? {
            2 => panic!("in the decoder"),
            // It can be read, but not written again.
            3 => Ok(Self(0)),
            number => Ok(Self(number + 1)),
        }
    }
}

/// A part of the error for a value that the store must refuse.
pub(crate) type Cause = Option<&'static str>;

const RESTLESS: Cause = Some("it changes each time");

impl Value {
    /// Returns a value with this many levels.
    pub(crate) fn nested(depth: usize) -> Self {
        (1..depth).fold(Self::Wide(0), |inner, _| Self::Nested(Box::new(inner)))
    }

    pub(crate) fn random(random: &mut Random) -> (Self, Cause) {
        if random.one_in(5) {
            let (value, cause) = Self::refused(random);
            return (value, Some(cause));
        }
        let number = random.number();
        let [byte, ..] = number.to_le_bytes();
        let bytes = number.to_le_bytes().into_iter().take(random.below(9));
        let optional = [None, Some(Some(byte))][random.below(2)];
        let floats = [f64::NAN, -0.0, f64::INFINITY, f64::from_bits(number)];
        let value = match random.below(13) {
            0 => Self::Required { args: vec![byte] },
            1 => Self::Skipped { cache: byte },
            2 => Self::Optional(optional),
            3 => Self::Defaulted { limit: optional },
            4 => Self::Flattened {
                size: byte,
                more: bytes.map(|byte| (byte.to_string(), byte)).collect(),
            },
            5 => Self::Untagged(Untagged::Large(number >> random.below(64))),
            6 => Self::Tagged(Tagged::Struct { size: byte }),
            7 => Self::Float(Float(floats[random.below(4)])),
            8 => Self::Wide(u128::from(number) << random.below(65)),
            9 => Self::Map(bytes.map(|byte| (byte, optional)).collect()),
            10 => Self::Set(bytes.collect()),
            11 => Self::Reversed(vec![byte, 0, byte]),
            _ => Self::nested(random.below(100)),
        };
        (value, None)
    }

    fn refused(random: &mut Random) -> (Self, &'static str) {
        let restless = RESTLESS.unwrap();
        let more = [("size".to_owned(), 2)].into();
        match random.below(14) {
            0 => (Self::Required { args: Vec::new() }, "missing field `args`"),
            1 => (Self::Flattened { size: 1, more }, "duplicate field `size`"),
            2 => (
                Self::Untagged(Untagged::Wide(1)),
                "did not match any variant",
            ),
            3 => (
                Self::Tagged(Tagged::Wide { size: 1 }),
                "u128 is not supported",
            ),
            4 => (Self::Tagged(Tagged::Number(1)), "cannot serialize tagged"),
            5 => (Self::nested(1_022), "more than 1023 levels"),
            6 => (Self::Custom(Custom(0)), "no encoding"),
            7 => (Self::Custom(Custom(1)), "panicked: in the encoder"),
            8 => (Self::Custom(Custom(2)), "panicked: in the decoder"),
            9 => (Self::Custom(Custom(3)), "no encoding"),
            10 => (Self::Custom(Custom(4)), restless),
            11 => (Self::Optional(Some(None)), "encoded like `None`"),
            12 => (Self::Map([(1, Some(None))].into()), "encoded like `None`"),
            _ => (Self::Unknown, "unknown variant `Unknown`"),
        }
    }
}

/// A table with an encoding written by hand. Its decoder adds one field to another and trims the text, and it gives a wrong length.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Note {
    id: String,
    meta: Meta,
    left: u8,
    right: u8,
    text: String,
}

impl Note {
    pub(crate) fn random(id: &str, random: &mut Random) -> (Self, Cause) {
        let cases = [
            (0, "plain", None),
            (0, " padded ", None),
            (0, "a,b", Some("too many commas")),
            (2, "plain", RESTLESS),
        ];
        let (right, text, cause) = random.pick(&cases).unwrap();
        let note = Self {
            id: id.to_owned(),
            meta: Meta::default(),
            left: 1,
            right,
            text: text.to_owned(),
        };
        (note, cause)
    }
}

impl Object for Note {
    type Key = str;
    const TABLE: &'static str = "note";

    fn key(&self) -> &str {
        &self.id
    }

    fn meta(&self) -> Meta {
        self.meta
    }

    fn set_meta(&mut self, meta: Meta) {
        self.meta = meta;
    }

    fn tombstone(&self) -> Option<Self> {
        let (meta, text) = (Meta::default(), ",".to_owned());
        Some(Self {
            meta,
            text,
            ..self.clone()
        })
    }
}

impl Encoding for Note {
    fn encode(&self, out: &mut Vec<u8>) {
        self.meta.encode(out);
        out.extend([self.left, self.right]);
        out.extend(format!("{},{}", self.id, self.text).bytes());
    }

    fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (meta, bytes) = Meta::decode(bytes)?;
        let (&[left, right], bytes) = bytes.split_first_chunk().ok_or("cut off")?;
        let parts: Vec<_> = str::from_utf8(bytes)?.split(',').collect();
        let [id, text] = parts[..] else {
            return Err("too many commas".into());
        };
        Ok(Self {
            id: id.to_lowercase(),
            meta,
            left: left + right,
            right,
            text: text.trim().to_owned(),
        })
    }

    fn encoded_len(&self) -> usize {
        self.text.len()
    }
}
