//! The attribute of an index before the struct: `#[index(tenant, desc(priority), name = QUEUE)]`, or `#[index(spec.host: String)]`.

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens as _, quote};
use syn::ext::IdentExt as _;
use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::{Attribute, Error, Expr, Field, Ident, Member, Meta, Result, Token, Type};

use crate::encoding;
use crate::key_type::{self, Shape};

/// The longest tuple that is a key.
const PARTS_MAX: usize = 8;

const FORM: &str = "a compound index has two to eight fields, as in `#[index(a, desc(b))]`; put the index of a single field before that field";

const BY_HAND: &str = "write the index by hand, and list it with `#[object(index = CONSTANT)]`";

/// What the attribute says.
pub(crate) struct Compound<'a> {
    pub(crate) parts: Vec<Part<'a>>,
    /// The name of the constant.
    pub(crate) name: Option<Ident>,
}

/// A field of an index.
pub(crate) struct Part<'a> {
    /// The field of the object.
    pub(crate) field: &'a Field,
    /// The fields within it, if the part is nested.
    pub(crate) within: Vec<Member>,
    /// The type of the innermost field.
    pub(crate) ty: Type,
    pub(crate) is_descending: bool,
    /// Where the index names the field.
    span: Span,
}

/// A field as the attribute names it: `tenant`, `spec.host: String`, or `id.0: String`.
pub(crate) struct FieldPath {
    names: Punctuated<Member, Token![.]>,
    ty: Option<Type>,
}

/// One of the items between the commas of the attribute.
enum Item {
    Field(Box<FieldPath>),
    Other(Box<Meta>),
}

impl<'a> Part<'a> {
    /// Returns the part for a field of the object itself.
    pub(crate) fn of(field: &'a Field) -> Self {
        Self {
            field,
            within: Vec::new(),
            ty: field.ty.clone(),
            is_descending: false,
            span: field.ident.span(),
        }
    }

    /// Returns `spec_host` or `spec.host`.
    pub(crate) fn name(&self, separator: &str) -> String {
        let outer = self.field.ident.iter().map(|name| name.unraw().to_string());
        let names: Vec<_> = outer.chain(self.within.iter().map(member_name)).collect();
        names.join(separator)
    }

    /// Returns the code that follows `object.` to reach the field.
    pub(crate) fn path(&self) -> TokenStream {
        let (field, within) = (&self.field.ident, &self.within);
        quote!(#field #(.#within)*)
    }
}

impl FieldPath {
    pub(crate) fn is_nested(&self) -> bool {
        self.names.len() > 1
    }
}

impl Parse for FieldPath {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        // An expression, because the `0.1` of `id.0.1` is a single token.
        let names = members(input.parse()?)?;
        let colon: Option<Token![:]> = input.parse()?;
        let ty = colon.map(|_| input.parse()).transpose()?;
        Ok(Self { names, ty })
    }
}

impl Parse for Item {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        let ahead = input.fork();
        if ahead.parse::<FieldPath>().is_ok() && (ahead.is_empty() || ahead.peek(Token![,])) {
            input.parse().map(Box::new).map(Self::Field)
        } else {
            input.parse().map(Box::new).map(Self::Other)
        }
    }
}

impl<'a> Compound<'a> {
    pub(crate) fn of(
        attribute: &Attribute,
        fields: &'a Punctuated<Field, Token![,]>,
    ) -> Result<Self> {
        let items = attribute.parse_args_with(Punctuated::<Item, Token![,]>::parse_terminated);
        let mut compound = Self {
            parts: Vec::new(),
            name: None,
        };
        for item in items.unwrap_or_default() {
            match item {
                Item::Field(path) => compound.add(*path, false, fields)?,
                Item::Other(option) => compound.add_option(&option, fields)?,
            }
        }
        let needs = match &compound.parts[..] {
            [only] if only.is_descending && only.within.is_empty() => {
                "an index of one field needs no direction: put `#[index]` before the field, and reverse a query with `rev()`"
            }
            [only] if only.is_descending => {
                "an index of one field needs no direction: remove `desc`, and reverse a query with `rev()`"
            }
            [only] if !only.within.is_empty() => return Ok(compound),
            parts if (2..=PARTS_MAX).contains(&parts.len()) => {
                return compound.check_single_keys().map(|()| compound);
            }
            _ => FORM,
        };
        Err(Error::new_spanned(attribute, needs))
    }

