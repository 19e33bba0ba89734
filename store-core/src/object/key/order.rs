//! The directions within the [description of a key's order](crate::Key::describe_order), which page tokens contain as a hash.
//!
//! A key without a `Reverse` has no direction in its description, so its tokens are those of release 0.2.6. Otherwise, the `Reverse` adds a
//! record, and each key around it adds one more, with the position of that part. A record is [`RECORD`] and one byte.

/// No name contains it, because it is not UTF-8.
const RECORD: &[u8; 8] = b"\xffreverse";
/// The byte of a `Reverse`. Any other byte is a position.
pub(crate) const REVERSED: u8 = u8::MAX;

/// The description of an order, with the directions apart from the rest.
#[derive(Default)]
pub(crate) struct Order {
    /// The variants and fields.
    pub(crate) names: Vec<u8>,
    /// The byte of each record.
    pub(crate) directions: Vec<u8>,
}

impl Order {
    pub(crate) fn of(mut description: &[u8]) -> Self {
        let mut order = Self::default();
        loop {
            if let Some([direction, rest @ ..]) = description.strip_prefix(RECORD) {
                order.directions.push(*direction);
                description = rest;
            } else if let Some(byte) = description.split_off_first() {
                order.names.push(*byte);
            } else {
                return order;
            }
        }
    }

    /// Drops the direction of a part with `desc`. The names already show it, so its tokens remain those of release 0.2.6.
    pub(crate) fn drop_direction(&mut self, part: u8) {
        let mut pairs = self.directions.windows(2);
        if let Some(at) = pairs.rposition(|pair| pair == [REVERSED, part]) {
            self.directions.drain(at..at + 2);
        }
    }
}

pub(crate) fn record(byte: u8) -> Vec<u8> {
    [RECORD.as_slice(), &[byte]].concat()
}

pub(crate) fn has_direction(description: &[u8]) -> bool {
    description
        .windows(RECORD.len())
        .any(|bytes| bytes == RECORD)
}
