//! Such closures lost items of a queue, and counted a job as claimed by several workers.

use store_core::{Store, WriteError};
use store_objects::wire::Node;
use store_objects::{Id, Orchestration};

fn write(store: &Store<Orchestration>, mut queue: Vec<Node>) {
    let mut is_mine = false;
    let _ = store.modify::<Node>(Id::new("a"), |_| is_mine = true);
    let _ = store.update(|tx| queue.pop().map(|it| tx.create(it)).transpose());
    let _ = store.batch_each(&[1], |tx, _| queue.drain(..).try_for_each(|it| tx.create(it).map(drop)));
    let _ = store.batch(|batch| {
        batch.step(|tx| queue.pop().map(|it| tx.create(it)).transpose())?;
        Ok::<_, WriteError>(())
    });
}

fn main() {}