    /// Returns the index of one nested field.
    pub(crate) fn of_path(
        path: FieldPath,
        name: Option<Ident>,
        fields: &'a Punctuated<Field, Token![,]>,
    ) -> Result<Self> {
        let parts = Vec::new();
        let mut compound = Self { parts, name };
        compound.add(path, false, fields).map(|()| compound)
    }

    fn add_option(
        &mut self,
        option: &Meta,
        fields: &'a Punctuated<Field, Token![,]>,
    ) -> Result<()> {
        let unknown = || {
            let needs = "write `field`, `desc(field)`, or once `name = CONSTANT`, without quotes";
            Error::new_spanned(option, needs)
        };
        match option {
            Meta::List(list) if list.path.is_ident("desc") => {
                self.add(list.parse_args().map_err(|_| unknown())?, true, fields)
            }
            Meta::NameValue(pair) if pair.path.is_ident("name") && self.name.is_none() => {
                let name = syn::parse2(pair.value.to_token_stream());
                self.name = Some(name.map_err(|_| unknown())?);
                Ok(())
            }
            _ => Err(unknown()),
        }
    }

    fn add(
        &mut self,
        FieldPath { names, ty }: FieldPath,
        is_descending: bool,
        fields: &'a Punctuated<Field, Token![,]>,
    ) -> Result<()> {
        let field = fields.iter().find(
            |field| matches!(&names[0], Member::Named(name) if field.ident.as_ref() == Some(name)),
        );
        let field = field.ok_or_else(|| Error::new(names[0].span(), "there is no such field"))?;
        let mut part = Part {
            within: names.iter().skip(1).cloned().collect(),
            is_descending,
            ..Part::of(field)
        };
        let path = part.name(".");
        let needs = match (ty, part.within.is_empty()) {
            _ if self.parts.iter().any(|other| other.name(".") == path) => {
                "this field is listed twice".to_owned()
            }
            (Some(_), true) => format!("only a nested field needs a type; write `{path}`"),
            (_, false) if key_type::of(&field.ty).shape != Shape::Single => {
                format!("a nested field must not lie within an option, a list or a map; {BY_HAND}")
            }
            (None, false) => {
                format!("the derive cannot see the type of a nested field; write `{path}: Type`")
            }
            (ty, _) => {
                ty.iter().try_for_each(encoding::check_order)?;
                part.ty = ty.unwrap_or(part.ty);
                part.span = names[0].span();
                self.parts.push(part);
                return Ok(());
            }
        };
        Err(Error::new_spanned(names, needs))
    }

    /// Checks that each part has one value. `None` counts as one.
    fn check_single_keys(&self) -> Result<()> {
        let has_several = |part: &&Part<'_>| {
            key_type::of(&part.ty).shape != Shape::Single && key_type::optional(&part.ty).is_none()
        };
        self.parts.iter().find(has_several).map_or(Ok(()), |part| {
            let needs = format!("this field has several keys; {BY_HAND}");
            Err(Error::new(part.span, needs))
        })
    }
}

/// Returns the name of a field, or its number in a tuple.
pub(crate) fn member_name(member: &Member) -> String {
    match member {
        Member::Named(name) => name.unraw().to_string(),
        Member::Unnamed(number) => number.index.to_string(),
    }
}

fn members(path: Expr) -> Result<Punctuated<Member, Token![.]>> {
    let Expr::Field(last) = path else {
        let name: Ident = syn::parse2(path.to_token_stream())?;
        return Ok(Punctuated::from_iter([Member::Named(name)]));
    };
    let mut names = members(*last.base)?;
    names.push_punct(last.dot_token);
    names.push_value(last.member);
    Ok(names)
}
