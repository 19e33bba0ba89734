//! What a struct and its attributes declare. Every mistake is reported at the attribute or field that has it.

use proc_macro2::Span;
use syn::ext::IdentExt as _;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned as _;
use syn::{
    Attribute, Data, DeriveInput, Error, Field, Fields, Ident, Meta, Path, Result, Token,
    Visibility,
};

use crate::compound::{Compound, Part, member_name};
use crate::options::Options;
use crate::reference::Reference;
use crate::{encoding, key_type};

/// A table, as a struct declares it.
pub(crate) struct Declaration<'a> {
    pub(crate) visibility: &'a Visibility,
    pub(crate) name: &'a Ident,
    pub(crate) fields: &'a Punctuated<Field, Token![,]>,
    pub(crate) attributes: &'a [Attribute],
    pub(crate) key: &'a Field,
    pub(crate) meta: &'a Field,
    /// Indexes of fields, in the order of their attributes; those of single fields come first.
    pub(crate) indexes: Vec<Index<'a>>,
    /// The position in `indexes` of the field with `#[expires]`.
    pub(crate) expires: Option<usize>,
    /// Each with the position of its index in `indexes`.
    pub(crate) references: Vec<(usize, Reference)>,
    pub(crate) options: Options,
}

/// An index of one field, or a compound one of several.
pub(crate) struct Index<'a> {
    pub(crate) unique: bool,
    pub(crate) parts: Vec<Part<'a>>,
    /// The name of the constant, if the attribute gives one.
    given_name: Option<Ident>,
    /// Where the compiler reports that the keys have a wrong type.
    pub(crate) span: Span,
}

impl Index<'_> {
    /// Returns the name of the index: `worker`, or `worker_and_deadline`.
    pub(crate) fn name(&self) -> String {
        let Some(given) = &self.given_name else {
            let names: Vec<_> = self.parts.iter().map(|part| part.name("_")).collect();
            return names.join("_and_");
        };
        let given = given.unraw().to_string().to_lowercase();
        given.strip_prefix("by_").unwrap_or(&given).to_owned()
    }

    /// Lists the fields with their directions, if another release could change them and keep the name of the index.
    pub(crate) fn hidden_parts(&self) -> Option<String> {
        let parts = self.parts.iter().map(|part| {
            let Field { ident, attrs, .. } = part.field;
            let outer = ident.iter().map(|name| encoding::stored_name(name, attrs));
            let within = part
                .within
                .iter()
                .map(|name| format!(".{}", member_name(name)));
            outer.chain(within).collect::<String>() + if part.is_descending { "-" } else { "+" }
        });
        let is_hidden =
            self.given_name.is_some() || self.parts.iter().any(|part| part.is_descending);
        is_hidden.then(|| parts.collect())
    }

    /// Returns the name of the constant: `BY_WORKER`, or `BY_WORKER_AND_DEADLINE`.
    pub(crate) fn constant(&self) -> String {
        match &self.given_name {
            Some(given) => given.unraw().to_string(),
            None => format!("BY_{}", self.name().to_uppercase()),
        }
    }
}

