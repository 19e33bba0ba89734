//! A [`Watch`](super::Watch) of any schema: what it selects, and how it subscribes.

use std::fmt;
use std::sync::{Arc, OnceLock};

use watch_queue::{Options, Queue, Subscriber, TopicSet};

use crate::object::query::condition::Condition;
use crate::object::query::plan::Plan;
use crate::schema::event::Event;
use crate::schema::kind_def::KindDef;
use crate::watch::matching::{Known, Match};
use crate::watch::predicate::{Accept, AnyOf, Filtered, OfQuery, ask};
use crate::watch::selection::Selection;

/// The default number of commits between bookmarks.
pub(crate) const BOOKMARKS_EVERY: u32 = 256;

/// A past transaction has a change of which the store cannot tell whether it matches a watch.
pub(crate) struct CannotTell;

#[derive(Clone)]
pub(crate) struct AnyWatch {
    selection: Selection,
    accept: Accept,
    pub(super) bookmarks_every: Option<u32>,
    pub(super) capacity: Option<usize>,
    pub(crate) is_limited_in_bytes: bool,
    pub(crate) takes_merged: bool,
    pub(super) wants_old_objects: bool,
}

impl AnyWatch {
    pub(super) const fn everything() -> Self {
        Self::of(Selection::EVERYTHING, None)
    }

    /// Watches a query, which is given in both of its forms.
    pub(super) fn query(kind: &'static KindDef, plan: &Plan, condition: Condition) -> Self {
        let selection = Selection::of(kind.ordinal, (kind.catalog)(), plan);
        Self::of(selection, Some(Arc::new(OfQuery(kind, condition))))
    }

    pub(crate) fn any_of(watches: &mut dyn Iterator<Item = Self>) -> Self {
        let mut selection = Selection::NOTHING;
        let mut accepts = Vec::new();
        let (mut bookmarks_every, mut capacity, mut is_limited_in_bytes) = (None, None, true);
        let (mut takes_merged, mut wants_old_objects) = (true, false);
        for watch in watches {
            takes_merged &= watch.takes_merged;
            wants_old_objects |= watch.wants_old_objects;
            is_limited_in_bytes &= watch.is_limited_in_bytes;
            bookmarks_every = bookmarks_every
                .into_iter()
                .chain(watch.bookmarks_every)
                .min();
            capacity = capacity.max(watch.capacity.or(Some(Options::<Event>::CAPACITY_DEFAULT)));
            selection.add(watch.selection);
            accepts.push(watch.accept);
        }
        let accept = AnyOf {
            operands: accepts,
            list: OnceLock::new(),
        };
        Self {
            bookmarks_every,
            capacity,
            is_limited_in_bytes,
            takes_merged,
            wants_old_objects,
            ..Self::of(selection, Some(Arc::new(accept)))
        }
    }

    pub(super) fn and(mut self, then: impl Fn(&Event) -> Match + Send + Sync + 'static) -> Self {
        self.selection.is_exact = false;
        self.accept = Some(Arc::new(Filtered(self.accept.take(), then)));
        self
    }

    const fn of(selection: Selection, accept: Accept) -> Self {
        Self {
            selection,
            accept,
            bookmarks_every: None,
            capacity: None,
            is_limited_in_bytes: true,
            takes_merged: false,
            wants_old_objects: false,
        }
    }

    /// Returns the matching events of a past transaction.
    pub(crate) fn select(&self, events: &Arc<[Event]>) -> Result<Arc<[Event]>, CannotTell> {
        if self.accept.is_none() {
            return Ok(Arc::clone(events));
        }
        let select = |event: &Event| match ask(self.accept.as_deref(), event, Known::Object) {
            Match::No => None,
            Match::Unknown => Some(Err(CannotTell)),
            Match::Yes => Some(Ok(event.clone())),
        };
        events.iter().filter_map(select).collect()
    }

    /// Whether the watch needs the object that a change removes. The answer depends only on the change's action and its primary key.
    pub(crate) fn needs_old_object(&self, event: &Event) -> bool {
        let by_key = || ask(self.accept.as_deref(), event, Known::Key);
        match event {
            Event::Created(_) => false,
            Event::Updated { .. } if !self.wants_old_objects => by_key() == Match::Unknown,
            Event::Updated { .. } | Event::Deleted(_) => by_key() != Match::No,
        }
    }

    /// Whether the watch has bookmarks.
    pub(crate) const fn has_bookmarks(&self) -> bool {
        self.bookmarks_every.is_some()
    }

    /// Subscribes to the matching events of new commits.
    pub(crate) fn subscribe(self, queue: &Queue<Event>) -> Subscriber<Event> {
        let mut options = Options::new();
        if let Some(capacity) = self.capacity {
            options = options.capacity(capacity);
        }
        if self.is_limited_in_bytes {
            options = options.sheddable();
        }
        if let Some(commits) = self.bookmarks_every {
            options = options.bookmarks_every(commits);
        }
        if let Some(accept) = self.accept.filter(|_| !self.selection.is_exact) {
            options = options
                .filter(move |event| ask(Some(&*accept), event, Known::Object) == Match::Yes);
        }
        match self.selection.selectors {
            None => queue.subscribe(TopicSet::Everything, options),
            Some(selectors) => queue.subscribe_to(selectors, options),
        }
    }
}

impl fmt::Debug for AnyWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch")
            .field(
                "selectors",
                &self.selection.selectors.as_ref().map(Vec::len),
            )
            .field("bookmarks_every", &self.bookmarks_every)
            .finish_non_exhaustive()
    }
}
