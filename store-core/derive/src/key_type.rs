//! The type of an index's keys, taken from the type of its field.

use quote::ToTokens as _;
use syn::{GenericArgument, PathArguments, PathSegment, Type, parse_quote};

/// The keys that a field has.
pub(crate) struct KeyType {
    /// The type to look them up by.
    pub(crate) key: Type,
    pub(crate) shape: Shape,
}

/// How many keys a field has.
#[derive(PartialEq, Eq)]
pub(crate) enum Shape {
    Single,
    /// None, one or several.
    List,
    /// One for each entry: the pair of its key and its value.
    Map,
}

/// Types whose `iter` returns the keys of an object.
const LISTS: &[&str] = &["Option", "Vec", "VecDeque", "BTreeSet"];

/// The locks and cells that serde encodes like their content.
const WRAPPERS: [&str; 6] = [
    "Mutex",
    "RwLock",
    "Cell",
    "RefCell",
    "AtomicCell",
    "ArcSwap",
];
const ATOMICS: [&str; 11] = [
    "AtomicBool",
    "AtomicU8",
    "AtomicU16",
    "AtomicU32",
    "AtomicU64",
    "AtomicUsize",
    "AtomicI8",
    "AtomicI16",
    "AtomicI32",
    "AtomicI64",
    "AtomicIsize",
];

/// Returns the keys of a field with this type.
///
/// A `String` is looked up by `str`, a `Vec<u8>` by `[u8]`, an `Option<T>` or `Vec<T>` by the key of `T`, a `BTreeMap<K, V>` by `(K, V)`.
pub(crate) fn of(field: &Type) -> KeyType {
    let (key, shape) = match (last_name(field).as_deref(), &arguments(field)[..]) {
        (Some("BTreeMap"), [key, value]) => (parse_quote!((#key, #value)), Shape::Map),
        (Some(name), [item, ..]) if LISTS.contains(&name) && !is_bytes(field) => {
            (borrowed(item), Shape::List)
        }
        _ => (borrowed(field), Shape::Single),
    };
    KeyType { key, shape }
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

/// Finds an atomic, a lock or a cell anywhere in a type. Returns its name, and the type with the same encoding.
pub(crate) fn interior_mutability(outer: &Type) -> Option<(&'static str, String)> {
    // A program's own `Cell` or `Mutex` has no type argument.
    let tokens = format!(" {}", outer.to_token_stream()).replace(['(', '['], " ");
    let is_used = |name: &&str| tokens.contains(&format!(" {name} <"));
    if let Some(name) = WRAPPERS.into_iter().find(is_used) {
        return Some((name, "the type within it".to_owned()));
    }
    let name = ATOMICS.into_iter().find(|name| mentions(outer, name))?;
    Some((
        name,
        format!("`{}`", name.trim_start_matches("Atomic").to_lowercase()),
    ))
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
    Some((last_name(outer)?, *arguments(outer).first()?))
}

/// Returns `K` and `V` for `BTreeMap<K, V>`. Stops at the first argument that is not a type.
fn arguments(outer: &Type) -> Vec<&Type> {
    let Some(PathArguments::AngleBracketed(list)) = last_segment(outer).map(|last| &last.arguments)
    else {
        return Vec::new();
    };
    let types = list.args.iter().map_while(|argument| match argument {
        GenericArgument::Type(inner) => Some(inner),
        _ => None,
    });
    types.collect()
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
