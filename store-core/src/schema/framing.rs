//! The frame around an encoded object, which is all that a schema may choose about its bytes.

use proposer::DecodeError;

/// What a change does to its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Creates it.
    Create,
    /// Replaces the object with the same primary key.
    Update,
    /// Deletes it.
    Delete,
}

/// The content of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Framed<'a> {
    /// The name of the object's table.
    pub table: &'a str,
    /// The [encoded](crate::Encoding::encode) object.
    pub body: &'a [u8],
}

/// The frames of a [schema](crate::Schema::FRAMING) that stores its objects in the format of another system.
///
/// A transaction is the frames of its changes, one after the other. A checkpoint has the frames of its objects. Such a frame has no
/// [format](crate::Encoding::FORMAT), so the tables must read all that their earlier releases have written.
///
/// # Correctness
/// - Reading a frame returns what was written into it, and advances the input to its end.
/// - Reading accepts any bytes without panicking.
/// - No frame has `0xff` as its first or second byte, followed by the length and the name of a table. That is the store's own frame, which
///   the tables of an extension have.
///
/// A store does not open if a few samples of text break the first rule, or have another size than [`Framing::change_len`] says.
pub trait Framing: Sync {
    /// Returns the number of bytes that [`Framing::write_change`] appends for a body of this size.
    fn change_len(&self, table: &str, body_len: usize) -> usize;

    /// Appends a change of a transaction.
    fn write_change(&self, action: Action, object: Framed<'_>, out: &mut Vec<u8>);

    /// Reads the next change of a transaction. Returns `None` if the input has no further one.
    ///
    /// # Errors
    /// If the input does not begin with a change.
    fn read_change<'a>(
        &self,
        input: &mut &'a [u8],
    ) -> Result<Option<(Action, Framed<'a>)>, DecodeError>;

    /// Appends an object of a checkpoint.
    fn write_record(&self, object: Framed<'_>, out: &mut Vec<u8>);

    /// Reads the next object of a checkpoint.
    ///
    /// # Errors
    /// If the input does not begin with an object.
    fn read_record<'a>(&self, input: &mut &'a [u8]) -> Result<Framed<'a>, DecodeError>;
}

/// Tries a framing before the store trusts its log and its checkpoints to it.
pub(super) fn check(framing: &dyn Framing, table: &str) -> Result<(), String> {
    // Their lengths take one, two and three bytes as varints.
    for len in [1, 1 << 7, 1 << 14] {
        let body = &vec![b'x'; len];
        try_frames(framing, Framed { table, body }).map_err(|cause| {
            format!("its framing fails for table `{table}` and a body of length {len}: {cause}")
        })?;
    }
    Ok(())
}

fn try_frames(framing: &dyn Framing, object: Framed<'_>) -> Result<(), DecodeError> {
    for action in [Action::Create, Action::Update, Action::Delete] {
        let mut bytes = Vec::new();
        framing.write_change(action, object, &mut bytes);
        if bytes.len() != framing.change_len(object.table, object.body.len()) {
            return Err("`change_len` is not the size that `write_change` appends".into());
        }
        let mut rest = bytes.as_slice();
        if framing.read_change(&mut rest)? != Some((action, object)) || !rest.is_empty() {
            return Err("`read_change` does not read what `write_change` appends".into());
        }
    }
    let mut bytes = Vec::new();
    framing.write_record(object, &mut bytes);
    let mut rest = bytes.as_slice();
    if framing.read_record(&mut rest)? != object || !rest.is_empty() {
        return Err("`read_record` does not read what `write_record` appends".into());
    }
    Ok(())
}
