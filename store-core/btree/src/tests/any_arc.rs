//! An `AnyArc` counts its references like the `Arc` in it, and gives that to no other type.

use std::sync::Arc;

use crate::{AnyArc, ArcType};

/// Its `Arc` has the content at another offset than that of a string.
#[repr(align(64))]
struct Aligned(u8);

static TEXT: ArcType<&str> = ArcType::of::<String>("text");
static ALIGNED: ArcType<&str> = ArcType::of::<Aligned>("aligned");

#[test]
fn clones_and_drops_are_counted() {
    let (text, aligned) = (Arc::new("ant".to_owned()), Arc::new(Aligned(7)));
    let mut all = vec![
        AnyArc::new(&TEXT, Arc::clone(&text)),
        AnyArc::new(&ALIGNED, Arc::clone(&aligned)),
    ];
    all.extend_from_within(..);
    let counts = || [Arc::strong_count(&text), Arc::strong_count(&aligned)];
    assert_eq!(counts(), [3, 3]);
    assert!(Arc::ptr_eq(all[2].downcast_ref().unwrap(), &text));
    assert_eq!(all[3].downcast_ref::<Aligned>().unwrap().0, 7);
    assert_eq!(*all[3].description(), "aligned");

    *all[0].downcast_mut().unwrap() = Arc::new("bee".to_owned());
    assert_eq!(counts(), [2, 3]);
    std::thread::spawn(move || drop(all)).join().unwrap();
    assert_eq!(counts(), [1, 1]);
}

#[test]
fn another_type_gets_nothing() {
    let mut text = AnyArc::new(&TEXT, Arc::new(String::new()));
    assert!(text.downcast_ref::<Aligned>().is_none());
    assert!(text.downcast_mut::<Aligned>().is_none());
}

#[test]
#[should_panic = "the `Arc` has this type"]
fn a_wrong_description_is_refused() {
    drop(AnyArc::new(&TEXT, Arc::new(Aligned(0))));
}
