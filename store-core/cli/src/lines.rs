//! Turns objects into the lines of an export, and lines into objects.

use std::io::Write as _;
use std::sync::Arc;
use std::time::SystemTime;

use proposer::Version;
use serde_json::value::RawValue;
use store_core::__private::messagepack::content_hash;
use store_core::internal::json_fields::{self, Refused};
use store_core::internal::offline::{self, Decoded};
use store_core::{Event, Meta, Object, Schema, Snapshot};

use crate::Result;
use crate::format::{GUARD, Line, VALUE_BYTES_MAX};
use crate::json::{Encoded, Form, Numbers, read_base64, write_base64};

const TOOLS: &str = "edit it with jq 1.7 or later, or with a text editor";
const EDITED_BESIDE_BASE64: &str = "the line has `base64`, which would replace its edited `object`; to keep your edit, remove `base64`, \
    which loses the stored fields that `object` does not show";

/// The lines of consecutive objects.
#[derive(Default)]
pub(crate) struct Lines {
    pub(crate) text: Vec<u8>,
    pub(crate) objects: usize,
    /// The sum of their fingerprints.
    pub(crate) sum: u64,
    /// The objects that JSON cannot represent: the number of lines before each, and its name with the reason.
    pub(crate) encoded: Vec<(usize, String)>,
}

/// What an import does with edited objects.
pub(crate) struct Stamp {
    /// The version of the export. An object from a later export counts as edited.
    pub(crate) exported: Version,
    pub(crate) version: Version,
    pub(crate) now: SystemTime,
    /// The limit of a transaction. A store could not even delete a larger object.
    pub(crate) payload_bytes_max: usize,
}

pub(crate) struct Imported {
    pub(crate) object: Decoded,
    pub(crate) fingerprint: u64,
    /// The fingerprint that its line states.
    pub(crate) origin: Option<u64>,
    /// Its name, if it is edited or new.
    pub(crate) edited: Option<String>,
}

#[derive(Debug, thiserror::Error)]
#[error("the object takes at least {bytes} bytes, but a transaction has at most {max}; shorten it")]
struct TooLarge {
    bytes: usize,
    max: usize,
}

/// The encoding of an object as its JSON shows it.
#[derive(Clone, Copy)]
struct Shown<'a> {
    bytes: &'a [u8],
    /// Whether a stowed value has other bytes than the stored ones.
    is_renewed: bool,
}

