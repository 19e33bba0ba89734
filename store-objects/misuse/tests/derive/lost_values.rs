//! A field is stored whole, or not at all.

use std::sync::atomic::AtomicU64;
use std::sync::{Mutex, RwLock};

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object};

#[derive(Debug, Serialize, Deserialize, Object)]
struct User {
    #[key]
    id: u64,
    meta: Meta,
    #[serde(default, skip_serializing)]
    password_hash: String,
    #[serde(skip_deserializing)]
    rank: u8,
    hits: AtomicU64,
    tags: Mutex<Vec<String>>,
    pair: Option<(std::sync::RwLock<u8>, u8)>,
    until: Option<ZonedDateTime>,
}

#[derive(Debug, Serialize, Deserialize)]
struct ZonedDateTime;

#[derive(Debug, Serialize, Deserialize)]
struct Cell;

/// These fields lose nothing that the program has meant to store.
#[derive(Debug, Serialize, Deserialize, Object)]
struct Correct {
    #[key]
    id: u64,
    meta: Meta,
    cells: Vec<Cell>,
    #[serde(skip)]
    hits: AtomicU64,
    #[serde(skip_serializing, skip_deserializing)]
    cache: RwLock<u8>,
}

fn main() {}
