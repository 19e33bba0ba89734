//! Changes how a value presents itself to the encoder. It writes no bytes itself.

use std::cell::Cell;

use serde::ser::{
    Error as _, Serialize, SerializeMap, SerializeSeq, SerializeStruct, SerializeStructVariant,
    SerializeTuple, SerializeTupleStruct, SerializeTupleVariant, Serializer,
};

use super::flattened;
use super::hash_order::List;
use crate::object::codec::fragile::Fragile;
use crate::object::nesting::DEPTH_MAX;

/// Maximum number of levels in a shallow style. `serde_json` reads no more. A style takes more stack than the plain encoder, so a deeper
/// value could overflow a stack on which it can be stored.
const LEVELS_MAX: u8 = 128;
// A variant with fields is two levels in the encoding. So a value that a shallow style accepts is never too deep to be stored.
const _: () = assert!(2 * (LEVELS_MAX as usize + 1) <= DEPTH_MAX);

/// The struct as which `serde_json` serializes a number if it has the feature `arbitrary_precision`.
const PRIVATE_NUMBER: &str = "$serde_json::private::Number";

/// The form of the values that JSON and plain `MessagePack` encode differently.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    /// What `rmp_serde` writes by default.
    Compact,
    /// As in JSON: addresses and the like are text, a unit struct is nil, bytes are a list, and a small `u128` is a number.
    Readable,
    /// Like `Readable`, but bytes stay bytes, which is faster. Only for comparing values.
    Compared,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    Given,
    Sorted,
    WhollySorted,
    Canonical,
    Digested,
}

/// How to encode a value.
pub(super) struct Style {
    form: Form,
    /// Whether it refuses a value with more than [`LEVELS_MAX`] levels.
    is_shallow: bool,
    order: Order,
    has_marked: Cell<bool>,
    depends_on_form: Cell<bool>,
    fragile: Cell<Fragile>,
}

/// A value that is serialized in a style.
pub(super) struct Styled<'a, T: ?Sized> {
    value: &'a T,
    place: Place<'a>,
}

/// A serializer, or its state within a list, a map or a struct.
struct Adapter<'a, S> {
    inner: S,
    place: Place<'a>,
}

/// Where a value stands within the one that is encoded.
#[derive(Clone, Copy)]
struct Place<'a> {
    style: &'a Style,
    /// The number of lists, maps, structs and variants around it.
    level: u8,
    /// Whether nil would be read as the `None` of an option around it.
    is_in_some: bool,
}

impl Style {
    /// Returns a style that is shallow, unless objects are stored in it.
    pub(super) const fn new(form: Form) -> Self {
        Self {
            is_shallow: !matches!(form, Form::Readable),
            ..Self::shallow(form)
        }
    }

    pub(super) const fn shallow(form: Form) -> Self {
        Self {
            form,
            is_shallow: true,
            order: Order::Given,
            has_marked: Cell::new(false),
            depends_on_form: Cell::new(false),
            fragile: Cell::new(Fragile {
                empty_somes: 0,
                has_private_number: false,
            }),
        }
    }

    /// Also sorts the entries of each `HashMap` and `HashSet`.
    pub(super) fn sorted(form: Form) -> Self {
        Self {
            order: Order::Sorted,
            ..Self::new(form)
        }
    }

    /// Also marks the structs with flattened fields, for [`flattened::sorted`].
    pub(super) fn wholly_sorted(form: Form) -> Self {
        Self {
            order: Order::WhollySorted,
            ..Self::new(form)
        }
    }

    /// Also marks all other maps, and sorts each list whose order is no part of the value.
    pub(super) fn canonical() -> Self {
        Self {
            order: Order::Canonical,
            ..Self::new(Form::Compact)
        }
    }

    /// Also sorts the lists whose order is random, but may be a part of the value.
    pub(super) fn digested() -> Self {
        Self {
            order: Order::Digested,
            ..Self::new(Form::Compact)
        }
    }

    pub(super) fn has_marked(&self) -> bool {
        self.has_marked.get()
    }

    pub(super) const fn of<'a, T: ?Sized>(&'a self, value: &'a T) -> Styled<'a, T> {
        let place = Place {
            style: self,
            level: 0,
            is_in_some: false,
        };
        place.of(value)
    }

    /// Whether a value that was serialized in this style may have another encoding in another form.
    pub(super) fn depends_on_form(&self) -> bool {
        self.depends_on_form.get()
    }

    /// Returns what the values that were serialized in this style have.
    pub(super) fn fragile(&self) -> Fragile {
        self.fragile.get()
    }

    /// Returns the form for a value that depends on it.
    fn ask(&self) -> Form {
        self.depends_on_form.set(true);
        self.form
    }

    /// Whether to sort a collection. One that is not recognized keeps its order. A retry of its command may then be refused, but is never
    /// applied twice.
    fn sorts(&self, list: List) -> bool {
        match self.order {
            Order::Given => false,
            Order::Sorted | Order::WhollySorted => list.is_collection(),
            Order::Canonical => list.is_unordered(),
            Order::Digested => list.has_random_order(),
        }
    }

