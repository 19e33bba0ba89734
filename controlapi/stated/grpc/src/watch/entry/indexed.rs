//! The queries by which a commit finds the entries of watches, so that it runs their filters only for changes that may match.
//!
//! Invariant: the query of a filter finds every object for which the filter holds. It may find more: the indexes of names ignore case.

use store_core::{Index, Kind, Object, Query, Watch};
use store_objects::wire::select_by::By;
use store_objects::wire::{self, IndexEntry, Node, Resource, SelectByCustom, Task};
use store_objects::{
    Annotated as _, FoldedName, Id, Orchestration, for_kinds, node, resource, task,
};

/// Returns a watch of at least those changes of a kind whose object meets all filters.
pub(super) fn watch(kind: String, filters: &[By]) -> Watch<Orchestration> {
    macro_rules! of_table {
        ($($kind:ident $name:ident $details:tt)+) => {
            match &*kind {
                Task::KIND => Some(of(Query::all(), filters, of_task)),
                Node::KIND => Some(of(Query::all(), filters, of_node)),
                // Resources have kinds of their own.
                Resource::KIND => None,
                $(table if table == wire::$kind::KIND => Some(of(Query::all(), filters, |by| {
                    of_any(by, store_objects::$name::BY_NAME, store_objects::$name::BY_CUSTOM)
                })),)+
                _ => None,
            }
        };
    }
    for_kinds!(of_table).unwrap_or_else(|| {
        let of_resource = |by: &By| of_any(by, resource::BY_NAME, resource::BY_CUSTOM);
        // Like all filters, the kind is that after the change. So the watch needs no old objects to resume.
        of(resource::BY_KIND.eq(&kind), filters, of_resource).filter_ignoring_old(
            move |event| matches!(event.object().of::<Resource>(), Some(resource) if resource.kind == kind),
        )
    })
}

/// Returns the watch of the objects that `all` and the queries of all filters find.
fn of<O: Kind<Orchestration>>(
    all: Query<O>,
    filters: &[By],
    query: fn(&By) -> Option<Query<O>>,
) -> Watch<Orchestration> {
    Watch::query(filters.iter().filter_map(query).fold(all, Query::and))
}

/// Returns the query of a filter that applies to every kind.
fn of_any<O: Object<Key = Id<O>>>(
    by: &By,
    names: Index<O, FoldedName>,
    custom: Index<O, IndexEntry>,
) -> Option<Query<O>> {
    let entry = |by: &SelectByCustom| IndexEntry {
        key: by.index.clone(),
        val: by.value.clone(),
    };
    Some(match by {
        By::Id(id) => Query::key(Id::new(id)),
        By::IdPrefix(prefix) => Query::<O>::key_prefix(prefix.as_str()),
        By::Name(name) => names.eq(FoldedName::new(name)),
        By::NamePrefix(prefix) => names.prefix(prefix),
        By::Custom(by) => custom.eq(&entry(by)),
        By::CustomPrefix(by) => custom.prefix(&entry(by)),
        _ => return None,
    })
}

fn of_task(by: &By) -> Option<Query<Task>> {
    Some(match by {
        // The index has a computed name for a task whose stored name is empty.
        By::Name(name) if name.is_empty() => return None,
        By::ServiceId(id) => task::BY_SERVICE.eq(Id::new(id)),
        By::Slot(by) => task::BY_SLOT.eq(&task::Slot {
            service: by.service_id.clone(),
            slot: by.slot,
        }),
        By::NodeId(id) => task::BY_NODE.eq(Id::new(id)),
        By::DesiredState(state) => task::BY_DESIRED_STATE.eq(state),
        _ => return of_any(by, task::BY_NAME, task::BY_CUSTOM),
    })
}

fn of_node(by: &By) -> Option<Query<Node>> {
    match by {
        By::Role(role) => Some(node::BY_ROLE.eq(role)),
        By::Membership(membership) => Some(node::BY_MEMBERSHIP.eq(membership)),
        _ => of_any(by, node::BY_NAME, node::BY_CUSTOM),
    }
}
