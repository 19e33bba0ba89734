//! Decodes the log that a store replays at its start.
//!
//! Other threads decode ahead. Their objects, and the ones that these replace, are not in the cache of the applying processor. So it loads
//! those of several transactions at once, instead of waiting for one after the other.
//!
//! Before a thread decodes a transaction, it frees one that the history has evicted. The memory then stays in the allocator's cache of that
//! thread. If the applying thread freed it, the threads would compete for the allocator's locks, and search its lists.

use std::any::Any;
use std::collections::VecDeque;
use std::{iter, thread};

use proposer::Proposal;
use proposer::internal::ahead::Ahead;

use crate::commit::history::objects_to_drop;
use crate::engine::read_ahead::{self, Stage};
use crate::schema::changes::Changes;
use crate::schema::tables::Tables;
use crate::schema::{Schema, kind_of};
use crate::wait::panics::catch;

/// The number of changes whose memory is loaded at once.
pub(super) const READ_AHEAD: usize = 32;

/// Passes the decoded proposals to `apply`, in order and in parts. Stops before the first one that cannot be decoded, or if `apply` returns
/// false.
pub(super) fn decode<S: Schema>(
    encoded: &[Proposal<&[u8]>],
    take_evicted: impl Fn() -> Vec<Changes<S>> + Sync,
    mut apply: impl FnMut(Vec<Proposal<Changes<S>>>) -> bool,
) {
    let decode = |part: &[Proposal<&[u8]>]| -> AnyPart {
        let mut decoded = Vec::with_capacity(part.len());
        let mut evicted = VecDeque::from(take_evicted());
        for &Proposal { id, epoch, payload } in part {
            read_ahead::of_queue(&evicted, |changes| changes, objects_to_drop);
            catch(|| drop(evicted.pop_front()));
            let Ok(payload) = Changes::<S>::decode_unchecked(payload) else {
                break;
            };
            decoded.push(Proposal { id, epoch, payload });
        }
        catch(|| drop(evicted));
        Box::new(decoded)
    };
    in_parts(encoded, &decode, &mut |decoded, len| {
        let decoded: Vec<_> = *decoded.downcast().expect("the result of `decode`");
        let is_whole = decoded.len() == len;
        apply(decoded) && is_whole
    });
}

/// Decoded proposals of any schema.
type AnyPart = Box<dyn Any + Send>;
type DecodePart<'a> = dyn Fn(&[Proposal<&[u8]>]) -> AnyPart + Sync + 'a;

/// Does the work of [`decode`]. The code for threads is large, so this function has no type parameter.
fn in_parts(
    encoded: &[Proposal<&[u8]>],
    decode: &DecodePart<'_>,
    apply: &mut dyn FnMut(AnyPart, usize) -> bool,
) {
    thread::scope(|scope| {
        let (mut ahead, parts) = Ahead::for_log(scope, encoded);
        let mut jobs = parts.map(|part| move || (decode(part), part.len()));
        iter::from_fn(|| ahead.next_of(&mut jobs)).all(|(decoded, len)| apply(decoded, len));
    });
}

/// Prefetches what the first changes of these proposals will read, if they are applied to these tables or to a later version of them.
pub(super) fn read_ahead<S: Schema>(tables: &Tables<S>, proposals: &[Proposal<Changes<S>>]) {
    for proposal in proposals {
        read_ahead::of_shared(&*proposal.payload);
    }
    for stage in Stage::ALL {
        let changes = proposals.iter().flat_map(|proposal| &*proposal.payload);
        for change in changes.take(8 * READ_AHEAD) {
            let object = change.object();
            (kind_of::<S>(object).read_ahead_of_change)(tables, object, stage);
        }
    }
}
