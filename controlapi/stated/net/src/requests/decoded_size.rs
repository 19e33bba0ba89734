//! Estimates the memory of a request's messages before they are decoded, by counting the entries of their lists and maps.
//!
//! Two bytes on the wire can become an entry of hundreds. The count reads each part of a request once, and keeps none. It rejects
//! nothing: where a message is malformed, the decoder stops, too.

use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

use prost::Message as _;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FileDescriptorSet};
use store_objects::wire::FILE_DESCRIPTOR_SET;

/// Length of the header of a message: a flag and the length ("Length-Prefixed-Message" in gRPC over HTTP/2).
pub(crate) const HEADER_BYTES: usize = 5;
/// Memory for a message in a list, or an entry of a map, including the spare capacity of the container.
pub(super) const ENTRY_BYTES: usize = 512;
/// The same for a text, without its characters, and for a number.
const TEXT_BYTES: usize = 64;
const NUMBER_BYTES: usize = 16;
/// The decoder's limit on nested messages.
const DEPTH_MAX: usize = 100;

static SCHEMA: LazyLock<Schema> = LazyLock::new(Schema::new);

/// The fields of each message by their numbers, and the request of each method by its path. Messages are named by their position.
struct Schema {
    messages: Vec<BTreeMap<u64, Field>>,
    requests: HashMap<String, usize>,
}

#[derive(Clone, Copy, Default)]
struct Field {
    /// Memory for each occurrence. Zero unless the field is a list or a map.
    bytes: usize,
    message: Option<usize>,
}

impl Schema {
    fn new() -> Self {
        let files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET);
        let files = files.expect("descriptors because they are generated").file;
        let mut all = Vec::new();
        for file in &files {
            let package = format!(".{}", file.package());
            collect(&package, &file.message_type, &mut all);
        }
        let positions: HashMap<_, _> = (all.iter().map(|(name, _)| &**name)).zip(0..).collect();
        let fields = |message: &DescriptorProto| {
            let fields = message.field.iter().map(|field| {
                let bytes = match (field.label(), field.r#type()) {
                    (Label::Repeated, Type::Message) => ENTRY_BYTES,
                    (Label::Repeated, Type::String | Type::Bytes) => TEXT_BYTES,
                    (Label::Repeated, _) => NUMBER_BYTES,
                    _ => 0,
                };
                let message = positions.get(field.type_name()).copied();
                let number = field.number().unsigned_abs().into();
                (number, Field { bytes, message })
            });
            fields.collect()
        };
        let mut requests = HashMap::new();
        for file in &files {
            for service in &file.service {
                for method in &service.method {
                    let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                    requests.insert(path, positions[method.input_type()]);
                }
            }
        }
        Self {
            messages: all.iter().map(|(_, message)| fields(message)).collect(),
            requests,
        }
    }
}

/// Adds messages and their nested messages, with their full names.
fn collect<'a>(
    scope: &str,
    messages: &'a [DescriptorProto],
    all: &mut Vec<(String, &'a DescriptorProto)>,
) {
    for message in messages {
        let name = format!("{scope}.{}", message.name());
        collect(&name, &message.nested_type, all);
        all.push((name, message));
    }
}

/// Counts the messages of one request.
pub(super) struct DecodedSize {
    request: usize,
    /// Bytes of the next header that have arrived, and the length in it.
    header: (usize, u32),
    message: Scan,
    largest: usize,
}

impl DecodedSize {
    /// Returns `None` for methods that are not in the descriptors. The requests of health checks and reflection have no lists.
    pub(super) fn of(path: &str) -> Option<Self> {
        Some(Self {
            request: *SCHEMA.requests.get(path)?,
            header: (0, 0),
            message: Scan::default(),
            largest: 0,
        })
    }

    /// Returns the memory for the entries of the largest message so far, in bytes.
    pub(super) const fn bytes(&self) -> usize {
        self.largest
    }

    /// Counts the next part of the request.
    pub(super) fn add(&mut self, mut part: &[u8]) {
        while let [byte, rest @ ..] = part {
            if self.message.left > 0 {
                let (own, rest) = part.split_at(part.len().min(self.message.left));
                self.message.add(own);
                self.largest = self.largest.max(self.message.bytes);
                part = rest;
                continue;
            }
            // The flag comes first; the four bytes of the length shift it out.
            self.header = (self.header.0 + 1, self.header.1 << 8 | u32::from(*byte));
            if self.header.0 == HEADER_BYTES {
                self.message = Scan {
                    left: self.header.1 as usize,
                    open: vec![(self.request, 0)],
                    ..Scan::default()
                };
                self.header = (0, 0);
            }
            part = rest;
        }
    }
}

/// The position in one message.
#[derive(Default)]
struct Scan {
    /// Bytes that have not arrived yet.
    left: usize,
    /// The messages that contain the position, each with the value of `left` at its end.
    open: Vec<(usize, usize)>,
    /// Number of groups that contain the position. No message has groups, so the decoder skips them.
    groups: usize,
    next: Next,
    /// The part of a variable-length number that has arrived, and its number of bits.
    number: (u64, u32),
    /// Bytes to ignore before `next`.
    skipped: usize,
    bytes: usize,
}

