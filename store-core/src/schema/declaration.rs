//! The macro `schema!`.

/// Declares a schema: the type that names a store's tables, as in `Store<Tables>`.
///
/// ```
/// # use serde::{Deserialize, Serialize};
/// # use store_core::{Meta, Object, Rules, schema};
/// # #[derive(Debug, Serialize, Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta }
/// # #[derive(Debug, Serialize, Deserialize, Object)]
/// # struct Worker { #[key] id: u64, meta: Meta }
/// # mod billing {
/// #     #[derive(Debug, serde::Serialize, serde::Deserialize, store_core::Object)]
/// #     pub struct Invoice { #[key] id: u64, meta: store_core::Meta }
/// # }
/// schema! {
///     /// The tables of the cluster.
///     struct Tables {
///         /// The work that clients have submitted.
///         Job,
///         Worker with rules,
///         billing::Invoice,
///         #[cfg(windows)]
///         Desktop,
///     }
/// }
///
/// impl Rules<Tables> for Worker {}
/// ```
///
/// | entry | meaning |
/// |---|---|
/// | `Job`, `billing::Invoice` | A table: a type that implements [`Object`](trait@crate::Object). |
/// | `Worker with rules` | You implement [`Rules`](crate::Rules) for this table. The other tables have no rules. |
/// | `old::Job as OldJob` | Gives the table another name within the schema. This is needed if two paths end with the same name. |
/// | `#[cfg(…)] Desktop` | The schema has this table only if the condition holds. |
///
/// You can add tables anywhere and reorder them, because logs and checkpoints identify a table by its
/// [`Object::TABLE`](crate::Object::TABLE). A store cannot open a log with objects of a table that is not listed.
///
/// The macro declares the unit struct, and implements [`Schema`] for it and [`Kind`](crate::Kind) for each table. Items that follow the
/// braces, such as [`RETIRED_TABLES`], become part of the implementation of `Schema`. [`Schema::Any`] is an enum
/// with a variant for each table, such as `Job(Arc<Job>)`. To match on it, give it a name: `type Any = <Tables as Schema>::Any;`.
/// [`DynObject::to_any`](crate::DynObject::to_any) returns the object of an event in this form.
///
/// # Extending a schema
/// `struct Mine: Base { … }` has all tables of another schema, and the listed ones. The base may come from another crate, and may itself
/// be an extension. Its tables keep their indexes, rules and encodings, so a store of `Mine` opens the logs and backups of `Base`.
///
/// ```
/// # use serde::{Deserialize, Serialize};
/// # use store_core::{Checked, Meta, Object, Read, RuleError, Rules, StateView, Store, schema};
/// # #[derive(Debug, Default, Serialize, Deserialize, Object)]
/// # struct Worker { #[key] id: u64, meta: Meta }
/// # schema! { struct Base { Worker } }
/// #[derive(Debug, Default, Serialize, Deserialize, Object)]
/// struct Rack {
///     #[key]
///     worker: u64,
///     meta: Meta,
/// }
///
/// schema! { struct Mine: Base { Rack with rules } }
///
/// impl Rules<Mine> for Rack {
///     fn check(change: &Checked<'_, Self>, state: &StateView<'_, Mine>) -> Result<(), RuleError> {
///         match change {
///             Checked::Create(rack) if state.get::<Worker>(&rack.worker).is_none() => Err(RuleError::new("no such worker")),
///             _ => Ok(()),
///         }
///     }
/// }
///
/// let store = Store::<Mine>::new(proposer::Loopback::new())?;
/// assert!(store.update(|tx| tx.create(Rack::default())).is_err());
/// store.update(|tx| {
///     tx.create(Worker::default())?;
///     tx.create(Rack::default())
/// })?;
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
///
/// - The base alone decides the rules of its tables, so an `impl Rules<Mine> for Worker` does not compile.
/// - The store does not open if one of your tables has the name of a table that the base has, or has retired.
/// - `Base` refuses data with your objects, and names their table. It opens a backup without such objects, and a log without changes of
///   them. To drop them, open the data with `struct Rest: Base {}` and [`RETIRED_TABLES`], and save a backup.
/// - `RETIRED_TABLES` is the only item that an extension can set. [`Schema::Any`] has the further variant `Base`.
/// - To call code that was written for the base, see [`BaseOf`](crate::BaseOf).
///
/// # Implementing `Schema` by hand
/// `schema! { pub enum AnyObject for Tables { Job, Worker } }` takes the same entries, but declares only the enum, under the given name.
/// You then declare `Tables`, and implement [`Schema`] with `type Any = AnyObject`. Such a schema can be a base, too.
///
/// [`RETIRED_TABLES`]: crate::Schema::RETIRED_TABLES
/// [`Schema`]: crate::Schema
/// [`Schema::Any`]: crate::Schema::Any
#[macro_export]
macro_rules! schema {
    ($(#[$($attr:tt)*])* $vis:vis struct $schema:ident $(: $base:ty)? { $($tables:tt)* } $($items:tt)*) => {
        $(#[$($attr)*])*
        #[derive(Debug)]
        $vis struct $schema;

        $crate::schema! { @cfg [$([$($attr)*])*]
            const _: () = {
                $crate::schema! { @entries { #[doc(hidden)] $vis enum __AnyObject for $schema $(: $base)? } $($tables)* }

                impl $crate::Schema for $schema {
                    type Any = __AnyObject;
                    $($crate::schema!(@inherited_items $base);)?
                    $($items)*
                }

                $($crate::schema!(@extends $schema, $base);)?
            };
        }
    };
    ($(#[$($attr:tt)*])* $vis:vis enum $any:ident for $schema:ident { $($tables:tt)* }) => {
        $crate::schema! { @cfg [$([$($attr)*])*]
            $crate::schema! { @entries { $(#[$($attr)*])* $vis enum $any for $schema } $($tables)* }
        }
    };

    // Applies each `cfg` among the attributes to the items. The first rule removes all lines of documentation at once, so that they do not
    // count towards the recursion limit.
    (@cfg [$([$(::)? $name:ident $(:: $more:ident)* $(($($arguments:tt)*))? $(= $value:expr)?])+] $($items:tt)*) => {
        $crate::schema! { @cfg [$($({ $name $($arguments)* })?)+] $($items)* }
    };
    (@cfg [{ cfg $($condition:tt)* } $($attrs:tt)*] $($items:tt)*) => {
        #[cfg($($condition)*)]
        $crate::schema! { @cfg [$($attrs)*] $($items)* }
    };
    (@cfg [$other:tt $($attrs:tt)*] $($items:tt)*) => { $crate::schema! { @cfg [$($attrs)*] $($items)* } };
    (@cfg [] $($items:tt)*) => { $($items)* };

    // `$root` never matches. A repetition needs a variable, so it lets the rule repeat a leading `::`.
    (@entries $head:tt $(
        $(#[$(cfg($cfg:meta))? $(doc = $doc:expr)?])*
        $(:: $($root:lifetime)?)? $($path:ident)::+ $(as $name:ident)? $(with $rules:ident)?
    ),* $(,)?) => {
        $crate::schema! {
            @name $head
            $({ all($($($cfg,)?)*), [$($($doc,)?)*], $(:: $($root)?)? $($path)::+, $($rules)? } [] [$($path)+ $($name)?])*
        }
    };

    // A variant gets the last name of its entry. A pattern can only pick the first one, so the second rule reverses the names. It does so
    // for all tables at once, so that the number of tables does not count towards the recursion limit.
    (@name { $(#[$attr:meta])* $vis:vis enum $any:ident for $schema:ident $(: $base:ty)? }
        $({ $cfg:meta, [$($doc:expr,)*], $kind:ty, $($rules:ident)? } [$name:ident $($module:ident)*] [])*
    ) => {
        $(#[$attr])*
        #[derive(Clone, Debug)]
        $vis enum $any {
            $(Base(<$base as $crate::Schema>::Any),)?
            $(
                #[cfg($cfg)]
                #[doc = concat!("An object of kind `", stringify!($name), "`.\n")]
                $(#[doc = $doc])*
                $name(::std::sync::Arc<$kind>),
            )*
        }

        const _: () = {
            enum __Ordinal { $(#[cfg($cfg)] $name),* }

            const __INHERITED: usize = 0 $(+ <<$base as $crate::Schema>::Any as $crate::plumbing::AnyObject<$base>>::KINDS)?;

            impl ::std::convert::From<$any> for $crate::DynObject {
                #[inline]
                fn from(object: $any) -> Self {
                    match object {
                        $($any::Base(object) => <<$base as $crate::Schema>::Any as ::std::convert::Into<Self>>::into(object),)?
                        $(#[cfg($cfg)] $any::$name(object) => Self::new::<$schema, $kind>(object),)*
                    }
                }
            }

            impl $crate::plumbing::AnyObject<$schema> for $any {
                const KINDS: usize = __INHERITED + <[()]>::len(&[$(#[cfg($cfg)] ()),*]);
                const BASES: u8 = 0 $(+ 1 + <<$base as $crate::Schema>::Any as $crate::plumbing::AnyObject<$base>>::BASES)?;

                #[inline]
                fn of(_object: &$crate::DynObject) -> ::std::option::Option<Self> {
                    $(
                        #[cfg($cfg)]
                        if let ::std::option::Option::Some(object) = _object.of::<$kind>() {
                            return ::std::option::Option::Some(Self::$name(::std::sync::Arc::clone(object)));
                        }
                    )*
                    ::std::option::Option::None $(.or(_object.to_any::<$base>().map(Self::Base)))?
                }

                fn schema() -> &'static $crate::plumbing::SchemaDef {
                    static SCHEMA: ::std::sync::OnceLock<$crate::plumbing::SchemaDef> = ::std::sync::OnceLock::new();
                    SCHEMA.get_or_init(|| {
                        let base = ::std::option::Option::None $(.or(::std::option::Option::Some(<$base as $crate::Schema>::def())))?;
                        let own = [$(#[cfg($cfg)] <$kind as $crate::Kind<$schema>>::object_type().kind()),*];
                        $crate::plumbing::SchemaDef::of::<$schema>(base, &own)
                    })
                }

                fn visit_types(_visitor: &mut impl $crate::__private::TypeVisitor) {
                    $(<<$base as $crate::Schema>::Any as $crate::plumbing::AnyObject<$base>>::visit_types(_visitor);)?
                    $(#[cfg($cfg)] <$kind as $crate::Object>::visit_type(_visitor);)*
                }
            }

            impl $crate::__private::ExpiringTables for $any {
                fn visit_expiring(_visitor: &mut impl $crate::__private::ExpiringVisitor) {
                    use $crate::__private::Lasting as _;
                    $(<<$base as $crate::Schema>::Any as $crate::__private::ExpiringTables>::visit_expiring(_visitor);)?
                    $(#[cfg($cfg)] <$crate::__private::Listed<$schema, $kind>>::visit(_visitor);)*
                }
            }

            $(
                #[cfg($cfg)]
                impl $crate::plumbing::ListedIn<$schema> for $kind {}

                #[cfg($cfg)]
                const _: () = ::std::assert!(
                    $crate::__private::inheritance::may_list::<$kind>(::std::concat!(::std::module_path!(), "::", ::std::stringify!($schema))),
                    ::std::concat!(
                        "`", ::std::stringify!($name), "` would lose its rules and its encoding in this schema; ",
                        "extend its own schema instead, as in `struct ", ::std::stringify!($schema), ": Base {{ … }}`"
                    )
                );

                #[cfg($cfg)]
                $crate::schema!(@rules $schema, $kind, $($rules)?);

                #[cfg($cfg)]
                const _: fn() = {
                    use $crate::__private::targets::NoTargets as _;
                    <$kind>::__require_targets::<$schema>
                };

                #[cfg($cfg)]
                impl $crate::Kind<$schema> for $kind {
                    const ORDINAL: usize = __INHERITED + __Ordinal::$name as usize;

                    // In a constant, every crate that uses the table would compile its functions again.
                    #[inline]
                    fn object_type() -> &'static $crate::__private::ObjectType {
                        static TYPE: $crate::__private::ObjectType = $crate::__private::ObjectType::of::<$schema, $kind>();
                        &TYPE
                    }

                    fn table() -> &'static $crate::plumbing::TableDef<Self> {
                        static TABLE: ::std::sync::OnceLock<$crate::plumbing::TableDef<$kind>> = ::std::sync::OnceLock::new();
                        TABLE.get_or_init($crate::plumbing::TableDef::new)
                    }
                }

                #[cfg($cfg)]
                impl<__S> $crate::__private::inheritance::Lists<$kind, __S> for $schema {}
            )*
        };
    };
    (@name $head:tt $($table:tt [$($reversed:ident)*] [$($next:ident $($rest:ident)*)?])+) => {
        $crate::schema! { @name $head $($table [$($next)? $($reversed)*] [$($($rest)*)?])+ }
    };

    (@rules $schema:ident, $kind:ty,) => { impl $crate::Rules<$schema> for $kind {} };
    (@rules $schema:ident, $kind:ty, rules) => {};

    (@inherited_items $base:ty) => {
        const NUMBERED_TABLES: &'static [&'static str] = <$base as $crate::Schema>::NUMBERED_TABLES;
        const DIGEST_ORDER: &'static [&'static str] = <$base as $crate::Schema>::DIGEST_ORDER;
        const FRAMING: ::std::option::Option<&'static dyn $crate::plumbing::Framing> = <$base as $crate::Schema>::FRAMING;
    };

    (@extends $schema:ident, $base:ty) => {
        // The two bounds agree. This crate can rule out the first for its own tables, and the crate of `__S` the second for its tables.
        impl<__O, __S> $crate::__private::inheritance::Lists<__O, __S> for $schema
        where
            $base: $crate::__private::inheritance::Lists<__O, $schema> + $crate::__private::inheritance::Lists<__O, __S>,
        {
        }

        impl<__O: $crate::Kind<$base>> $crate::__private::inheritance::Inherits<$schema, __O> for $crate::__private::inheritance::Schemas
        where
            $base: $crate::__private::inheritance::Lists<__O, $schema>,
        {
            const ORDINAL: usize = <__O as $crate::Kind<$base>>::ORDINAL;

            fn object_type() -> &'static $crate::__private::ObjectType {
                <__O as $crate::Kind<$base>>::object_type()
            }

            fn table() -> &'static $crate::plumbing::TableDef<__O> {
                <__O as $crate::Kind<$base>>::table()
            }
        }

        impl<__B: $crate::Schema> $crate::__private::inheritance::Extends<$schema, __B> for $crate::__private::inheritance::Schemas
        where
            Self: $crate::__private::inheritance::Extends<$base, __B>,
        {
        }
    };
}
