//! Fields that are missing, marked wrongly, or not stored.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize, Object)]
struct Empty {
    id: u64,
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct Two {
    #[key]
    id: u64,
    #[key]
    name: String,
    meta: Meta,
    labels: HashMap<String, String>,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[key(id)]
struct KeyOfStruct {
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
struct KeyWithOption {
    #[key(unique)]
    id: u64,
    meta: Option<Meta>,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[index(zone, slot)]
struct Skipped {
    #[key]
    #[serde(skip_deserializing)]
    id: u64,
    #[serde(skip)]
    meta: Meta,
    #[unique]
    #[serde(default, skip_serializing)]
    name: String,
    zone: String,
    #[serde(rename = "place", skip)]
    slot: u32,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    labels: BTreeMap<String, String>,
}

/// Here, serde can leave out fields.
#[derive(Debug, Serialize, Deserialize, Object)]
struct Correct {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    #[serde(skip_serializing_if = "Option::is_none")]
    worker: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    labels: BTreeMap<String, String>,
    #[serde(skip)]
    cached: u32,
}

fn main() {}
