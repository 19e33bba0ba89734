//! Formats an event as a line.
//!
//! The columns have fixed widths, because later events are not known yet.

use serde_json::Value;
use store_objects::wire::object::Object as Any;
use store_objects::wire::watch_message::Event;
use store_objects::wire::{Object, WatchActionKind};

use super::difference::differences;
use crate::kind::Kind as _;
use crate::printable::printable;

/// Returns the names of the columns.
pub(super) fn header() -> String {
    columns("VERSION", "ACTION", "KIND", "ID", "NAME")
}

/// Returns an event as a line. If it contains the old object, the line lists the changed fields.
pub(super) fn line(version: Option<u64>, event: &Event) -> String {
    let version = version.map_or_else(|| "-".into(), |version| version.to_string());
    let object = event.object.clone().unwrap_or_default();
    let (kind, mut text) = title(&object);
    if let (Some(before), Some(after)) = (
        value(event.old_object.as_ref()),
        value(event.object.as_ref()),
    ) {
        text = format!("{text}  {}", differences(&before, &after).join("; "));
    }
    columns(
        &version,
        action(event.action),
        kind,
        &printable(object.id()),
        printable(&text).trim_end(),
    )
}

/// Returns the name of an event's object.
pub(super) fn name(event: &Event) -> String {
    let name = event.object.as_ref().map(|object| title(object).1);
    printable(&name.unwrap_or_default())
}

fn columns(version: &str, action: &str, kind: &str, id: &str, text: &str) -> String {
    format!("{version:<8} {action:<7} {kind:<10} {id:<25}  {text}")
        .trim_end()
        .to_owned()
        + "\n"
}

fn action(number: i32) -> &'static str {
    match WatchActionKind::try_from(number) {
        Ok(WatchActionKind::WatchActionCreate) => "create",
        Ok(WatchActionKind::WatchActionUpdate) => "update",
        Ok(WatchActionKind::WatchActionRemove) => "remove",
        Ok(WatchActionKind::WatchActionUnknown) | Err(_) => "unknown",
    }
}

/// Returns the kind and the name of an object.
fn title(object: &Object) -> (&str, String) {
    let name = match &object.object {
        Some(Any::Node(node)) => node.display_name(),
        Some(Any::Task(task)) => task.display_name(),
        _ => object.name().to_owned(),
    };
    (object.kind().unwrap_or("unknown"), name)
}

/// Returns the fields of an object as JSON.
fn value(object: Option<&Object>) -> Option<Value> {
    match serde_json::to_value(object?).ok()? {
        Value::Object(one) => one.into_iter().next().map(|(_, value)| value),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use store_objects::wire::service_spec::Mode;
    use store_objects::wire::{Extension, ReplicatedService, Service, TaskState};

    use super::*;
    use crate::sample::{self, assert_golden};

    fn event(action: WatchActionKind, object: Any, old: Option<Any>) -> Event {
        Event {
            action: action.into(),
            object: Some(Object {
                object: Some(object),
            }),
            old_object: old.map(|old| Object { object: Some(old) }),
        }
    }

    fn scaled(replicas: u64) -> Service {
        let mut service = sample::service("s1", "web");
        service.spec.get_or_insert_default().mode =
            Some(Mode::Replicated(ReplicatedService { replicas }));
        service
    }

    #[test]
    fn an_event_is_a_line() {
        let task = sample::task("t1", "web", 1, TaskState::Running);
        let create = event(
            WatchActionKind::WatchActionCreate,
            Any::Service(scaled(2)),
            None,
        );
        let update = event(
            WatchActionKind::WatchActionUpdate,
            Any::Service(scaled(3)),
            Some(Any::Service(scaled(2))),
        );
        let remove = event(WatchActionKind::WatchActionRemove, Any::Task(task), None);
        let unnamed = event(
            WatchActionKind::WatchActionCreate,
            Any::Extension(Extension::default()),
            None,
        );
        let lines = [
            line(Some(4), &create),
            line(Some(5), &update),
            line(None, &remove),
            line(Some(7), &unnamed),
        ];
        assert_golden("watch.txt", &(header() + &lines.concat()));
    }

    #[test]
    fn an_event_without_an_object_is_shown() {
        assert_eq!(
            line(Some(1), &Event::default()),
            "1        unknown unknown\n"
        );
    }
}
