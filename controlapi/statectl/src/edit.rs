//! Updates an object: reads it, changes its spec, and writes it back if no other client has changed it in between.
//!
//! After a conflict, the change is applied to the newest version. If the caller expects a certain version, a conflict is an
//! error instead.

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use store_objects::wire::Version;

use crate::connect::Client;
use crate::error::{Error, is_conflict};
use crate::kind::{Kind, name_or_id, version};
use crate::requests::Update;
use crate::resolve::Directory;

/// Maximum number of attempts if other clients keep changing the object.
const ATTEMPTS_MAX: u32 = 20;

/// Maximum pause after the first attempt. It doubles with each attempt.
const FIRST_PAUSE_MAX: Duration = Duration::from_millis(20);

/// Maximum pause after any attempt.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// A server, or a test's replacement for one, that finds and updates objects.
pub(crate) trait Editor<K: Update>: Directory<K> {
    /// Replaces the spec of the object with this id. Returns `None` if the object has another version.
    async fn replace(&mut self, id: &str, version: u64, spec: K::Spec) -> Result<Option<K>, Error>;

    /// Waits for a random time up to `longest`, so that clients that have collided do not collide again.
    async fn pause(&mut self, longest: Duration);
}

impl<K: Update> Editor<K> for Client {
    async fn replace(&mut self, id: &str, version: u64, spec: K::Spec) -> Result<Option<K>, Error> {
        match K::replace(self, id, Version { index: version }, spec).await {
            Ok(object) => Ok(Some(object)),
            Err(status) if is_conflict(&status) => Ok(None),
            Err(status) => Err(status.into()),
        }
    }

    async fn pause(&mut self, longest: Duration) {
        // The standard library's hasher has random keys. They are random enough for a pause.
        let random = RandomState::new().hash_one(()) % 1_000;
        let thousandths = u32::try_from(random).unwrap_or_default();
        tokio::time::sleep(longest * thousandths / 1_000).await;
    }
}

/// The result of an update, with the stored object.
#[derive(Debug, PartialEq)]
pub(crate) enum Edited<K> {
    /// The object was updated.
    Changed(K),
    /// The object had the new spec already, so nothing was written.
    Unchanged(K),
}

impl<K> Edited<K> {
    /// Returns the object.
    pub(crate) const fn object(&self) -> &K {
        match self {
            Self::Changed(object) | Self::Unchanged(object) => object,
        }
    }
}

