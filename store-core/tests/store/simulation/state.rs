//! The content of a store as plain text, for comparisons.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use store_core::{DynObject, Event, Query, Read};

use crate::support::{AnyObject, Job, Runner, Worker, any};

/// Every object, by table and key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct State(BTreeMap<(usize, String), Item>);

/// An object, compared by its text.
#[derive(Clone, Debug)]
struct Item {
    object: AnyObject,
    text: String,
}

/// Which objects a client or watcher looks at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    Everything,
    Jobs,
    /// The jobs of one worker.
    JobsOf(&'static str),
    /// The jobs whose ID has this prefix.
    JobsNamed(&'static str),
    /// The jobs of a worker, and those whose ID has a prefix.
    Union(&'static str, &'static str),
}

impl Scope {
    pub(crate) fn holds(self, object: &AnyObject) -> bool {
        match (self, object) {
            (Self::Everything, _) | (Self::Jobs, AnyObject::Job(_)) => true,
            (Self::JobsOf(worker), AnyObject::Job(job)) => job.worker.as_deref() == Some(worker),
            (Self::JobsNamed(prefix), AnyObject::Job(job)) => job.id.starts_with(prefix),
            (Self::Union(worker, prefix), _) => {
                Self::JobsOf(worker).holds(object) || Self::JobsNamed(prefix).holds(object)
            }
            (_, AnyObject::Worker(_)) => false,
        }
    }

    /// Whether the object of an event is in the scope, before or after the change.
    pub(crate) fn sees(self, event: &Event) -> bool {
        let mut objects = event.old().into_iter().chain([event.object()]);
        objects.any(|object| self.holds(&any(object)))
    }
}

impl State {
    /// Returns the objects in a scope, as a snapshot or transaction shows them.
    pub(crate) fn seen(by: &impl Read<Schema = Runner>, scope: Scope) -> Self {
        let jobs = by.find(Query::<Job>::all()).cloned().map(AnyObject::Job);
        let workers = by
            .find(Query::<Worker>::all())
            .cloned()
            .map(AnyObject::Worker);
        let objects = jobs.chain(workers).filter(|object| scope.holds(object));
        Self(
            objects
                .map(|object| (key_of(&object), Item::from(&object)))
                .collect(),
        )
    }

    /// Returns the part of this state that is in a scope.
    pub(crate) fn within(&self, scope: Scope) -> Self {
        let inside = self.0.iter().filter(|(_, item)| scope.holds(&item.object));
        Self(
            inside
                .map(|(key, item)| (key.clone(), item.clone()))
                .collect(),
        )
    }

    /// Returns the object that has the same key.
    pub(crate) fn get(&self, object: &AnyObject) -> Option<&AnyObject> {
        self.0.get(&key_of(object)).map(|item| &item.object)
    }

    pub(crate) fn digest(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        hasher.finish()
    }

    /// Applies an event that was received for a scope.
    ///
    /// # Errors
    /// If the event does not match the state.
    pub(crate) fn follow(&mut self, event: &Event, scope: Scope) -> Result<(), String> {
        let object = &any(event.object());
        let key = key_of(object);
        let known = self.0.get(&key).map(|item| &item.text);
        let within = |object: &DynObject| {
let object = any(object);
scope.holds(&object).then(|| Item::from(&object).text)
};
        let before = match event {
            Event::Created(_) => Some(None),
            Event::Updated { old, .. } => old.as_ref().map(within),
            Event::Deleted(old) => Some(within(old)),
        };
        if let Some(before) = before
            && before.as_ref() != known
        {
            return Err(format!("{event:?} does not match {known:?}"));
        }
        if matches!(event, Event::Deleted(_)) || !scope.holds(object) {
            self.0.remove(&key);
        } else {
            self.0.insert(key, Item::from(object));
        }
        Ok(())
    }
}

fn key_of(object: &AnyObject) -> (usize, String) {
    match object {
        AnyObject::Job(job) => (0, job.id.clone()),
        AnyObject::Worker(worker) => (1, worker.id.clone()),
    }
}

impl From<&AnyObject> for Item {
    fn from(object: &AnyObject) -> Self {
        Self {
            object: object.clone(),
            text: format!("{object:?}"),
        }
    }
}

impl PartialEq for Item {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Item {}

impl Hash for Item {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.text.hash(hasher);
    }
}
