//! The derives of `store-core`: [`Object`](macro@Object) declares a table, and [`Key`](macro@Key) makes a type a key.
//!
//! `statehouse` exports the other two derives under the same names. Their code differs only in the path of the store.

mod compound;
mod declaration;
mod encoding;
mod expansion;
mod key;
mod key_type;
mod options;
mod reference;
mod store_path;

use proc_macro::TokenStream;
use syn::DeriveInput;

use declaration::Declaration;
use store_path::StorePath;

#[doc = include_str!("object.md")]
#[proc_macro_derive(Object, attributes(key, index, unique, expires, references, object))]
pub fn derive_object(input: TokenStream) -> TokenStream {
    derive(input, object, StorePath::StoreCore)
}

#[doc = include_str!("key.md")]
#[proc_macro_derive(Key)]
pub fn derive_key(input: TokenStream) -> TokenStream {
    derive(input, key::expand, StorePath::StoreCore)
}

#[doc = include_str!("object.md")]
#[proc_macro_derive(
    StatehouseObject,
    attributes(key, index, unique, expires, references, object)
)]
pub fn derive_statehouse_object(input: TokenStream) -> TokenStream {
    derive(input, object, StorePath::Statehouse)
}

#[doc = include_str!("key.md")]
#[proc_macro_derive(StatehouseKey)]
pub fn derive_statehouse_key(input: TokenStream) -> TokenStream {
    derive(input, key::expand, StorePath::Statehouse)
}

fn object(input: &DeriveInput) -> syn::Result<proc_macro2::TokenStream> {
    Declaration::of(input).map(|declaration| expansion::expand(&declaration))
}

fn derive(
    input: TokenStream,
    expand: fn(&DeriveInput) -> syn::Result<proc_macro2::TokenStream>,
    path: StorePath,
) -> TokenStream {
    match syn::parse(input).and_then(|input| expand(&input)) {
        Ok(code) => path.fill_in(code).into(),
        Err(error) => error.into_compile_error().into(),
    }
}