/// Updates an object. If `expected` is given, the object must have that version.
///
/// # Errors
/// If `change` or the server returns an error, or if other clients change the object during every attempt.
pub(crate) async fn edit<K: Update>(
    editor: &mut impl Editor<K>,
    mut object: K,
    expected: Option<u64>,
    change: impl Fn(&mut K::Spec) -> Result<(), Error>,
) -> Result<Edited<K>, Error> {
    let mut pause = FIRST_PAUSE_MAX;
    for _ in 0..ATTEMPTS_MAX {
        let stored = version(&object);
        if let Some(expected) = expected.filter(|expected| *expected != stored) {
            return Err(conflict(&object, expected));
        }
        let mut spec = object.spec().cloned().unwrap_or_default();
        change(&mut spec)?;
        if object.spec() == Some(&spec) {
            return Ok(Edited::Unchanged(object));
        }
        if let Some(changed) = editor.replace(object.id(), stored, spec).await? {
            return Ok(Edited::Changed(changed));
        }
        editor.pause(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
        match editor.with_id(object.id()).await? {
            Some(newer) => object = newer,
            None => {
                return Err(Error::NotFound {
                    noun: K::KIND,
                    reference: name_or_id(&object),
                });
            }
        }
    }
    let stored = version(&object);
    Err(Error::Busy {
        noun: K::KIND,
        reference: name_or_id(&object),
        attempts: ATTEMPTS_MAX,
        stored,
    })
}

/// Returns the error for an object that has another version than the caller expects.
pub(crate) fn conflict<K: Kind>(stored: &K, expected: u64) -> Error {
    Error::Conflict {
        noun: K::KIND,
        reference: name_or_id(stored),
        expected,
        stored: version(stored),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use store_objects::wire::node_spec::Availability;
    use store_objects::wire::{Meta, Node, NodeSpec};

    use super::*;
    use crate::sample;

    /// A server with one node, which another client changes before the first few writes.
    struct Contended {
        node: Node,
        others: u32,
    }

    impl Contended {
        fn new(others: u32) -> Self {
            Self {
                node: sample::node("n1", "east"),
                others,
            }
        }

        fn write(&mut self, change: impl FnOnce(&mut NodeSpec)) {
            let meta = self.node.meta.get_or_insert_with(Meta::default);
            meta.version.get_or_insert_default().index += 1;
            change(self.node.spec.get_or_insert_default());
        }
    }

    impl Directory<Node> for Contended {
        async fn with_id(&mut self, id: &str) -> Result<Option<Node>, Error> {
            Ok((self.node.id == id).then(|| self.node.clone()))
        }

        async fn with_name(&mut self, _: &str) -> Result<Vec<Node>, Error> {
            Ok(Vec::new())
        }

        async fn with_id_prefix(&mut self, _: &str) -> Result<Vec<Node>, Error> {
            Ok(Vec::new())
        }
    }

    impl Editor<Node> for Contended {
        async fn replace(
            &mut self,
            _: &str,
            given: u64,
            spec: NodeSpec,
        ) -> Result<Option<Node>, Error> {
            if self.others > 0 {
                self.others -= 1;
                self.write(|spec| spec.membership += 1);
            }
            if given != version(&self.node) {
                return Ok(None);
            }
            self.write(|stored| *stored = spec);
            Ok(Some(self.node.clone()))
        }

        async fn pause(&mut self, longest: Duration) {
            assert!(longest <= PAUSE_MAX);
        }
    }

    async fn drain(editor: &mut Contended, expected: Option<u64>) -> Result<Edited<Node>, Error> {
        let node = editor.node.clone();
        edit(editor, node, expected, |spec| {
            spec.availability = Availability::Drain.into();
            Ok(())
        })
        .await
    }

    #[tokio::test]
    async fn a_change_is_made_on_top_of_what_others_did() {
        let mut editor = Contended::new(2);
        let Edited::Changed(node) = drain(&mut editor, None).await.unwrap() else {
            panic!("unchanged")
        };
        let spec = node.spec.unwrap();
        assert_eq!(spec.availability, i32::from(Availability::Drain));
        assert_eq!(spec.membership, 2, "the changes of the others are kept");
    }

    #[tokio::test]
    async fn no_change_is_not_sent() {
        let mut editor = Contended::new(0);
        drain(&mut editor, None).await.unwrap();
        let before = version(&editor.node);
        assert_matches!(
            drain(&mut editor, None).await.unwrap(),
            Edited::Unchanged(_)
        );
        assert_eq!(version(&editor.node), before);
    }

    #[tokio::test]
    async fn a_version_that_is_expected_must_be_there() {
        let error = drain(&mut Contended::new(0), Some(3)).await.unwrap_err();
        assert_matches!(
            error,
            Error::Conflict {
                expected: 3,
                stored: 7,
                ..
            }
        );
    }

    #[tokio::test]
    async fn a_version_that_goes_while_we_look_is_a_conflict() {
        let error = drain(&mut Contended::new(1), Some(7)).await.unwrap_err();
        assert_matches!(
            error,
            Error::Conflict {
                expected: 7,
                stored: 8,
                ..
            }
        );
    }

    #[tokio::test]
    async fn the_number_of_attempts_is_limited() {
        let error = drain(&mut Contended::new(u32::MAX), None)
            .await
            .unwrap_err();
        assert_matches!(
            error,
            Error::Busy {
                attempts: ATTEMPTS_MAX,
                ..
            }
        );
    }
}
