//! The note in which a global update records a node's part in it, on one task of that node.
//! `store-objects/src/internal/reserved.rs` describes the label.

use std::time::{Duration, SystemTime};

use store_objects::internal::reserved::UPDATE_LABEL;
use store_objects::wire::Task;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct UpdateNote {
    /// As in the service's status. It identifies the update.
    pub(crate) started_at: SystemTime,
    pub(crate) role: Role,
    /// The base of the ratio of failures. Only the note that is written last has it, so it shows that the record is complete.
    pub(crate) slots: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Judged,
    /// The node is judged, but had no room for its old task.
    Unplaced,
    /// The node is judged, although the leader that began the update may not have counted it.
    Inherited,
    /// No node is judged, and this note only completes the record.
    Outside,
}

impl Role {
    const fn name(self) -> &'static str {
        match self {
            Self::Judged => "judged",
            Self::Unplaced => "unplaced",
            Self::Inherited => "inherited",
            Self::Outside => "outside",
        }
    }
}

impl UpdateNote {
    /// Returns the note of a task, if it belongs to the update that began at `started_at`.
    pub(crate) fn of(task: &Task, started_at: SystemTime) -> Option<Self> {
        Self::read(task).filter(|note| note.started_at == started_at)
    }

    fn read(task: &Task) -> Option<Self> {
        let label = task.annotations.as_ref()?.labels.get(UPDATE_LABEL)?;
        let mut parts = label.split('/');
        let start = Duration::from_nanos(parts.next()?.parse().ok()?);
        let name = parts.next()?;
        let mut roles = [Role::Judged, Role::Unplaced, Role::Inherited, Role::Outside].into_iter();
        Some(Self {
            started_at: SystemTime::UNIX_EPOCH + start,
            role: roles.find(|it| it.name() == name)?,
            slots: parts.next().and_then(|it| it.parse().ok()),
        })
    }

    /// Returns the note of a slot, with its task.
    pub(crate) fn find<'t>(slot: &[&'t Task], started_at: SystemTime) -> Option<(&'t Task, Self)> {
        slot.iter()
            .find_map(|&task| Some((task, Self::of(task, started_at)?)))
    }

    /// Whether a change of a task completes a record.
    pub(crate) fn is_completed_by(old: &Task, new: &Task) -> bool {
        Self::read(new).is_some_and(|note| note.slots.is_some() && Self::read(old) != Some(note))
    }

    pub(crate) fn write(self, task: &mut Task) {
        let start = self.started_at.duration_since(SystemTime::UNIX_EPOCH);
        let (start, role) = (start.unwrap_or_default().as_nanos(), self.role.name());
        let label = match self.slots {
            Some(slots) => format!("{start}/{role}/{slots}"),
            None => format!("{start}/{role}"),
        };
        let labels = &mut task.annotations.get_or_insert_default().labels;
        labels.insert(UPDATE_LABEL.to_owned(), label);
    }
}

#[cfg(test)]
mod tests {
    use store_objects::internal::notes::without_notes;

    use super::*;

    #[test]
    fn stored_notes_are_read_written_and_hidden() {
        let started_at = SystemTime::UNIX_EPOCH + Duration::from_secs(5);
        for (label, role, slots) in [
            ("5000000000/judged", Role::Judged, None),
            ("5000000000/unplaced/3", Role::Unplaced, Some(3)),
            ("5000000000/inherited", Role::Inherited, None),
            ("5000000000/outside/0", Role::Outside, Some(0)),
        ] {
            let mut stored = Task::default();
            let labels = &mut stored.annotations.get_or_insert_default().labels;
            labels.insert("statehouse.update".to_owned(), label.to_owned());
            let note = UpdateNote {
                started_at,
                role,
                slots,
            };
            assert_eq!(UpdateNote::of(&stored, started_at), Some(note));
            assert_eq!(UpdateNote::of(&stored, SystemTime::UNIX_EPOCH), None);
            assert_eq!(without_notes(stored.annotations.as_ref()), None);
            let mut written = Task::default();
            note.write(&mut written);
            assert_eq!(written, stored);
        }
    }
}
