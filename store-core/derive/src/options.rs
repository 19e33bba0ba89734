//! The options in `#[object(...)]`.

use proc_macro2::Span;
use quote::ToTokens as _;
use syn::ext::IdentExt as _;
use syn::meta::ParseNestedMeta;
use syn::parse::{Parse, ParseBuffer, ParseStream};
use syn::punctuated::Punctuated;
use syn::{
    Attribute, Error, Ident, LitInt, LitStr, Meta, Path, Result, Token, Type, parenthesized,
};

/// The options of a table.
#[derive(Default)]
pub(crate) struct Options {
    /// The name of the table, if it is not that of the struct.
    pub(crate) table: Option<String>,
    /// Indexes that are written by hand.
    pub(crate) indexes: Vec<Path>,
    /// The version of the encoding, if it is not the first.
    pub(crate) format: Option<u32>,
    pub(crate) older: Vec<Older>,
    pub(crate) dropped: Vec<FieldPath>,
    /// The promise that every object comes back unchanged from its encoding.
    pub(crate) exact: Option<()>,
    /// Whether values are stored in the form that they have in JSON.
    pub(crate) readable: Option<()>,
    /// Whether the log may store a deleted object as the default one with its key.
    pub(crate) tombstone: Option<()>,
    /// Only for the receipts of `store-service`, so errors do not list it.
    pub(crate) outside_quota: Option<()>,
}

/// The type that reads an earlier format.
pub(crate) struct Older {
    pub(crate) format: LitInt,
    pub(crate) reader: Type,
}

impl Parse for Older {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        let format = input.parse()?;
        input.parse::<Token![=]>()?;
        let reader = input.parse()?;
        Ok(Self { format, reader })
    }
}

/// The stored names that lead to a field, such as `spec.email`. A step may be in quotes, and `*` stands for any key of a map.
pub(crate) struct FieldPath {
    pub(crate) text: String,
    span: Span,
}

impl Parse for FieldPath {
    fn parse(input: ParseStream<'_>) -> Result<Self> {
        let step = |input: ParseStream<'_>| {
            if input.parse::<Option<Token![*]>>()?.is_some() {
                Ok("*".to_owned())
            } else if input.peek(LitStr) {
                Ok(input.parse::<LitStr>()?.value())
            } else {
                Ok(Ident::parse_any(input)?.unraw().to_string())
            }
        };
        let span = input.span();
        let steps = Punctuated::<_, Token![.]>::parse_separated_nonempty_with(input, step)?;
        let text = Vec::from_iter(steps).join(".");
        Ok(Self { text, span })
    }
}

const ALL: &str = "`table = \"name\"`, `index = CONSTANT`, `format = NUMBER`, `older(NUMBER = Type)`, `dropped(field)`, \
    `readable`, `exact` and `tombstone`";

impl Options {
    /// Reads the options of a struct.
    pub(crate) fn of<'a>(attributes: impl Iterator<Item = &'a Attribute>) -> Result<Self> {
        let mut options = Self::default();
        for attribute in attributes {
            if !matches!(&attribute.meta, Meta::List(list) if !list.tokens.is_empty()) {
                let needs = format!("`#[object(...)]` needs an option; there are {ALL}");
                return Err(Error::new_spanned(attribute, needs));
            }
            attribute.parse_nested_meta(|option| options.read(&option))?;
        }
        options.check_older()?;
        if let (Some(field), 1) = (options.dropped.first(), options.format.unwrap_or(1)) {
            let needs = "removing a field needs a new format, so that earlier releases do not misread the objects; add `format = 2`";
            return Err(Error::new(field.span, needs));
        }
        Ok(options)
    }

    fn read(&mut self, option: &ParseNestedMeta<'_>) -> Result<()> {
        if option.path.is_ident("table") {
            let name: LitStr = value(option, "`table = \"name\"`, with quotes")?;
            if !(1..=255).contains(&name.value().len()) {
                let needs = "the name of a table has 1 to 255 bytes";
                return Err(Error::new(name.span(), needs));
            }
            set_once(&mut self.table, name.value(), option)
        } else if option.path.is_ident("index") {
            let index: Path = value(option, "`index = CONSTANT`, without quotes")?;
            let text = |path: &Path| path.to_token_stream().to_string();
            if self.indexes.iter().any(|other| text(other) == text(&index)) {
                return Err(Error::new_spanned(index, "this index is listed twice"));
            }
            self.indexes.push(index);
            Ok(())
        } else if option.path.is_ident("format") {
            let format: LitInt = value(option, "`format = NUMBER`, without quotes")?;
            match format.base10_parse()? {
                0 => Err(Error::new(format.span(), "the first format is 1")),
                number => set_once(&mut self.format, number, option),
            }
        } else if option.path.is_ident("older") {
            let older = list(option.input);
            let needs = "write `older(NUMBER = Type)`";
            self.older
                .extend(older.map_err(|error| Error::new(error.span(), needs))?);
            Ok(())
        } else if option.path.is_ident("dropped") {
            let needs = "write `dropped(field)`, or `dropped(spec.email)` for a nested field";
            let dropped = list(option.input).map_err(|error| Error::new(error.span(), needs));
            self.dropped.extend(dropped?);
            Ok(())
        } else if option.path.is_ident("exact") {
            set_flag(&mut self.exact, "exact", option)
        } else if option.path.is_ident("readable") {
            set_flag(&mut self.readable, "readable", option)
        } else if option.path.is_ident("tombstone") {
            set_flag(&mut self.tombstone, "tombstone", option)
        } else if option.path.is_ident("outside_quota") {
            set_flag(&mut self.outside_quota, "outside_quota", option)
        } else {
            Err(option.error(format!("unknown option; there are {ALL}")))
        }
    }

    /// Checks that each format is older than the current one, and has one reader.
    fn check_older(&self) -> Result<()> {
        let current = self.format.unwrap_or(1);
        let mut seen = Vec::new();
        for Older { format, .. } in &self.older {
            let number: u32 = format.base10_parse()?;
            let mistake = if !(1..current).contains(&number) {
                format!(
                    "an older format must be less than the current one, {current}; set that with `format = NUMBER`"
                )
            } else if seen.contains(&number) {
                "this format is listed twice".to_owned()
            } else {
                seen.push(number);
                continue;
            };
            return Err(Error::new(format.span(), mistake));
        }
        Ok(())
    }
}

fn list<T: Parse>(input: ParseStream<'_>) -> Result<Punctuated<T, Token![,]>> {
    let content;
    parenthesized!(content in input);
    Punctuated::parse_terminated(&content)
}

/// Returns the value of an option. Any mistake in it is answered with the right form.
fn value<T: Parse>(option: &ParseNestedMeta<'_>, form: &str) -> Result<T> {
    let value = option.value().and_then(ParseBuffer::parse);
    value.map_err(|error| Error::new(error.span(), format!("write {form}")))
}

fn set_flag(flag: &mut Option<()>, name: &str, option: &ParseNestedMeta<'_>) -> Result<()> {
    if !option.input.is_empty() && !option.input.peek(Token![,]) {
        return Err(option.error(format!("write `{name}` without a value, or leave it out")));
    }
    set_once(flag, (), option)
}

fn set_once<T>(current: &mut Option<T>, value: T, option: &ParseNestedMeta<'_>) -> Result<()> {
    match current.replace(value) {
        Some(_) => Err(option.error("this option is given twice; keep one")),
        None => Ok(()),
    }
}
