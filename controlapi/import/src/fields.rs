//! Splits an encoded message into its fields, and finds those that our `.proto` files lack. The decoder would drop them in silence.

use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

use prost::{Message as _, decode_length_delimiter};
use prost_types::{DescriptorProto, FileDescriptorSet};
use store_objects::wire::FILE_DESCRIPTOR_SET;

/// The fields of each message by their numbers, each with the name of its type.
static MESSAGES: LazyLock<HashMap<String, BTreeMap<usize, String>>> = LazyLock::new(|| {
    let set = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("a tool has encoded it");
    let mut messages = HashMap::new();
    for file in &set.file {
        collect(
            &format!(".{}", file.package()),
            &file.message_type,
            &mut messages,
        );
    }
    messages
});

fn collect(
    scope: &str,
    types: &[DescriptorProto],
    messages: &mut HashMap<String, BTreeMap<usize, String>>,
) {
    for message in types {
        let name = format!("{scope}.{}", message.name());
        collect(&name, &message.nested_type, messages);
        let fields = message.field.iter().filter_map(|field| {
            Some((
                field.number().try_into().ok()?,
                field.type_name().to_owned(),
            ))
        });
        messages.insert(name, fields.collect());
    }
}

pub(crate) struct Field<'a> {
    pub(crate) number: usize,
    /// The field with its key and length.
    pub(crate) whole: &'a [u8],
    pub(crate) value: &'a [u8],
}

/// Returns the fields of a message. The last item is an error if the message is malformed.
pub(crate) fn fields(mut bytes: &[u8]) -> impl Iterator<Item = Result<Field<'_>, &'static str>> {
    std::iter::from_fn(move || {
        let field = (!bytes.is_empty()).then(|| first(bytes))?;
        bytes = field
            .as_ref()
            .map_or(&[], |field| &bytes[field.whole.len()..]);
        Some(field.ok_or("a message is malformed"))
    })
}

fn first(bytes: &[u8]) -> Option<Field<'_>> {
    let mut rest = bytes;
    let key = decode_length_delimiter(&mut rest).ok()?;
    let len = match key & 7 {
        0 => rest.iter().position(|byte| *byte < 0x80)? + 1,
        1 => 8,
        2 => decode_length_delimiter(&mut rest).ok()?,
        5 => 4,
        _ => return None,
    };
    Some(Field {
        number: key >> 3,
        value: rest.get(..len)?,
        whole: &bytes[..bytes.len() - rest.len() + len],
    })
}

/// Names the first unknown field in a message of SwarmKit. Call it after decoding, which limits the depth.
pub(crate) fn unknown(message: &str, bytes: &[u8]) -> Option<String> {
    let known = MESSAGES.get(message)?;
    fields(bytes)
        .flatten()
        .find_map(|field| match known.get(&field.number) {
            Some(inner) if inner.is_empty() => None,
            Some(inner) => unknown(inner, field.value),
            None => {
                let name = message.rsplit('.').next().unwrap_or(message);
                Some(format!("field {} of `{name}`", field.number))
            }
        })
}
