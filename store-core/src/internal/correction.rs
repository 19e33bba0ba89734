//! An operator's change of one object. `store-cli` sends it from any member, and `store-service` receives it on the leader.
//!
//! A message is `MARK`, a `MessagePack` value, and for a request the encoding of the new object. The two members may run different
//! builds. So a request has hashes of both objects, and a leader of another build refuses it unless it sees the same content.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tracing::Instrument as _;

use crate::commit::draft::Draft;
use crate::commit::trace::COMMITS;
use crate::object::error::TransactionError;
use crate::object::reference::ReferenceError;
use crate::schema::Schema;
use crate::schema::dyn_object::DynObject;
use crate::schema::row::Row;
use crate::store::Store;
use crate::view::snapshot::Snapshot;

/// No `MessagePack` value begins with this byte, so no command does.
const MARK: u8 = 0xc1;

const OTHER_BUILD: &str = "the leader runs another build, which reads this object differently; run the command on the leader";

/// A change of one object.
#[derive(Serialize, Deserialize)]
struct Correction {
    table: String,
    format: u32,
    key: Vec<u8>,
    old: Option<Seen>,
    new: Option<Seen>,
    /// Otherwise the leader only tries it.
    is_confirmed: bool,
    /// The number of further objects that the operator expects a cascade to delete. Release 0.3 sends none, and ignores it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cascade: Option<usize>,
    /// The sender's build. Release 0.3 sends none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    build: Option<u64>,
}

/// An object as a member has decoded it.
#[derive(PartialEq, Serialize, Deserialize)]
struct Seen {
    version: u64,
    content: Option<u128>,
}

impl Seen {
    fn of(object: &DynObject) -> Self {
        Self {
            version: object.meta().version.get(),
            content: object.erased().content_hash(),
        }
    }
}

/// What a correction has done, or would do.
#[derive(Debug, Serialize, Deserialize)]
pub struct Corrected {
    pub version: u64,
    /// The number of further objects that a cascade deletes, by table.
    pub cascade: BTreeMap<String, usize>,
}

/// Returns the object with an encoded key.
#[must_use]
pub fn get<S: Schema>(state: &Snapshot<S>, ordinal: usize, key: &[u8]) -> Option<DynObject> {
    let table = state.any.root.tables.any(ordinal);
    table.slot(key).map(|slot| table.object(slot))
}

/// Returns the request for a change from `old` to `new`, or `None` if there is neither.
///
/// `confirmed` is the number of further objects that its cascade may delete. With `None`, the leader only tries the change.
#[must_use]
pub fn request<S: Schema>(
    store: &Store<S>,
    old: Option<&DynObject>,
    new: Option<&DynObject>,
    confirmed: Option<usize>,
) -> Option<Vec<u8>> {
    let object = old.or(new)?;
    let mut message = encode(&Correction {
        table: object.table().to_owned(),
        format: object.kind().format,
        key: object.key(),
        old: old.map(Seen::of),
        new: new.map(Seen::of),
        is_confirmed: confirmed.is_some(),
        cascade: confirmed,
        build: Some(store.core.shared.program.build().0),
    });
    message.extend(new.map_or_default(DynObject::encoded));
    Some(message)
}

/// Whether a forwarded message is such a request.
#[must_use]
pub fn is_request(message: &[u8]) -> bool {
    message.first() == Some(&MARK)
}

/// Carries out a request on the leader, and returns the answer.
pub async fn answer<S: Schema>(store: &Store<S>, request: &[u8]) -> Vec<u8> {
    let Some((correction, body)) = decode::<Correction>(request) else {
        return encode(&Err::<Corrected, _>(OTHER_BUILD));
    };
    let name = correction.new.as_ref().map_or("delete", |_| "put");
    let build = store.core.shared.program.build().0;
    let ended = store
        .update_async(|tx| correction.apply(tx.draft, body, build))
        .instrument(tracing::debug_span!(target: COMMITS, "subcommand", name));
    encode(&match ended.await {
        Ok(committed) => {
            let ((corrected, key), table) = (committed.value, &correction.table);
            tracing::warn!(
                table,
                key,
                version = corrected.version,
                "`{name}` has corrected an object"
            );
            Ok(corrected)
        }
        Err(TransactionError::Rejected(Stop::Tried(corrected))) => Ok(corrected),
        Err(TransactionError::Rejected(Stop::Refused(why))) => {
            Err(format!("nothing was changed: {why}"))
        }
        Err(TransactionError::Aborted(reason)) => Err(format!("nothing was changed: {reason}")),
        Err(TransactionError::Unknown { reason, .. }) => Err(unknown(&reason)),
    })
}

