//! The attribute of a reference: `#[references(Host, cascade)]` before a field, or `#[references(spec.host: String, Host, cascade)]` before
//! the struct.

use quote::ToTokens as _;
use syn::parse::ParseStream;
use syn::punctuated::Punctuated;
use syn::{Attribute, Error, Field, Meta, Path, Result, Token, Type};

use crate::compound::{Compound, FieldPath};
use crate::key_type::{self, Shape};

const FORM: &str = "write `#[references(Table)]`, or `#[references(Table, cascade)]` to delete this object together with its target";
const NESTED_FORM: &str = "write `#[references(spec.host: Type, Table)]`; `cascade` and then `name = CONSTANT` may follow the table";

/// What the attribute says.
pub(crate) struct Reference {
    pub(crate) target: Path,
    pub(crate) cascades: bool,
}

impl Reference {
    pub(crate) fn of(attribute: &Attribute, field: &Field) -> Result<Self> {
        check_shape(&field.ty)?;
        let items = attribute.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated);
        let items: Vec<_> = items.into_iter().flatten().collect();
        Self::of_items(&items).ok_or_else(|| Error::new_spanned(attribute, FORM))
    }

    /// Reads an attribute before the struct. Also returns the index of the nested field.
    pub(crate) fn nested<'a>(
        attribute: &Attribute,
        fields: &'a Punctuated<Field, Token![,]>,
    ) -> Result<(Self, Compound<'a>)> {
        let wrong = || Error::new_spanned(attribute, NESTED_FORM);
        let parse = |input: ParseStream<'_>| {
            let (path, _): (FieldPath, Option<Token![,]>) = (input.parse()?, input.parse()?);
            Ok((
                path,
                Punctuated::<Meta, Token![,]>::parse_terminated(input)?,
            ))
        };
        let (path, items) = attribute.parse_args_with(parse).map_err(|_| wrong())?;
        if !path.is_nested() {
            let needs =
                "`#[references(...)]` belongs before the field that has the key of the target";
            return Err(Error::new_spanned(attribute, needs));
        }
        let items = Vec::from_iter(items);
        let (items, name) = match &items[..] {
            [items @ .., Meta::NameValue(pair)] if pair.path.is_ident("name") => {
                let name = syn::parse2(pair.value.to_token_stream());
                (items, Some(name.map_err(|_| wrong())?))
            }
            items => (items, None),
        };
        let index = Compound::of_path(path, name, fields)?;
        check_shape(&index.parts[0].ty)?;
        Ok((Self::of_items(items).ok_or_else(wrong)?, index))
    }

    fn of_items(items: &[Meta]) -> Option<Self> {
        let (target, cascades) = match items {
            [Meta::Path(target)] if !target.is_ident("cascade") => (target.clone(), false),
            [Meta::Path(target), Meta::Path(option)] if option.is_ident("cascade") => {
                (target.clone(), true)
            }
            _ => return None,
        };
        Some(Self { target, cascades })
    }
}

fn check_shape(field: &Type) -> Result<()> {
    if key_type::of(field).shape == Shape::Map {
        let needs = "a map cannot be a reference; use a key, an `Option` or a list of keys";
        return Err(Error::new_spanned(field, needs));
    }
    Ok(())
}
