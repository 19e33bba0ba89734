//! Looks up the names of objects, because other objects and the error messages of the server contain only IDs.

use std::collections::{BTreeMap, BTreeSet};

use tonic::Status;

use crate::connect::Client;
use crate::error::Error;
use crate::kind::Kind;
use crate::requests::name_of;
use crate::selection::Selection;

/// Length of an ID in characters.
const ID_LEN: usize = 25;

/// Returns objects by ID, without those that the server does not return.
pub(crate) async fn by_id<K: Kind>(
    client: &mut Client,
    ids: impl IntoIterator<Item = &String>,
) -> BTreeMap<String, K> {
    let ids: BTreeSet<_> = ids.into_iter().filter(|id| !id.is_empty()).collect();
    if ids.is_empty() {
        return BTreeMap::new();
    }
    let selection = Selection {
        id_prefixes: ids.into_iter().cloned().collect(),
        ..Selection::default()
    };
    let objects = K::list(client, &selection).await.unwrap_or_default();
    objects
        .into_iter()
        .map(|object| (object.id().to_owned(), object))
        .collect()
}

/// Adds the name of each object to the messages of the server: `service tk7...` becomes `service web (tk7...)`.
pub(crate) async fn add_to(client: &mut Client, error: &mut Error) {
    let errors: Vec<&mut Error> = match error {
        Error::NotApplied { failures, .. } => failures.iter_mut().map(|(_, error)| error).collect(),
        error => vec![error],
    };
    for error in errors {
        if let Error::Status(status) = error {
            **status = named(client, status).await;
        }
    }
}

async fn named(client: &mut Client, status: &Status) -> Status {
    let mut words: Vec<String> = Vec::new();
    for word in status.message().split(' ') {
        let id = word.trim_end_matches([',', ';', ':', '.']);
        let noun = words.last().map_or_default(String::as_str);
        let name = if is_id(id) {
            name_of(client, noun, id).await
        } else {
            None
        };
        let is_new = |name: &String| !status.message().contains(&format!("({name})"));
        words.push(match name.filter(is_new) {
            Some(name) => format!("{name} ({id}){}", &word[id.len()..]),
            None => word.into(),
        });
    }
    Status::new(status.code(), words.join(" "))
}

fn is_id(word: &str) -> bool {
    word.len() == ID_LEN
        && word
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte.is_ascii_lowercase())
}
