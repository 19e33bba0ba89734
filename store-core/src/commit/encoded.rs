//! Decodes the log that a store replays at its start.
//!
//! Other threads decode ahead. Their objects, and the ones that these replace, are not in the cache of the applying processor. So it loads
//! those of several transactions at once, instead of waiting for one after the other.
//!
//! Before a thread decodes a transaction, it frees one that the history has evicted. The memory then stays in the allocator's cache of that
//! thread. If the applying thread freed it, the threads would compete for the allocator's locks, and search its lists.

use std::collections::VecDeque;
use std::{iter, thread};

use proposer::Proposal;
use proposer::internal::ahead::Ahead;

use crate::commit::history::objects_to_drop;
use crate::engine::read_ahead::{self, Stage};
use crate::schema::changes::Changes;
use crate::schema::def::SchemaDef;
use crate::schema::logged::Content;
use crate::schema::tables::Tables;
use crate::wait::panics::catch;

/// The number of changes whose memory is loaded at once.
pub(super) const READ_AHEAD: usize = 32;

/// Passes the decoded proposals to `apply`, in order and in parts. Stops before the first one that cannot be decoded, or if `apply` returns
/// false.
pub(super) fn decode(
    schema: &SchemaDef,
    encoded: &[Proposal<&[u8]>],
    take_evicted: impl Fn() -> Vec<Changes> + Sync,
    mut apply: impl FnMut(Vec<Proposal<Content>>) -> bool,
) {
    let decode = |part: &[Proposal<&[u8]>]| {
        let mut decoded = Vec::with_capacity(part.len());
        let mut evicted = VecDeque::from(take_evicted());
        for &Proposal { id, epoch, payload } in part {
            read_ahead::of_queue(&evicted, |changes| changes, objects_to_drop);
            catch(|| drop(evicted.pop_front()));
            let Ok(payload) = Content::decode(schema, payload) else {
                break;
            };
            decoded.push(Proposal { id, epoch, payload });
        }
        catch(|| drop(evicted));
        (decoded, part.len())
    };
    thread::scope(|scope| {
        let (mut ahead, parts) = Ahead::for_log(scope, encoded);
        let decode = &decode;
        let mut jobs = parts.map(|part| move || decode(part));
        iter::from_fn(|| ahead.next_of(&mut jobs)).all(|(decoded, len)| {
            let is_whole = decoded.len() == len;
            apply(decoded) && is_whole
        });
    });
}

/// Prefetches what the first changes of these proposals will read, if they are applied to these tables or to a later version of them.
pub(super) fn read_ahead(tables: &Tables, proposals: &[Proposal<Content>]) {
    for proposal in proposals {
        read_ahead::of_shared(&*proposal.payload.changes);
    }
    for stage in Stage::ALL {
        let changes = proposals
            .iter()
            .flat_map(|proposal| &*proposal.payload.changes);
        for change in changes.take(8 * READ_AHEAD) {
            let object = change.object();
            tables.any(object.ordinal()).read_ahead(object, stage);
        }
    }
}
