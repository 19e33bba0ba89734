//! The writes of an earlier release.

use std::collections::{BTreeMap, BTreeSet};

use super::{assert_refused, dir};

parts! {
    struct Step { run: String }
    struct LongerStep { run: String, note: Option<String>, #[serde(default = "ten")] timeout: Option<u32> }
    struct Port { number: u16 }
    struct LongerPort { number: u16, protocol: Option<String> }
}
release!(steps { spec: Step, previous: Option<Step>, list: Vec<Step>, named: BTreeMap<String, Step> });
release!(longer_steps { spec: LongerStep, previous: Option<LongerStep>, list: Vec<LongerStep>, named: BTreeMap<String, LongerStep> });
release!(ports { open: BTreeSet<Port>, owners: BTreeMap<Port, String> });
release!(longer_ports { open: BTreeSet<LongerPort>, owners: BTreeMap<LongerPort, String> });

#[expect(clippy::unnecessary_wraps, reason = "it is the default of an option")]
const fn ten() -> Option<u32> {
    Some(10)
}

fn step(run: &str) -> Step {
    Step { run: run.into() }
}

fn longer(run: &str, timeout: Option<u32>) -> LongerStep {
    LongerStep {
        run: run.into(),
        note: None,
        timeout,
    }
}

/// Each of these was refused, with advice for an executable that cannot change.
#[test]
fn an_unknown_none_refuses_no_write_and_stays_where_its_place_is_certain() {
    let changes: [fn(&mut steps::Job); 5] = [
        |job| job.previous = Some(job.spec.clone()),
        |job| job.list.push(step("a")),
        |job| job.list = vec![step("b"), step("c")],
        |job| job.list = vec![step("c")],
        |job| job.named = [("y".into(), step("y"))].into(),
    ];
    for (at, change) in changes.into_iter().enumerate() {
        let dir = dir();
        create!(dir, steps { id: 0 });
        let fill = |job: &mut longer_steps::Job| {
            job.spec = longer("spec", None);
            job.list = vec![longer("a", None), longer("b", None)];
            job.named = [("x".into(), longer("x", None))].into();
        };
        modify!(dir, longer_steps, fill).unwrap();
        modify!(dir, steps, change).unwrap();
        // The first change copies the spec, so only there may its `None` become the default.
        assert!(at == 0 || read!(dir, longer_steps).unwrap().spec.timeout.is_none());
    }
}

/// The refusal named the first unknown field of the object.
#[test]
fn a_refused_write_names_the_value_that_it_would_move() {
    let dir = dir();
    create!(dir, steps { id: 0 });
    let fill = |job: &mut longer_steps::Job| {
        job.list = vec![longer("a", Some(1))];
        job.named = [("x".into(), longer("x", Some(2)))].into();
    };
    modify!(dir, longer_steps, fill).unwrap();
    let moved = modify!(dir, steps, |job| job.named =
        [("y".into(), step("x"))].into());
    assert_refused(moved, "the field `named.*.timeout` of another release");
}

#[test]
fn items_and_keys_that_differ_only_in_an_unknown_field_survive_a_rollback() {
    let port = |number, protocol: &str| LongerPort {
        number,
        protocol: Some(protocol.into()),
    };
    let mut open = BTreeSet::from([port(53, "tcp"), port(53, "udp"), port(80, "tcp")]);
    let mut owners = BTreeMap::from_iter(open.iter().map(|it| (it.clone(), format!("{it:?}"))));
    let dir = dir();
    create!(
        dir,
        ports {
            owners: [(Port { number: 1 }, "first".into())].into()
        }
    );
    modify!(dir, longer_ports, |job| (job.open, job.owners) =
        (open.clone(), owners.clone()))
    .unwrap();

    let edit = |job: &mut ports::Job| {
        assert_eq!((job.open.len(), job.owners.len()), (2, 2));
        job.open.insert(Port { number: 22 });
        job.owners.insert(Port { number: 80 }, "web".into());
    };
    modify!(dir, ports, edit).unwrap();
    open.insert(LongerPort {
        number: 22,
        protocol: None,
    });
    owners.insert(port(80, "tcp"), "web".into());
    let job = read!(dir, longer_ports).unwrap();
    assert_eq!((job.open, job.owners), (open, owners));

    modify!(dir, ports, |job| job.open.retain(|it| it.number != 53)).unwrap();
    assert_eq!(read!(dir, longer_ports).unwrap().open.len(), 2);
}
