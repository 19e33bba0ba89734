//! Rejects fields that replicas would encode differently, or whose values would be lost at a restart.

use syn::ext::IdentExt as _;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::{Attribute, Error, Expr, ExprLit, Field, Ident, Lit, Meta, Result, Token, Type};

use crate::key_type;

const NEVER_WRITTEN: &str = "the store would lose the value of this field; remove `skip_serializing`, keep any `default`, and hide the \
    field from clients with `Feed::map`. If it must not be stored, write `#[serde(skip)]`";
const NEVER_READ: &str = "the store would lose the value of this field; replace `skip_deserializing` by `default`, and give the input of \
    clients a struct of its own. If it must not be stored, write `#[serde(skip)]`";
const FLATTENED_OPTION: &str = "a flattened `Option` silently becomes `None` if a release cannot read its value; remove `flatten`. If the \
    table has data, also keep this struct as `Old` without `Object`, implement `From<Old>`, and add `#[object(format = 2, older(1 = Old))]`";
const ZONED: &str = "a store with a `ZonedDateTime` does not open after the rules of its zone have changed; write `jiff::Timestamp`, which \
    reads the same stored data, raise the table's format, and keep the zone's name in a `String`";

/// Rejects a field whose encoding depends on more than its value.
pub(crate) fn check_order(field: &Type) -> Result<()> {
    for (unordered, ordered) in [("HashMap", "BTreeMap"), ("HashSet", "BTreeSet")] {
        if key_type::mentions(field, unordered) {
            return Err(Error::new(
                field.span(),
                format!("a `{unordered}` has a different order on each replica; use a `{ordered}`"),
            ));
        }
    }
    Ok(())
}

/// Rejects a stored field that can change outside of a transaction.
pub(crate) fn check_immutable(field: &Field) -> Result<()> {
    let found = key_type::interior_mutability(&field.ty);
    match found.filter(|_| !is_skipped(&serde_options(&field.attrs))) {
        Some((name, plain)) => Err(Error::new_spanned(
            &field.ty,
            format!(
                "a change through `{name}` never reaches the log, and is lost when the program restarts; write {plain} instead, which \
                 reads the same stored data, and change it with `tx.modify`"
            ),
        )),
        None => Ok(()),
    }
}

/// Rejects a stored field that cannot be decoded once the machine has other rules for its time zone.
pub(crate) fn check_zoned(field: &Field) -> Result<()> {
    if key_type::mentions(&field.ty, "ZonedDateTime") && !is_skipped(&serde_options(&field.attrs)) {
        return Err(Error::new_spanned(&field.ty, ZONED));
    }
    Ok(())
}

/// Rejects a flattened `Option`. serde makes it `None` after any error, so another release would misread it without noticing.
pub(crate) fn check_flattened(field: &Field) -> Result<()> {
    let options = serde_options(&field.attrs);
    let flatten = options.iter().find(|option| is(option, &["flatten"]));
    match flatten.filter(|_| key_type::last_name(&field.ty).as_deref() == Some("Option")) {
        Some(option) => Err(Error::new_spanned(option, FLATTENED_OPTION)),
        None => Ok(()),
    }
}

/// Whether serde neither writes nor reads a field with these options.
fn is_skipped(options: &[Meta]) -> bool {
    let has = |name| options.iter().any(|option| is(option, &[name]));
    has("skip") || (has("skip_serializing") && has("skip_deserializing"))
}

/// Rejects a field that serde leaves out, if the store needs it as `purpose`, if it is left out in only one direction, or if objects
/// without it cannot be decoded.
pub(crate) fn check_skipped(
    container: &[Attribute],
    field: &Field,
    purpose: Option<&str>,
) -> Result<()> {
    let options = serde_options(&field.attrs);
    let is_optional = key_type::last_name(&field.ty).as_deref() == Some("Option")
        || options.iter().any(|option| is(option, &["default"]))
        || serde_options(container)
            .iter()
            .any(|option| is(option, &["default"]));
    for option in &options {
        let needs = match purpose {
            Some(purpose) if is(option, &["skip", "skip_serializing", "skip_deserializing"]) => {
                format!("{purpose} must be stored, or it is lost when the program restarts")
            }
            _ if is_skipped(&options) => continue,
            _ if is(option, &["skip_serializing"]) => NEVER_WRITTEN.to_owned(),
            _ if is(option, &["skip_deserializing"]) => NEVER_READ.to_owned(),
            _ if !is_optional && is(option, &["skip_serializing_if"]) => {
                "without this field, an object cannot be decoded; add `default`".to_owned()
            }
            _ => continue,
        };
        return Err(Error::new_spanned(option, needs));
    }
    Ok(())
}

/// Returns the name of a field or variant, or the one that `#[serde(rename = "…")]` keeps for it.
pub(crate) fn stored_name(name: &Ident, attributes: &[Attribute]) -> String {
    written_as(attributes, "rename").unwrap_or_else(|| name.unraw().to_string())
}

/// Returns the name that serde writes for a field of a struct with these attributes.
pub(crate) fn written_name(container: &[Attribute], field: &Field) -> String {
    let name = field
        .ident
        .as_ref()
        .map_or_default(|it| it.unraw().to_string());
    let with_first = |word: &str, case: fn(&char) -> char| {
        let mut letters = word.chars();
        let first = letters.next().as_ref().map(case);
        first.into_iter().chain(letters).collect::<String>()
    };
    let pascal: String = name
        .split('_')
        .map(|word| with_first(word, char::to_ascii_uppercase))
        .collect();
    let by_rule = match written_as(container, "rename_all").as_deref() {
        Some("UPPERCASE" | "SCREAMING_SNAKE_CASE") => name.to_ascii_uppercase(),
        Some("kebab-case") => name.replace('_', "-"),
        Some("SCREAMING-KEBAB-CASE") => name.to_ascii_uppercase().replace('_', "-"),
        Some("PascalCase") => pascal,
        Some("camelCase") => with_first(&pascal, char::to_ascii_lowercase),
        _ => name,
    };
    written_as(&field.attrs, "rename").unwrap_or(by_rule)
}

/// Returns the text of `#[serde(OPTION = "…")]`, or of `#[serde(OPTION(serialize = "…"))]`.
fn written_as(attributes: &[Attribute], option: &str) -> Option<String> {
    let option = match serde_options(attributes)
        .into_iter()
        .find(|it| is(it, &[option]))?
    {
        Meta::List(list) => {
            let directions = list.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated);
            directions
                .ok()?
                .into_iter()
                .find(|it| is(it, &["serialize"]))?
        }
        both => both,
    };
    match &option.require_name_value().ok()?.value {
        Expr::Lit(ExprLit {
            lit: Lit::Str(text),
            ..
        }) => Some(text.value()),
        _ => None,
    }
}

/// Returns the options in `#[serde(...)]`. Ignores mistakes in them, because serde reports these.
fn serde_options(attributes: &[Attribute]) -> Vec<Meta> {
    let attributes = attributes.iter();
    let lists = attributes
        .filter(|attribute| attribute.path().is_ident("serde"))
        .filter_map(|attribute| {
            let parse = Punctuated::<Meta, Token![,]>::parse_terminated;
            attribute.parse_args_with(parse).ok()
        });
    lists.flatten().collect()
}

fn is(option: &Meta, names: &[&str]) -> bool {
    names.iter().any(|name| option.path().is_ident(name))
}