impl<'a> Declaration<'a> {
    /// Reads a declaration.
    ///
    /// # Errors
    /// All mistakes, combined in one error.
    pub(crate) fn of(input: &'a DeriveInput) -> Result<Self> {
        let fields = named_fields(input)?;
        let mut mistakes = Mistakes::default();
        for field in fields {
            mistakes.check(encoding::check_order(&field.ty));
            mistakes.check(encoding::check_immutable(field));
            mistakes.check(encoding::check_flattened(field));
            mistakes.check(encoding::check_zoned(field));
            for attribute in with_name(&field.attrs, "object") {
                let needs = "`#[object(...)]` belongs before the struct; `#[index]` makes an index of this field";
                mistakes.add(Error::new_spanned(attribute, needs));
            }
        }
        let mut declaration = Self {
            visibility: &input.vis,
            name: &input.ident,
            fields,
            attributes: &input.attrs,
            key: mistakes.check(key_of(input, fields)).unwrap_or(&fields[0]),
            meta: mistakes.check(meta_of(input, fields)).unwrap_or(&fields[0]),
            indexes: Vec::new(),
            expires: None,
            references: Vec::new(),
            options: mistakes
                .check(Options::of(with_name(&input.attrs, "object")))
                .unwrap_or_default(),
        };
        for field in fields {
            for attribute in indexing(&field.attrs) {
                if mistakes.check(check_single(attribute, field)).is_some() {
                    mistakes.check(declaration.add_single(attribute, field));
                }
            }
            for attribute in with_name(&field.attrs, "expires") {
                mistakes.check(declaration.add_expiry(attribute, field));
            }
            for attribute in with_name(&field.attrs, "references") {
                mistakes.check(declaration.add_reference(attribute, field));
            }
        }
        for attribute in with_name(&input.attrs, "expires") {
            let needs = "`#[expires]` belongs before the field that has the time";
            mistakes.add(Error::new_spanned(attribute, needs));
        }
        for attribute in indexing(&input.attrs) {
            if let Some(compound) = mistakes.check(Compound::of(attribute, fields)) {
                mistakes.check(declaration.add_index(attribute, compound, arguments(attribute)));
            }
        }
        for attribute in with_name(&input.attrs, "references") {
            mistakes.check(declaration.add_nested_reference(attribute));
        }
        for field in fields {
            let purpose = declaration.purpose(field);
            mistakes.check(encoding::check_skipped(&input.attrs, field, purpose));
        }
        for path in &declaration.options.indexes {
            mistakes.check(declaration.check_listed(path));
        }
        mistakes.into_result().map(|()| declaration)
    }

    /// Returns the name of the table.
    pub(crate) fn table(&self) -> String {
        let given = self.options.table.clone();
        given.unwrap_or_else(|| snake_case(self.name))
    }

