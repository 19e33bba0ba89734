//! A limit applies to a whole result that is read once.

use store_core::{Query, Read as _, Snapshot, Watch};
use store_objects::Orchestration;
use store_objects::wire::Task;

fn main() {}

fn operands() {
    let all = Query::<Task>::all;
    let _ = Query::any_of([all().limit(1)]);
    let _ = all().and_not(all().limit(3));
    let _ = all().limit(3).or(all());
}

fn others(view: &Snapshot<Orchestration>) {
    let first = || Query::<Task>::all().limit(1);
    let _ = Watch::<Orchestration>::query::<Task>(first());
    let _ = view.page_after::<Task>(first(), 10, None);
}
