//! The derives of `store-core`: [`Object`](macro@Object) declares a table, and [`Key`](macro@Key) makes a type a key.

mod compound;
mod declaration;
mod encoding;
mod expansion;
mod key;
mod key_type;
mod options;
mod reference;

use proc_macro::TokenStream;
use syn::{DeriveInput, parse_macro_input};

use declaration::Declaration;

#[doc = include_str!("../README.md")]
#[proc_macro_derive(Object, attributes(key, index, unique, expires, references, object))]
pub fn derive_object(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    let expanded = Declaration::of(&input).map(|declaration| expansion::expand(&declaration));
    expanded
        .unwrap_or_else(syn::Error::into_compile_error)
        .into()
}

/// Implements `store_core::Key` for an enum or a struct whose fields are keys.
///
/// The keys have the order of `#[derive(Ord)]`: variants in the order of their declaration or of their discriminants, then fields from
/// first to last. Indexes are not stored, so a later release of your program may add and reorder variants and fields. That changes the
/// order, so the two releases refuse each other's page tokens for this key.
#[proc_macro_derive(Key)]
pub fn derive_key(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    key::expand(input)
        .unwrap_or_else(syn::Error::into_compile_error)
        .into()
}
