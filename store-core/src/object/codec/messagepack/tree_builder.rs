//! Builds the [`Tree`] of a value. Its record has the bytes that the encoder writes, except for the order within hash collections.
//!
//! Each program compiles the generic methods for each of its types, so they only pass their results on.

use std::any::type_name;
use std::cell::Cell;

use proposer::DecodeError;
use rmp_serde::MSGPACK_EXT_STRUCT_NAME;
use rmp_serde::encode::Error;
use serde::ser::{self, Error as _, Serialize, Serializer};

use crate::object::codec::messagepack::hash_order::List;
use crate::object::fit::bytes::{Head, stowed, write_extension};
use crate::object::fit::tree::{Kind, Open, Tree};
use crate::object::purpose::{self, Purpose};

type Built<T = Tree> = Result<T, Error>;
type Name = &'static str;

thread_local! {
    /// A stowed value leaves this just before it serializes its bytes. serde has no way to hand a function to a serializer.
    pub(in crate::object) static OPEN: Cell<Option<Open>> = const { Cell::new(None) };
}

/// Returns the tree of a value in the compact or the readable encoding.
///
/// # Errors
/// If serde cannot serialize the value.
pub fn tree(value: &impl Serialize, is_readable: bool) -> Result<Tree, DecodeError> {
    let builder = Builder {
        is_readable,
        ..Builder::default()
    };
    let mut root = purpose::with(Purpose::Viewing, || value.serialize(builder))?;
    root.is_readable = is_readable;
    Ok(root)
}

#[derive(Clone, Copy, Default)]
struct Builder {
    is_readable: bool,
    /// Whether nil would be read as the `None` of an option around the value.
    is_in_some: bool,
}

/// A value whose parts are still being added.
struct Unfinished {
    node: Tree,
    /// The builder of its parts.
    within: Builder,
    variant: Option<Name>,
    /// The key of the next part.
    key: Vec<u8>,
}

impl Builder {
    fn begin(self, kind: Kind, variant: Option<Name>) -> Unfinished {
        Unfinished {
            node: Tree {
                kind,
                ..Tree::default()
            },
            within: self.within(),
            variant,
            key: Vec::new(),
        }
    }

    const fn within(self) -> Self {
        Self {
            is_in_some: false,
            ..self
        }
    }

    /// Returns the builder of a newtype's content. An extension has only one form.
    fn of_newtype(self, name: Name) -> Self {
        if name == MSGPACK_EXT_STRUCT_NAME {
            return Self::default();
        }
        self
    }
}

impl Unfinished {
    fn name_next(&mut self, name: Name) {
        self.node.fields.push(name);
        self.key = encoded_name(name);
    }

    fn key_next(&mut self, key: Built) -> Built<()> {
        key?.write(&mut self.key);
        Ok(())
    }

    /// Adds a part whose Rust type has the name `of`.
    fn add(&mut self, part: Built, of: &str) -> Built<()> {
        let part = part?;
        // No field can have these types. serde's derive uses them only for tags.
        if of == type_name::<str>() || of.ends_with("AdjacentlyTaggedEnumVariant") {
            part.write(&mut self.node.tags);
        }
        self.node.parts.push((std::mem::take(&mut self.key), part));
        Ok(())
    }

    /// Gives the items of a hash collection one order, so that equal values have equal trees.
    fn sort_if_hashed(&mut self, list: List) {
        if list.is_collection() {
            let parts = &mut self.node.parts;
            parts.sort_by_cached_key(|(_, item)| item.to_record());
        }
    }

    fn finish(self) -> Built {
        match self.variant {
            Some(variant) => in_variant(variant, Ok(self.node)),
            None => Ok(self.node),
        }
    }
}

fn encoded_name(name: Name) -> Vec<u8> {
    rmp_serde::to_vec(name).expect("a vector takes all bytes")
}

fn scalar(value: &(impl Serialize + ?Sized)) -> Built {
    Ok(Tree {
        bytes: rmp_serde::to_vec(value)?,
        ..Tree::default()
    })
}

fn in_variant(variant: Name, content: Built) -> Built {
    Ok(Tree {
        kind: Kind::Variant(variant),
        parts: vec![(encoded_name(variant), content?)],
        ..Tree::default()
    })
}

/// Returns the content of a newtype. That of an extension is a tuple of its type and its data.
fn in_newtype(name: Name, content: Built) -> Built {
    let content = content?;
    let [(_, of), (_, data)] = &content.parts[..] else {
        return Ok(content);
    };
    if name != MSGPACK_EXT_STRUCT_NAME {
        return Ok(content);
    }
    let of = rmp_serde::from_slice::<i8>(&of.bytes).map_err(Error::custom)?;
    let data = rmp_serde::from_slice::<&[u8]>(&data.bytes).map_err(Error::custom)?;
    let mut node = Tree::default();
    write_extension(of.cast_unsigned(), data, &mut node.bytes);
    if stowed(&node.bytes).is_some() {
        (node.kind, node.bytes, node.open) = (Kind::Stowed, data.to_vec(), OPEN.take());
    }
    Ok(node)
}

