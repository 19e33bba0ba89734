#![doc = include_str!("../README.md")]

#[cfg(doctest)]
mod library {
    #[doc = include_str!("../../../docs/library/changing-tables.md")]
    mod changing_tables {}
    #[doc = include_str!("../../../docs/library/from-sql.md")]
    mod from_sql {}
    #[doc = include_str!("../../../docs/library/large-objects.md")]
    mod large_objects {}
    #[doc = include_str!("../../../docs/library/moving-tables.md")]
    mod moving_tables {}
    #[doc = include_str!("../../../docs/library/orchestrator.md")]
    mod orchestrator {}
    #[doc = include_str!("../../../docs/library/reconcilers.md")]
    mod reconcilers {}
    #[doc = include_str!("../../../docs/library/tables.md")]
    mod tables {}
    #[doc = include_str!("../../../docs/library/testing.md")]
    mod testing {}
    #[doc = include_str!("../../../docs/library/tutorial.md")]
    mod tutorial {}
    #[doc = include_str!("../../../docs/library/unreadable-objects.md")]
    mod unreadable_objects {}
    #[doc = include_str!("../../../docs/library/watches.md")]
    mod watches {}
}

/// The examples in these READMEs need a store, on which their crates do not depend.
#[cfg(doctest)]
mod readmes {
    #[doc = include_str!("../../../store-core/derive/README.md")]
    mod derive {}
    #[doc = include_str!("../../../proposer/postgres/README.md")]
    mod postgres {}
}