/// The meaning of the next variable-length number.
#[derive(Clone, Copy, Default)]
enum Next {
    #[default]
    Key,
    Value,
    Length(Field),
}

impl Scan {
    fn add(&mut self, mut part: &[u8]) {
        while let [byte, rest @ ..] = part {
            if self.skipped > 0 {
                let bytes = self.skipped.min(part.len());
                (self.skipped, self.left) = (self.skipped - bytes, self.left - bytes);
                part = &part[bytes..];
                continue;
            }
            if matches!(self.next, Next::Key) && self.number.1 == 0 && self.groups == 0 {
                while self.open.pop_if(|(_, end)| *end >= self.left).is_some() {}
            }
            (part, self.left) = (rest, self.left - 1);
            let (number, bits) = self.number;
            let number = number | u64::from(byte & 0x7f).unbounded_shl(bits);
            if byte & 0x80 == 0 {
                self.number = (0, 0);
                self.take(number);
            } else {
                self.number = (number, bits.saturating_add(7));
            }
        }
    }

    fn take(&mut self, number: u64) {
        match std::mem::take(&mut self.next) {
            Next::Key => self.take_key(number),
            Next::Value => {}
            Next::Length(field) => {
                let length = usize::try_from(number).map_or(self.left, |all| all.min(self.left));
                match field.message {
                    Some(message) if self.open.len() <= DEPTH_MAX => {
                        self.open.push((message, self.left - length));
                    }
                    _ => self.skipped = length,
                }
                if field.bytes == NUMBER_BYTES {
                    // A packed list has at most one number for each byte.
                    self.bytes += length * NUMBER_BYTES;
                }
            }
        }
    }

    fn take_key(&mut self, key: u64) {
        let message = self.open.last().filter(|_| self.groups == 0);
        let field = message.and_then(|(message, _)| SCHEMA.messages[*message].get(&(key >> 3)));
        let field = field.copied().unwrap_or_default();
        self.bytes += field.bytes;
        // The wire types of Protocol Buffers.
        match key & 7 {
            0 => self.next = Next::Value,
            1 => self.skipped = 8,
            2 => self.next = Next::Length(field),
            3 => self.groups += 1,
            4 => self.groups = self.groups.saturating_sub(1),
            _ => self.skipped = 4,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use store_objects::wire::task_spec::Runtime;
    use store_objects::wire::{
        ContainerSpec, CreateServiceRequest, Mount, ServiceSpec, Shared, TaskSpec,
    };

    use super::*;

    fn count(messages: &[&[u8]], part_bytes: usize) -> usize {
        let mut body = Vec::new();
        for message in messages {
            body.push(0);
            body.extend(u32::try_from(message.len()).unwrap().to_be_bytes());
            body.extend(*message);
        }
        let mut size = DecodedSize::of("/docker.swarmkit.v1.Control/CreateService").unwrap();
        body.chunks(part_bytes).for_each(|part| size.add(part));
        size.bytes()
    }

    /// Returns a request whose image looks like many mounts.
    fn request(mounts: usize, texts: usize, labels: usize) -> Vec<u8> {
        let labels = (0..labels).map(|key| (key.to_string(), String::new()));
        let container = ContainerSpec {
            image: "\x42\x00".repeat(100),
            mounts: vec![Mount::default(); mounts],
            env: vec![String::new(); texts],
            labels: labels.collect(),
            ..ContainerSpec::default()
        };
        let task = Some(Shared::new(TaskSpec {
            runtime: Some(Runtime::Container(container)),
            force_update: u64::MAX,
            ..TaskSpec::default()
        }));
        let spec = Some(ServiceSpec {
            task,
            ..ServiceSpec::default()
        });
        CreateServiceRequest { spec }.encode_to_vec()
    }

    proptest! {
        #[test]
        fn entries_are_counted_wherever_the_parts_end(mounts in 0..200_usize, texts in 0..200_usize, labels in 0..20_usize, part in 1..400_usize) {
            let messages = [&request(0, 0, 0)[..], &[], &request(mounts, texts, labels), &request(0, 0, 0)];
            prop_assert_eq!(count(&messages, part), (mounts + labels) * ENTRY_BYTES + texts * TEXT_BYTES);
        }

        /// The decoder ignores unknown fields, whatever they contain.
        #[test]
        fn no_prefix_hides_entries_that_the_decoder_reads(prefix in prop::collection::vec(prop::sample::select(&[0_u8, 1, 2, 10, 16, 17, 18, 19, 20, 21, 128][..]), 0..8)) {
            let group = [&[19, 10, u8::try_from(prefix.len()).unwrap()][..], &prefix, &[20]].concat();
            prop_assert_eq!(count(&[&[group, request(9, 0, 0)].concat()], 3), 9 * ENTRY_BYTES);
            let message = [prefix, request(9, 0, 0)].concat();
            let counted = count(&[&message], 3);
            let spec = CreateServiceRequest::decode(&message[..]).ok().and_then(|request| request.spec);
            prop_assert!(spec.is_none_or(|spec| spec.task.is_none()) || counted >= 9 * ENTRY_BYTES);
        }
    }
}
