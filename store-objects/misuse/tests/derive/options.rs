//! Options that do not exist, have a wrong value, or are given twice.

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(name = "jobs")]
struct Unknown {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object]
struct WithoutOption {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(table = "")]
struct Nameless {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(table = jobs)]
struct NameWithoutQuotes {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(table = "jobs")]
#[object(table = "runs")]
struct NameTwice {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(index = "BY_TEAM")]
struct IndexInQuotes {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(index = BY_TEAM, index = BY_TEAM)]
struct IndexTwice {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(index = Self::BY_NAME)]
struct IndexOfField {
    #[key]
    id: u64,
    meta: Meta,
    #[index]
    name: String,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(format = "2")]
struct FormatInQuotes {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(format = 0)]
struct FormatZero {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(format = 2, format = 3)]
struct FormatTwice {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(format = 2, older(2 = Unknown))]
struct OlderIsCurrent {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(older(1 = Unknown))]
struct OlderWithoutFormat {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(format = 3, older(1 = Unknown, 1 = Unknown))]
struct OlderTwice {
    #[key]
    id: u64,
    meta: Meta,
}

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(format = 2, older(Unknown))]
struct OlderWithoutNumber {
    #[key]
    id: u64,
    meta: Meta,
}

fn main() {}
