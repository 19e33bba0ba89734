//! Reads recorded cases and compares their responses.

#![allow(unreachable_pub, reason = "a test is not a library")]

mod cluster;
mod compare;
pub mod differences;
mod roots;

use std::collections::HashMap;

pub use cluster::Cluster;
pub use compare::{compare, is_same_text};

/// Names and contents of the files. The first one contains the fixtures.
const FILES: [(&str, &str); 2] = [
    (
        "control-api-cases.tsv",
        include_str!("../../fixtures/control-api-cases.tsv"),
    ),
    (
        "control-api-cases-2.tsv",
        include_str!("../../fixtures/control-api-cases-2.tsv"),
    ),
];

/// The code of a request that succeeds.
pub const OK: &str = "OK";

/// A request and its recorded response.
pub struct Case {
    /// File and line.
    pub place: String,
    pub rpc: String,
    pub setup: Vec<String>,
    pub request: String,
    /// The name of the gRPC status code.
    pub code: &'static str,
    pub message: String,
    pub result: String,
}

/// An object that a case needs in the store.
pub struct Fixture {
    /// Whether `kind` is an RPC. Otherwise it is the kind of the object.
    pub is_rpc: bool,
    pub kind: String,
    pub json: String,
}

/// Returns the fixtures by name, and the cases in order.
pub fn read() -> (HashMap<String, Fixture>, Vec<Case>) {
    let mut fixtures = HashMap::new();
    let mut cases = Vec::new();
    let lines = FILES.iter().flat_map(|(name, file)| {
        let lines = file.lines().enumerate();
        lines.map(move |(line, text)| (format!("{name}:{}", line + 1), text))
    });
    for (place, text) in lines {
        let fields: Vec<&str> = text.split('\t').collect();
        match fields[..] {
            ["#F", name, op, kind, json] => {
                assert!(
                    ["rpc", "put"].contains(&op),
                    "{place}: unknown operation {op}"
                );
                let fixture = Fixture {
                    is_rpc: op == "rpc",
                    kind: kind.into(),
                    json: json.into(),
                };
                assert!(
                    fixtures.insert(name.to_owned(), fixture).is_none(),
                    "fixture {name} is there twice"
                );
            }
            [comment, ..] if comment.starts_with('#') => {}
            ["rpc", ..] => {}
            [rpc, setup, request, code, message, result] => cases.push(Case {
                place,
                rpc: rpc.into(),
                setup: setup
                    .split(' ')
                    .filter(|name| *name != "-")
                    .map(str::to_owned)
                    .collect(),
                request: request.into(),
                code,
                message: message.into(),
                result: result.into(),
            }),
            _ => panic!("{place} has {} fields: {text}", fields.len()),
        }
    }
    assert!(cases.len() > 500, "the file is complete");
    (fixtures, cases)
}