/// Returns the text for a correction whose outcome is unknown.
pub fn unknown(reason: &dyn std::fmt::Display) -> String {
    format!(
        "the change may have been made: {reason}. `get` shows the object, and repeating the command is safe"
    )
}

/// Reads the answer to a request.
///
/// # Errors
/// The text for the operator.
pub fn read_answer(answer: &[u8]) -> Result<Corrected, String> {
    let earlier =
        "nothing was changed: the leader runs a release without this subcommand; upgrade it first";
    decode(answer).ok_or(earlier)?.0
}

/// Why a transaction is not committed.
enum Stop {
    Tried(Corrected),
    Refused(String),
}

impl<T: std::fmt::Display> From<T> for Stop {
    fn from(why: T) -> Self {
        Self::Refused(why.to_string())
    }
}

impl Correction {
    /// Returns the result, and the key as a text.
    fn apply(
        &self,
        draft: &mut Draft,
        body: &[u8],
        build: u64,
    ) -> Result<(Corrected, String), Stop> {
        let mut kinds = draft.tables.kinds().iter();
        let kind = kinds.find(|it| (it.table(), it.format) == (&*self.table, self.format));
        let kind = kind.ok_or(OTHER_BUILD)?;
        let ordinal = kind.ordinal;
        let row = draft
            .tables
            .any(ordinal)
            .slot(&self.key)
            .map(|slot| Row { ordinal, slot });
        let old = row.map(|row| Seen::of(&draft.tables.object(row)));
        if old.as_ref().map(|it| it.version) != self.old.as_ref().map(|it| it.version) {
            return Err("the object has changed meanwhile; `get` it again".into());
        }
        let new = self.new.as_ref().map(|_| kind.decode(self.format, body));
        let new = new.transpose().map_err(|_| OTHER_BUILD)?;
        // One build reads an object in one way, although a hash set in it changes the hash.
        if self.build != Some(build) && (old != self.old || new.as_ref().map(Seen::of) != self.new)
        {
            return Err(OTHER_BUILD.into());
        }
        draft.correct(row, new).map_err(|error| match error.rule() {
            Some(ReferenceError::CascadeTooLarge { table, key, .. }) => format!(
                "its cascade is too large for one transaction; first delete some of the objects that refer to it, such as {table} \
                 `{key}`, or remove them all from an export"
            ),
            _ => error.to_string(),
        })?;
        draft.check_fits()?;
        // A cascade comes before its object.
        let (own, others) = draft.changes.split_last().ok_or(OTHER_BUILD)?;
        let mut corrected = Corrected {
            version: draft.setting.version.get(),
            cascade: BTreeMap::new(),
        };
        for change in others {
            *corrected
                .cascade
                .entry(change.object().table().to_owned())
                .or_default() += 1;
        }
        if self
            .cascade
            .is_some_and(|expected| expected != others.len())
        {
            return Err(
                "its cascade has changed meanwhile; repeat the command without `--yes`".into(),
            );
        }
        if !self.is_confirmed {
            return Err(Stop::Tried(corrected));
        }
        Ok((corrected, own.object().erased().key_text()))
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut message = vec![MARK];
    let written = rmp_serde::encode::write_named(&mut message, value);
    written.expect("a message has only numbers and text");
    message
}

/// Returns the value of a message, and the bytes after it.
fn decode<T: DeserializeOwned>(message: &[u8]) -> Option<(T, &[u8])> {
    let mut rest = message.strip_prefix(&[MARK])?;
    Some((rmp_serde::from_read(&mut rest).ok()?, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_and_its_answer_keep_their_format() {
        for bytes in [
            &include_bytes!("../../tests/fixtures/correction-1")[..],
            include_bytes!("../../tests/fixtures/correction-1-cascade"),
        ] {
            let (request, answer) = decode::<Correction>(bytes).unwrap();
            let corrected = read_answer(answer).unwrap();
            assert_eq!((&*request.table, corrected.cascade["run"]), ("job", 5));
            let again = [encode(&request), encode(&Ok::<_, String>(corrected))];
            assert_eq!(again.concat(), bytes);
        }
    }
}