    /// Returns what the store needs a field for, if it does.
    fn purpose(&self, field: &Field) -> Option<&'static str> {
        let mut indexed = self.indexes.iter().flat_map(|index| &index.parts);
        if with_name(&field.attrs, "key").next().is_some() {
            Some("the primary key")
        } else if is_named(field, "meta") {
            Some("`meta`")
        } else if indexed.any(|part| part.field.ident == field.ident) {
            Some("a field with an index")
        } else {
            None
        }
    }

    /// Rejects an index that is listed by hand, although the derive lists it.
    fn check_listed(&self, path: &Path) -> Result<()> {
        let is_own = |index: &Index<'_>| {
            let constant = index.constant();
            let owners = ["Self".to_owned(), self.name.to_string()];
            path.segments.len() == 2
                && owners.iter().any(|owner| path.segments[0].ident == owner)
                && path.segments[1].ident == constant
        };
        if self.indexes.iter().any(is_own) {
            let needs = "the derive already lists this index; remove this option";
            return Err(Error::new_spanned(path, needs));
        }
        Ok(())
    }

    fn add_single(&mut self, attribute: &Attribute, field: &'a Field) -> Result<()> {
        let parts = vec![Part::of(field)];
        self.add_index(attribute, Compound { parts, name: None }, field.ty.span())
    }

    /// Adds the index of a field with `#[expires]`, unless the field has one already.
    fn add_expiry(&mut self, attribute: &Attribute, field: &'a Field) -> Result<()> {
        if attribute.meta.require_path_only().is_err() {
            let needs =
                "`#[expires]` has no options; the field holds the time at which the object expires";
            return Err(Error::new_spanned(attribute, needs));
        }
        if self.expires.is_some() {
            let needs = "an object has one time of expiry; use `#[index]` for further times";
            return Err(Error::new_spanned(attribute, needs));
        }
        self.expires = Some(self.index_of(attribute, field)?);
        Ok(())
    }

    /// Adds a reference, and the index of its field unless the field has one already.
    fn add_reference(&mut self, attribute: &Attribute, field: &'a Field) -> Result<()> {
        let reference = Reference::of(attribute, field)?;
        let index = self.index_of(attribute, field)?;
        self.refer(attribute, index, reference)
    }

    /// Adds the reference of a nested field, and the index of that field unless it has one already.
    fn add_nested_reference(&mut self, attribute: &Attribute) -> Result<()> {
        let (reference, compound) = Reference::nested(attribute, self.fields)?;
        let is_same = |index: &Index<'_>| matches!(&index.parts[..], [only] if only.name(".") == compound.parts[0].name("."));
        if let Some(index) = self.indexes.iter().position(is_same) {
            if compound.name.is_some() {
                let needs = "this field already has an index; put `name = CONSTANT` there";
                return Err(Error::new_spanned(attribute, needs));
            }
            return self.refer(attribute, index, reference);
        }
        self.add_index(attribute, compound, arguments(attribute))?;
        self.refer(attribute, self.indexes.len() - 1, reference)
    }

    fn refer(&mut self, attribute: &Attribute, index: usize, reference: Reference) -> Result<()> {
        if self.references.iter().any(|(other, _)| *other == index) {
            let needs = "a field refers to one table; use a field with an `Option` for each table";
            return Err(Error::new_spanned(attribute, needs));
        }
        self.references.push((index, reference));
        Ok(())
    }

    /// Returns the position of the index of the field that is being read. Adds that index if needed.
    fn index_of(&mut self, attribute: &Attribute, field: &'a Field) -> Result<usize> {
        let last = self.indexes.last();
        if last.is_none_or(|index| index.parts[0].field.ident != field.ident) {
            self.add_single(attribute, field)?;
        }
        Ok(self.indexes.len() - 1)
    }

    fn add_index(&mut self, attribute: &Attribute, of: Compound<'a>, span: Span) -> Result<()> {
        let index = Index {
            unique: attribute.path().is_ident("unique"),
            parts: of.parts,
            given_name: of.name,
            span,
        };
        let is_twin = |other: &&Index<'_>| other.name().eq_ignore_ascii_case(&index.name());
        if let Some(twin) = self.indexes.iter().find(is_twin) {
            let or_rename = if index.parts.len() > 1 || !index.parts[0].within.is_empty() {
                ", or add `name = OTHER_NAME`"
            } else {
                ""
            };
            let name = twin.constant();
            let needs =
                format!("there is already an index `{name}`; remove one of the two{or_rename}");
            return Err(Error::new_spanned(attribute, needs));
        }
        self.indexes.push(index);
        Ok(())
    }
}

/// Collects errors, so that the compiler shows all of them at once.
#[derive(Default)]
struct Mistakes(Option<Error>);

impl Mistakes {
    fn add(&mut self, error: Error) {
        match &mut self.0 {
            Some(first) => first.combine(error),
            none => *none = Some(error),
        }
    }

    fn check<T>(&mut self, result: Result<T>) -> Option<T> {
        result.map_err(|error| self.add(error)).ok()
    }

    fn into_result(self) -> Result<()> {
        self.0.map_or(Ok(()), Err)
    }
}

fn named_fields(input: &DeriveInput) -> Result<&Punctuated<Field, Token![,]>> {
    let fields = match &input.data {
        Data::Struct(data) => match &data.fields {
            Fields::Named(fields) if !fields.named.is_empty() => Some(&fields.named),
            _ => None,
        },
        Data::Enum(_) | Data::Union(_) => None,
    };
    let fields = fields.ok_or_else(|| {
        let needs = "`Object` can only be derived for a struct with named fields";
        Error::new_spanned(&input.ident, needs)
    })?;
    if let Some(parameter) = input.generics.params.first() {
        let needs = "`Object` cannot be derived for a generic struct, because a table has one type";
        return Err(Error::new_spanned(parameter, needs));
    }
    Ok(fields)
}

