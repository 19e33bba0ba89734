//! The service's half of `get`, `list`, `history`, `put` and `delete`.
//!
//! | module | |
//! |---|---|
//! | `bare` | prints and reads an object with the guards of an export |
//! | `form` | converts the objects and the keys of a table from and to JSON |
//! | `difference` | shows which fields differ between two objects |
//! | `cause` | names the command that has made a version |
//! | `history` | reads the versions of an object from the log |
//! | `change` | checks a change, and has the leader make it |

mod bare;
mod cause;
mod change;
mod difference;
mod form;
mod history;

use std::io::Write;

use serde::{Deserialize, Serialize};
use store_core::{DynObject, Schema, Snapshot, Store};

use self::change::Confirmation;
use self::form::Form;
use crate::Result;

/// A request about one table. Keys and objects are as the operator has written them.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) table: String,
    pub(crate) action: Action,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Action {
    Get {
        key: String,
        allow_stale: bool,
    },
    List {
        allow_stale: bool,
    },
    History {
        key: String,
        allow_stale: bool,
    },
    Put {
        object: String,
        is_confirmed: bool,
    },
    Delete {
        key: String,
        if_version: Option<u64>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        if_cascade: Option<usize>,
        is_confirmed: bool,
    },
}

/// Writes the output of a request. A change flushes its difference before it is made.
pub(crate) fn answer<S: Schema>(
    store: &Store<S>,
    request: &Request,
    out: &mut dyn Write,
) -> Result {
    let form = &Form::<S>::of(&request.table)?;
    match &request.action {
        Action::Get { key, allow_stale } => {
            let object = stored(form, &view(store, *allow_stale)?, key)?;
            Ok(writeln!(out, "{}", (form.pretty)(&object)?)?)
        }
        Action::List { allow_stale } => (form.list)(&view(store, *allow_stale)?, out),
        Action::History { key, allow_stale } => {
            history::write(store, &view(store, *allow_stale)?, form, key, out)
        }
        Action::Put {
            object,
            is_confirmed,
        } => change::put(
            store,
            &store.view_latest().wait()?,
            form,
            object,
            *is_confirmed,
            out,
        ),
        &Action::Delete {
            ref key,
            if_version,
            if_cascade,
            is_confirmed,
        } => {
            let old = stored(form, &store.view_latest().wait()?, key)?;
            let flags = Confirmation {
                if_version,
                if_cascade: if_cascade.unwrap_or(0),
                is_confirmed,
            };
            change::delete(store, form, &old, flags, out)
        }
    }
}

fn view<S: Schema>(store: &Store<S>, allows_stale: bool) -> Result<Snapshot<S>> {
    if allows_stale {
        return Ok(store.try_view()?);
    }
    let latest = store.view_latest().wait();
    Ok(latest.map_err(|error| {
        format!("{error}. `--allow-stale` reads the state that this process has")
    })?)
}

fn stored<S: Schema>(form: &Form<S>, state: &Snapshot<S>, key: &str) -> Result<DynObject> {
    let (key, table) = (form.key(key), form.table);
    form.get(state, &key).map_or_else(
        || {
            key.check()?;
            Err(format!("table `{table}` has no object with the key `{}`; `list` shows all, and `history` a deletion", key.text).into())
        },
        Ok,
    )
}
