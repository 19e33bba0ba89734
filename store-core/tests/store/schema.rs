//! What the entries of `schema!` can be.

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Checked, KindDef, Meta, Object, RuleError, Rules, Schema, StateView, Store};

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
        #[cfg(not(loom))]
        old::Job as OldJob with rules,
        crate::schema::Job,
    }

    const RETIRED_TABLES: &[&str] = &["worker"];
}

// A second schema in the same module.
store_core::schema! { struct Jobs { Job } }

impl Rules<Tables> for old::Job {
    fn check(_: &Checked<'_, Self>, _: &StateView<'_, Tables>) -> Result<(), RuleError> {
        Err(RuleError::new("the table is read-only"))
    }
}

#[test]
fn one_declaration_takes_paths_conditions_rules_and_items() {
    type Any = <Tables as Schema>::Any;
    let tables: Vec<_> = Tables::kinds().iter().map(KindDef::table).collect();
    assert_eq!(tables, ["old_job", "job"]);
    assert_eq!(Tables::RETIRED_TABLES, ["worker"]);
    assert_eq!(Jobs::kinds().len(), 1);

    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    assert!(store.update(|tx| tx.create(old::Job::default())).is_err());
    let created = store.update(|tx| {
        tx.create(Job::default())
            .map(|_| tx.changes()[0].object().clone())
    });
    assert!(matches!(created.unwrap().value, Any::Job(_)));
}
