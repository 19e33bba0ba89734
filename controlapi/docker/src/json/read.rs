//! Reads values as Go does: names match in any letter case, `null` and a missing member are the zero value, the last of two members wins,
//! and unknown members are ignored.

use std::collections::BTreeMap;

use prost_types::Duration;
use store_objects::wire::Shared;

use super::value::Value;
use crate::error::Result;

/// A type that requests contain.
pub(crate) trait FromJson: Sized {
    fn read(json: &Value) -> Result<Self>;
}

impl Value {
    /// Reads a member of this object.
    pub(crate) fn get<T: FromJson>(&self, name: &str) -> Result<T> {
        self.get_with(name, T::read)
    }

    /// Reads a member of this object with a function, and adds its name to errors.
    pub(crate) fn get_with<T>(
        &self,
        name: &str,
        read: impl FnOnce(&Self) -> Result<T>,
    ) -> Result<T> {
        read(self.member(name)?).map_err(|error| error.within(format_args!(".{name}")))
    }

    /// Whether this object has a member that is not `null`.
    pub(crate) fn has(&self, name: &str) -> bool {
        !matches!(self.member(name), Ok(Self::Null) | Err(_))
    }

    fn member(&self, name: &str) -> Result<&Self> {
        let mut members = self.members()?.iter();
        let found = members.rfind(|(key, _)| key.eq_ignore_ascii_case(name));
        Ok(found.map_or(&Self::Null, |(_, value)| value))
    }

    fn members(&self) -> Result<&[(String, Self)]> {
        match self {
            Self::Null => Ok(&[]),
            Self::Object(members) => Ok(members),
            _ => Err(self.is_not("an object")),
        }
    }
}

/// An object whose members do not matter.
impl FromJson for () {
    fn read(json: &Value) -> Result<Self> {
        json.members().map(drop)
    }
}

impl FromJson for String {
    fn read(json: &Value) -> Result<Self> {
        match json {
            Value::Null => Ok(Self::new()),
            Value::String(text) => Ok(text.clone()),
            _ => Err(json.is_not("a string")),
        }
    }
}

impl FromJson for bool {
    fn read(json: &Value) -> Result<Self> {
        match json {
            Value::Null => Ok(false),
            Value::Bool(value) => Ok(*value),
            _ => Err(json.is_not("true or false")),
        }
    }
}

macro_rules! integers {
    ($($type:ty),+) => {$(
        impl FromJson for $type {
            fn read(json: &Value) -> Result<Self> {
                match json {
                    Value::Null => Ok(0),
                    Value::Integer(number) if let Ok(number) = Self::try_from(*number) => Ok(number),
                    _ => Err(json.is_not(&format!("an integer from {} to {}", Self::MIN, Self::MAX))),
                }
            }
        }
    )+};
}

integers!(i32, i64, u32, u64);

impl FromJson for f32 {
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_precision_loss,
        reason = "rounds, as Go does"
    )]
    fn read(json: &Value) -> Result<Self> {
        match json {
            Value::Null => Ok(0.0),
            Value::Integer(number) => Ok(*number as Self),
            Value::Float(number) => Ok(*number as Self),
            _ => Err(json.is_not("a number")),
        }
    }
}

/// From nanoseconds.
impl FromJson for Duration {
    fn read(json: &Value) -> Result<Self> {
        let duration = time::Duration::nanoseconds(i64::read(json)?);
        Ok(Self {
            seconds: duration.whole_seconds(),
            nanos: duration.subsec_nanoseconds(),
        })
    }
}

impl<T: FromJson> FromJson for Option<T> {
    fn read(json: &Value) -> Result<Self> {
        match json {
            Value::Null => Ok(None),
            _ => T::read(json).map(Some),
        }
    }
}

impl<T: FromJson> FromJson for Shared<T> {
    fn read(json: &Value) -> Result<Self> {
        T::read(json).map(Self::new)
    }
}

impl<T: FromJson> FromJson for Vec<T> {
    fn read(json: &Value) -> Result<Self> {
        let items = match json {
            Value::Null => &[][..],
            Value::Array(items) => items,
            _ => return Err(json.is_not("an array")),
        };
        let mut read = Self::with_capacity(items.len());
        for (index, item) in items.iter().enumerate() {
            read.push(T::read(item).map_err(|error| error.within(format_args!("[{index}]")))?);
        }
        Ok(read)
    }
}

impl<T: FromJson> FromJson for BTreeMap<String, T> {
    fn read(json: &Value) -> Result<Self> {
        let mut map = Self::new();
        for (key, value) in json.members()? {
            let value =
                T::read(value).map_err(|error| error.within(format_args!("[{key:.100}]")))?;
            map.insert(key.clone(), value);
        }
        Ok(map)
    }
}