/// Returns the field with the attribute `#[key]`.
fn key_of<'a>(input: &DeriveInput, fields: &'a Punctuated<Field, Token![,]>) -> Result<&'a Field> {
    if let Some(misplaced) = with_name(&input.attrs, "key").next() {
        let needs = "`#[key]` belongs before the field that identifies an object";
        return Err(Error::new_spanned(misplaced, needs));
    }
    let mut keys = fields.iter().flat_map(|field| {
        let attributes = with_name(&field.attrs, "key");
        attributes.map(move |attribute| (attribute, field))
    });
    let Some((attribute, key)) = keys.next() else {
        let needs = "no field is marked `#[key]`; the primary key identifies an object";
        return Err(Error::new_spanned(&input.ident, needs));
    };
    if attribute.meta.require_path_only().is_err() {
        let needs = "`#[key]` has no options; a primary key is always unique";
        return Err(Error::new_spanned(attribute, needs));
    }
    match keys.next() {
        Some((second, _)) => Err(Error::new_spanned(
            second,
            "an object has one primary key; use a tuple for a key of several parts, or `#[unique]` for further keys",
        )),
        None => Ok(key),
    }
}

/// Returns the field `meta`.
fn meta_of<'a>(input: &DeriveInput, fields: &'a Punctuated<Field, Token![,]>) -> Result<&'a Field> {
    let Some(meta) = fields.iter().find(|field| is_named(field, "meta")) else {
        let needs = "a field `meta: Meta` is missing; the store keeps the version and the times of an object there";
        return Err(Error::new_spanned(&input.ident, needs));
    };
    if key_type::last_name(&meta.ty).as_deref() != Some("Meta") {
        let needs = "the field `meta` must have the store's type `Meta`; the store keeps the version and the times of an object there";
        return Err(Error::new_spanned(&meta.ty, needs));
    }
    Ok(meta)
}

/// Checks the index of a single field.
fn check_single(attribute: &Attribute, field: &Field) -> Result<()> {
    let needs = if attribute.meta.require_path_only().is_err() {
        "the index of a field has no options: write `#[index]`, or `#[unique]` if no two objects may have the same key. \
        The index of a nested field stands before the struct, as in `#[index(spec.host: String)]`"
    } else if with_name(&field.attrs, "key").next().is_some() {
        "the primary key needs no index; `Query::key` and `Query::key_range` search by it"
    } else {
        return Ok(());
    };
    Err(Error::new_spanned(attribute, needs))
}

fn arguments(attribute: &Attribute) -> Span {
    match &attribute.meta {
        Meta::List(list) => list.delimiter.span().join(),
        other => other.span(),
    }
}

/// Returns the attributes that declare an index.
fn indexing(attributes: &[Attribute]) -> impl Iterator<Item = &Attribute> {
    let attributes = attributes.iter();
    attributes.filter(|attribute| {
        let path = attribute.path();
        path.is_ident("index") || path.is_ident("unique")
    })
}

fn with_name<'a>(
    attributes: &'a [Attribute],
    name: &'a str,
) -> impl Iterator<Item = &'a Attribute> {
    let mut attributes = attributes.iter();
    std::iter::from_fn(move || attributes.find(|attribute| attribute.path().is_ident(name)))
}

fn is_named(field: &Field, name: &str) -> bool {
    field.ident.as_ref().is_some_and(|ident| ident == name)
}

/// Returns `JobRun` as `job_run`, and `HTTPRoute` as `http_route`.
fn snake_case(name: &Ident) -> String {
    let letters: Vec<char> = name.unraw().to_string().chars().collect();
    let mut out = String::new();
    for (at, letter) in letters.iter().enumerate() {
        let follows_word = at > 0 && !letters[at - 1].is_uppercase();
        let begins_word = at > 0 && letters.get(at + 1).is_some_and(|next| next.is_lowercase());
        if letter.is_uppercase() && (follows_word || begins_word) {
            out.push('_');
        }
        out.extend(letter.to_lowercase());
    }
    out
}