    /// Returns the positions of items, in the order of their encodings.
    fn order<T: Serialize>(
        &self,
        items: impl Iterator<Item = T>,
    ) -> Result<Vec<usize>, rmp_serde::encode::Error> {
        let mut encoded = Vec::new();
        // The items count when they are written.
        let fragile = self.fragile();
        for item in items {
            encoded.push(rmp_serde::to_vec_named(&self.of(&item))?);
        }
        self.fragile.set(fragile);
        Ok(ascending(&encoded))
    }
}

impl<'a> Place<'a> {
    const fn of<T: ?Sized>(self, value: &'a T) -> Styled<'a, T> {
        Styled { value, place: self }
    }

    /// Notes that nil stands here.
    #[inline]
    fn note_nil(self) {
        if self.is_in_some {
            self.style.fragile.update(|found| Fragile {
                empty_somes: found.empty_somes + 1,
                ..found
            });
        }
    }

    /// Notes that a struct with this name stands here.
    #[inline]
    fn note_struct(self, name: &str) {
        if name == PRIVATE_NUMBER {
            self.style.fragile.update(|found| Fragile {
                has_private_number: true,
                ..found
            });
        }
    }

    /// Returns the place of the parts of this value.
    #[inline]
    const fn within(self) -> Self {
        Self {
            level: self.level.saturating_add(1),
            is_in_some: false,
            ..self
        }
    }
}

impl<T: Serialize + ?Sized> Serialize for Styled<'_, T> {
    #[inline]
    fn serialize<S: Serializer>(&self, inner: S) -> Result<S::Ok, S::Error> {
        let place = self.place;
        if place.level > LEVELS_MAX && place.style.is_shallow {
            return Err(S::Error::custom("it is nested too deeply"));
        }
        self.value.serialize(Adapter { inner, place })
    }
}

/// Implements the methods for values that are the same in every form.
macro_rules! unchanged {
    ($($method:ident($($argument:ident: $type:ty),*))+) => {$(
        #[inline]
        fn $method(self, $($argument: $type),*) -> Result<S::Ok, S::Error> {
            self.inner.$method($($argument),*)
        }
    )+};
}

/// Implements the methods that begin a value with parts.
macro_rules! compounds {
    ($($method:ident($($argument:ident: $type:ty),+) -> $state:ident)+) => {$(
        type $state = Adapter<'a, S::$state>;

        #[inline]
        fn $method(self, $($argument: $type),+) -> Result<Self::$state, S::Error> {
            Ok(Adapter { inner: self.inner.$method($($argument),+)?, place: self.place.within() })
        }
    )+};
}

impl<'a, S: Serializer> Serializer for Adapter<'a, S> {
    type Ok = S::Ok;
    type Error = S::Error;

    unchanged! {
        serialize_i8(value: i8) serialize_i16(value: i16) serialize_i32(value: i32) serialize_i64(value: i64)
        serialize_u8(value: u8) serialize_u16(value: u16) serialize_u32(value: u32) serialize_u64(value: u64)
        serialize_f32(value: f32) serialize_f64(value: f64) serialize_bool(value: bool)
        serialize_char(value: char) serialize_str(value: &str)
        serialize_unit_variant(name: &'static str, index: u32, variant: &'static str)
    }