pub(crate) fn write<S: Schema, O: Object, F: Form<O>>(
    state: &Snapshot<S>,
    objects: &[&Arc<O>],
) -> Result<Lines> {
    let head = format!(r#"{{"table":{},"#, serde_json::to_string(O::TABLE)?);
    let (mut lines, mut bytes) = (Lines::default(), Vec::new());
    for object in objects.iter().map(|it| &***it) {
        let out = &mut lines.text;
        let line = out.len();
        out.extend(head.as_bytes());
        let whole = offline::record_with_unknown_fields(state, object);
        let whole = whole.map_err(|error| format!("{}: {error}", offline::name(object)))?;
        let renewed = offline::renew(object, &mut bytes);
        let is_own_encoding = matches!(renewed, Ok(false));
        let written = renewed.and_then(|is_renewed| {
            let shown = Shown {
                bytes: &bytes,
                is_renewed,
            };
            write_json::<O, F>(object, shown, whole.as_deref(), line, out)
        });
        if let Err(error) = written {
            out.truncate(line + head.len());
            out.extend(br#""base64":"#);
            write_record(object, whole.as_deref(), out)?;
            let note = format!("{}: {error}", offline::name(object));
            lines.encoded.push((lines.objects, note));
        }
        if !is_own_encoding {
            bytes.clear();
            object.encode(&mut bytes);
        }
        let hash = offline::fingerprint(object, &bytes);
        writeln!(out, r#","hash":"{hash:016x}"}}"#)?;
        (lines.objects, lines.sum) = (lines.objects + 1, lines.sum.wrapping_add(hash));
    }
    Ok(lines)
}

/// Appends the encoding of an object. `whole` replaces it if the object has unknown fields.
fn write_record<O: Object>(object: &O, whole: Option<&[u8]>, out: &mut Vec<u8>) -> Result {
    match whole {
        Some(record) => write_base64(record, out),
        None => Encoded::write(object, out, &mut Numbers::default()),
    }
}

/// Appends an object and its guards to the line that begins at `line`. Fails unless an import would get the same object from it.
fn write_json<O: Object, F: Form<O>>(
    object: &O,
    shown: Shown<'_>,
    whole: Option<&[u8]>,
    line: usize,
    out: &mut Vec<u8>,
) -> Result {
    /// More than the guards and the hash take.
    const END_BYTES: usize = 100;
    out.extend(br#""object":"#);
    let start = out.len();
    let guards = write_exact::<O, F>(object, shown.bytes, out)?;
    if shown.is_renewed || whole.is_some() {
        // Another release has written the object, and JSON shows only what this one knows of it.
        let hash = json_hash(&out[start..])?;
        write!(out, r#","object_hash":"{hash}","base64":"#)?;
        write_record(object, whole, out)?;
    }
    if out.len() - line + END_BYTES > VALUE_BYTES_MAX {
        return Err(format!("its line would exceed {} MiB", VALUE_BYTES_MAX >> 20).into());
    }
    for (name, value) in guards {
        write!(out, r#","{name}":{value}"#)?;
    }
    Ok(())
}

/// Appends the JSON of an object, and returns the guards that it needs, by name. Fails unless that JSON is read as this encoding.
pub(crate) fn write_exact<O: Object, F: Form<O>>(
    object: &O,
    encoding: &[u8],
    out: &mut Vec<u8>,
) -> Result<Vec<(&'static str, String)>> {
    let (start, mut numbers, mut guards) = (out.len(), Numbers::default(), Vec::new());
    F::write(object, out, &mut numbers)?;
    if !offline::encodes_like(&F::read(&out[start..])?, encoding) {
        return Err("a value would change, such as a float that is not finite".into());
    }
    if numbers.has_large_integer {
        guards.push(("guard", GUARD.to_string()));
    }
    if numbers.has_whole_float {
        let mut retyped = Vec::new();
        numbers.retypes = true;
        F::write(object, &mut retyped, &mut numbers)?;
        if !is_read_as::<O, F>(&retyped, encoding) {
            guards.push(("float_guard", "1.0".to_owned()));
        }
    }
    Ok(guards)
}

fn is_read_as<O: Object, F: Form<O>>(text: &[u8], encoding: &[u8]) -> bool {
    F::read(text).is_ok_and(|read| offline::encodes_like(&read, encoding))
}

/// Returns the object of a line, and the bytes of its `base64`. It decodes nothing that no transaction could hold.
pub(crate) fn read_object<O: Object, F: Form<O>>(
    line: &Line<'_>,
    payload_bytes_max: usize,
) -> Result<(O, Option<Vec<u8>>)> {
    if line.guard.is_some_and(|guard| guard != GUARD) {
        return Err(
            format!("a tool has rounded the large integers of this object; {TOOLS}").into(),
        );
    }
    if line
        .float_guard
        .as_ref()
        .is_some_and(|guard| !guard.is_f64())
    {
        return Err(format!(
            "a tool has turned the whole floats of this object into integers; {TOOLS}"
        )
        .into());
    }
    let record = line
        .base64
        .map(|it| read_base64(it.get().as_bytes()))
        .transpose()?;
    // Each value takes at least a byte of a transaction, but hundreds in memory.
    let given = line.object.map_or("", RawValue::get).as_bytes();
    let values = if given.len() > payload_bytes_max {
        json_fields::count_values(given)
    } else {
        0
    };
    check_size(
        values.max(record.as_ref().map_or(0, Vec::len)),
        payload_bytes_max,
    )?;
    let object = match (line.object, &record) {
        (Some(given), None) => read_json::<O, F>(given.get().as_bytes())?,
        (None, Some(record)) => offline::decode(record)?,
        (Some(shown), Some(record)) => {
            let object = offline::decode(record)?;
            let (shown, mut own) = (shown.get(), Vec::new());
            F::write(&object, &mut own, &mut Numbers::default())?;
            // The hash builds each value in memory, so it gets no text that has far more values than the object.
            let is_wider = shown.matches(',').nth(own.len()).is_some();
            if is_wider || line.object_hash != Some(&json_hash(shown.as_bytes())?) {
                return Err(EDITED_BESIDE_BASE64.into());
            }
            object
        }
        (None, None) => return Err("a line needs either `object` or `base64`".into()),
    };
    Ok((object, record))
}

/// Refuses an object that takes at least this many bytes, if no transaction could hold it.
pub(crate) fn check_size(bytes: usize, max: usize) -> Result {
    if bytes > max {
        return Err(TooLarge { bytes, max }.into());
    }
    Ok(())
}

pub(crate) fn read<S: Schema, O: Object, F: Form<O>>(
    line: &Line<'_>,
    stamp: &Stamp,
) -> Result<Imported> {
    import::<S, O, F>(line, stamp).map_err(|error| match error.downcast::<TooLarge>() {
        Ok(error) => format!("{error}, or give `--payload-bytes-max` the limit of your log").into(),
        Err(other) => other,
    })
}

fn import<S: Schema, O: Object, F: Form<O>>(line: &Line<'_>, stamp: &Stamp) -> Result<Imported> {
    let (object, record) = read_object::<O, F>(line, stamp.payload_bytes_max)?;
    let mut bytes = Vec::with_capacity(line.object.map_or(0, |it| it.get().len()));
    offline::encode_checked(&object, &mut bytes)?;
    let fingerprint = offline::fingerprint(&object, &bytes);
    let origin = line
        .hash
        .and_then(|hash| u64::from_str_radix(hash, 16).ok());
    let is_edited = origin != Some(fingerprint) || object.meta().version > stamp.exported;
    let edited = is_edited.then(|| offline::name(&object));
    let recorded = record.map(|it| offline::read::<S, O>(&it)).transpose()?;
    let object = match recorded {
        _ if is_edited => stamped::<S, O>(object, recorded.as_ref(), stamp)?,
        Some(recorded) => recorded,
        None => offline::unchanged::<S, O>(Arc::new(object)).into(),
    };
    Ok(Imported {
        object,
        fingerprint,
        origin,
        edited,
    })
}

/// Returns an edited object with its new version, and with the unknown fields of its record.
fn stamped<S: Schema, O: Object>(
    mut object: O,
    recorded: Option<&Decoded>,
    stamp: &Stamp,
) -> Result<Decoded> {
    object.set_meta(Meta {
        version: stamp.version,
        created: object.meta().created.or(Some(stamp.now)),
        updated: Some(stamp.now),
    });
    let new = offline::stored::<S, O>(&object)?;
    let stored = match recorded {
        Some(recorded) => offline::replacing(recorded, new)?,
        None => new.into(),
    };
    let deletion = Event::Deleted(stored.object().clone());
    check_size(deletion.encoded_len(), stamp.payload_bytes_max)?;
    Ok(stored)
}

/// Returns a hash of a JSON value that depends neither on its spaces nor on the order of its keys.
fn json_hash(text: &[u8]) -> Result<String> {
    let mut value: serde_json::Value = serde_json::from_slice(text)?;
    value.sort_all_objects();
    let hash = content_hash(&value.to_string()).ok_or("it cannot be hashed")?;
    Ok(format!("{hash:032x}"))
}

fn read_json<O: Object, F: Form<O>>(given: &[u8]) -> Result<O> {
    let (object, mut kept) = (F::read(given)?, Vec::with_capacity(given.len()));
    F::write(&object, &mut kept, &mut Numbers::default())?;
    json_fields::check(given, &kept, Refused::All, &|text| {
        let mut own = Vec::new();
        object.encode_checked(&mut own).is_ok() && is_read_as::<O, F>(text, &own)
    })?;
    Ok(object)
}
