//! Formats that specs in files may use in addition to protobuf's JSON mapping.
//!
//! | written | means |
//! |---|---|
//! | `mode: 0440` | file permissions, in octal |
//! | `memoryBytes: 512M` | a number of bytes, with a unit |
//! | `delay: 1m30s` | a duration in several units |
//! | `text: hello` | `data`, as plain text |
//! | `base64: aGVsbG8=` | `data`, as any bytes |
//!
//! Each value is translated on its way from the parser to the message. So all other values are read as the mapping says, and
//! errors keep their positions.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::de::value::StrDeserializer;
use serde::de::{
    Deserialize, DeserializeSeed, Deserializer, Error, IntoDeserializer as _, MapAccess, SeqAccess,
    Visitor,
};

use crate::{quantity, time};

/// A message read from a file with these formats.
pub(crate) struct Written<T>(pub(crate) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Written<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let translated = Translated {
            inner: deserializer,
            rule: Rule::Message,
        };
        T::deserialize(translated).map(Self)
    }
}

/// How a value is translated.
#[derive(Clone, Copy)]
enum Rule {
    /// A message, or another value without a rule. The rules for its fields depend on their names.
    Message,
    /// Data of the user, such as labels. Nothing in it is translated.
    Verbatim,
    Permissions,
    Size,
    Time,
    Text,
    Data,
}

impl Rule {
    /// Returns the name of a field in the message, and the rule for its value.
    fn field(self, name: &str) -> (&str, Self) {
        if !matches!(self, Self::Message) {
            return (name, Self::Verbatim);
        }
        let rule = match name {
            "text" => return ("data", Self::Text),
            "base64" => return ("data", Self::Verbatim),
            "data" => Self::Data,
            "mode" => Self::Permissions,
            "delay" | "window" | "monitor" | "interval" | "timeout" | "startPeriod"
            | "start_period" | "startInterval" | "start_interval" | "stopGracePeriod"
            | "stop_grace_period" | "heartbeatPeriod" | "heartbeat_period" | "nodeCertExpiry"
            | "node_cert_expiry" => Self::Time,
            "labels"
            | "options"
            | "sysctls"
            | "segments"
            | "reserved"
            | "driverAttachmentOpts"
            | "driver_attachment_opts"
            | "payload" => Self::Verbatim,
            _ if name.ends_with("Bytes") || name.ends_with("_bytes") => Self::Size,
            _ => Self::Message,
        };
        (name, rule)
    }

    /// Translates a text. Returns `None` if the mapping can read it unchanged.
    fn translate(self, text: &str) -> Result<Option<String>, String> {
        Ok(match self {
            Self::Permissions if text.starts_with('0') => {
                u32::from_str_radix(text.strip_prefix("0o").unwrap_or(text), 8)
                    .ok()
                    .map(|mode| mode.to_string())
            }
            Self::Size if text.bytes().any(|byte| !byte.is_ascii_digit()) => {
                Some(quantity::parse_bytes(text)?.to_string())
            }
            Self::Time => time::parse(text)
                .ok()
                .map(|time| format!("{}.{:09}s", time.as_secs(), time.subsec_nanos())),
            Self::Text => Some(STANDARD.encode(text)),
            Self::Data => match STANDARD.decode(text) {
                Ok(bytes) if std::str::from_utf8(&bytes).is_ok() => None,
                // Many words are base64 by accident.
                Ok(_) => {
                    return Err("`data` is text in base64, but this decodes to bytes that are not text; write `text:` for plain \
                                text, or `base64:` for binary data"
                        .into());
                }
                Err(_) => {
                    return Err("`data` must be base64; write `text:` for plain text".into());
                }
            },
            Self::Message | Self::Verbatim | Self::Permissions | Self::Size => None,
        })
    }
}

/// Wraps a part of the parser, or a visitor of its values, to translate the values.
struct Translated<T> {
    inner: T,
    rule: Rule,
}

