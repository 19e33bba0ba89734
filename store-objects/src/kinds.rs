//! The list of all kinds of objects, and what they have in common.

use crate::wire::{self, Annotations, IndexEntry, Object, object};

/// Calls a macro with the list of kinds, after any other arguments.
///
/// To add a kind, begin here: the compiler then reports what is missing.
///
/// Each row contains the message, the name of the kind, and in braces what this crate needs to know:
/// - `annotations`: whether they are in the object's `spec`, or directly in the object (`own`)
/// - `action`: the object's field number in `StoreAction`, the form of a change in the log
/// - `record`: the object's field number in `StoreSnapshot`, the form of an object in a checkpoint
/// - `with rules`, if the kind implements `store_core::Rules`
///
/// ```
/// use store_objects::{for_kinds, wire};
/// macro_rules! sizes {
///     ($($kind:ident $name:ident $details:tt)+) => {
///         [$((stringify!($name), size_of::<wire::$kind>())),+]
///     };
/// }
/// for (name, size) in for_kinds!(sizes) {
///     println!("a {name} takes {size} bytes");
/// }
/// ```
#[macro_export]
macro_rules! for_kinds {
    ($macro:ident $(, $argument:tt)*) => {
        $macro! {
            $($argument)*
            Cluster cluster { annotations spec, action 6, record 5 }
            Config config { annotations spec, action 10, record 9 }
            Extension extension { annotations own, action 9, record 8, with rules }
            Network network { annotations spec, action 5, record 3 }
            Node node { annotations spec, action 2, record 1 }
            Resource resource { annotations own, action 8, record 7, with rules }
            Secret secret { annotations spec, action 7, record 6 }
            Service service { annotations spec, action 3, record 2 }
            Task task { annotations own, action 4, record 4 }
            Volume volume { annotations spec, action 11, record 10, with rules }
        }
    };
}

/// An object with annotations: name, labels and custom index entries.
///
/// They are a part of the spec if the kind has a spec that users write. Otherwise they are a part of the object itself.
pub trait Annotated {
    /// Name of the kind, such as `service`. Also the name of its table.
    const KIND: &'static str;

    /// Returns the annotations.
    fn annotations(&self) -> Option<&Annotations>;

    /// Returns the name in the annotations. Empty if there is none.
    ///
    /// Queries by name use the hostname of a node, and the computed name of a task, instead.
    fn name(&self) -> &str {
        self.annotations()
            .map_or("", |annotations| &annotations.name)
    }

    /// Returns the entries of the custom index.
    fn indices(&self) -> &[IndexEntry] {
        self.annotations()
            .map_or(&[], |annotations| &annotations.indices)
    }
}

/// Returns the annotations of an object.
macro_rules! annotations {
    (spec of $object:expr) => {
        $object.spec.as_ref()?.annotations.as_ref()
    };
    (own of $object:expr) => {
        $object.annotations.as_ref()
    };
}

macro_rules! implement {
    ($($kind:ident $name:ident { annotations $place:ident, $($details:tt)+ })+) => {
        /// The names of all kinds, in alphabetical order. They are also the names of the tables.
        pub const KINDS: &[&str] = &[$(stringify!($name)),+];

        $(impl Annotated for wire::$kind {
            const KIND: &'static str = stringify!($name);

            fn annotations(&self) -> Option<&Annotations> {
                annotations!($place of self)
            }
        })+

        impl Object {
            /// Returns the name of the object's kind. `None` if the message contains no object, or one of a newer kind.
            #[must_use]
            pub fn kind(&self) -> Option<&'static str> {
                match self.object.as_ref()? { $(object::Object::$kind(_) => Some(wire::$kind::KIND),)+ }
            }

            /// Returns the object's id. Empty if the message contains no object.
            #[must_use]
            pub fn id(&self) -> &str {
                match &self.object {
                    $(Some(object::Object::$kind(object)) => &object.id,)+
                    None => "",
                }
            }

            /// Returns the name in the object's annotations. Empty if there is none.
            #[must_use]
            pub fn name(&self) -> &str {
                match &self.object {
                    $(Some(object::Object::$kind(object)) => object.name(),)+
                    None => "",
                }
            }
        }
    };
}

for_kinds!(implement);
