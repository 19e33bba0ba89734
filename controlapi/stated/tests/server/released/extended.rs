//! A program that extends the orchestration tables takes over the data of `stated`, and uses every layer on it.

use std::fs::File;

use controlapi::Control;
use http_body_util::BodyExt as _;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::InProcess;
use serde::{Deserialize, Serialize};
use stated_testing::{create, until};
use store_core::{Meta, Object, Read as _, Store, WriteTx, check_backup, schema};
use store_inspect::Inspector;
use store_objects::wire::Service;
use store_objects::{Id, IdSource, Orchestration, task};
use store_service::{Commands, ExecuteError, Receipt, RequestId, TypedCommand};
use tower::ServiceExt as _;

use crate::released::server::{member, status};
use crate::released::{copy_of, fixtures};

#[derive(Debug, Serialize, Deserialize, Object)]
struct Quota {
    #[key]
    service: String,
    meta: Meta,
}

// The base and `Receipt` come from two other crates.
schema! { struct Mine: ::store_objects::Orchestration { Quota, ::store_service::Receipt } }

#[derive(Serialize, Deserialize)]
struct Grant(String);

impl TypedCommand for Grant {
    type Schema = Mine;
    type Reply = ();
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Mine>) -> Result<(), ExecuteError<String>> {
        if tx.get::<Service>(Id::new(&self.0)).is_none() {
            return Err("no such service".to_owned().into());
        }
        let (service, meta) = (self.0.clone(), Meta::default());
        tx.create(Quota { service, meta })?;
        Ok(())
    }
}

#[test]
fn journals_and_backups_of_releases_open_with_more_tables() {
    for fixture in fixtures("single") {
        let dir = copy_of(&fixture);
        let journal = Journal::open(dir.path().join("1"), JournalOptions::default());
        let opened = Store::<Mine>::new(journal.unwrap()).unwrap().view();
        let backup = check_backup::<Mine>(File::open(fixture.join("saved")).unwrap(), None);
        for digest in [opened.digest(), backup.unwrap().digest] {
            assert_eq!(digest.to_string(), status(&fixture)["members"][0]["digest"]);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_layer_works_on_the_directory_of_a_manager_with_more_tables() {
    let fixture = fixtures("alone").pop().unwrap();
    let dir = copy_of(&fixture);
    let mine = member::<Mine>(dir.path(), "1", &InProcess::new());
    until("it leads", async || mine.leads()).await;
    let store = &mine.store;
    let digest = store.view_latest().await.unwrap().digest();
    assert_eq!(digest.to_string(), status(&fixture)["members"][0]["digest"]);

    let loops = orchestrator::start(store.clone(), IdSource::new()).unwrap();
    let control = Control::new(store.clone());
    let created = control.create_service(create("more")).await.unwrap();
    let id = created.service.unwrap().id;
    until("it has a task", async || {
        store.view().count(task::BY_SERVICE.eq(Id::new(&id))) > 0
    })
    .await;
    drop(loops);

    let (commands, request, grant) = (Commands::new(store), RequestId::random(), Grant(id.clone()));
    let granted = commands.send(&request, &grant).await.unwrap();
    assert_eq!(commands.send(&request, &grant).await.unwrap(), granted);
    assert_eq!(store.view().len::<Receipt>(), 1);

    let inspector = Inspector::new(store).table::<Quota>();
    let inspector = inspector.table_with_text_keys::<Service>(Id::new, |_| ().into());
    let router = inspector.without_token().router();
    for table in ["quota", "service"] {
        let request = hyper::Request::get(format!("/api/tables/{table}")).body(String::new());
        let response = router.clone().oneshot(request.unwrap()).await.unwrap();
        let rows = response.into_body().collect().await.unwrap().to_bytes();
        assert!(String::from_utf8_lossy(&rows).contains(&id), "{table}");
    }

    let mut backup = Vec::new();
    store.save(&mut backup).unwrap();
    let error = check_backup::<Orchestration>(&backup[..], None).unwrap_err();
    assert!(error.to_string().contains("table `quota`"), "{error}");
    let digest = store.view().digest();
    store.close();
    drop((router, commands, control, mine));
    let again = member::<Mine>(dir.path(), "1", &InProcess::new());
    until("the log is applied", async || {
        again.store.view().digest() == digest
    })
    .await;
}
