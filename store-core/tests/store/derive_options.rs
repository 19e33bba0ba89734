//! What the attributes of `#[derive(Object)]` do, beyond what its README shows.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU8;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use store_core::Encoding as _;
use store_core::{Index, Meta, Object, Query, Table};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[unique(zone, slot, kind)]
#[object(table = "machines", index = Self::BY_NAME_LENGTH, index = BY_EVEN_SLOT)]
struct MachineV2 {
    #[key]
    name: Box<str>,
    meta: Meta,
    zone: String,
    slot: u32,
    kind: u8,
    #[index]
    r#type: BTreeSet<String>,
    #[index]
    serial: Vec<u8>,
    #[unique]
    address: Option<[u8; 4]>,
}

impl MachineV2 {
    const BY_NAME_LENGTH: Index<Self, u32> = Index::non_unique("length", |machine, keys| {
        keys.push(&u32::try_from(machine.name.len()).unwrap_or(u32::MAX));
    });
}

const BY_EVEN_SLOT: Index<MachineV2, bool> =
    Index::non_unique("even", |machine, keys| keys.push(&(machine.slot % 2 == 0)));

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(path, number)]
struct HTTPRoute {
    #[key]
    number: u64,
    meta: Meta,
    path: Vec<u8>,
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct JobRun {
    #[key]
    number: u64,
    meta: Meta,
}

fn machine(name: &str, slot: u32) -> Arc<MachineV2> {
    Arc::new(MachineV2 {
        name: name.into(),
        zone: "north".to_owned(),
        slot,
        r#type: ["small", "new"].map(str::to_owned).into(),
        serial: vec![0, 1],
        address: (slot == 1).then_some([10, 0, 0, 1]),
        ..MachineV2::default()
    })
}

#[test]
fn every_index_finds_its_objects() {
    let table = Table::from_objects([machine("ant", 1), machine("beetle", 2)]).unwrap();
    let found = |query: Query<MachineV2>| {
        let names = table.find(query).map(|machine| &*machine.name);
        names.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(found(Query::key("ant")), "ant");
    assert_eq!(found(MachineV2::BY_TYPE.eq("new")), "ant beetle");
    assert_eq!(found(MachineV2::BY_SERIAL.eq(&[0, 1])), "ant beetle");
    assert_eq!(found(MachineV2::BY_ADDRESS.all()), "ant");
    assert_eq!(found(MachineV2::BY_ADDRESS.eq(&[10, 0, 0, 1])), "ant");
    assert_eq!(found(MachineV2::BY_NAME_LENGTH.eq(&6)), "beetle");
    assert_eq!(found(BY_EVEN_SLOT.eq(&true)), "beetle");

    let place = MachineV2::BY_ZONE_AND_SLOT_AND_KIND;
    assert_eq!(found(place.eq(&("north".into(), 2, 0))), "beetle");
    assert_eq!(found(place.prefix(&("north".into(), None))), "ant beetle");
    assert_eq!(found(place.prefix(&("north".into(), Some(1)))), "ant");
    assert_eq!(found(place.prefix(&("nort".into(), None))), "");
}

#[test]
fn a_compound_unique_index_rejects_duplicates() {
    let error = Table::from_objects([machine("ant", 1), machine("bee", 1)]).unwrap_err();
    assert!(
        error
            .to_string()
            .contains("conflicts with an existing object"),
        "{error}"
    );
}

#[test]
fn the_table_has_the_name_of_the_struct_unless_another_is_given() {
    let tables = [MachineV2::TABLE, JobRun::TABLE, HTTPRoute::TABLE];
    assert_eq!(tables, ["machines", "job_run", "http_route"]);
}

#[test]
fn an_object_survives_encoding_and_decoding() {
    let mut bytes = Vec::new();
    let machine = machine("ant", 1);
    machine.encode(&mut bytes);
    let decoded = MachineV2::decode(&bytes).unwrap();
    assert_eq!(format!("{decoded:?}"), format!("{machine:?}"));
}

#[test]
fn a_macro_can_insert_the_types_of_fields() {
    macro_rules! table {
        ($name:ident, $meta:ty, $($field:ident: $type:ty),+) => {
            #[derive(Debug, Serialize, Deserialize, Object)]
            #[index(a, b)]
            struct $name {
                #[key]
                id: u64,
                meta: $meta,
                $(#[index] $field: $type,)+
            }
        };
    }
    table!(Inserted, Meta, a: String, b: u8, c: Option<String>);
    let _: [Index<Inserted, str>; 2] = [Inserted::BY_A, Inserted::BY_C];
    let _: Index<Inserted, (String, u8)> = Inserted::BY_A_AND_B;
}

/// Declares a table whose fields come from the caller of the macro.
macro_rules! table {
    ($name:ident { $($field:ident: $type:ty),+ }) => {
        #[derive(Debug, Serialize, Deserialize, Object)]
        struct $name {
            #[key]
            id: u64,
            meta: Meta,
            $(#[index] $field: $type),+
        }
    };
}

table!(ByMacro { name: String, tags: Vec<u8> });

#[test]
fn a_macro_can_declare_a_table() {
    let indexes = format!("{:?} {:?}", ByMacro::BY_NAME, ByMacro::BY_TAGS);
    assert!(indexes.contains("name") && indexes.contains("tags"));
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Spec {
    host: String,
    peers: Vec<IpAddr>,
    limits: Limits,
    selector: BTreeMap<char, usize>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Limits {
    cpus: NonZeroU8,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[index(spec.host: String)]
#[unique(spec.peers: Vec<IpAddr>, name = BY_PEER)]
#[index(spec.selector: BTreeMap<char, usize>)]
#[index(spec.host: String, desc(spec.limits.cpus: NonZeroU8), address, name = BY_SIZE)]
struct Vm {
    #[key]
    address: SocketAddr,
    meta: Meta,
    spec: Spec,
    #[index]
    labels: BTreeMap<String, String>,
}

fn vm(number: u8, host: &str, tier: &str) -> Arc<Vm> {
    let cpus = NonZeroU8::new(number).unwrap();
    Arc::new(Vm {
        address: ([10, 0, 0, 1], number.into()).into(),
        meta: Meta::default(),
        spec: Spec {
            host: host.to_owned(),
            peers: vec![[10, 0, 1, number].into(), [u16::from(number); 8].into()],
            limits: Limits { cpus },
            selector: [('z', usize::from(number % 2))].into(),
        },
        labels: [("tier", tier), (host, "")]
            .map(|(key, value)| (key.into(), value.into()))
            .into(),
    })
}

#[test]
fn nested_fields_and_maps_have_indexes_that_follow_updates() {
    let mut vms =
        Table::from_objects([vm(1, "a", "web"), vm(2, "a", "db"), vm(3, "b", "web")]).unwrap();
    let ports = |vms: &Table<Vm>, query| {
        vms.find(query)
            .map(|vm| vm.address.port())
            .collect::<Vec<_>>()
    };
    assert_eq!(Vm::BY_SPEC_HOST.name(), "spec_host");
    assert_eq!(ports(&vms, Query::key(&([10, 0, 0, 1], 2).into())), [2]);
    assert_eq!(ports(&vms, Vm::BY_SPEC_HOST.eq("a")), [1, 2]);
    assert_eq!(ports(&vms, Vm::BY_PEER.eq(&[10, 0, 1, 3].into())), [3]);
    assert_eq!(ports(&vms, Vm::BY_SPEC_SELECTOR.eq(&('z', 1))), [1, 3]);
    assert_eq!(ports(&vms, Vm::BY_SIZE.with("a").all()), [2, 1]);
    assert_eq!(
        ports(&vms, Vm::BY_LABELS.with("tier").with("web").all()),
        [1, 3]
    );
    assert_eq!(ports(&vms, Vm::BY_LABELS.with("tier").all()), [2, 1, 3]);
    let tiers = |prefix| ports(&vms, Vm::BY_LABELS.with("tier").prefix(prefix));
    assert_eq!(
        ["", "w", "web", "web\0", "x"].map(tiers),
        [&[2, 1, 3][..], &[1, 3], &[1, 3], &[], &[]]
    );
    assert!(ports(&vms, Vm::BY_LABELS.with("tie").prefix("r")).is_empty());

    vms.update(vm(1, "b", "db")).unwrap();
    vms.check_invariants();
    assert_eq!(ports(&vms, Vm::BY_SPEC_HOST.eq("b")), [1, 3]);
    assert_eq!(ports(&vms, Vm::BY_SIZE.with("b").all()), [3, 1]);
    assert_eq!(ports(&vms, Vm::BY_LABELS.with("a").all()), [2]);
    assert_eq!(
        ports(&vms, Vm::BY_LABELS.with("tier").with("web").all()),
        [3]
    );
}
