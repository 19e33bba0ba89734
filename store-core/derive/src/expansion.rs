//! The code that a declaration stands for. Apart from some shortcuts, you can write the same by hand.

use proc_macro2::{Literal, Span, TokenStream};
use quote::{quote, quote_spanned};
use syn::spanned::Spanned as _;
use syn::{Ident, Type};

use crate::compound::Part;
use crate::declaration::{Declaration, Index};
use crate::encoding::written_name;
use crate::key_type::{self, KeyType, Shape};
use crate::options::{Older, Options};
use crate::reference::Reference;

/// Returns the constants of the indexes, and the implementations of `Object`, `Encoding` and `Expires`.
pub(crate) fn expand(declaration: &Declaration<'_>) -> TokenStream {
    let Declaration {
        name,
        key,
        indexes,
        options,
        ..
    } = declaration;
    let table = declaration.table();
    let constants = indexes.iter().map(|index| constant(declaration, index));
    let constants = (!indexes.is_empty()).then(|| quote!(impl #name { #(#constants)* }));
    let all_indexes = all_indexes(indexes, options);
    let list = list(&all_indexes);
    let all_indexes = all_indexes.iter().map(|(_, index)| index);
    let (references, targets) = references(declaration).unzip();
    let format = options.format.map(|format| {
        let format = Literal::u32_unsuffixed(format);
        quote!(const FORMAT: u32 = #format;)
    });
    let exact = options.exact.map(|()| {
        quote!(
            const ENCODING_IS_EXACT: bool = true;
        )
    });
    let outside_quota = options.outside_quota.map(|()| {
        quote!(
            const IS_OUTSIDE_QUOTA: bool = true;
        )
    });
    let encoding = encoding(options);
    let older = options.format.map(|_| decode_older(options));
    let tombstone = options.tombstone.map(|()| tombstone(declaration));
    let key_field = written_name(declaration.attributes, key);
    let (key, field_type, key_type) = (&key.ident, &key.ty, key_type::borrowed(&key.ty));
    let meta_type = at(declaration.meta.ty.span());
    let get_meta = quote_spanned!(meta_type=> self.meta);
    let set_meta = quote_spanned!(meta_type=> self.meta = meta;);
    let fields = declaration.fields.iter().map(|field| &field.ident);
    let expires = declaration.expires.map(|at| expires(name, &indexes[at]));
    quote! {
        #constants

        impl __store::Object for #name {
            type Key = #key_type;
            const TABLE: &'static str = #table;
            #outside_quota

            fn key(&self) -> &#key_type {
                &self.#key
            }

            fn meta(&self) -> __store::Meta {
                #get_meta
            }

            fn set_meta(&mut self, meta: __store::Meta) {
                #set_meta
            }

            #list

            #references

            fn visit_type(visitor: &mut impl __store::__private::TypeVisitor) {
                use __store::__private::{UnreadableIndex as _, UnreadableKey as _};
                visitor.derived::<Self>();
                <__store::__private::KeyField<Self, #field_type>>::visit(visitor);
                #(__store::__private::IndexOf(#all_indexes).visit(visitor);)*
            }

            fn for_each_field(&self, mut visit: impl ::std::ops::FnMut(&dyn ::std::any::Any)) {
                #(visit(&self.#fields);)*
            }

            #tombstone
        }

        impl __store::Encoding for #name {
            const IS_DERIVED: bool = true;
            const KEY_FIELD: &'static str = #key_field;
            #format
            #exact

            #encoding

            fn decode(bytes: &[u8]) -> ::std::result::Result<Self, __store::DecodeError> {
                __store::__private::messagepack::decode_object(bytes, __store::Encoding::check_decoded)
            }

            fn content_hash(&self) -> ::std::option::Option<u128> {
                __store::__private::messagepack::content_hash(self)
            }

            #older
        }

        #expires

        #targets
    }
}

