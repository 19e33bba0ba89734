//! What the commands need of a kind of objects, so that listing, finding, showing, changing and removing are written once.

use prost_types::Timestamp;
use serde::Serialize;
use store_objects::Annotated;
use store_objects::wire::Meta;
use tonic::Status;

use crate::connect::Client;
use crate::error::Error;
use crate::output::{Fields, Table};
use crate::printable::printable;
use crate::selection::Selection;
use crate::time::ago;

/// A kind of object that the API can read.
pub(crate) trait Requests: Annotated + Serialize + Sized {
    /// The filters of a list request.
    type Filters;
    /// The part of an object that users write.
    type Spec: Clone + Default + PartialEq;

    /// Returns the id.
    fn id(&self) -> &str;

    /// Returns the version and the times of creation and of the last update.
    fn meta(&self) -> Option<&Meta>;

    /// Returns the spec.
    fn spec(&self) -> Option<&Self::Spec>;

    /// Returns the filters that all kinds have.
    fn filters(selection: &Selection) -> Self::Filters;

    /// Reads the object with this id.
    async fn get(client: &mut Client, id: &str) -> Result<Self, Status>;

    /// Reads the objects that match the filters.
    async fn fetch(client: &mut Client, filters: Self::Filters) -> Result<Vec<Self>, Status>;
}

/// A kind of object.
pub(crate) trait Kind: Requests {
    /// Keys that lists can be filtered by, besides `id`, `name` and `label`.
    const FILTERS: &'static [&'static str] = &[];

    /// Returns the name that people know an object by. Empty if it has none.
    fn display_name(&self) -> String {
        self.name().to_owned()
    }

    /// Returns what is wrong with an object, if its row in a list cannot show that.
    fn warning(&self) -> Option<String> {
        None
    }

    /// Reads the objects that a selection describes.
    async fn list(client: &mut Client, selection: &Selection) -> Result<Vec<Self>, Error> {
        Ok(Self::fetch(client, Self::filters(selection)).await?)
    }

    /// Reads the objects with a name.
    async fn named(client: &mut Client, name: &str) -> Result<Vec<Self>, Error> {
        Self::list(client, &Selection::of_name(name)).await
    }

    /// Sorts objects for a list: by name unless the kind has a better order.
    fn sort(objects: &mut [Self]) {
        objects.sort_by_cached_key(|object| (object.display_name(), object.id().to_owned()));
    }

    /// Returns the objects as a table for `ls`.
    async fn table(client: &mut Client, objects: &[Self], view: View) -> Result<Table, Error>;

    /// Returns the text of `inspect`.
    async fn details(&self, client: &mut Client, view: View) -> Result<String, Error>;
}

/// How to show objects to people.
#[derive(Clone, Copy, Debug)]
pub(crate) struct View {
    /// The current time. Ages are relative to it.
    pub(crate) now: Timestamp,
    /// Whether a table has additional columns.
    pub(crate) wide: bool,
    /// Whether a table starts with the names of its columns.
    pub(crate) headers: bool,
}

impl View {
    /// Adds the last columns of every wide table.
    pub(crate) fn widen<K: Kind>(&self, table: &mut Table, objects: &[K]) {
        if self.wide {
            table.column(
                "VERSION",
                objects.iter().map(|object| version(object).to_string()),
            );
            table.column("CREATED", objects.iter().map(|object| self.created(object)));
            table.column("UPDATED", objects.iter().map(|object| self.updated(object)));
        }
    }

    /// Returns the first fields of the details of every kind.
    pub(crate) fn fields<K: Kind>(&self, object: &K) -> Fields {
        let mut fields = Fields::default();
        fields.put("ID", object.id());
        fields.put("Name", object.display_name());
        fields.put("Version", version(object).to_string());
        fields.put("Created", self.created(object));
        fields.put("Updated", self.updated(object));
        fields
    }

    /// Returns how long ago an object was created.
    pub(crate) fn created(&self, object: &impl Kind) -> String {
        ago(
            &self.now,
            object.meta().and_then(|meta| meta.created_at.as_ref()),
        )
    }

    fn updated(&self, object: &impl Kind) -> String {
        ago(
            &self.now,
            object.meta().and_then(|meta| meta.updated_at.as_ref()),
        )
    }
}

/// Returns the version of the transaction that last wrote an object.
pub(crate) fn version(object: &impl Kind) -> u64 {
    object
        .meta()
        .and_then(|meta| meta.version)
        .unwrap_or_default()
        .index
}

/// Returns the name of an object, or its ID if it has no name. Control characters are escaped, because any node chooses its
/// hostname.
pub(crate) fn name_or_id(object: &impl Kind) -> String {
    let name = object.display_name();
    printable(if name.is_empty() { object.id() } else { &name })
}

/// Returns the object of a response.
pub(crate) fn present<T>(object: Option<T>) -> Result<T, Status> {
    object.ok_or_else(|| Status::internal("the server's response contains no object"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample;

    /// Errors contain this name. It used to reach the terminal unchanged.
    #[test]
    fn control_characters_in_hostnames_are_escaped() {
        let node = sample::node("n1", "\u{1b}[2Jeast");
        assert_eq!(name_or_id(&node), "\\u{1b}[2Jeast");
        assert_eq!(name_or_id(&sample::node("n1", "")), "n1");
    }
}
