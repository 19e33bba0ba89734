//! The lag policy `Latest`: when the buffer is full, its older half is reduced to the latest event of each key.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use crate::{Batch, Topics};

/// Returns the key of an event. A later event supersedes an earlier one with the same key.
pub(crate) type KeyOf<E> = Arc<dyn Fn(&E) -> <E as Topics>::Topic + Send + Sync>;

/// [`make_room`] with its key function. Only a program that chooses a lag policy compiles it.
pub(crate) type MakeRoom<E> = Arc<
    dyn Fn(&mut VecDeque<Batch<E>>, &Batch<E>, &mut Vec<Batch<E>>) -> (Batch<E>, u64) + Send + Sync,
>;

pub(crate) fn by_key<E: Topics>(key: KeyOf<E>) -> MakeRoom<E> {
    Arc::new(move |buffered, incoming, discarded| make_room(buffered, &key, incoming, discarded))
}

/// Removes the older half of a full buffer. Returns the incoming batch, preceded by the removed events that no later
/// event supersedes, and the number of removed publications.
///
/// If the key function panics, the buffer is unchanged.
///
/// # Complexity
/// Linear in the number of buffered events, but runs only once per half buffer of publications.
fn make_room<E: Topics>(
    buffered: &mut VecDeque<Batch<E>>,
    key: &KeyOf<E>,
    incoming: &Batch<E>,
    discarded: &mut Vec<Batch<E>>,
) -> (Batch<E>, u64) {
    let taken = buffered.len().div_ceil(2);
    let (mut later, mut kept) = (HashSet::new(), Vec::new());
    for event in incoming {
        later.insert(key(event));
    }
    for (index, batch) in buffered.iter().enumerate().rev() {
        for event in batch.iter().rev() {
            if later.insert(key(event)) && index < taken {
                kept.push(event.clone());
            }
        }
    }
    let merged = if kept.is_empty() {
        incoming.clone()
    } else {
        kept.reverse();
        kept.extend_from_slice(&incoming.events);
        Batch {
            at: incoming.at,
            events: kept.into(),
        }
    };
    let (left, mut count) = (buffered.len() - taken, 0);
    while buffered.len() > left
        && let Some(batch) = buffered.pop_front()
    {
        count += u64::from(!batch.is_empty());
        discarded.push(batch);
    }
    (merged, count)
}
