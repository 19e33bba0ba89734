//! Packs the older part of the history: after each commit if its objects are large, and otherwise when the program asks.

use proposer::Version;

use super::StoreState;
use crate::commit::history::History;
use crate::commit::packed::Packer;
use crate::wait::panics::catch;
use crate::wait::sync::atomic::Ordering;
use crate::wait::sync::lock;

impl StoreState {
    /// Does the work of [`Store::pack_history`](crate::Store::pack_history).
    pub(crate) fn pack_history(&self, through: Version) {
        let mut packer = lock(&self.packer);
        self.pack_while(&mut packer, &|_, version| version <= through);
        self.collect();
        packer.encode_removed(usize::MAX);
        packer.prune();
    }

    /// Packs about as much as the last commits have added. Call it without locks, once their waiters are notified.
    pub(super) fn pack_if_due(&self) {
        if self.is_pack_due.load(Ordering::Relaxed)
            && let Ok(mut packer) = self.packer.try_lock()
        {
            let changes = self.pack_while(&mut packer, &|history, _| history.is_pack_due());
            // Twice as many, to catch up with those that the log or a snapshot had kept.
            catch(|| packer.encode_removed(2 * changes));
        }
    }

    /// Packs the oldest transactions, and returns the number of their changes.
    fn pack_while(&self, packer: &mut Packer, is_due: &dyn Fn(&History, Version) -> bool) -> usize {
        let mut count = 0;
        loop {
            let pipeline = self.pipeline();
            let next = pipeline.history.next_to_pack();
            let Some((_, changes)) =
                next.filter(|(version, _)| is_due(&pipeline.history, *version))
            else {
                return count;
            };
            drop(pipeline);
            let entry = packer.pack(&changes);
            self.pipeline().history.replace(&changes, entry);
            count += changes.len();
            catch(|| drop(changes));
        }
    }
}
