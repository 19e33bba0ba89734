//! Applies the events of one connection. It has no clock and no I/O.
//!
//! Invariant: it returns objects only together with the position at which they were the whole result.

use std::any::Any;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use rpds::RedBlackTreeMapSync;
use serde::Deserialize;
use serde_json::value::RawValue;
use sse_core::{MessageEvent, SseDecoder, SseEvent};
use store_core::Position;

use super::recent_keys::RecentKeys;
use crate::client::ClientOptions;
use crate::error::{ClientError, printable};

/// The memory of an entry beside its key and its object, roughly.
const ENTRY_BYTES: usize = 128;

const OF_ONE_TYPE: &str = "a mirror decodes all objects as its one type";

type AnyObject = Arc<dyn Any + Send + Sync>;
pub(super) type Decode = fn(&str) -> serde_json::Result<AnyObject>;

/// A persistent map, so a change copies only one path, whichever views the user holds.
#[derive(Clone, Default)]
pub(super) struct Objects {
    pub(super) entries: RedBlackTreeMapSync<String, Entry>,
    pub(super) recent: RecentKeys,
    bytes: usize,
}

pub(super) struct Entry {
    object: AnyObject,
    bytes: usize,
    /// A hash of its JSON, which shows whether a new whole result has changed it.
    pub(super) hash: u64,
    /// As in its [`Change`].
    is_string: bool,
}

/// A whole result.
pub(super) struct Step {
    pub(super) objects: Objects,
    pub(super) position: Position,
    /// The ID with which another connection resumes here.
    pub(super) id: Option<Arc<str>>,
    /// For a heartbeat, the time from the request to its read. The objects have not changed then.
    pub(super) heartbeat: Option<Duration>,
}

pub(super) struct Copier<'a> {
    options: &'a ClientOptions,
    decode: Decode,
    events: SseDecoder,
    stage: Stage,
    objects: Objects,
    was_reset: bool,
}

#[derive(Clone, Copy)]
enum Stage {
    BeforeResult,
    InResult,
    Following,
}

/// The fields stay undecoded until the type is known, because an unknown event may use their names otherwise.
#[derive(Deserialize)]
struct Event<'a> {
    r#type: String,
    #[serde(borrow)]
    changes: Option<&'a RawValue>,
    position: Option<&'a RawValue>,
    elapsed_ms: Option<&'a RawValue>,
    message: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Change<'a> {
    put: Option<String>,
    delete: Option<String>,
    /// It marks a string such as `80`, whose text a key of another JSON type can have, too.
    #[serde(default)]
    is_string: bool,
    #[serde(borrow)]
    object: Option<&'a RawValue>,
}

impl Entry {
    pub(super) fn object<T: 'static>(&self) -> &T {
        self.object.downcast_ref().expect(OF_ONE_TYPE)
    }

    pub(super) fn shared<T: Send + Sync + 'static>(&self) -> Arc<T> {
        Arc::clone(&self.object).downcast().expect(OF_ONE_TYPE)
    }
}

impl<'a> Copier<'a> {
    /// `resumed` has the objects at the event whose ID the request has named.
    pub(super) fn new(
        options: &'a ClientOptions,
        decode: Decode,
        resumed: Option<Objects>,
    ) -> Self {
        Self {
            options,
            decode,
            events: SseDecoder::with_limit(
                NonZeroUsize::new(options.event_bytes_max).unwrap_or(NonZeroUsize::MIN),
            ),
            stage: resumed
                .as_ref()
                .map_or(Stage::BeforeResult, |_| Stage::Following),
            objects: resumed.unwrap_or_default(),
            was_reset: false,
        }
    }

    /// Reads up to the next whole result. Returns `None` when the bytes are used up. After an error, the connection must end.
    pub(super) fn next(&mut self, bytes: &mut &[u8]) -> Result<Option<Step>, ClientError> {
        let (option, max) = ("event_bytes_max", self.options.event_bytes_max);
        while let Some(event) = self.events.next(bytes) {
            if let SseEvent::Message(message) =
                event.map_err(|_| ClientError::TooLarge { option, max })?
                && message.event == "message"
                && let Some(step) = self.read(message)?
            {
                return Ok(Some(step));
            }
        }
        Ok(None)
    }

    /// Whether the server has begun a whole result.
    pub(super) const fn was_reset(&self) -> bool {
        self.was_reset
    }

