//! An import and the rules of the tables. It accepted objects that no transaction could have written.

use serde::{Deserialize, Serialize};
use store_core::{Checked, Meta, Object, Read as _, RuleError, Rules, StateView, schema};

use crate::support::{Site, assert_has};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Disk {
    #[key]
    id: u8,
    meta: Meta,
    size: u8,
    is_used: bool,
}

schema! { struct Lax { Disk } }
schema! { struct Strict { Disk with rules } }

impl Rules<Strict> for Disk {
    fn check(change: &Checked<'_, Self>, state: &StateView<'_, Strict>) -> Result<(), RuleError> {
        Err(RuleError::new(match change {
            Checked::Create(disk) | Checked::Update(disk) if disk.size == 0 => "it has no size",
            Checked::Create(disk) if disk.is_used => "a new disk is unused",
            Checked::Create(_) if state.len::<Self>() >= 3 => "three disks are enough",
            _ => return Ok(()),
        }))
    }
}

#[test]
fn edited_and_new_objects_must_pass_the_rules() {
    let site = Site::new();
    let store = site.journal::<Lax>();
    // Disk 2 is older than the rules.
    for (id, size) in [(1, 10), (2, 0)] {
        let (meta, is_used) = (Meta::default(), true);
        store
            .update(|tx| {
                tx.create(Disk {
                    id,
                    meta,
                    size,
                    is_used,
                })
            })
            .unwrap();
    }
    let export = site.export(&store).unwrap();
    let first = export.lines().nth(1).unwrap();
    let before_first =
        |lines: &[&str]| export.replace(first, &format!("{}\n{first}", lines.join("\n")));
    let copy = first.replace(r#""id":1"#, r#""id":3"#);
    let unused = copy.replace("true", "false");
    let fourth = unused.replace(r#""id":3"#, r#""id":4"#);
    let unhashed = format!("{}}}", copy.split_once(r#","hash""#).unwrap().0);

    for accepted in [
        export.replace(r#""size":10"#, r#""size":20"#),
        before_first(&[&unused]),
    ] {
        site.import::<Strict>(accepted).unwrap();
    }
    for (refused, error) in [
        (
            export.replace(r#""size":10"#, r#""size":0"#),
            "line 2: disk 1: it has no size",
        ),
        (
            before_first(&[&copy]),
            "line 2: disk 3: a new disk is unused",
        ),
        (
            before_first(&[&unhashed]),
            "line 2: disk 3: a new disk is unused",
        ),
        (
            before_first(&[&unused, &fourth]),
            "line 3: disk 4: three disks are enough",
        ),
    ] {
        assert_has(&site.import::<Strict>(refused).unwrap_err(), error);
    }
    site.run::<Strict>("import in.jsonl forced.backup --skip-rules")
        .unwrap();
}
