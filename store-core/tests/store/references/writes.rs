//! The two rules on each path that writes: a target must exist, and it stays while an object refers to it.

use std::assert_matches;

use proposer::{Loopback, StartError};
use store_core::plumbing::References;
use store_core::{Encoding, 
    DecodeError, Index, Meta, Object, Read as _, ReferenceError, Store, WriteError, schema,
};

use super::tables::*;

#[test]
fn a_target_must_exist_whatever_the_shape_of_the_field() {
    let store = store_of![host("a"), machine(1, "a"), disk(1), machine(2, "a")];
    let create = |machine: Machine| outcome(&store, |tx| tx.create(machine.clone()));
    assert_eq!(
        create(machine(3, "ab")),
        "missing: machine 3 (host) -> host ab"
    );
    assert_eq!(create(machine(3, "")), "missing: machine 3 (host) -> host ");
    assert_eq!(
        create(machine(3, "a").needing(&[1, 7])),
        "missing: machine 3 (needs) -> machine 7"
    );
    assert_eq!(
        create(machine(3, "a").mounting(&[1, 2, 1])),
        "missing: machine 3 (mounts) -> disk 2"
    );
    assert_eq!(
        outcome(&store, |tx| tx.create(host("b").below("c"))),
        "missing: host b (parent) -> host c"
    );
    assert_eq!(
        outcome(&store, |tx| tx.create(host("b").with_spare("c"))),
        "missing: host b (spares) -> host c"
    );
    assert_eq!(
        outcome(&store, |tx| tx.create(disk(3))),
        "missing: disk 3 (machine) -> machine 3"
    );
    assert_eq!(
        outcome(&store, |tx| tx.create(alarm(1, Some("a"), Some(3)))),
        "missing: alarm 1 (machine) -> machine 3"
    );
    let valid = machine(3, "a").needing(&[1, 2]).mounting(&[1, 1]);
    assert_eq!(create(valid), "+machine 3");
    let view = store.view();
    assert_eq!(view.count(Machine::BY_MOUNTS.eq(&1)), 1);
    assert_eq!(view.count(Machine::BY_HOST.eq("a")), 3);
}

#[test]
fn every_kind_of_update_checks_its_new_targets() {
    let store = store_of![host("a"), host("b"), machine(1, "a")];
    let moved = |tx: &Tx<'_>| Machine {
        meta: tx.get::<Machine>(&1).unwrap().meta,
        ..machine(1, "c")
    };
    let move_to = |host: &str| {
        outcome(&store, |tx| {
            tx.modify::<Machine>(&1, |machine| machine.host = host.into())
        })
    };
    for refused in [
        outcome(&store, |tx| tx.update(moved(tx))),
        outcome(&store, |tx| tx.update_created_at(moved(tx), tx.now())),
        outcome(&store, |tx| tx.upsert(machine(1, "c"))),
        move_to("c"),
    ] {
        assert_eq!(refused, "missing: machine 1 (host) -> host c");
    }
    assert_eq!(move_to("b"), "~machine 1");
    assert_eq!(delete_host(&store, "a"), "-host a");
}

#[test]
fn a_target_stays_until_its_last_reference_is_gone() {
    let store = store_of![
        host("a"),
        host("b").with_spare("a"),
        host("c").with_spare("a")
    ];
    assert_eq!(delete_host(&store, "b"), "-host b");
    assert_eq!(
        delete_host(&store, "a"),
        "in use: host c (spares) -> host a"
    );
    let both = run(&store, &|tx| {
        tx.upsert(host("c"))?;
        tx.delete::<Host>("a")?;
        Ok(())
    });
    assert_eq!(both.unwrap(), "~host c, -host a");
}

#[test]
fn each_operation_sees_the_earlier_ones_of_its_transaction_but_no_undone_step() {
    let done = run(&store_of![], &|tx| {
        let undone = tx.step(|tx| {
            tx.create(host("a"))?;
            tx.create(machine(1, "a"))?;
            tx.create(machine(2, "b"))
        });
        assert!(undone.is_err() && tx.create(machine(1, "a")).is_err());
        tx.create(host("a"))?;
        tx.create(machine(1, "a"))?;
        tx.delete::<Host>("a")?;
        assert!(tx.create(machine(1, "a")).is_err());
        Ok(())
    });
    assert_eq!(done.unwrap(), "+host a, +machine 1, -machine 1, -host a");
}

#[test]
fn a_batch_goes_on_after_a_violation() {
    let store = store_of![host("a")];
    let machines = [machine(1, "a"), machine(2, "b"), machine(3, "a")];
    let ended = store.batch_each(&machines, |tx, it| tx.create(it.clone()).map(drop));
    assert_matches!(
        crate::support::failures(ended)[..],
        [(1, store_core::ItemError::Rejected(_))]
    );
    assert_eq!(contents(&store.view()), "host a, machine 1, machine 3");
}

