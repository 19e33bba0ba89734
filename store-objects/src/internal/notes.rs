//! What the manager notes on a task, mostly while its service is updated. A status shows only the last state, so it cannot tell these facts.
//!
//! A note is a label of the task, with nanoseconds as its value. A further label records the slots of a global update. Engines and Docker's
//! clients see none of these labels.

use std::time::Duration;

use crate::internal::reserved;
use crate::wire::{Annotations, Task};

/// A fact about a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Note {
    /// The task has run for at least this long.
    Ran,
    /// The task did not run this long after its creation, and an update has stopped waiting for it.
    Overdue,
    /// The task ended together with its engine, at an unknown time. The value is zero.
    EngineRestarted,
    /// The task was told to stop, because its node no longer suits it. The value is zero.
    Evicted,
}

impl Note {
    const ALL: [Self; 4] = [
        Self::Ran,
        Self::Overdue,
        Self::EngineRestarted,
        Self::Evicted,
    ];

    const fn label(self) -> &'static str {
        match self {
            Self::Ran => reserved::RAN_LABEL,
            Self::Overdue => reserved::OVERDUE_LABEL,
            Self::EngineRestarted => reserved::ENGINE_RESTARTED_LABEL,
            Self::Evicted => reserved::EVICTED_LABEL,
        }
    }

    /// Returns the value, if the task has this note.
    #[must_use]
    pub fn of(self, task: &Task) -> Option<Duration> {
        let text = task.annotations.as_ref()?.labels.get(self.label())?;
        text.parse().ok().map(Duration::from_nanos)
    }

    /// Sets the value, unless the task has a higher one.
    pub fn raise(self, task: &mut Task, value: Duration) {
        let value = value.max(self.of(task).unwrap_or_default());
        let nanos = u64::try_from(value.as_nanos()).unwrap_or(u64::MAX);
        let labels = &mut task.annotations.get_or_insert_default().labels;
        labels.insert(self.label().to_owned(), nanos.to_string());
    }
}

/// Returns the annotations of a task without its notes.
#[must_use]
pub fn without_notes(annotations: Option<&Annotations>) -> Option<Annotations> {
    let mut annotations = annotations?.clone();
    for note in Note::ALL {
        annotations.labels.remove(note.label());
    }
    annotations.labels.remove(reserved::UPDATE_LABEL);
    Some(annotations).filter(|rest| *rest != Annotations::default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_notes_are_read_and_hidden() {
        let stored = r#"{"annotations": {"labels": {
            "statehouse.ran": "5000000000", "statehouse.overdue": "60000000000", "statehouse.engine-restarted": "0",
            "statehouse.evicted": "0"
        }}}"#;
        let task: Task = serde_json::from_str(stored).unwrap();
        let notes = Note::ALL.map(|note| note.of(&task));
        assert_eq!(notes, [5, 60, 0, 0].map(|it| Some(Duration::from_secs(it))));
        assert_eq!(without_notes(task.annotations.as_ref()), None);
    }
}
