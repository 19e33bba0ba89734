//! Random specs go to a client and back. They come from the descriptors, so a field that is neither translated nor kept fails these tests.

use std::net::Ipv4Addr;
use std::sync::LazyLock;

use proptest::prelude::*;
use prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, Value,
};
use store_objects::wire::{self, ServiceSpec};

use crate::json::{self, FromJson as _, ToJson as _};
use crate::objects::kept::PreserveFields as _;
use crate::objects::task_spec::container_mut;

static POOL: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(wire::FILE_DESCRIPTOR_SET).unwrap());

proptest! {
    #[test]
    fn an_update_that_changes_nothing_keeps_the_spec(seed: u64) {
        let stored = Random { state: seed, leaves_out: true }.spec();
        prop_assert_eq!(sent_back(&stored, &stored), stored);
    }

    #[test]
    fn a_new_image_changes_no_other_field(seed: u64) {
        let stored = Random { state: seed, leaves_out: false }.spec();
        let mut changed = stored.clone();
        container_mut(changed.task.as_mut().unwrap()).unwrap().image = "new".into();
        changed.update.as_mut().unwrap().parallelism = 0;
        prop_assert_eq!(sent_back(&changed, &stored), changed);
    }

    #[test]
    fn the_letter_case_of_names_does_not_matter(seed: u64) {
        let mut spec = Random { state: seed, leaves_out: true }.spec();
        // Its profile is in base64, and the only value with capital letters.
        container_mut(spec.task.as_mut().unwrap()).unwrap().privileges = None;
        prop_assert_eq!(read(&spec.to_json().to_ascii_lowercase()), read(&spec.to_json()));
    }
}

fn read(text: &[u8]) -> ServiceSpec {
    ServiceSpec::read(&json::Value::parse(text).unwrap()).unwrap()
}

fn sent_back(spec: &ServiceSpec, stored: &ServiceSpec) -> ServiceSpec {
    let mut spec = read(&spec.to_json());
    spec.preserve_fields(stored);
    spec
}

struct Random {
    state: u64,
    /// Whether a third of the fields is missing.
    leaves_out: bool,
}

impl Random {
    fn spec(mut self) -> ServiceSpec {
        let descriptor = POOL
            .get_message_by_name("docker.swarmkit.v1.ServiceSpec")
            .unwrap();
        self.message(&descriptor).transcode_to().unwrap()
    }

    /// Returns a positive number that suits every field, also nanoseconds.
    fn number(&mut self) -> u32 {
        self.state = self
            .state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.state >> 35) as u32 + 1
    }

    fn text(&mut self) -> String {
        format!("{}\"\\\n\0é{{", self.number())
    }

    fn one_of<T>(&mut self, items: impl Iterator<Item = T>) -> T {
        let mut items: Vec<_> = items.collect();
        items.swap_remove(self.number() as usize % items.len())
    }

    fn message(&mut self, descriptor: &MessageDescriptor) -> DynamicMessage {
        let mut fields: Vec<_> = descriptor.fields().collect();
        fields.retain(|field| {
            let is_required = matches!(field.name(), "annotations" | "task" | "target");
            field.containing_oneof().is_none()
                && (is_required || !self.leaves_out || !self.number().is_multiple_of(3))
        });
        for oneof in descriptor.oneofs() {
            fields.push(
                self.one_of(
                    oneof
                        .fields()
                        .filter(|field| !matches!(field.name(), "attachment" | "generic")),
                ),
            );
        }
        let mut message = DynamicMessage::new(descriptor.clone());
        for field in fields {
            let value = if field.is_map() {
                Value::Map([(MapKey::String(self.text()), Value::String(self.text()))].into())
            } else if field.is_list() {
                Value::List(vec![self.value(&field), self.value(&field)])
            } else {
                self.value(&field)
            };
            message.set_field(&field, value);
        }
        message
    }

    fn value(&mut self, field: &FieldDescriptor) -> Value {
        let number = self.number();
        match field.kind() {
            Kind::Message(descriptor) => Value::Message(self.message(&descriptor)),
            Kind::Enum(descriptor) => Value::EnumNumber(
                self.one_of(
                    descriptor
                        .values()
                        .filter(|value| value.name() != "CLUSTER"),
                )
                .number(),
            ),
            Kind::String if field.parent_message().name() == "TmpfsOptions" => {
                Value::String(format!(r#"[["uid","{number}"]]"#))
            }
            Kind::String if field.name() == "nameservers" => {
                Value::String(Ipv4Addr::from_bits(number).to_string())
            }
            Kind::String => Value::String(self.text()),
            Kind::Bytes => Value::Bytes(self.text().into()),
            Kind::Bool => Value::Bool(number.is_multiple_of(2)),
            Kind::Float => Value::F32(f32::from(number.to_le_bytes()[0]) / 255.0),
            Kind::Int32 => Value::I32(number.cast_signed()),
            Kind::Int64 => Value::I64(number.into()),
            Kind::Uint32 => Value::U32(number),
            _ => Value::U64(u64::MAX - u64::from(number)),
        }
    }
}
