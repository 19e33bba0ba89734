//! Selectors: subscribers of keys, prefixes and ranges.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use watch_queue::{
    Encoded, KeyCondition, Options, Position, Queue, RecvError, Selector, Subscriber, TopicSet,
    Topics,
};

const PATH: usize = 0;
const TAG: usize = 1;

/// An event of the topic `()`. It counts how often it is asked for keys, and panics in an unknown dimension.
#[derive(Clone, Debug)]
struct File {
    path: &'static [u8],
    tags: &'static [&'static str],
    asked: Arc<AtomicUsize>,
}

impl Topics for File {
    type Topic = ();

    fn topics(&self, visit: &mut dyn FnMut(())) {
        visit(());
    }

    fn keys_in(&self, dimension: usize, visit: &mut dyn FnMut(&[u8])) {
        self.asked.fetch_add(1, Ordering::Relaxed);
        match dimension {
            PATH => visit(self.path),
            TAG => self.tags.iter().for_each(|tag| visit(tag.as_bytes())),
            _ => panic!("as ordered"),
        }
    }
}

fn file(path: &'static [u8], tags: &'static [&'static str]) -> File {
    let asked = Arc::default();
    File { path, tags, asked }
}

fn all_of(conditions: impl IntoIterator<Item = KeyCondition>) -> Selector<()> {
    conditions
        .into_iter()
        .fold(Selector::new(()), Selector::and)
}

fn subscribe(queue: &Queue<File>, condition: KeyCondition) -> Subscriber<File> {
    queue.subscribe_to([all_of([condition])], Options::new())
}

fn paths(subscriber: &Subscriber<File>) -> Vec<&'static [u8]> {
    let batch = subscriber.try_recv().unwrap();
    batch.iter().map(|file| file.path).collect()
}

#[test]
fn a_condition_selects_the_keys_that_it_accepts() {
    let keys: [&[u8]; 7] = [b"", b"a", b"a\xff", b"a\xff\0", b"b", b"\xff", b"\xff\xff"];
    let cases = [
        (KeyCondition::equal(PATH, b"a"), 1..2),
        (KeyCondition::prefix(PATH, b""), 0..7),
        (KeyCondition::prefix(PATH, b"a"), 1..4),
        (KeyCondition::prefix(PATH, b"a\xff"), 2..4),
        (KeyCondition::prefix(PATH, b"\xff"), 5..7),
        (KeyCondition::range(PATH, b"a", Some(b"b")), 1..4),
        (KeyCondition::range(PATH, b"b", None), 4..7),
    ];
    let queue = Queue::new();
    let subscribers = cases.clone().map(|(one, _)| subscribe(&queue, one));
    let inverted = subscribe(&queue, KeyCondition::range(PATH, b"b", Some(b"a")));
    queue.append(keys.map(|key| file(key, &[]))).unwrap();
    for ((condition, expected), subscriber) in cases.into_iter().zip(&subscribers) {
        assert_eq!(paths(subscriber), keys[expected.clone()], "{condition:?}");
        let accepted = (0..keys.len()).filter(|at| condition.accepts(keys[*at]));
        assert!(accepted.eq(expected), "{condition:?}");
    }
    assert!(inverted.is_empty());
}

#[test]
fn events_arrive_once_and_in_order_however_many_selectors_they_meet() {
    let queue = Queue::new();
    let red = all_of([KeyCondition::prefix(TAG, b"r")]);
    let some = queue.subscribe_to(
        [
            red.clone(),
            red.clone(),
            all_of([KeyCondition::equal(PATH, b"a")]),
        ],
        Options::new(),
    );
    let all = queue.subscribe_to([red, Selector::new(())], Options::new());
    queue
        .append([
            file(b"a", &["red"]),
            file(b"b", &[]),
            file(b"c", &["red", "rose"]),
        ])
        .unwrap();
    assert_eq!(paths(&some), [b"a", b"c"]);
    assert_eq!(paths(&all), [b"a", b"b", b"c"]);
    queue.append([file(b"a", &["red"])]).unwrap();
    assert_eq!((paths(&all).len(), all.len()), (1, 0));
}

#[test]
fn an_event_is_asked_once_for_each_condition_that_it_reaches() {
    let queue = Queue::new();
    let asked = |event: File| {
        queue.append([event.clone()]).unwrap();
        event.asked.load(Ordering::Relaxed)
    };
    let _plain = queue.subscribe([()], Options::new());
    assert_eq!(asked(file(b"7", &["red"])), 0);
    let subscribers: Vec<_> = (0..1_000)
        .map(|number| {
            let path = KeyCondition::equal(PATH, number.to_string().as_bytes());
            let selector = all_of([KeyCondition::prefix(TAG, b"r"), path]);
            queue.subscribe_to([selector], Options::new())
        })
        .collect();
    assert_eq!(asked(file(b"7", &["blue"])), 1);
    assert_eq!(asked(file(b"7", &["red", "rose", "rust"])), 2);
    let reached = (0..1_000).filter(|at| !subscribers[*at].is_empty());
    assert!(reached.eq([7]));
    drop(subscribers);
    assert_eq!(asked(file(b"7", &["red"])), 0);
}

#[test]
fn nobody_receives_a_publication_whose_keys_panic() {
    let queue = Queue::new();
    let everything = queue.subscribe(TopicSet::Everything, Options::new());
    let of_path = subscribe(&queue, KeyCondition::equal(PATH, b"a"));
    let unknown = subscribe(&queue, KeyCondition::equal(7, b""));
    catch_unwind(AssertUnwindSafe(|| queue.append([file(b"a", &[])]))).unwrap_err();
    drop(unknown);
    assert_eq!((everything.len(), of_path.len()), (0, 0));
    queue.append([file(b"a", &[])]).unwrap();
    assert_eq!((everything.len(), of_path.len()), (1, 1));
}

#[test]
fn a_publication_for_all_and_a_close_reach_subscribers_of_keys() {
    let queue = Queue::new();
    let selector = all_of([KeyCondition::prefix(PATH, b"a")]);
    let subscriber = queue.subscribe_to([selector], Options::new());
    assert!(queue.is_watched(()));
    for (at, path, expected) in [(1, b"a", 1), (2, b"b", 0)] {
        let event = Encoded::new(file(path, &[]));
        drop(queue.deliver_to_all(Position::new(at), [event]).unwrap());
        assert_eq!(subscriber.try_recv().unwrap().len(), expected);
    }
    queue.close();
    assert_eq!(subscriber.recv().unwrap_err(), RecvError::Closed);
    drop(subscriber);
    assert!(!queue.is_watched(()));
}

#[test]
#[should_panic(expected = "a selector has at most 8 conditions")]
fn the_conditions_of_a_selector_are_limited() {
    drop(all_of(vec![KeyCondition::equal(PATH, b""); 9]));
}
