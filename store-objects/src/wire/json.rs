//! Protobuf's JSON mapping for the messages, implemented with serde.
//!
//! Output: field names in lowerCamelCase, no default values, names of enum values, 64-bit integers as strings, bytes in
//! base64. Input: the same, and also field names of the `.proto` files, numbers of enum values, integers as numbers or
//! strings, and `null` for a default value. An unknown field is an error, because it is probably a typing error.
//!
//! Some values have no format in the mapping. They use formats of our own, so that they survive a round trip: an enum
//! number without a name is written as a number, a time or duration out of range as `{"seconds", "nanos"}`, and an `Any`
//! of an unknown type in base64.
//!
//! The names of the fields are generated (`generated/json.rs`). `read.rs` and `write.rs` see a message only through
//! [`value::Value`], so a program compiles them once for each format, not once for each message. Only works with
//! self-describing formats (JSON, YAML).

mod any;
mod form;
mod number;
mod read;
mod time;
pub(super) mod value;
mod write;

pub(super) use self::read::deserialize;
pub(super) use self::write::serialize;

/// Implements serde's traits for a message. Each row has the position of a field, its names in JSON and in the `.proto` file,
/// and its member. Then follow the variant if the member is a oneof, and the enum if the field contains its numbers.
macro_rules! message {
    ($name:literal: $message:path; $(
        $at:literal $json:literal $proto:literal $member:ident $(($variant:path))? $(as $enumeration:path)?;
    )*) => {
        impl json::value::Message for $message {
            fn layout(&self) -> &'static json::value::Layout {
                &json::value::Layout {
                    name: $name,
                    fields: &[$(json::value::Field {
                        json: $json,
                        proto: $proto,
                        names: message!(@names $($enumeration)?),
                    }),*],
                }
            }

            fn field(&self, at: usize) -> Option<json::value::Entry<'_>> {
                match at {
                    $($at => message!(@get self.$member $(, $variant)?),)*
                    _ => None,
                }
            }

            fn field_mut(&mut self, at: usize) -> Option<json::value::Slot<'_>> {
                match at {
                    $($at => message!(@set self.$member $(, $variant)?),)*
                    _ => None,
                }
            }
        }

        impl json::value::Value for $message {
            fn get(&self) -> json::value::Ref<'_> {
                json::value::Ref::Message(self)
            }

            fn get_mut(&mut self) -> json::value::Mut<'_> {
                json::value::Mut::Message(self)
            }
        }

        impl serde::Serialize for $message {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                json::serialize(self, serializer)
            }
        }

        impl<'de> serde::Deserialize<'de> for $message {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let mut message = Self::default();
                json::deserialize(&mut message, deserializer)?;
                Ok(message)
            }
        }
    };

    (@names) => { None };
    (@names $enumeration:path) => { Some(<$enumeration as json::value::Enumeration>::NAMES) };

    (@get $member:expr) => { Some(json::value::Entry::Member(&$member)) };
    (@get $member:expr, $variant:path) => {
        match &$member {
            Some($variant(value)) => Some(json::value::Entry::Branch(value)),
            _ => None,
        }
    };

    (@set $member:expr) => { Some(json::value::Slot { value: &mut $member, has_conflict: false }) };
    (@set $member:expr, $variant:path) => {{
        let has_conflict = $member.replace($variant(Default::default())).is_some();
        match &mut $member {
            Some($variant(value)) => Some(json::value::Slot { value, has_conflict }),
            _ => None,
        }
    }};
}

/// Lists the enums whose values have names.
macro_rules! enumerations {
    ($($enumeration:path,)*) => {$(
        impl json::value::Enumeration for $enumeration {
            const NAMES: &json::value::Names = &json::value::Names {
                name: |number| Self::try_from(number).ok().map(|value| value.as_str_name()),
                number: |name| Self::from_str_name(name).map(|value| value as i32),
            };
        }
    )*};
}

pub(super) use {enumerations, message};
