//! Guides, which start from a task or from a store that you know. Their programs are tests.
//!
//! | to | read |
//! |---|---|
//! | use this layer alone, without an async runtime | [Your own control plane in 100 lines](own_control_plane) |
//! | follow changes | [Watching without missing a change](watching) |
//! | release a new version of your program | [Changing a table](changing_a_table), [Moving and retiring tables](moving_objects) |
//! | recover from an object that cannot be decoded | [Unreadable objects](unreadable_objects) |
//! | store large, nested objects | [Large objects](large_objects) |
//! | stay within a memory limit | [Memory](memory) |
//! | replicate your tables over several machines | `proposer_raft::three_members` |
//! | connect another log, or feed a read replica | [Writing a proposer](writing_a_proposer) |
//! | move from another store | coming from [SQL](from_sql), [go-memdb](from_go_memdb), [statedb](from_statedb) or [`SwarmKit`](from_swarmkit) |

/// Declares the module of a guide.
///
/// The links in a guide name targets that its last lines define, for readers on GitHub. The definitions here come first, so they
/// take precedence in the documentation. `cargo xtask ci doc` reports a missing one.
macro_rules! guide {
    ($name:ident, $file:literal) => {
        /// [CreateError]: crate::CreateError
        /// [Framing]: crate::plumbing::Framing
        /// [Index::eq]: crate::Index::eq
        /// [Index::prefix]: crate::Index::prefix
        /// [Index::range]: crate::Index::range
        /// [JournalOptions]: crate#in-the-repository
        /// [Object]: trait@crate::Object
        /// [Query::and]: crate::Query::and
        /// [Query::or]: crate::Query::or
        /// [Query::rev]: crate::Query::rev
        /// [Read::find]: crate::Read::find
        /// [Read::find_longest_prefix]: crate::Read::find_longest_prefix
        /// [Read::get]: crate::Read::get
        /// [Read::page_after]: crate::Read::page_after
        /// [Read::page_by_index]: crate::Read::page_by_index
        /// [Schema]: crate::Schema
        /// [Store]: crate::Store
        /// [Store::batch]: crate::Store::batch
        /// [Store::new]: crate::Store::new
        /// [Store::save]: crate::Store::save
        /// [Store::update]: crate::Store::update
        /// [Store::view]: crate::Store::view
        /// [Store::view_and_watch]: crate::Store::view_and_watch
        /// [Store::watch]: crate::Store::watch
        /// [Store::watch_from]: crate::Store::watch_from
        /// [Table]: crate::Table
        /// [UpdateError]: crate::UpdateError
        /// [Watch::query]: crate::Watch::query
        /// [WriteTx::changes]: crate::WriteTx::changes
        /// [WriteTx::create]: crate::WriteTx::create
        /// [WriteTx::delete]: crate::WriteTx::delete
        /// [WriteTx::modify]: crate::WriteTx::modify
        /// [WriteTx::update]: crate::WriteTx::update
        /// [WriteTx::upsert]: crate::WriteTx::upsert
        /// [own control plane]: crate::guides::own_control_plane
        /// [proposer::Follower]: proposer::Follower
        /// [proposer::Proposer]: proposer::Proposer
        /// [proposer::Replica]: proposer::Replica
        /// [`store-cli`]: crate#in-the-repository
        /// [`store-objects`]: crate#in-the-repository
        /// [tutorial]: crate#in-the-repository
        /// [agents]: crate#in-the-repository
        /// [Upgrades]: crate#in-the-repository
        /// [Benchmarks]: crate#in-the-repository
        /// [Large objects]: crate::guides::large_objects#stowing-an-existing-field
        /// [changing a table]: crate::guides::changing_a_table
        /// [Moving and retiring tables]: crate::guides::moving_objects
        /// [Unreadable objects]: crate::guides::unreadable_objects
        /// [exact]: derive@crate::Object#exact-tables
        /// [quota]: crate::guides::memory
        /// [Limits]: crate#in-the-repository
        /// [tombstones]: derive@crate::Object#tombstones
        /// [stow the large fields]: crate::guides::large_objects
        ///
        #[doc = include_str!($file)]
        pub mod $name {}
    };
}

guide!(from_swarmkit, "../guides/from_swarmkit.md");
guide!(memory, "../guides/memory.md");
guide!(own_control_plane, "../guides/own_control_plane.md");
guide!(writing_a_proposer, "../guides/writing_a_proposer.md");

// These import `statehouse`, so `store-misuse` runs their programs.
#[cfg(not(doctest))]
guide!(changing_a_table, "../guides/changing_a_table.md");
#[cfg(not(doctest))]
guide!(from_go_memdb, "../guides/from_go_memdb.md");
#[cfg(not(doctest))]
guide!(from_sql, "../guides/from_sql.md");
#[cfg(not(doctest))]
guide!(from_statedb, "../guides/from_statedb.md");
#[cfg(not(doctest))]
guide!(large_objects, "../guides/large_objects.md");
#[cfg(not(doctest))]
guide!(moving_objects, "../guides/moving_objects.md");
#[cfg(not(doctest))]
guide!(unreadable_objects, "../guides/unreadable_objects.md");
#[cfg(not(doctest))]
guide!(watching, "../guides/watching.md");
