//! The type of an index's keys, taken from the type of its field.

use quote::ToTokens as _;
use syn::{GenericArgument, PathArguments, PathSegment, Type, parse_quote};

/// The keys that a field has.
pub(crate) struct KeyType {
    /// The type to look them up by.
    pub(crate) key: Type,
    /// Whether the field has any number of keys: none, one or several.
    pub(crate) is_list: bool,
}

/// Types whose `iter` returns the keys of an object.
const LISTS: &[&str] = &["Option", "Vec", "VecDeque", "BTreeSet"];

/// Returns the keys of a field with this type.
///
/// A `String` is looked up by `str`, a `Vec<u8>` by `[u8]`, an `Option<T>` or `Vec<T>` by the key of `T`.
pub(crate) fn of(field: &Type) -> KeyType {
    match generic(field) {
        Some((name, item)) if LISTS.contains(&name.as_str()) && !is_bytes(field) => KeyType {
            key: borrowed(item),
            is_list: true,
        },
        _ => KeyType {
            key: borrowed(field),
            is_list: false,
        },
    }
}

/// Returns `T` for `Option<T>`.
pub(crate) fn optional(field: &Type) -> Option<&Type> {
    generic(field).and_then(|(name, item)| (name == "Option").then_some(item))
}

/// Whether a type contains the name of another one anywhere.
pub(crate) fn mentions(outer: &Type, name: &str) -> bool {
    let tokens = outer.to_token_stream().to_string();
    tokens
        .split(|letter: char| !letter.is_alphanumeric() && letter != '_')
        .any(|word| word == name)
}

/// Returns the type that a key is borrowed as.
pub(crate) fn borrowed(owned: &Type) -> Type {
    if is_bytes(owned) {
        return parse_quote!([u8]);
    }
    match generic(owned) {
        Some((name, inner)) if name == "Box" || name == "Arc" => inner.clone(),
        _ if last_name(owned).as_deref() == Some("String") => parse_quote!(str),
        _ => owned.clone(),
    }
}

fn is_bytes(owned: &Type) -> bool {
    generic(owned)
        .is_some_and(|(name, item)| name == "Vec" && last_name(item).as_deref() == Some("u8"))
}

/// Returns `Vec` and `T` for `std::vec::Vec<T>`.
fn generic(outer: &Type) -> Option<(String, &Type)> {
    let last = last_segment(outer)?;
    let PathArguments::AngleBracketed(arguments) = &last.arguments else {
        return None;
    };
    match arguments.args.first()? {
        GenericArgument::Type(inner) => Some((last.ident.to_string(), inner)),
        _ => None,
    }
}

/// Returns `String` for `std::string::String`.
pub(crate) fn last_name(path: &Type) -> Option<String> {
    Some(last_segment(path)?.ident.to_string())
}

fn last_segment(path: &Type) -> Option<&PathSegment> {
    match path {
        Type::Path(path) => path.path.segments.last(),
        // A type that a `macro_rules!` macro inserts.
        Type::Group(group) => last_segment(&group.elem),
        _ => None,
    }
}
