//! An entry is a group of proposals, which is committed as a whole. Each proposal is five numbers, and then its payload.

use proposer::{Epoch, Incarnation, Proposal, ProposalId, Term, Version};

/// The version, the epoch, the term, the incarnation and the length of the payload, each little-endian.
pub(crate) const HEADER_BYTES: usize = 5 * 8;

pub(crate) type Encoded<'a> = Proposal<&'a [u8]>;

/// `bytes` is the size of the result.
pub(crate) fn encode(group: &[Proposal], bytes: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(bytes);
    for Proposal { id, epoch, payload } in group {
        let len = payload.encoded_len() as u64;
        let header = [
            id.version.get(),
            epoch.get(),
            id.term.get(),
            id.incarnation.get(),
            len,
        ];
        out.extend_from_slice(header.map(u64::to_le_bytes).as_flattened());
        payload.encode(&mut out);
    }
    out
}

fn header(bytes: &[u8]) -> Option<[u64; 5]> {
    let (numbers, _) = bytes.get(..HEADER_BYTES)?.as_chunks();
    Some(std::array::from_fn(|at| u64::from_le_bytes(numbers[at])))
}

/// Returns the size of the first proposal of an entry, given its beginning.
pub(crate) fn first_len(begin: &[u8]) -> Option<usize> {
    let [.., len] = header(begin)?;
    usize::try_from(len).ok()?.checked_add(HEADER_BYTES)
}

/// Adds the proposals of an entry to a list. `None` if the entry is cut short.
pub(crate) fn split<'a>(mut bytes: &'a [u8], list: &mut Vec<Encoded<'a>>) -> Option<()> {
    while !bytes.is_empty() {
        let [version, epoch, term, incarnation, _] = header(bytes)?;
        let own = bytes.split_off(..first_len(bytes)?)?;
        list.push(Proposal {
            id: ProposalId {
                term: Term::new(term),
                incarnation: Incarnation::new(incarnation),
                version: Version::new(version),
            },
            epoch: Epoch::new(epoch),
            payload: &own[HEADER_BYTES..],
        });
    }
    Some(())
}
