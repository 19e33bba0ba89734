//! Finds the object that a user names: by its ID, or else by its name, or else by the first characters of its ID.
//!
//! If several objects match, that is an error, so that a command never changes the wrong one.

use store_objects::limits::ID_PREFIX_CHARS_MIN;
use tonic::Code;

use crate::connect::Client;
use crate::error::Error;
use crate::kind::Kind;
use crate::selection::Selection;

/// Finds objects of a kind: the server, or a list in tests.
pub(super) trait Directory<K> {
    /// Returns the object with this ID.
    async fn with_id(&mut self, id: &str) -> Result<Option<K>, Error>;

    /// Returns the objects with this name.
    async fn with_name(&mut self, name: &str) -> Result<Vec<K>, Error>;

    /// Returns the objects whose IDs start with a prefix.
    async fn with_id_prefix(&mut self, prefix: &str) -> Result<Vec<K>, Error>;
}

impl<K: Kind> Directory<K> for Client {
    async fn with_id(&mut self, id: &str) -> Result<Option<K>, Error> {
        match K::get(self, id).await {
            Ok(object) => Ok(Some(object)),
            Err(status) if status.code() == Code::NotFound => Ok(None),
            Err(status) => Err(status.into()),
        }
    }

    async fn with_name(&mut self, name: &str) -> Result<Vec<K>, Error> {
        K::named(self, name).await
    }

    async fn with_id_prefix(&mut self, prefix: &str) -> Result<Vec<K>, Error> {
        K::list(self, &Selection::of_id_prefix(prefix)).await
    }
}

/// Returns the object that a name or ID refers to.
///
/// # Errors
/// If there is none, or more than one.
pub(super) async fn resolve<K: Kind>(
    directory: &mut impl Directory<K>,
    reference: &str,
) -> Result<K, Error> {
    if let Some(object) = directory.with_id(reference).await? {
        return Ok(object);
    }
    let mut found = directory.with_name(reference).await?;
    if found.is_empty() {
        found = directory.with_id_prefix(reference).await?;
        if reference.len() < ID_PREFIX_CHARS_MIN && !found.is_empty() {
            return Err(Error::ShortPrefix {
                noun: K::KIND,
                reference: reference.into(),
            });
        }
    }
    match found.len() {
        0 => Err(Error::NotFound {
            noun: K::KIND,
            reference: reference.into(),
        }),
        1 => Ok(found.remove(0)),
        _ => {
            let candidates = found
                .iter()
                .map(|object| (object.id().into(), object.display_name()))
                .collect();
            Err(Error::Ambiguous {
                noun: K::KIND,
                reference: reference.into(),
                candidates,
            })
        }
    }
}

/// Returns the objects that names or IDs refer to, in the same order, without duplicates.
///
/// # Errors
/// If one of them refers to no object, or to several.
pub(super) async fn resolve_all<K: Kind>(
    directory: &mut impl Directory<K>,
    references: &[String],
) -> Result<Vec<K>, Error> {
    let mut objects: Vec<K> = Vec::new();
    for reference in references {
        let object = resolve(directory, reference).await?;
        if objects.iter().all(|other| other.id() != object.id()) {
            objects.push(object);
        }
    }
    Ok(objects)
}

#[cfg(test)]
mod tests {
    use store_objects::wire::Node;

    use super::*;
    use crate::sample;

    /// A list that replaces the server.
    struct Nodes(Vec<Node>);

    impl Nodes {
        fn filter(&self, keep: impl Fn(&Node) -> bool) -> Vec<Node> {
            self.0.iter().filter(|node| keep(node)).cloned().collect()
        }
    }

    impl Directory<Node> for Nodes {
        async fn with_id(&mut self, id: &str) -> Result<Option<Node>, Error> {
            Ok(self.filter(|node| node.id == id).pop())
        }

        async fn with_name(&mut self, name: &str) -> Result<Vec<Node>, Error> {
            Ok(self.filter(|node| node.display_name() == name))
        }

        async fn with_id_prefix(&mut self, prefix: &str) -> Result<Vec<Node>, Error> {
            Ok(self.filter(|node| node.id.starts_with(prefix)))
        }
    }

    fn nodes() -> Nodes {
        let nodes = [
            ("ab1", "east"),
            ("ab2", "west"),
            ("ab3", "west"),
            ("east", "ab"),
            ("c", "ab1"),
            ("0123456a", "north-1"),
            ("0123457b", "north-2"),
        ];
        Nodes(
            nodes
                .map(|(id, hostname)| sample::node(id, hostname))
                .into(),
        )
    }

    async fn id_of(reference: &str) -> Result<String, String> {
        let found = resolve::<Node>(&mut nodes(), reference).await;
        found.map(|node| node.id).map_err(|error| error.to_string())
    }

    #[tokio::test]
    async fn ids_have_priority_over_names() {
        assert_eq!(id_of("east").await.unwrap(), "east");
        assert_eq!(id_of("ab1").await.unwrap(), "ab1");
    }

    #[tokio::test]
    async fn names_have_priority_over_prefixes_of_ids() {
        assert_eq!(id_of("ab").await.unwrap(), "east");
    }

    #[tokio::test]
    async fn a_prefix_of_an_id_needs_six_characters() {
        assert_eq!(id_of("0123456").await.unwrap(), "0123456a");
        assert_eq!(
            id_of("ea").await.unwrap_err(),
            "node ea not found; a prefix of an ID needs at least 6 characters"
        );
    }

    #[tokio::test]
    async fn a_name_of_two_objects_is_ambiguous() {
        assert_eq!(
            id_of("west").await.unwrap_err(),
            "node west is ambiguous (2 matches found):\n  ab2  west\n  ab3  west"
        );
    }

    #[tokio::test]
    async fn a_prefix_of_several_ids_is_ambiguous() {
        assert!(
            id_of("012345")
                .await
                .unwrap_err()
                .starts_with("node 012345 is ambiguous (2 matches found)")
        );
    }

    #[tokio::test]
    async fn an_unknown_name_is_an_error() {
        assert_eq!(id_of("north").await.unwrap_err(), "node north not found");
    }

    #[tokio::test]
    async fn duplicates_are_removed() {
        let references = ["ab1", "c", "ab1", "ab"].map(String::from);
        let found = resolve_all::<Node>(&mut nodes(), &references)
            .await
            .unwrap();
        let ids: Vec<_> = found.iter().map(|node| node.id.as_str()).collect();
        assert_eq!(ids, ["ab1", "c", "east"]);
    }
}
