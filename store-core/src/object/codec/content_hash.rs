//! The hash of a derived object, for digests. It depends on the stored names and values, but not on the order of fields or map entries.
//!
//! `None`, zero, false and everything empty have the hash 0, and a field with that hash counts as absent. So a release that adds such a
//! field has the same hashes, except beside a flattened field, where it is the entry of a map. Members of different releases compare the
//! results, so they must never change.

use std::fmt::Error;

use serde::ser::{
    Serialize, SerializeMap, SerializeSeq, SerializeStruct, SerializeStructVariant, SerializeTuple,
    SerializeTupleStruct, SerializeTupleVariant, Serializer,
};

use crate::object::codec::messagepack::hash_order::List;
use crate::object::fnv;
use crate::object::purpose;

type Hashed<T = u128> = Result<T, Error>;

/// Returns the hash of an object. `None` if serde cannot serialize it.
#[doc(hidden)]
pub fn content_hash(object: &impl Serialize) -> Option<u128> {
    purpose::storing(|| object.serialize(Hasher)).ok()
}

/// Hashes two values in order. Every bit of the result depends on all of theirs, so that sums of results do not cancel out.
fn pair(first: u128, second: u128) -> u128 {
    /// The fraction of the golden ratio, made odd.
    const FACTOR: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;
    let round = |value: u128| (value ^ value >> 64).wrapping_mul(FACTOR);
    let mix = |value: u128| round(round(round(value)));
    mix(mix(first.wrapping_add(FACTOR)).wrapping_add(second))
}

fn name(text: &str) -> u128 {
    fnv::hash(text.as_bytes())
}

struct Hasher;

/// The parts of a list, a map or a struct so far.
#[derive(Default)]
struct Parts {
    hash: u128,
    /// The key of the map entry whose value comes next.
    key: u128,
}

impl Parts {
    fn of_variant(variant: &str) -> Self {
        Self {
            hash: name(variant),
            key: 0,
        }
    }
}

macro_rules! integers {
    ($($method:ident $type:ty),+) => {$(
        fn $method(self, value: $type) -> Hashed {
            self.serialize_i128(value.into())
        }
    )+};
}

impl Serializer for Hasher {
    type Ok = u128;
    type Error = Error;
    type SerializeSeq = Parts;
    type SerializeTuple = Parts;
    type SerializeTupleStruct = Parts;
    type SerializeTupleVariant = Parts;
    type SerializeMap = Parts;
    type SerializeStruct = Parts;
    type SerializeStructVariant = Parts;

    integers!(serialize_bool bool, serialize_i8 i8, serialize_i16 i16, serialize_i32 i32, serialize_i64 i64);
    integers!(serialize_u8 u8, serialize_u16 u16, serialize_u32 u32, serialize_u64 u64);

    fn serialize_i128(self, value: i128) -> Hashed {
        Ok(value.cast_unsigned())
    }

    fn serialize_u128(self, value: u128) -> Hashed {
        Ok(value)
    }

    fn serialize_f32(self, value: f32) -> Hashed {
        Ok(value.to_bits().into())
    }

    fn serialize_f64(self, value: f64) -> Hashed {
        Ok(value.to_bits().into())
    }

    fn serialize_char(self, value: char) -> Hashed {
        self.serialize_str(value.encode_utf8(&mut [0; 4]))
    }

    fn serialize_str(self, value: &str) -> Hashed {
        self.serialize_bytes(value.as_bytes())
    }

    fn serialize_bytes(self, value: &[u8]) -> Hashed {
        Ok(if value.is_empty() {
            0
        } else {
            fnv::hash(value)
        })
    }

    fn serialize_none(self) -> Hashed {
        Ok(0)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Hashed {
        Ok(pair(1, value.serialize(self)?))
    }

    fn serialize_unit(self) -> Hashed {
        Ok(0)
    }

    fn serialize_unit_struct(self, _: &str) -> Hashed {
        Ok(0)
    }

    fn serialize_unit_variant(self, _: &str, _: u32, variant: &str) -> Hashed {
        Ok(name(variant))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Hashed {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Hashed {
        Ok(pair(name(variant), value.serialize(self)?))
    }

    fn serialize_seq(self, _: Option<usize>) -> Hashed<Parts> {
        Ok(Parts::default())
    }

    fn serialize_tuple(self, _: usize) -> Hashed<Parts> {
        Ok(Parts::default())
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Hashed<Parts> {
        Ok(Parts::default())
    }

    fn serialize_tuple_variant(self, _: &str, _: u32, variant: &str, _: usize) -> Hashed<Parts> {
        Ok(Parts::of_variant(variant))
    }

    fn serialize_map(self, _: Option<usize>) -> Hashed<Parts> {
        Ok(Parts::default())
    }

    fn serialize_struct(self, _: &str, _: usize) -> Hashed<Parts> {
        Ok(Parts::default())
    }

    fn serialize_struct_variant(self, _: &str, _: u32, variant: &str, _: usize) -> Hashed<Parts> {
        Ok(Parts::of_variant(variant))
    }

    /// Each digest decodes a stowed value anew, which gives a hash collection in it another order. So that order must not count.
    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Hashed {
        let is_unordered = purpose::is_within_stowed() && List::of::<I>().has_random_order();
        let mut hash = 0;
        for item in items {
            let item = item.serialize(Self)?;
            hash = if is_unordered {
                pair(0, item).wrapping_add(hash)
            } else {
                pair(hash, item)
            };
        }
        Ok(hash)
    }

    /// Like `MessagePack`, so that types show the values that are stored.
    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! lists {
    ($($trait:ident $method:ident),+) => {$(
        impl $trait for Parts {
            type Ok = u128;
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Hashed<()> {
                self.hash = pair(self.hash, value.serialize(Hasher)?);
                Ok(())
            }

            fn end(self) -> Hashed {
                Ok(self.hash)
            }
        }
    )+};
}

lists!(SerializeSeq serialize_element, SerializeTuple serialize_element);
lists!(SerializeTupleStruct serialize_field, SerializeTupleVariant serialize_field);

macro_rules! structs {
    ($($trait:ident),+) => {$(
        impl $trait for Parts {
            type Ok = u128;
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, field: &str, value: &T) -> Hashed<()> {
                let value = value.serialize(Hasher)?;
                if value != 0 {
                    self.hash = self.hash.wrapping_add(pair(name(field), value));
                }
                Ok(())
            }

            fn end(self) -> Hashed {
                Ok(self.hash)
            }
        }
    )+};
}

structs!(SerializeStruct, SerializeStructVariant);

impl SerializeMap for Parts {
    type Ok = u128;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Hashed<()> {
        self.key = key.serialize(Hasher)?;
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Hashed<()> {
        self.hash = self
            .hash
            .wrapping_add(pair(self.key, value.serialize(Hasher)?));
        Ok(())
    }

    fn end(self) -> Hashed {
        Ok(self.hash)
    }
}
