//! Compares the translation with objects that real engines showed in both forms.

mod addresses;
mod round_trip;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor};
use serde_json::{Value as Json, json};
use store_objects::wire::{self, Cluster, Config, Network, Node, Secret, Service, Task};

use super::cluster::{self, Swarm};
use super::network::Summary;
use super::task::TaskWriter;
use crate::error::Result;
use crate::json::{FromJson, ToJson as _, Value};

/// A part of the name of some pairs, which begins with their engine and kind; the end of the path at which they differ; the reason.
type Exception = (&'static str, &'static str, &'static str);

#[rustfmt::skip]
const SHOWN: &[Exception] = &[
    ("20.10", "/NoNewPrivileges", "added after API 1.41"),
    ("20.10", "/Volumes", "added after API 1.41"),
    ("20.10", "/EnableIPv4", "added after API 1.41"),
    ("host", "/VirtualIPs", "it has no address, so it is left out"),
    ("init external ca", "/CACert", "empty, so it is left out"),
    ("raw plugin", "/PluginSpec", "plugin services are not supported"),
];

#[rustfmt::skip]
const STORED: &[Exception] = &[
    ("service", "/networks/target", "the handler replaces names with IDs"),
    ("registry auth", "/pullOptions", "the handler takes them from a header"),
    ("update/rollback", "/env", "a rollback stores the previous spec"),
    ("state rollback completed", "/args", "a rollback stores the previous spec"),
    ("secret", "/data", "the recording cannot show it"),
    ("network", "/gateway", "Docker's allocator writes it into the spec"),
    ("network/ipam", "ipam.serial", "Docker's allocator writes it into the spec"),
    ("20.10", "/startInterval", "added after API 1.41"),
    ("20.10", "/noNewPrivileges", "added after API 1.41"),
    ("network/subnet", "/refused", "auxiliary addresses are not supported; Docker drops them"),
    ("default log driver", "/logDriver", "Docker drops the setting"),
    ("readonly recursive", "/readonlyforcerecursive", "Docker drops the setting"),
    ("readonly not recursive", "/bindOptions", "Docker drops the setting"),
    ("create mountpoint", "/bindOptions", "Docker drops the setting"),
    ("external ca", "/refused", "external CAs are not supported"),
    ("cluster", "/refused", "cluster volumes are not supported"),
    ("raw plugin", "/refused", "plugin services are not supported"),
];

struct Pair {
    name: String,
    json: Json,
    /// SwarmKit's object, encoded.
    encoded: Vec<u8>,
}

impl Pair {
    fn object<M: prost::Message + Default>(&self) -> M {
        M::decode(&*self.encoded).unwrap()
    }
}

#[test]
fn objects_are_shown_as_docker_shows_them() {
    compare(SHOWN, 359, |pair| {
        let shown = match pair.json["kind"].as_str()? {
            "config" => pair.object::<Config>().to_json(),
            "network" => Summary(&pair.object()).to_json(),
            "node" => pair.object::<Node>().to_json(),
            "secret" => pair.object::<Secret>().to_json(),
            "service" => pair.object::<Service>().to_json(),
            "swarm" => Swarm(pair.object()).to_json(),
            _ => {
                let mut out = Vec::new();
                TaskWriter::default()
                    .write(pair.object::<Task>().encode_to_vec().into(), &mut out)
                    .unwrap();
                out
            }
        };
        let mut sides = [
            serde_json::from_slice(&shown).unwrap(),
            pair.json["docker"].clone(),
        ];
        // An engine that runs a network shows its own view. The handler passes that on.
        if pair.json["docker"]["Peers"].is_array() {
            for side in &mut sides {
                for member in ["Containers", "Created", "Labels", "Peers"] {
                    side[member] = Json::Null;
                }
            }
        }
        Some(sides.into())
    });
}

#[test]
fn requests_are_stored_as_docker_stores_them() {
    compare(STORED, 324, |pair| {
        let request = &parsed(pair.json.get("request")?);
        Some(match pair.json["kind"].as_str()? {
            "config" => both(FromJson::read(request), pair.object::<Config>().spec),
            "network" => both(FromJson::read(request), pair.object::<Network>().spec),
            "node" => both(FromJson::read(request), pair.object::<Node>().spec),
            "secret" => both(FromJson::read(request), pair.object::<Secret>().spec),
            "service" => both(FromJson::read(request), pair.object::<Service>().spec),
            _ => {
                let stored = pair.object::<Cluster>().spec;
                // `swarm init` is not translated, so its result serves as the request.
                let is_init = pair.json["call"] == "POST /swarm/init";
                let shown = &parsed(&pair.json["docker"]["Spec"]);
                let mut spec = wire::ClusterSpec::default();
                spec.annotations.get_or_insert_default().name = "default".into();
                spec.acceptance_policy.get_or_insert_default();
                let updated = cluster::update(&mut spec, if is_init { shown } else { request });
                both(updated.map(|()| spec), stored)
            }
        })
    });
}

fn parsed(json: &Json) -> Value {
    Value::parse(&json.to_json()).unwrap()
}

/// Returns our spec and Docker's. If we refuse the request, they differ only at `/refused`.
fn both<T: serde::Serialize>(ours: Result<T>, dockers: Option<T>) -> (Json, Json) {
    match ours {
        Ok(ours) => (json!(ours), json!(dockers.unwrap())),
        Err(error) => (json!({ "refused": error.to_string() }), json!({})),
    }
}

/// Fails for each difference without an exception, and for each exception that is not needed.
fn compare(exceptions: &[Exception], count: usize, sides: impl Fn(&Pair) -> Option<(Json, Json)>) {
    let mut unused: BTreeSet<_> = exceptions.iter().collect();
    let (mut compared, mut unexpected) = (0, Vec::new());
    for pair in pairs() {
        let Some((ours, dockers)) = sides(&pair) else {
            continue;
        };
        compared += 1;
        differences("", Some(&ours), Some(&dockers), &mut |path, text| {
            let applies =
                |(name, end, _): &&Exception| pair.name.contains(name) && path.ends_with(end);
            match exceptions.iter().find(applies) {
                Some(exception) => _ = unused.remove(exception),
                None => unexpected.push(format!("{}: {path}: {text}", pair.name)),
            }
        });
    }
    assert!(unexpected.is_empty(), "{}", unexpected.join("\n"));
    assert_eq!((unused, compared), (BTreeSet::new(), count));
}

fn differences(
    path: &str,
    ours: Option<&Json>,
    dockers: Option<&Json>,
    found: &mut dyn FnMut(&str, String),
) {
    match (ours, dockers) {
        (Some(Json::Object(ours)), Some(Json::Object(dockers))) => {
            for key in ours.keys().chain(dockers.keys()).collect::<BTreeSet<_>>() {
                differences(
                    &format!("{path}/{key}"),
                    ours.get(key),
                    dockers.get(key),
                    found,
                );
            }
        }
        (Some(Json::Array(ours)), Some(Json::Array(dockers))) => {
            for index in 0..ours.len().max(dockers.len()) {
                differences(path, ours.get(index), dockers.get(index), found);
            }
        }
        _ if ours == dockers => {}
        _ => found(
            path,
            format!("{} instead of {}", json!(ours), json!(dockers)),
        ),
    }
}

/// Returns all pairs but those of cluster volumes, which the API refuses.
fn pairs() -> Vec<Pair> {
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures");
    let stacks = fs::read_dir(fixtures.join("stacks"))
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let files = stacks.filter(|path| path.extension().is_some_and(|end| end == "jsonl"));
    let text: String = files
        .chain([fixtures.join("conversions.jsonl")])
        .map(|path| fs::read_to_string(path).unwrap())
        .collect();
    let pool = DescriptorPool::decode(wire::FILE_DESCRIPTOR_SET).unwrap();
    let pair = |line| {
        let json: Json = serde_json::from_str(line).unwrap();
        let [engine, kind, name] =
            ["engine", "kind", "name"].map(|key| json[key].as_str().unwrap());
        let field = if kind == "swarm" { "cluster" } else { kind };
        let object = pool
            .get_message_by_name("docker.swarmkit.v1.Object")
            .unwrap();
        let descriptor = object.get_field_by_name(field).unwrap().kind();
        let encoded = message(descriptor.as_message().unwrap(), &json["protobuf"]).encode_to_vec();
        let name = format!("{engine} {kind} {name}");
        (kind != "volume").then_some(Pair {
            name,
            json,
            encoded,
        })
    };
    text.lines().filter_map(pair).collect()
}

/// Reads the fixtures' form of a message, in which times, durations and wrappers are messages like all others.
fn message(descriptor: &MessageDescriptor, json: &Json) -> DynamicMessage {
    use prost_reflect::{MapKey, Value};
    let value = |kind: &Kind, json: &Json| match kind {
        Kind::Message(descriptor) => Value::Message(message(descriptor, json)),
        Kind::Enum(_) => Value::EnumNumber(read(json)),
        Kind::String => Value::String(read(json)),
        Kind::Bytes => Value::Bytes(STANDARD.decode(read::<String>(json)).unwrap().into()),
        Kind::Bool => Value::Bool(read(json)),
        Kind::Float => Value::F32(read(json)),
        Kind::Int32 => Value::I32(read(json)),
        Kind::Int64 => Value::I64(read(json)),
        Kind::Uint32 => Value::U32(read(json)),
        _ => Value::U64(read(json)),
    };
    let mut message = DynamicMessage::new(descriptor.clone());
    for (name, json) in json.as_object().unwrap() {
        let field = descriptor.get_field_by_name(name).expect(name);
        let value = match (json, field.kind()) {
            (Json::Array(items), kind) => {
                Value::List(items.iter().map(|item| value(&kind, item)).collect())
            }
            (Json::Object(map), Kind::Message(entry)) if field.is_map() => {
                let kind = entry.map_entry_value_field().kind();
                Value::Map(
                    map.iter()
                        .map(|(key, item)| (MapKey::String(key.clone()), value(&kind, item)))
                        .collect(),
                )
            }
            (_, kind) => value(&kind, json),
        };
        message.set_field(&field, value);
    }
    message
}

fn read<T: serde::de::DeserializeOwned>(json: &Json) -> T {
    T::deserialize(json).unwrap()
}