#[test]
fn an_object_may_refer_to_itself() {
    let store = store_of![];
    let create = outcome(&store, |tx| tx.create(host("a").below("a").with_spare("a")));
    assert_eq!(create, "+host a");
    assert_eq!(delete_host(&store, "a"), "-host a");
}

#[test]
fn the_same_key_in_another_table_is_not_the_object_itself() {
    let store = store_of![host("a"), machine(1, "a"), alarm(1, None, Some(1))];
    assert_eq!(
        outcome(&store, |tx| tx.create(machine(2, "a").mounting(&[2]))),
        "missing: machine 2 (mounts) -> disk 2"
    );
    assert_eq!(
        delete_machine(&store, 1),
        "in use: alarm 1 (machine) -> machine 1"
    );
}

#[test]
fn the_rules_of_the_table_come_before_a_missing_target() {
    let store = store_of![];
    let error = run(&store, &|tx| {
        Ok(tx.create(machine(2, "reserved")).map(drop)?)
    });
    let error = error.unwrap_err();
    assert_eq!(error.rule(), Some(&Refusal::Reserved));
    assert_eq!(error.rule::<ReferenceError>(), None);
}

#[test]
fn the_error_of_each_operation_has_the_violation_and_its_text_names_both_objects() {
    let store = store_of![host("ant"), host("bee").with_spare("ant")];
    let texts = store.update(|tx| {
        let create = tx.create(machine(7, "cat")).unwrap_err();
        let update = tx.modify::<Host>("ant", |host| host.parent = Some("cat".into()));
        let (update, delete) = (update.unwrap_err(), tx.delete::<Host>("ant").unwrap_err());
        let errors: [&ReferenceError; 3] =
            [create.rule(), update.rule(), delete.rule()].map(Option::unwrap);
        let other = tx.delete::<Host>("cat").unwrap_err();
        assert_eq!(other.rule::<ReferenceError>(), None);
        Ok::<_, WriteError>(errors.map(ToString::to_string))
    });
    assert_eq!(
        texts.unwrap().value,
        [
            "machine 7 refers to host cat, which does not exist; create that first, or change `host`",
            "host ant refers to host cat, which does not exist; create that first, or change `parent`",
            "host ant is in use: host bee refers to it; delete that first, or change its `spares`"
        ]
    );
}

#[test]
fn the_index_of_a_reference_stays_and_others_may_come_and_go() {
    const BY_LOCK: Index<Machine, bool> =
        Index::non_unique("lock", |machine, keys| keys.push(&machine.is_locked));
    let store = store_of![host("a"), machine(1, "a")];
    store.add_index(BY_LOCK).unwrap();
    assert!(!store.drop_index::<Machine>("host") && !store.drop_index::<Alarm>("machine"));
    assert!(store.drop_index::<Machine>("lock"));
    assert_eq!(delete_host(&store, "a"), "-machine 1, -host a");
}

#[test]
fn a_store_does_not_open_if_a_reference_lacks_its_target_or_its_index() {
    /// Its index has `str` and its key is a `String`, which must compile.
    #[derive(Debug)]
    struct Unlisted(String);

    impl Object for Unlisted {
        type Key = String;
        const TABLE: &'static str = "unlisted";

        fn key(&self) -> &String {
            &self.0
        }
        fn meta(&self) -> Meta {
            Meta::default()
        }
        fn set_meta(&mut self, _: Meta) {}
        fn references(list: &mut References<Self>) {
            list.add::<Self>(Index::<Self, str>::non_unique("next", |it, keys| {
                keys.push(&it.0);
            }));
        }
    }

    impl Encoding for Unlisted {
        fn encode(&self, _: &mut Vec<u8>) {}
        fn decode(_: &[u8]) -> Result<Self, DecodeError> {
            Ok(Self(String::new()))
        }
    }

    schema! { struct NoTarget { Alarm } }
    schema! { struct NoIndex { Unlisted } }
    let errors = [
        Store::<NoTarget>::new(Loopback::new()).unwrap_err(),
        Store::<NoIndex>::new(Loopback::new()).unwrap_err(),
    ];
    assert!(errors.iter().all(|it| matches!(it, StartError::Schema(_))));
    assert_eq!(
        errors.map(|error| error.to_string()),
        [
            "the schema is invalid: table `alarm` refers to table `host`, which the schema does not have; list it, too",
            "the schema is invalid: table `unlisted` has a reference with the index `next`; list that in `Object::indexes`, too"
        ]
    );
}
