//! How an object becomes bytes, and back.

use proposer::DecodeError;

use crate::object::codec::findings::Findings;
use crate::object::error::RuleError;
use crate::object::fit::tree::Tree;
use crate::object::with_buffer;

/// How the objects of a table are stored in the log and in checkpoints. `#[derive(Object)]` implements this trait, too.
///
/// The store encodes and decodes each object that is written, and keeps the decoded one. So the writer has the same object as every other
/// replica, and as itself after a restart. The store refuses an object that cannot be decoded, whose primary key changes on the way, that
/// changes again with every round trip, or whose copy [`Encoding::check_decoded`] refuses. It skips all this for a table that is
/// [exact](Encoding::ENCODING_IS_EXACT).
///
/// # Correctness
/// - The decoded value depends only on the bytes, and includes [`meta`](crate::Object::meta). `jiff::ZonedDateTime` and
///   `chrono::DateTime<Local>` break this rule, because they read the machine's time zones. Store an instant beside the zone's name instead.
/// - Equal values have the same encoding. Otherwise equal replicas have different [digests](crate::Digest).
/// - Decoding does not swap fields or reverse lists. The store cannot tell that from a `HashMap` that comes back in another order, so it
///   takes two encodings for equal if they have the same bytes in any order.
pub trait Encoding: Sized {
    /// The version of the encoding, stored with every object.
    ///
    /// Increase it when you change [`Encoding::encode`] so that the previous release would misread the result.
    const FORMAT: u32 = 1;

    /// Promises that decoding an encoded object always succeeds and returns an equal one. The store then keeps objects as they are given.
    ///
    /// That saves time, and objects keep the parts that they share with others. Set it only if a test shows that it holds for every
    /// value: one object that cannot be decoded stops all other replicas. `#[object(exact)]` sets this constant, and makes debug builds
    /// test the promise at each write.
    const ENCODING_IS_EXACT: bool = false;

    /// Set by the derive: the encoding is what serde writes for the type, as `MessagePack`.
    #[doc(hidden)]
    const IS_DERIVED: bool = false;

    /// Set by the derive: the stored name of the primary key.
    #[doc(hidden)]
    const KEY_FIELD: &'static str = "";

    /// Set by the derive: the earlier formats that have a struct of their own.
    #[doc(hidden)]
    const CONVERTED_FORMATS: &'static [u32] = &[];

    /// Set by the derive: the paths of the fields that records of earlier formats may lose.
    #[doc(hidden)]
    const DROPPED_FIELDS: &'static [&'static str] = &[];

    /// Appends the encoded object. It must include [`Object::meta`](crate::Object::meta); [`Meta::encode`](crate::Meta::encode) is one way.
    fn encode(&self, out: &mut Vec<u8>);

    /// Decodes an object.
    ///
    /// # Errors
    /// If the bytes are not an encoded object.
    fn decode(bytes: &[u8]) -> Result<Self, DecodeError>;

    /// Decodes an object with an earlier [`Encoding::FORMAT`].
    ///
    /// # Errors
    /// If the bytes are not an encoded object of that format. The default implementation always fails.
    fn decode_older(format: u32, bytes: &[u8]) -> Result<Self, DecodeError> {
        let _ = bytes;
        Err(other_format(format, Self::FORMAT))
    }

    /// Returns the number of bytes that [`Encoding::encode`] appends.
    ///
    /// Implement it for an [exact](Encoding::ENCODING_IS_EXACT) table: a write then only counts its object, and the log encodes it outside
    /// the writer lock. The store encodes the objects of other tables to find their size.
    fn encoded_len(&self) -> usize {
        with_buffer(|out| {
            self.encode(out);
            out.len()
        })
    }

    /// Checks that [`Encoding::encode`] can encode this object. The store calls this first, and rejects the object if it fails.
    ///
    /// # Errors
    /// If the object cannot be encoded. The default implementation accepts every object.
    fn check_encoding(&self) -> Result<(), RuleError> {
        Ok(())
    }

    /// Checks the copy that the store has decoded from this object's encoding, and would keep in its place. `decoded` is `None` if there
    /// is no such copy, for example because decoding has failed; the error then adds to that refusal.
    ///
    /// # Errors
    /// If the copy has lost something. The default implementation accepts every copy.
    fn check_decoded(&self, decoded: Option<&Self>) -> Result<(), RuleError> {
        let _ = decoded;
        Ok(())
    }

    /// Set by the derive: does the work of [`Encoding::check_encoding`] and [`Encoding::encode`] in one pass.
    #[doc(hidden)]
    fn encode_checked(&self, out: &mut Vec<u8>) -> Result<Findings, RuleError> {
        self.check_encoding()?;
        self.encode(out);
        Ok(Findings::default())
    }

    /// Set by the derive: does the work of [`Encoding::check_encoding`] and [`Encoding::encoded_len`] in one pass.
    #[doc(hidden)]
    fn count_checked(&self) -> Result<(usize, Findings), RuleError> {
        self.check_encoding()?;
        Ok((self.encoded_len(), Findings::default()))
    }

    /// Set by the derive: a hash for digests that does not depend on the order of the fields. With `None`, the encoding is hashed.
    #[doc(hidden)]
    fn content_hash(&self) -> Option<u128> {
        None
    }

    /// Set by the derive: returns the object as serde shows it.
    #[doc(hidden)]
    fn tree(&self) -> Result<Tree, DecodeError> {
        Err("only a derived table shows its fields".into())
    }
}

fn other_format(stored: u32, known: u32) -> DecodeError {
    format!("it has format {stored}, this program only reads format {known}").into()
}
