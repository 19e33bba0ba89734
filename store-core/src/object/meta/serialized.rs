//! [`Meta`] for serde: three fields that every format can represent.

use proposer::{DecodeError, Version};
use serde::{Deserialize, Serialize};

use super::{Meta, Seconds, seconds, time};

#[derive(Serialize, Deserialize)]
pub(super) struct Fields {
    version: u64,
    created: Option<Seconds>,
    updated: Option<Seconds>,
}

impl From<Meta> for Fields {
    #[inline]
    fn from(meta: Meta) -> Self {
        Self {
            version: meta.version.get(),
            created: meta.created.map(seconds),
            updated: meta.updated.map(seconds),
        }
    }
}

impl TryFrom<Fields> for Meta {
    type Error = DecodeError;

    fn try_from(fields: Fields) -> Result<Self, DecodeError> {
        Ok(Self {
            version: Version::new(fields.version),
            created: fields.created.map(time).transpose()?,
            updated: fields.updated.map(time).transpose()?,
        })
    }
}
