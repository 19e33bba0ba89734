//! Distinguishes interrupted writes from damage.
//!
//! The log writes groups into space that it has zeroed before, and begins a group only when the previous one is durable. A crash
//! can leave any sector of the last group unwritten. So if a record is torn, one of its sectors is still zero, and no record of a
//! later group follows it. Any other unreadable record was complete and has been damaged since.
//!
//! Two kinds of damage look like an interrupted write: a zeroed sector in the last group, and a damaged record there whose
//! payload itself contains a sector of zeros.

use crate::disk::record::Header;
use proposer::internal::files::SECTOR;

/// The head and the notes of a new file are shorter than this. The zeros that follow its first group are longer.
const FIRST_WRITE_MAX: usize = 8 * SECTOR;

/// Whether an unreadable head or record belongs to an interrupted write. `rest` is the content of the file from the record on; `offset`
/// is the position of the record.
pub(crate) fn is_torn(rest: &[u8], offset: u64) -> bool {
    if offset == 0 {
        return is_unfinished(rest);
    }
    lacks_a_sector(rest, offset) && !is_followed_by_a_later_group(rest, offset)
}

/// Returns the length without the zeros at the end.
pub(crate) fn written(rest: &[u8]) -> usize {
    rest.iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1)
}

/// Whether a file lacks the sector with its head, and has nothing but the notes that were written together with that head.
fn is_unfinished(file: &[u8]) -> bool {
    let is_first_note = |(at, header): (u64, Header)| {
        !header.kind.is_entry() && at.saturating_sub(header.in_group) < SECTOR as u64
    };
    file.starts_with(&[0; SECTOR])
        && file.len() <= FIRST_WRITE_MAX
        && Header::find(file, 0).all(is_first_note)
}

fn lacks_a_sector(rest: &[u8], offset: u64) -> bool {
    let header = rest
        .first_chunk()
        .and_then(|header| Header::decode(header, offset).ok());
    let len = header.map_or(Header::SIZE, |header| header.record_bytes());
    let in_sector = offset % SECTOR as u64;
    let to_boundary = SECTOR - usize::try_from(in_sector).expect("less than a sector");
    let (first, others) = rest.split_at(to_boundary.min(rest.len()));
    let others = others.chunks(SECTOR);
    let mut begin = 0;
    for sector in std::iter::once(first).chain(others) {
        if begin >= len {
            break;
        }
        if sector.iter().all(|byte| *byte == 0) {
            return true;
        }
        begin += sector.len();
    }
    false
}

/// Whether a record of a later group follows. The first record was then already durable.
fn is_followed_by_a_later_group(rest: &[u8], offset: u64) -> bool {
    Header::find(rest, offset)
        .skip_while(|(at, _)| *at == 0)
        .any(|(at, header)| header.in_group < at)
}