/// Returns the functions that depend on whether the table has the compact or the readable encoding.
fn encoding(options: &Options) -> TokenStream {
    let module = options.readable.map(|()| quote!(readable::));
    let is_readable = options.readable.is_some();
    let check_decoded = options.readable.is_none().then(|| {
        quote! {
            fn check_decoded(
                &self,
                decoded: ::std::option::Option<&Self>
            ) -> ::std::result::Result<(), __store::RuleError> {
                __store::__private::messagepack::check_decoded(self, decoded)
            }
        }
    });
    quote! {
        fn check_encoding(&self) -> ::std::result::Result<(), __store::RuleError> {
            __store::Encoding::count_checked(self).map(|_| ())
        }

        fn count_checked(&self) -> ::std::result::Result<(usize, __store::__private::Findings), __store::RuleError> {
            __store::__private::messagepack::#module count_checked(self)
        }

        fn encode_checked(
            &self,
            out: &mut ::std::vec::Vec<u8>
        ) -> ::std::result::Result<__store::__private::Findings, __store::RuleError> {
            __store::__private::messagepack::#module encode_checked(self, out)
        }

        #check_decoded

        fn encode(&self, out: &mut ::std::vec::Vec<u8>) {
            __store::__private::messagepack::#module encode(self, out);
        }

        fn encoded_len(&self) -> usize {
            __store::__private::messagepack::#module encoded_len(self)
        }

        fn tree(&self) -> ::std::result::Result<__store::__private::Tree, __store::DecodeError> {
            __store::__private::messagepack::tree(self, #is_readable)
        }
    }
}

fn tombstone(Declaration { name, key, .. }: &Declaration<'_>) -> TokenStream {
    let default = quote_spanned!(at(name.span())=> <#name as ::std::default::Default>::default());
    let (key, span) = (&key.ident, at(key.ty.span()));
    let copy =
        quote_spanned!(span=> ::std::clone::Clone::clone_from(&mut tombstone.#key, &self.#key));
    quote! {
        fn tombstone(&self) -> ::std::option::Option<Self> {
            let mut tombstone = #default;
            #copy;
            __store::Object::set_meta(&mut tombstone, __store::Meta::default());
            ::std::option::Option::Some(tombstone)
        }
    }
}

fn expires(name: &Ident, index: &Index<'_>) -> TokenStream {
    let (part, span) = (&index.parts[0], at(index.span));
    let (field, constant) = (&part.field.ident, Ident::new(&index.constant(), span));
    let optional = key_type::optional(&part.ty);
    let of = optional.unwrap_or(&part.ty);
    let time = optional.map_or_else(|| quote!(&self.#field), |_| quote!(self.#field.as_ref()?));
    quote_spanned! {span=>
        impl __store::Expires for #name {
            const BY_EXPIRY: __store::Index<Self, ::std::time::SystemTime> =
                Self::#constant.by_system_time(|object, keys| keys.extend(&__store::Expires::expires_at(object)));

            fn expires_at(&self) -> ::std::option::Option<::std::time::SystemTime> {
                ::std::option::Option::Some(<#of as __store::__private::PointInTime>::system_time_of(#time))
            }
        }
    }
}

/// Returns the span of generated code whose errors the compiler shows at a part of the declaration.
pub(crate) fn at(part: Span) -> Span {
    Span::call_site().located_at(part)
}

/// Returns the constant of an index.
fn constant(declaration: &Declaration<'_>, index: &Index<'_>) -> TokenStream {
    let (visibility, span) = (declaration.visibility, at(index.span));
    let name = Ident::new(&index.constant(), span);
    let parts = index.parts.iter().map(|part| {
        let order = if part.is_descending {
            " (descending)"
        } else {
            ""
        };
        format!("`{}`{order}", part.name("."))
    });
    let doc = format!(
        "Finds objects by {}.",
        parts.collect::<Vec<_>>().join(" and ")
    );
    let (text, unique) = (index.name(), index.unique);
    let (key, push) = match &index.parts[..] {
        [part] => {
            let (KeyType { shape, key }, path) = (key_type::of(&part.ty), part.path());
            let field = quote_spanned!(span=> &object.#path);
            let push = match shape {
                Shape::Single => quote_spanned!(span=> keys.push(#field)),
                Shape::List => quote_spanned!(span=> keys.extend(#field)),
                Shape::Map => quote_spanned! {span=>
                    for (key, value) in #field {
                        keys.push_entry(key, value);
                    }
                },
            };
            (key, push)
        }
        parts => {
            let (types, parts): (Vec<_>, Vec<_>) = parts.iter().map(type_and_value).unzip();
            let key: Type = syn::parse_quote!((#(#types),*));
            (key, quote_spanned!(span=> { keys.push(&(#(#parts),*)) }))
        }
    };
    let is_unchanged = are_identical(&index.parts);
    let mut value = quote_spanned! {span=>
        __store::Index::derived(#text, #unique, |object, keys| #push, #is_unchanged)
    };
    if let Some(parts) = index.hidden_parts() {
        value = quote_spanned!(span=> __store::Index::with_parts(#value, #parts));
    }
    quote_spanned! {span=>
        #[doc = #doc]
        #visibility const #name: __store::Index<Self, #key> = #value;
    }
}

/// Returns a closure that tells whether these fields are plain, and equal in two objects.
fn are_identical(parts: &[Part<'_>]) -> TokenStream {
    let fields = parts.iter().map(|part| {
        let (name, of) = (part.path(), &part.ty);
        quote!(<__store::__private::messagepack::Probe<#of>>::are_identical(&one.#name, &other.#name))
    });
    quote!(|one, other| {
        use __store::__private::messagepack::NotPlain as _;
        #(#fields)&&*
    })
}

/// Returns the type of a part of a compound key, and the expression that takes it from `object`.
fn type_and_value(part: &Part<'_>) -> (TokenStream, TokenStream) {
    let (name, of, span) = (part.path(), &part.ty, at(part.ty.span()));
    let value = quote_spanned!(span=> object.#name.clone());
    if part.is_descending {
        let reverse = quote_spanned!(span=> ::std::cmp::Reverse);
        (quote!(#reverse<#of>), quote!(#reverse(#value)))
    } else {
        (quote!(#of), value)
    }
}

/// Returns the expression of each index, derived or written by hand, and where its errors belong.
fn all_indexes(indexes: &[Index<'_>], options: &Options) -> Vec<(Span, TokenStream)> {
    let own = indexes.iter().map(|index| {
        let span = at(index.span);
        let name = Ident::new(&index.constant(), span);
        (span, quote_spanned!(span=> Self::#name))
    });
    let by_hand = options.indexes.iter();
    let by_hand = by_hand.map(|index| (at(index.span()), quote!(#index)));
    own.chain(by_hand).collect()
}

/// Returns the function that lists the indexes, if there are any.
fn list(all: &[(Span, TokenStream)]) -> Option<TokenStream> {
    let calls = all.iter();
    let calls = calls.map(|(span, index)| quote_spanned!(*span=> .add(#index)));
    (!all.is_empty()).then(|| {
        quote! {
            fn indexes(list: &mut __store::plumbing::Indexes<Self>) {
                list #(#calls)*;
            }
        }
    })
}

/// Returns the function that lists the references, and the one with which `schema!` checks their targets.
fn references(declaration: &Declaration<'_>) -> Option<(TokenStream, TokenStream)> {
    let Declaration {
        visibility,
        name,
        indexes,
        references,
        ..
    } = declaration;
    let calls = references.iter().map(|(index, reference)| {
        let (span, target) = (at(indexes[*index].span), &reference.target);
        let index = Ident::new(&indexes[*index].constant(), span);
        let add = if reference.cascades {
            "add_cascading"
        } else {
            "add"
        };
        let add = Ident::new(add, span);
        quote_spanned!(span=> .#add::<#target>(Self::#index))
    });
    let list = quote! {
        fn references(list: &mut __store::plumbing::References<Self>) {
            list #(#calls)*;
        }
    };
    let bounds = references.iter().map(|(_, Reference { target, .. })| {
        quote_spanned!(at(target.span())=> #target: __store::__private::targets::Target<__S>)
    });
    let targets = quote! {
        impl #name {
            #[doc(hidden)]
            #visibility fn __require_targets<__S>() where #(#bounds),* {}
        }
    };
    (!references.is_empty()).then_some((list, targets))
}

fn decode_older(Options { older, dropped, .. }: &Options) -> TokenStream {
    let formats = older.iter().map(|it| &it.format);
    let dropped = dropped.iter().map(|it| &it.text);
    let arms = older.iter().map(|Older { format, reader }| {
        quote_spanned! {at(reader.span())=>
            #format => ::std::result::Result::Ok(Self::try_from(__store::messagepack::decode::<#reader>(bytes)?)?),
        }
    });
    quote! {
        const CONVERTED_FORMATS: &'static [u32] = &[#(#formats),*];
        const DROPPED_FIELDS: &'static [&'static str] = &[#(#dropped),*];

        fn decode_older(
            format: u32,
            bytes: &[u8],
        ) -> ::std::result::Result<Self, __store::DecodeError> {
            match format {
                #(#arms)*
                _ => Self::decode(bytes),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns code without spaces, and without the paths that only generated code needs.
    fn normalized(code: &TokenStream) -> String {
        let code: String = code.to_string().split_whitespace().collect();
        [
            "__store::",
            "__private::",
            "plumbing::",
            "::std::any::",
            "::std::ops::",
            "::std::option::",
            "::std::result::",
            "::std::vec::",
        ]
        .iter()
        .fold(code, |code, path| code.replace(path, ""))
    }

    #[test]
    fn the_struct_of_the_readme_expands_as_expected() {
        let readme = include_str!("../README.md");
        let (_, after) = readme.split_once("\n#[derive(").expect("it shows a struct");
        let (declared, _) = after.split_once("\n}\n").expect("the struct ends");

        let input = syn::parse_str(&format!("#[derive({declared}\n}}")).unwrap();
        let expanded = expand(&Declaration::of(&input).unwrap());
        let shown: TokenStream = include_str!("expansion.expected").parse().unwrap();
        assert_eq!(normalized(&expanded), normalized(&shown));
    }
}
