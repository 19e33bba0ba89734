//! The tables promise `Encoding::ENCODING_IS_EXACT`, so the store does not read their objects back. These tests show that the promise holds.
//!
//! Only the sign of a `max_failure_ratio` of -0 is lost, and -0 equals 0.

use std::collections::HashMap;

use proptest::prelude::*;
use proptest::test_runner::TestRng;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, Value};
use store_core::DynObject;
use store_core::{Event, Schema as _};
use store_objects::{Orchestration, for_kinds, wire};

use crate::support::Sample;

/// prost decodes no more levels of messages.
const RECURSION_LIMIT: usize = 100;

fn descriptor(kind: &str) -> MessageDescriptor {
    static POOL: std::sync::LazyLock<DescriptorPool> =
        std::sync::LazyLock::new(|| DescriptorPool::decode(wire::FILE_DESCRIPTOR_SET).unwrap());
    let name = format!("docker.swarmkit.v1.{kind}");
    POOL.get_message_by_name(&name).unwrap()
}

/// Whether no value of a message has more than this many levels. False for a recursive message.
fn is_within(levels: usize, message: &MessageDescriptor) -> bool {
    let mut inner = message.fields().map(|field| field.kind());
    levels > 0
        && inner.all(|kind| {
            kind.as_message()
                .is_none_or(|inner| is_within(levels - 1, inner))
        })
}

/// Returns a message in which each field is missing, has its default, or has a random value.
fn message(descriptor: &MessageDescriptor, random: &mut TestRng) -> DynamicMessage {
    let mut message = DynamicMessage::new(descriptor.clone());
    for field in descriptor.fields() {
        let (kind, len) = (field.kind(), random.next_u32() % 3);
        let value = if let Some(entry) = kind.as_message().filter(|_| field.is_map()) {
            let mut entries = HashMap::new();
            for _ in 0..len {
                let key = value(&entry.map_entry_key_field().kind(), random);
                let value = value(&entry.map_entry_value_field().kind(), random);
                entries.insert(key.into_map_key().unwrap(), value);
            }
            Value::Map(entries)
        } else if field.is_list() {
            Value::List((0..len).map(|_| value(&kind, random)).collect())
        } else if len == 0 {
            continue;
        } else {
            value(&kind, random)
        };
        message.set_field(&field, value);
    }
    message
}

fn value(kind: &Kind, random: &mut TestRng) -> Value {
    let (short, long) = (random.next_u32(), random.next_u64());
    let short = [short, short % 8, u32::MAX, 1 << 31][short as usize % 4];
    match kind {
        _ if random.next_u32().is_multiple_of(5) => Value::default_value(kind),
        Kind::Message(inner) => Value::Message(message(inner, random)),
        Kind::Bool => Value::Bool(true),
        Kind::Enum(_) => Value::EnumNumber(short.cast_signed()),
        Kind::Int32 => Value::I32(short.cast_signed()),
        Kind::Uint32 => Value::U32(short),
        Kind::Int64 => Value::I64(long.cast_signed()),
        Kind::Uint64 => Value::U64(long),
        Kind::Float => Value::F32(f32::from_bits(short)),
        Kind::String => Value::String(format!("\0é{short}")),
        Kind::Bytes => Value::Bytes(long.to_le_bytes().to_vec().into()),
        other => panic!("add values of {other:?}"),
    }
}

fn survives<O: Sample + Message + Default>(kind: &str, random: &mut TestRng) {
    const { assert!(O::ENCODING_IS_EXACT) };
    let bytes = message(&descriptor(kind), random).encode_to_vec();
    let object = DynObject::new::<Orchestration, O>(<O as Message>::decode(bytes.as_slice()).unwrap().into());
    let change = Event::Created(object.clone());
    let (mut logged, mut saved) = (Vec::new(), Vec::new());
    Orchestration::def().encode_changes(std::slice::from_ref(&change), &mut logged);
    assert_eq!(logged.len(), change.encoded_len());
    Orchestration::def().write_record(&object, &mut saved);
    let from_log = Orchestration::def().decode_changes(&logged).unwrap()[0]
        .object()
        .clone();
    let from_state = Orchestration::def()
        .read_record(&mut saved.as_slice())
        .unwrap()
        .unwrap();
    for read in [from_log, from_state] {
        // NaN does not equal itself, but looks the same.
        let is_equal = read.of::<O>().unwrap() == object.of::<O>().unwrap();
        assert!(
            is_equal || format!("{read:?}") == format!("{object:?}"),
            "{object:?}"
        );
        let mut again = Vec::new();
        Orchestration::def().write_record(&read, &mut again);
        assert_eq!(again, saved);
    }
}

#[test]
fn no_object_can_reach_the_recursion_limit() {
    macro_rules! check {
        ($($kind:ident $name:ident $details:tt)+) => {
            $(assert!(is_within(RECURSION_LIMIT, &descriptor(stringify!($kind))), stringify!($name));)+
        };
    }
    for_kinds!(check);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn every_object_survives_the_log_and_a_checkpoint(mut random in Just(()).prop_perturb(|(), random| random)) {
        macro_rules! check {
            ($($kind:ident $name:ident $details:tt)+) => {
                $(survives::<wire::$kind>(stringify!($kind), &mut random);)+
            };
        }
        for_kinds!(check);
    }
}