macro_rules! scalars {
    ($($method:ident $type:ty),+) => {$(
        fn $method(self, value: $type) -> Built {
            scalar(&value)
        }
    )+};
}

macro_rules! compounds {
    ($($method:ident($($argument:tt: $type:ty),+) -> $state:ident = $kind:expr, $variant:expr;)+) => {$(
        type $state = Unfinished;

        fn $method(self, $($argument: $type),+) -> Built<Unfinished> {
            Ok(self.begin($kind, $variant))
        }
    )+};
}

impl Serializer for Builder {
    type Ok = Tree;
    type Error = Error;

    scalars!(serialize_i8 i8, serialize_i16 i16, serialize_i32 i32, serialize_i64 i64, serialize_f32 f32, serialize_f64 f64);
    scalars!(serialize_u8 u8, serialize_u16 u16, serialize_u32 u32, serialize_u64 u64);
    scalars!(serialize_bool bool, serialize_char char, serialize_str &str);

    compounds! {
        serialize_seq(_: Option<usize>) -> SerializeSeq = Kind::List, None;
        serialize_tuple(_: usize) -> SerializeTuple = Kind::Tuple, None;
        serialize_tuple_struct(_: Name, _: usize) -> SerializeTupleStruct = Kind::Tuple, None;
        serialize_tuple_variant(_: Name, _: u32, variant: Name, _: usize) -> SerializeTupleVariant = Kind::Tuple, Some(variant);
        serialize_map(len: Option<usize>) -> SerializeMap = len.map_or(Kind::Flat, |_| Kind::Map), None;
        serialize_struct(name: Name, _: usize) -> SerializeStruct = Kind::Struct(name), None;
        serialize_struct_variant(_: Name, _: u32, variant: Name, _: usize) -> SerializeStructVariant = Kind::Struct(variant), Some(variant);
    }

    fn serialize_i128(self, value: i128) -> Built {
        match (u64::try_from(value), i64::try_from(value)) {
            (Ok(small), _) if self.is_readable => scalar(&small),
            (_, Ok(negative)) if self.is_readable => scalar(&negative),
            _ => scalar(&value),
        }
    }

    fn serialize_u128(self, value: u128) -> Built {
        match u64::try_from(value) {
            Ok(small) if self.is_readable => scalar(&small),
            _ => scalar(&value),
        }
    }

    fn serialize_bytes(self, value: &[u8]) -> Built {
        if self.is_readable {
            return scalar(value);
        }
        let mut node = Tree::default();
        rmp::encode::write_bin(&mut node.bytes, value)?;
        Ok(node)
    }

    fn serialize_none(self) -> Built {
        scalar(&())
    }

    fn serialize_unit(self) -> Built {
        scalar(&())
    }

    fn serialize_unit_struct(self, _: Name) -> Built {
        if self.is_readable && !self.is_in_some {
            return scalar(&());
        }
        let mut node = Tree::default();
        Head::List(0).write(&mut node.bytes);
        Ok(node)
    }

    fn serialize_unit_variant(self, _: Name, _: u32, variant: Name) -> Built {
        scalar(&variant)
    }

    fn serialize_some<T: Serialize + ?Sized>(mut self, value: &T) -> Built {
        self.is_in_some = true;
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: Name, value: &T) -> Built {
        in_newtype(name, value.serialize(self.of_newtype(name)))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        _: u32,
        variant: Name,
        value: &T,
    ) -> Built {
        in_variant(variant, value.serialize(self.within()))
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Built {
        let mut list = self.begin(Kind::List, None);
        for item in items {
            list.add(item.serialize(list.within), "")?;
        }
        list.sort_if_hashed(List::of::<I>());
        list.finish()
    }

    fn is_human_readable(&self) -> bool {
        self.is_readable
    }
}

macro_rules! states {
    ($($trait:ident)+ => $items:tt) => { $(states!(@one $trait $items);)+ };
    (@one $trait:ident { $($item:item)+ }) => {
        impl ser::$trait for Unfinished {
            type Ok = Tree;
            type Error = Error;

            $($item)+

            fn end(self) -> Built {
                self.finish()
            }
        }
    };
}

states!(SerializeSeq SerializeTuple => {
    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Built<()> {
        self.add(value.serialize(self.within), "")
    }
});

states!(SerializeTupleStruct SerializeTupleVariant => {
    fn serialize_field<T: Serialize + ?Sized>(&mut self, value: &T) -> Built<()> {
        self.add(value.serialize(self.within), "")
    }
});

states!(SerializeStruct SerializeStructVariant => {
    fn serialize_field<T: Serialize + ?Sized>(&mut self, name: Name, value: &T) -> Built<()> {
        self.name_next(name);
        self.add(value.serialize(self.within), type_name::<T>())
    }

    fn skip_field(&mut self, name: Name) -> Built<()> {
        self.node.fields.push(name);
        Ok(())
    }
});

states!(SerializeMap => {
    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Built<()> {
        self.key_next(key.serialize(self.within))
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Built<()> {
        self.add(value.serialize(self.within), type_name::<T>())
    }
});
