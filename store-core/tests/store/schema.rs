//! What the entries of `schema!` can be.

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::plumbing::KindDef;
use store_core::{Checked, Meta, Object, RuleError, Rules, Schema, StateView, Store};

mod old {
    use super::{Deserialize, Meta, Object, Serialize};

    #[derive(Debug, Default, Serialize, Deserialize, Object)]
    #[object(table = "old_job")]
    pub(super) struct Job {
        #[key]
        id: u64,
        meta: Meta,
    }
}

#[derive(Debug, Default, Serialize, Deserialize, Object)]
struct Job {
    #[key]
    id: u64,
    meta: Meta,
}

store_core::schema! {
    struct Tables {
        #[cfg(not(test))]
        absent::Table with rules,
        #[cfg(test)]
        /// Documentation may stand between conditions.
        #[cfg(not(loom))]
        old::Job as OldJob with rules,
        crate::schema::Job,
    }

    const RETIRED_TABLES: &[&str] = &["worker"];
}

// A second schema in the same module.
store_core::schema! { struct Jobs { Job } }

store_core::schema! {
    /// A false condition removes the whole declaration.
    #[derive(Clone)]
    #[cfg(test)]
    #[cfg(not(test))]
    struct Jobs { ::absent::Table }
}

store_core::schema! { #[cfg(not(test))] enum AnyObject for Absent { Job } }

impl Rules<Tables> for old::Job {
    fn check(_: &Checked<'_, Self>, _: &StateView<'_, Tables>) -> Result<(), RuleError> {
        Err(RuleError::new("the table is read-only"))
    }
}

#[test]
fn one_declaration_takes_paths_conditions_rules_and_items() {
    type Any = <Tables as Schema>::Any;
    let tables: Vec<_> = Tables::def().kinds().iter().map(|it| it.table()).collect();
    assert_eq!(tables, ["old_job", "job"]);
    assert_eq!(Tables::RETIRED_TABLES, ["worker"]);
    assert_eq!(Jobs::def().kinds().len(), 1);

    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    assert!(store.update(|tx| tx.create(old::Job::default())).is_err());
    let created = store.update(|tx| {
        tx.create(Job::default())
            .map(|_| tx.changes()[0].object().clone())
    });
    assert!(matches!(created.unwrap().value.to_any::<Tables>(), Some(Any::Job(_))));
}

/// Tables have an implementation of `Kind` for every extension. It must not conflict with these rules, nor stop the inference.
#[test]
fn rules_may_be_generic_and_the_only_schema_of_a_table_is_inferred() {
    #[derive(Debug, Default, Serialize, Deserialize, Object)]
    struct Locked {
        #[key]
        id: u64,
        meta: Meta,
    }
    impl<S: Schema> Rules<S> for Locked
    where
        Self: store_core::plumbing::ListedIn<S>,
    {
        fn check(_: &Checked<'_, Self>, _: &StateView<'_, S>) -> Result<(), RuleError> {
            Err(RuleError::new("the table is read-only"))
        }
    }
    store_core::schema! { struct Only { Locked with rules } }

    let store = Store::new(Loopback::new()).unwrap();
    assert!(store.update(|tx| tx.create(Locked::default())).is_err());
}