macro_rules! forward_deserializer {
    ($($method:ident($($argument:ident: $type:ty),*);)*) => {$(
        fn $method<V: Visitor<'de>>(self, $($argument: $type,)* visitor: V) -> Result<V::Value, D::Error> {
            let visitor = Translated { inner: visitor, rule: self.rule };
            self.inner.$method($($argument,)* visitor)
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Translated<D> {
    type Error = D::Error;

    forward_deserializer! {
        deserialize_any();
        deserialize_bool();
        deserialize_i8();
        deserialize_i16();
        deserialize_i32();
        deserialize_i64();
        deserialize_u8();
        deserialize_u16();
        deserialize_u32();
        deserialize_u64();
        deserialize_f32();
        deserialize_f64();
        deserialize_char();
        deserialize_str();
        deserialize_string();
        deserialize_bytes();
        deserialize_byte_buf();
        deserialize_option();
        deserialize_unit();
        deserialize_unit_struct(name: &'static str);
        deserialize_newtype_struct(name: &'static str);
        deserialize_seq();
        deserialize_tuple(len: usize);
        deserialize_tuple_struct(name: &'static str, len: usize);
        deserialize_map();
        deserialize_struct(name: &'static str, fields: &'static [&'static str]);
        deserialize_enum(name: &'static str, variants: &'static [&'static str]);
        deserialize_identifier();
        deserialize_ignored_any();
    }
}

macro_rules! forward_visitor {
    ($($method:ident($($argument:ident: $type:ty)?);)*) => {$(
        fn $method<E: Error>(self $(, $argument: $type)?) -> Result<V::Value, E> {
            self.inner.$method($($argument)?)
        }
    )*};
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Translated<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.expecting(f)
    }

    forward_visitor! {
        visit_bool(value: bool);
        visit_i64(value: i64);
        visit_u64(value: u64);
        visit_f64(value: f64);
        visit_none();
        visit_unit();
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<V::Value, E> {
        match self.rule.translate(text).map_err(E::custom)? {
            Some(text) => self.inner.visit_string(text),
            None => self.inner.visit_str(text),
        }
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<V::Value, D::Error> {
        self.inner.visit_some(Translated {
            inner: deserializer,
            rule: self.rule,
        })
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(
        self,
        deserializer: D,
    ) -> Result<V::Value, D::Error> {
        self.inner.visit_newtype_struct(Translated {
            inner: deserializer,
            rule: self.rule,
        })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<V::Value, A::Error> {
        self.inner.visit_seq(Translated {
            inner: seq,
            rule: self.rule,
        })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<V::Value, A::Error> {
        self.inner.visit_map(Fields {
            map,
            message: self.rule,
            value: Rule::Verbatim,
        })
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Translated<A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        self.inner.next_element_seed(Translated {
            inner: seed,
            rule: self.rule,
        })
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Translated<S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<S::Value, D::Error> {
        self.inner.deserialize(Translated {
            inner: deserializer,
            rule: self.rule,
        })
    }
}

/// The fields of a message.
struct Fields<A> {
    map: A,
    /// The rule of the message.
    message: Rule,
    /// The rule of the value that comes next.
    value: Rule,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Fields<A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        let Some(written) = self.map.next_key::<String>()? else {
            return Ok(None);
        };
        let (name, rule) = self.message.field(&written);
        self.value = rule;
        let name: StrDeserializer<'_, A::Error> = name.into_deserializer();
        seed.deserialize(name).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.map.next_value_seed(Translated {
            inner: seed,
            rule: self.value,
        })
    }
}

#[cfg(test)]
mod tests {
    use serde::de::DeserializeOwned;
    use store_objects::wire::{ConfigSpec, ServiceSpec};

    use super::*;
    use crate::files::{json, yaml};
    use crate::sample::assert_json;

    fn read<T: DeserializeOwned>(text: &str) -> Result<T, String> {
        let written: Result<Written<T>, _> = if text.starts_with('{') {
            json(text.as_bytes())
        } else {
            yaml(text.as_bytes())
        };
        written
            .map(|Written(spec)| spec)
            .map_err(|error| error.to_string())
    }

    /// `0440` used to be read as 440, which is `rw-rwx---`.
    #[test]
    fn permissions_with_a_leading_zero_are_octal() {
        for mode in ["0440", "'0440'", "0o440", "288"] {
            let text =
                format!("task: {{container: {{secrets: [{{file: {{name: a, mode: {mode}}}}}]}}}}");
            assert_json(
                &read::<ServiceSpec>(&text).unwrap(),
                r#"{"task": {"container": {"secrets": [{"file": {"name": "a", "mode": 288}}]}}}"#,
            );
        }
    }

    #[test]
    fn amounts_have_units() {
        let yaml = "
annotations: { labels: { delay: 1m, mode: 0440, version: 1.10, text: a } }
task:
  resources: { limits: { memoryBytes: 512M }, reservations: { memory_bytes: 1024 } }
  restart: { delay: 1m30s, window: 1.5s }
endpoint: { mode: DNSRR }
";
        let json = r#"{
            "annotations": {"labels": {"delay": "1m", "mode": "0440", "version": "1.10", "text": "a"}},
            "task": {
                "resources": {"limits": {"memoryBytes": "536870912"}, "reservations": {"memoryBytes": "1024"}},
                "restart": {"delay": "90s", "window": "1.500s"}
            },
            "endpoint": {"mode": "DNSRR"}
        }"#;
        let spec = read::<ServiceSpec>(yaml).unwrap();
        assert_json(&spec, json);
        assert_eq!(read(json), Ok(spec));
        let error =
            read::<ServiceSpec>("task: {resources: {limits: {memoryBytes: much}}}").unwrap_err();
        assert!(error.contains("is not an amount of memory"), "{error}");
    }

    /// `data: changeme` used to be decoded to six other bytes.
    #[test]
    fn data_is_text_or_base64_as_it_says() {
        let data = |field: &str| read::<ConfigSpec>(field).map(|spec| spec.data);
        assert_eq!(data("text: changeme"), Ok(b"changeme".to_vec()));
        assert_eq!(data("text: 123"), Ok(b"123".to_vec()));
        assert_eq!(data("data: aGVsbG8="), Ok(b"hello".to_vec()));
        assert_eq!(data("base64: changeme").unwrap().len(), 6);
        for field in ["data: changeme", "data: hunter2", "data: 'server { }'"] {
            let error = data(field).unwrap_err();
            assert!(error.contains("write `text:`"), "{error}");
        }
    }
}
