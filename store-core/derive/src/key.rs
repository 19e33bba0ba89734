//! `#[derive(Key)]`. A value is encoded as the number of its variant, and then its fields.
//!
//! All numbers of one enum have the same length, and each field is prefix-free. So the whole is prefix-free, and sorts like `derive(Ord)`.

use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::{
    Attribute, Data, DataEnum, DeriveInput, Error, Fields, Ident, Meta, Result, Token, parse_quote,
};

use crate::encoding::stored_name;
use crate::expansion::at;

/// The types that the discriminants of an enum can have.
const INTEGERS: [&str; 12] = [
    "u8", "u16", "u32", "u64", "u128", "usize", "i8", "i16", "i32", "i64", "i128", "isize",
];

pub(crate) fn expand(input: &DeriveInput) -> Result<TokenStream> {
    let (body, order) = match &input.data {
        Data::Struct(data) => {
            let (pattern, fields) = fields(&data.fields);
            (
                quote!(let Self #pattern = *self; #fields),
                order(&data.fields),
            )
        }
        Data::Enum(data) => variants(data, &input.attrs),
        Data::Union(_) => {
            let needs = "`Key` can only be derived for an enum or a struct";
            return Err(Error::new_spanned(&input.ident, needs));
        }
    };
    let mut generics = input.generics.clone();
    for parameter in generics.type_params_mut() {
        parameter.bounds.push(parse_quote!(__store::Key));
    }
    let (name, (parameters, arguments, bounds)) = (&input.ident, generics.split_for_impl());
    Ok(quote! {
        #[automatically_derived]
        impl #parameters __store::Key for #name #arguments #bounds {
            fn encode(&self, out: &mut __store::KeyBuf) {
                #body
            }

            fn describe_order(&self, out: &mut __store::KeyBuf) {
                use __store::__private::UnsizedKeyPart as _;
                #order
            }

            fn describe_order_of_type(out: &mut __store::KeyBuf) {
                use __store::__private::UnsizedKeyPart as _;
                #order
            }
        }
    })
}

/// Returns a pattern that binds the fields, and the code that encodes them.
fn fields(fields: &Fields) -> (TokenStream, TokenStream) {
    let bindings: Vec<_> = (0..fields.len())
        .map(|at| format_ident!("field_{at}"))
        .collect();
    let encode = fields.iter().zip(&bindings).map(|(field, binding)| {
        let of = &field.ty;
        quote_spanned!(at(of.span())=> <#of as __store::Key>::encode(#binding, out);)
    });
    let members = fields.members();
    (
        quote!({ #(#members: ref #bindings),* }),
        quote!(#(#encode)*),
    )
}

/// Returns the code that describes the order of fields: their names, and the order of their types.
fn order(fields: &Fields) -> TokenStream {
    let fields = fields
        .iter()
        .zip((0..u8::MAX).cycle())
        .map(|(field, position)| {
            let name = field
                .ident
                .iter()
                .map(|name| stored_name(name, &field.attrs));
            let of = &field.ty;
            quote! {
                #(__store::Key::encode(#name, out);)*
                <__store::__private::KeyPart<#of>>::describe(#position, out);
            }
        });
    quote!(#(#fields)*)
}

/// Returns the code that encodes an enum, and the code that describes its order.
fn variants(data: &DataEnum, attributes: &[Attribute]) -> (TokenStream, TokenStream) {
    if data.variants.is_empty() {
        return (quote!(match *self {}), TokenStream::new());
    }
    // An enum with fields cannot be cast to its discriminant. A copy without the fields can.
    let numbers = data.variants.iter().map(|variant| {
        let (name, given) = (&variant.ident, variant.discriminant.as_ref());
        let given = given.map(|(_, number)| quote!(= #number));
        quote!(#name #given)
    });
    let is_numbered = data
        .variants
        .iter()
        .any(|variant| variant.discriminant.is_some());
    let integer = representation(attributes).unwrap_or_else(|| match data.variants.len() {
        _ if is_numbered => format_ident!("isize"),
        ..=256 => format_ident!("u8"),
        _ => format_ident!("u32"),
    });
    // The same width on every platform.
    let key = format_ident!("{}", integer.to_string().replace("size", "64"));
    let arms = data.variants.iter().map(|variant| {
        let (name, (pattern, fields)) = (&variant.ident, fields(&variant.fields));
        quote! {
            Self::#name #pattern => {
                __store::Key::encode(&(__Variant::#name as #key), out);
                #fields
            }
        }
    });
    let orders = data.variants.iter().map(|variant| {
        let (name, fields) = (&variant.ident, order(&variant.fields));
        let stored = stored_name(name, &variant.attrs);
        quote! {
            __store::Key::encode(&(#stored, __Variant::#name as #key), out);
            #fields
        }
    });
    let numbers = quote!(#[repr(#integer)] enum __Variant { #(#numbers),* });
    (
        quote!(#numbers match *self { #(#arms)* }),
        quote!(#numbers #(#orders)*),
    )
}

/// Returns the integer type in `#[repr(...)]`.
fn representation(attributes: &[Attribute]) -> Option<Ident> {
    let lists = attributes
        .iter()
        .filter(|attribute| attribute.path().is_ident("repr"));
    let parse = Punctuated::<Meta, Token![,]>::parse_terminated;
    let options = lists
        .filter_map(|list| list.parse_args_with(parse).ok())
        .flatten();
    options
        .filter_map(|option| option.path().get_ident().cloned())
        .find(|name| INTEGERS.iter().any(|integer| name == integer))
}