    fn read(&mut self, message: MessageEvent) -> Result<Option<Step>, ClientError> {
        let event: Event = serde_json::from_str(&message.data).map_err(malformed)?;
        let mut heartbeat = None;
        match (&*event.r#type, self.stage) {
            ("reset", _) => {
                (self.stage, self.objects) = (Stage::InResult, Objects::default());
                self.was_reset = true;
                return Ok(None);
            }
            ("portion", Stage::InResult) => {
                return self.apply(field(event.changes)?).map(|()| None);
            }
            ("complete", Stage::InResult) => self.stage = Stage::Following,
            ("changes", Stage::Following) => self.apply(field(event.changes)?)?,
            ("heartbeat", Stage::Following) => {
                heartbeat = Some(Duration::from_millis(field(event.elapsed_ms)?));
            }
            (kind @ ("portion" | "complete" | "changes" | "heartbeat"), _) => {
                return Err(malformed(format!("`{kind}` is out of order")));
            }
            ("error", _) => {
                let why = printable(&field::<String>(event.message)?);
                return Err(ClientError::Connection(format!(
                    "the server has ended the stream: {why}"
                )));
            }
            _ => return Ok(None),
        }
        Ok(Some(Step {
            objects: self.objects.clone(),
            position: field::<String>(event.position)?
                .parse()
                .map_err(malformed)?,
            id: message.last_event_id.filter(|id| !id.is_empty()),
            heartbeat,
        }))
    }

    fn apply(&mut self, changes: Vec<Change<'_>>) -> Result<(), ClientError> {
        let Objects {
            entries,
            recent,
            bytes: total,
        } = &mut self.objects;
        for change in changes {
            let is_put = change.put.is_some();
            let key = change.put.or(change.delete).ok_or_else(|| {
                ClientError::undecodable("a change", "it is no put and no delete")
            })?;
            let is_string = change.is_string;
            let old = entries.get(&key);
            if is_put && old.is_some_and(|it| it.is_string != is_string) {
                return Err(ClientError::Undecodable(printable(&format!(
                    "two keys have the text {key:?}, and only one of them is a string; remove `#[serde(untagged)]` from the key's type"
                ))));
            }
            *total -= old.map_or(0, |old| old.bytes);
            if matches!(self.stage, Stage::Following) {
                recent.push(key.clone());
            }
            if is_put {
                let json = change.object.unwrap_or(RawValue::NULL).get();
                let object = (self.decode)(json).map_err(|error| {
                    ClientError::undecodable(&format!("the object {key:?}"), error)
                })?;
                let bytes = key.len() + json.len() + ENTRY_BYTES;
                *total += bytes;
                entries.insert_mut(
                    key,
                    Entry {
                        object,
                        bytes,
                        hash: BuildHasherDefault::<DefaultHasher>::new().hash_one(json),
                        is_string,
                    },
                );
            } else {
                entries.remove_mut(&key);
            }
        }
        let (option, max) = ("mirror_bytes_max", self.options.mirror_bytes_max);
        (*total <= max)
            .then_some(())
            .ok_or(ClientError::TooLarge { option, max })
    }
}

fn field<'a, T: Deserialize<'a>>(json: Option<&'a RawValue>) -> Result<T, ClientError> {
    serde_json::from_str(json.unwrap_or(RawValue::NULL).get()).map_err(malformed)
}

/// A proxy may have damaged the stream, so another connection may succeed.
fn malformed(cause: impl std::fmt::Display) -> ClientError {
    ClientError::Connection(printable(&format!(
        "the stream has a malformed event: {cause}"
    )))
}

#[cfg(test)]
mod tests {
    use serde_json::{Map, Value};

    use super::*;

    /// `recorded.test.js` of `store-inspect` checks `mirror.js` against the same file.
    #[test]
    fn recorded_streams_give_the_states_of_mirror_js_in_pieces_of_any_size() {
        let recorded: Value =
            serde_json::from_str(include_str!("../../tests/fixtures/streams-1.json")).unwrap();
        let (options, decode): (_, Decode) = (ClientOptions::default(), |json| {
            Ok(Arc::new(serde_json::from_str::<Value>(json)?))
        });
        for size in [1, 2, 7, 100, usize::MAX] {
            let (mut states, mut last) = (Vec::new(), None::<Step>);
            for connection in recorded["connections"].as_array().unwrap() {
                let resumed = last
                    .as_ref()
                    .filter(|it| it.id.is_some())
                    .map(|it| it.objects.clone());
                let mut copier = Copier::new(&options, decode, resumed);
                for mut piece in connection.as_str().unwrap().as_bytes().chunks(size) {
                    while let Ok(Some(step)) = copier.next(&mut piece) {
                        let objects = step
                            .objects
                            .entries
                            .iter()
                            .map(|(key, it)| (key.clone(), it.object::<Value>().clone()));
                        states.push(Value::from(objects.collect::<Map<_, _>>()));
                        last = Some(step);
                    }
                }
            }
            states.dedup();
            assert_eq!(Value::from(states), recorded["states"]);
        }
    }
}
