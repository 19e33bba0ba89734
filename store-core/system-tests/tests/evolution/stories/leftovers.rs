//! Records from before the list of builds, as release 0.2 left them. A store in memory begins no list, so its backup stands in for them.

use store_core::{Kind, Schema, Store};
use tempfile::TempDir;

use super::{assert_refused, dir, open};
use crate::release::data;

parts! {
    struct OldStep { run: String, shell: String }
    struct Step { run: String }
}
release!(before { worker: Option<String>, list: Vec<OldStep> });
release!(aliased { #[serde(alias = "worker")] machine: Option<String>, list: Vec<Step> });
release!(next { #[serde(alias = "worker")] machine: Option<String>, list: Vec<Step> });
release!(without_alias { machine: Option<String>, list: Vec<Step> });
release!(#[object(format = 2, older(1 = aliased::Job))] converted { machine: Option<String>, runs: Vec<String> });

impl From<aliased::Job> for converted::Job {
    fn from(
        aliased::Job {
            id,
            meta,
            machine,
            list,
        }: aliased::Job,
    ) -> Self {
        let runs = list.into_iter().map(|it| it.run).collect();
        Self {
            id,
            meta,
            machine,
            runs,
        }
    }
}

/// Returns a directory in which `First` has begun the list.
fn upgraded<First: Schema, Job: Kind<First> + Default>() -> TempDir {
    let steps = ["a", "b"].map(|it| OldStep {
        run: it.into(),
        shell: format!("{it}sh"),
    });
    let job = before::Job {
        worker: Some("ant".into()),
        list: steps.into(),
        ..Default::default()
    };
    let (old, mut backup, dir) = (
        Store::<before::Tables>::in_memory().unwrap(),
        Vec::new(),
        dir(),
    );
    old.update(|tx| tx.create(job.clone())).unwrap();
    old.save(&mut backup).unwrap();
    let store = open::<First>(&dir).unwrap();
    store.update(|tx| tx.create(Job::default())).unwrap();
    store.restore(backup.as_slice()).unwrap();
    assert_eq!(store.health(), []);
    dir
}

#[test]
fn a_leftover_refuses_no_write() {
    let dir = upgraded::<aliased::Tables, aliased::Job>();
    modify!(dir, next, |job| job.list = vec![Step { run: "c".into() }]).unwrap();
    assert_eq!(read!(dir, next).unwrap().machine.unwrap(), "ant");
}

#[test]
fn a_leftover_that_a_conversion_has_no_place_for_refuses_no_export() {
    let dir = upgraded::<converted::Tables, converted::Job>();
    let export = data::<converted::Tables>(&["export", dir.path().to_str().unwrap()]).unwrap();
    assert!(export.contains(r#""runs":["a","b"]"#), "{export}");
}

/// The field was read as `None`.
#[test]
fn a_leftover_alias_cannot_be_deleted() {
    let dir = upgraded::<aliased::Tables, aliased::Job>();
    assert_refused(
        read!(dir, without_alias),
        "the field `worker` of job `0` is not read",
    );
}