    compounds! {
        serialize_seq(len: Option<usize>) -> SerializeSeq
        serialize_tuple(len: usize) -> SerializeTuple
        serialize_tuple_struct(name: &'static str, len: usize) -> SerializeTupleStruct
        serialize_tuple_variant(name: &'static str, index: u32, variant: &'static str, len: usize) -> SerializeTupleVariant
        serialize_struct_variant(name: &'static str, index: u32, variant: &'static str, len: usize) -> SerializeStructVariant
    }

    #[inline]
    fn serialize_none(self) -> Result<S::Ok, S::Error> {
        self.place.note_nil();
        self.inner.serialize_none()
    }

    #[inline]
    fn serialize_unit(self) -> Result<S::Ok, S::Error> {
        self.place.note_nil();
        self.inner.serialize_unit()
    }

    type SerializeStruct = Adapter<'a, S::SerializeStruct>;

    #[inline]
    fn serialize_struct(
        self,
        name: &'static str,
        len: usize,
    ) -> Result<Self::SerializeStruct, S::Error> {
        self.place.note_struct(name);
        let inner = self.inner.serialize_struct(name, len)?;
        Ok(Adapter {
            inner,
            place: self.place.within(),
        })
    }

    type SerializeMap = Adapter<'a, S::SerializeMap>;

    #[inline]
    fn serialize_map(self, len: Option<usize>) -> Result<Self::SerializeMap, S::Error> {
        let (place, order) = (self.place.within(), self.place.style.order);
        let marks_all = matches!(order, Order::Canonical | Order::Digested);
        let len = len.filter(|_| !marks_all);
        let mut inner = self.inner.serialize_map(len)?;
        if marks_all || (len.is_none() && order == Order::WhollySorted) {
            place.style.has_marked.set(true);
            inner.serialize_entry(&flattened::MARK, &())?;
        }
        Ok(Adapter { inner, place })
    }

    fn is_human_readable(&self) -> bool {
        self.place.style.ask() != Form::Compact
    }

    fn serialize_i128(self, value: i128) -> Result<S::Ok, S::Error> {
        match (
            self.place.style.ask(),
            u64::try_from(value),
            i64::try_from(value),
        ) {
            (Form::Compact, ..) | (_, Err(_), Err(_)) => self.inner.serialize_i128(value),
            (_, Ok(small), _) => self.inner.serialize_u64(small),
            (_, _, Ok(negative)) => self.inner.serialize_i64(negative),
        }
    }

    fn serialize_u128(self, value: u128) -> Result<S::Ok, S::Error> {
        match (self.place.style.ask(), u64::try_from(value)) {
            (Form::Compact, _) | (_, Err(_)) => self.inner.serialize_u128(value),
            (_, Ok(small)) => self.inner.serialize_u64(small),
        }
    }

    fn serialize_bytes(self, value: &[u8]) -> Result<S::Ok, S::Error> {
        match self.place.style.ask() {
            Form::Readable => self.inner.collect_seq(value),
            Form::Compact | Form::Compared => self.inner.serialize_bytes(value),
        }
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result<S::Ok, S::Error> {
        if self.place.is_in_some || self.place.style.ask() == Form::Compact {
            self.inner.serialize_unit_struct(name)
        } else {
            self.inner.serialize_unit()
        }
    }

    #[inline]
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        let place = Place {
            is_in_some: true,
            ..self.place
        };
        self.inner.serialize_some(&place.of(value))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        // An extension of `MessagePack` has only one form. The plain encoder keeps its bytes, but calls itself readable there.
        let plain = Style::new(Form::Compared);
        let is_extension = name == rmp_serde::MSGPACK_EXT_STRUCT_NAME;
        let style = if is_extension {
            &plain
        } else {
            self.place.style
        };
        let place = Place {
            style,
            ..self.place
        };
        self.inner.serialize_newtype_struct(name, &place.of(value))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        index: u32,
        variant: &'static str,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        let value = self.place.within().of(value);
        self.inner
            .serialize_newtype_variant(name, index, variant, &value)
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, items: I) -> Result<S::Ok, S::Error> {
        let (style, items) = (self.place.style, items.into_iter());
        let mut list = self.serialize_seq(exact_len(&items))?;
        if style.sorts(List::of::<I>()) {
            let items: Vec<_> = items.collect();
            for at in style.order(items.iter()).map_err(S::Error::custom)? {
                SerializeSeq::serialize_element(&mut list, &items[at])?;
            }
        } else {
            for item in items {
                SerializeSeq::serialize_element(&mut list, &item)?;
            }
        }
        SerializeSeq::end(list)
    }

    fn collect_map<K: Serialize, V: Serialize, I: IntoIterator<Item = (K, V)>>(
        self,
        entries: I,
    ) -> Result<S::Ok, S::Error> {
        let (style, entries) = (self.place.style, entries.into_iter());
        let mut map = self.serialize_map(exact_len(&entries))?;
        if style.sorts(List::of::<I>()) {
            let entries: Vec<_> = entries.collect();
            let keys = entries.iter().map(|(key, _)| key);
            for at in style.order(keys).map_err(S::Error::custom)? {
                map.serialize_entry(&entries[at].0, &entries[at].1)?;
            }
        } else {
            for (key, value) in entries {
                map.serialize_entry(&key, &value)?;
            }
        }
        SerializeMap::end(map)
    }
}

/// Passes the parts of a value on, in the same style.
macro_rules! parts {
    ($($trait:ident { $($method:ident($($name:ident)?))+ })+) => {$(
        impl<S: $trait> $trait for Adapter<'_, S> {
            type Ok = S::Ok;
            type Error = S::Error;

            $(#[inline] fn $method<T: Serialize + ?Sized>(&mut self, $($name: &'static str,)? value: &T) -> Result<(), S::Error> {
                self.inner.$method($($name,)? &self.place.of(value))
            })+

            fn end(self) -> Result<S::Ok, S::Error> {
                self.inner.end()
            }
        }
    )+};
}

parts! {
    SerializeSeq { serialize_element() }
    SerializeTuple { serialize_element() }
    SerializeTupleStruct { serialize_field() }
    SerializeTupleVariant { serialize_field() }
    SerializeMap { serialize_key() serialize_value() }
    SerializeStruct { serialize_field(name) }
    SerializeStructVariant { serialize_field(name) }
}

fn ascending(encoded: &[Vec<u8>]) -> Vec<usize> {
    let mut order: Vec<_> = (0..encoded.len()).collect();
    order.sort_unstable_by_key(|at| &encoded[*at]);
    order
}

fn exact_len(items: &impl Iterator) -> Option<usize> {
    let (least, most) = items.size_hint();
    most.filter(|most| *most == least)
}
