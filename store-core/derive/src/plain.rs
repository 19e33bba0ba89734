//! Recognizes plain structs, whose objects the store need not read back. In case of doubt, a struct is not plain.
//!
//! A struct is plain if serde's derives encode and decode it, no attribute changes what they do, and the types of all fields are
//! `store_core::messagepack::Plain`. The compiler checks the types, so an alias cannot mislead it.

use std::fs;

use proc_macro2::TokenStream;
use quote::quote;
use syn::{Attribute, Data, DeriveInput, Field};

/// Attributes that have no effect on the encoding.
const HARMLESS: &[&str] = &[
    "allow",
    "derive",
    "doc",
    "expect",
    "expires",
    "index",
    "key",
    "must_use",
    "non_exhaustive",
    "object",
    "unique",
];

/// Returns the additional items of `Object` for a struct that is plain if the types of its fields are.
pub(crate) fn expand(input: &DeriveInput) -> Option<TokenStream> {
    let Data::Struct(data) = &input.data else {
        return None;
    };
    let of_fields = data.fields.iter().flat_map(|field| &field.attrs);
    let is_candidate = input.attrs.iter().chain(of_fields).all(is_harmless) && derives_serde()?;
    let types = data.fields.iter().map(|field| &field.ty);
    is_candidate.then(|| {
        quote! {
            const IS_PLAIN: bool = {
                use ::store_core::messagepack::NotPlain as _;
                #(<::store_core::messagepack::Probe<#types>>::IS_PLAIN)&&*
            };

            fn encoded_len(&self) -> usize {
                ::store_core::messagepack::encoded_len(self)
            }
        }
    })
}

/// Returns a closure that tells whether these fields are plain, and equal in two objects.
pub(crate) fn are_identical<'a>(fields: impl Iterator<Item = &'a Field>) -> TokenStream {
    let fields = fields.map(|Field { ident, ty, .. }| {
        quote!(<::store_core::messagepack::Probe<#ty>>::are_identical(&one.#ident, &other.#ident))
    });
    quote!(|one, other| {
        use ::store_core::messagepack::NotPlain as _;
        #(#fields)&&*
    })
}

fn is_harmless(attribute: &Attribute) -> bool {
    let path = attribute.path();
    let is_default = || {
        attribute
            .parse_args::<syn::Ident>()
            .is_ok_and(|option| option == "default")
    };
    HARMLESS.iter().any(|name| path.is_ident(name)) || path.is_ident("serde") && is_default()
}

/// Whether the `derive` attribute that calls this macro also lists both derives of serde. Handwritten implementations may lose anything.
///
/// The compiler removes that attribute from the macro's input, so this function reads it in the source file.
fn derives_serde() -> Option<bool> {
    let call = proc_macro::Span::call_site();
    let source = fs::read_to_string(call.local_file()?).ok()?;
    let lines = source
        .split_inclusive('\n')
        .take(call.line().checked_sub(1)?);
    let line: usize = lines.map(str::len).sum();
    let (column, _) = source[line..]
        .char_indices()
        .nth(call.column().checked_sub(1)?)?;
    let (before, after) = source.split_at(line + column);
    Some(after.starts_with(&call.source_text()?) && lists_serde(before, after))
}

/// Whether the place between two texts lies in a `derive` attribute with both derives of serde, and with nothing but paths.
fn lists_serde(before: &str, after: &str) -> bool {
    let (Some((_, first)), Some((rest, _))) =
        (before.rsplit_once("#[derive("), after.split_once(")]"))
    else {
        return false;
    };
    let list = format!("{first}{rest}");
    let is_of_path =
        |letter: char| letter.is_alphanumeric() || letter.is_whitespace() || "_:,".contains(letter);
    let paths = list
        .split(',')
        .map(|path| path.trim().trim_start_matches("::"));
    let is_listed = |name| {
        paths
            .clone()
            .any(|path| path.trim_start_matches("serde::") == name)
    };
    list.chars().all(is_of_path) && ["Serialize", "Deserialize"].into_iter().all(is_listed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_list_around_the_call_counts() {
        for (source, expected) in [
            ("#[derive(Serialize, Deserialize, @Object)]", true),
            (
                "#[derive(\n @Object,\n ::serde::Deserialize,\n serde::Serialize,\n)]",
                true,
            ),
            ("#[derive(Serialize, @Object)]", false),
            ("#[derive(Serialize, other::Deserialize, @Object)]", false),
            ("#[derive(Serialize, Deserialize_repr, @Object)]", false),
            ("#[derive(@Object, // Not\n Serialize, Deserialize)]", false),
            (
                "#[derive(Serialize, Deserialize)] struct A; #[derive(@Object)]",
                false,
            ),
            (
                "#[derive(Serialize, Deserialize, A)] struct A; #[cfg_attr(a, derive(@Object))]",
                false,
            ),
            (
                "#[derive(@Object)] struct A; #[derive(A, Serialize, Deserialize)]",
                false,
            ),
        ] {
            let (before, after) = source.split_once('@').unwrap();
            assert_eq!(lists_serde(before, after), expected, "{source}");
        }
    }
}
