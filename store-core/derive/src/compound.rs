//! The attribute of a compound index: `#[index(tenant, desc(priority), name = QUEUE)]`.

use syn::ext::IdentExt as _;
use syn::punctuated::Punctuated;
use syn::{Attribute, Error, Field, Ident, Meta, Result, Token};

use crate::key_type;

/// The longest tuple that is a key.
const PARTS_MAX: usize = 8;

const FORM: &str = "a compound index has two to eight fields, as in `#[index(a, desc(b))]`; put the index of a single field before that field";

/// What the attribute says.
pub(crate) struct Compound<'a> {
    pub(crate) parts: Vec<Part<'a>>,
    /// The name of the constant.
    pub(crate) name: Option<Ident>,
}

/// A field of an index.
pub(crate) struct Part<'a> {
    pub(crate) field: &'a Field,
    pub(crate) is_descending: bool,
}

impl Part<'_> {
    pub(crate) fn name(&self) -> String {
        let name = self.field.ident.as_ref();
        name.expect("an object has named fields")
            .unraw()
            .to_string()
    }
}

impl<'a> Compound<'a> {
    pub(crate) fn of(
        attribute: &Attribute,
        fields: &'a Punctuated<Field, Token![,]>,
    ) -> Result<Self> {
        let items = attribute.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated);
        let mut compound = Self {
            parts: Vec::new(),
            name: None,
        };
        for item in &items.unwrap_or_default() {
            let unknown = || {
                let needs =
                    "write `field`, `desc(field)`, or once `name = CONSTANT`, without quotes";
                Error::new_spanned(item, needs)
            };
            match item {
                Meta::Path(path) => {
                    compound.add(path.get_ident().ok_or_else(unknown)?, false, fields)?;
                }
                Meta::List(list) if list.path.is_ident("desc") => {
                    compound.add(&list.parse_args().map_err(|_| unknown())?, true, fields)?;
                }
                Meta::NameValue(pair) if pair.path.is_ident("name") && compound.name.is_none() => {
                    let name = syn::parse2(quote::ToTokens::to_token_stream(&pair.value));
                    compound.name = Some(name.map_err(|_| unknown())?);
                }
                _ => return Err(unknown()),
            }
        }
        match &compound.parts[..] {
            [only] if only.is_descending => Err(Error::new_spanned(
                attribute,
                "an index of one field needs no direction: put `#[index]` before the field, and reverse a query with `rev()`",
            )),
            parts if (2..=PARTS_MAX).contains(&parts.len()) => Ok(compound),
            _ => Err(Error::new_spanned(attribute, FORM)),
        }
    }

    fn add(
        &mut self,
        name: &Ident,
        is_descending: bool,
        fields: &'a Punctuated<Field, Token![,]>,
    ) -> Result<()> {
        let field = fields
            .iter()
            .find(|field| field.ident.as_ref() == Some(name));
        let field = field.ok_or_else(|| Error::new(name.span(), "there is no such field"))?;
        let needs = if self
            .parts
            .iter()
            .any(|other| other.field.ident == field.ident)
        {
            "this field is listed twice"
        } else if key_type::of(&field.ty).is_list && key_type::optional(&field.ty).is_none() {
            "this field has several keys; write the index by hand, and list it with `#[object(index = CONSTANT)]`"
        } else {
            self.parts.push(Part {
                field,
                is_descending,
            });
            return Ok(());
        };
        Err(Error::new(name.span(), needs))
    }
}
