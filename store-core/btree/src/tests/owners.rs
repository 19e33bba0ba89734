//! The memory refuses to change a tree or an array of slots with the pages of another version.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use crate::memory::{Tree, VersionHandle};

fn with_a_page() -> VersionHandle<u8> {
    let mut version = VersionHandle::new(1);
    let mut guard = version.write();
    let (content, mut writer) = guard.parts();
    content.trees[0].edit(&mut writer.pages, |root, pages| {
        *root = Some(pages.make(0, 4));
    });
    content.slots.insert(&mut writer, Arc::new(7));
    drop(guard);
    version
}

#[test]
#[should_panic = "only its own version changes a page"]
fn a_tree_of_the_parent_version_is_refused() {
    let mut parent = with_a_page();
    let mut tree = std::mem::replace(&mut parent.write().parts().0.trees[0], Tree::new());
    let clear = || tree.clear(&mut parent.fork().write().parts().1.pages);
    let cleared = catch_unwind(AssertUnwindSafe(clear));
    parent.write().parts().0.trees[0] = tree;
    cleared.unwrap_or_else(|panic| resume_unwind(panic));
}

#[test]
#[should_panic = "only its own version changes a page"]
fn the_slots_of_another_table_are_refused() {
    let (mut one, mut other) = (with_a_page(), with_a_page());
    let (mut one, mut other) = (one.write(), other.write());
    one.parts().0.slots.remove(&mut other.parts().1, 0);
}
