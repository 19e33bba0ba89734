//! The attribute of a field that refers to another table: `#[references(Host)]`, or `#[references(Host, cascade)]`.

use syn::punctuated::Punctuated;
use syn::{Attribute, Error, Field, Path, Result, Token};

use crate::key_type::{self, Shape};

const FORM: &str = "write `#[references(Table)]`, or `#[references(Table, cascade)]` to delete this object together with its target";

/// What the attribute says.
pub(crate) struct Reference {
    pub(crate) target: Path,
    pub(crate) cascades: bool,
}

impl Reference {
    pub(crate) fn of(attribute: &Attribute, field: &Field) -> Result<Self> {
        if key_type::of(&field.ty).shape == Shape::Map {
            let needs = "a map cannot be a reference; use a key, an `Option` or a list of keys";
            return Err(Error::new_spanned(&field.ty, needs));
        }
        let items = attribute.parse_args_with(Punctuated::<Path, Token![,]>::parse_terminated);
        let items: Vec<_> = items.into_iter().flatten().collect();
        let (target, cascades) = match &items[..] {
            [target] if !target.is_ident("cascade") => (target.clone(), false),
            [target, option] if option.is_ident("cascade") => (target.clone(), true),
            _ => return Err(Error::new_spanned(attribute, FORM)),
        };
        Ok(Self { target, cascades })
    }
}
