//! The tests that the tutorial shows, and one for its journal, backup and watch.

use super::*;

fn open(dir: &str) -> Result<Store<Tables>, StartError> {
    let store = Store::new(Journal::open_or_create(dir, JournalOptions::default())?)?;
    store.set_quota(Some(32 << 20)); // In encoded bytes. For flat structs, this suits 1 GiB of memory.
    Ok(store)
}

#[tokio::test]
async fn a_retry_gets_the_first_reply() -> Result<(), Failure> {
    let store = Store::<Tables>::in_memory()?;
    let commands = Commands::new(&store);

    let (id, join) = (RequestId::random(), Request::Join { name: "ant".into() });
    let joined = commands.send(&id, &join).await?;
    assert_eq!(commands.send(&id, &join).await?, joined);

    let worker = "bee".to_owned();
    let submit = Request::Submit { id: 1, worker };
    let refused = commands.send(&RequestId::random(), &submit).await;
    let Err(CommandError::Refused(Denied::Store(refusal))) = refused else {
        panic!("{refused:?}");
    };
    assert!(matches!(refusal, StoreRefusal::MissingTarget { .. }));
    Ok(())
}

#[tokio::test]
async fn a_waiting_job_is_run() -> Result<(), Failure> {
    let store = Store::<Tables>::in_memory()?;
    let mut service = Service::new(&store, &Shutdown::default());
    let reconciler = Reconciler::new(&store, Job::BY_STATE.eq(&State::Waiting));
    service.reconcile("jobs", reconciler, run_job);

    store.update(|tx| {
        tx.create(Worker {
            name: "ant".into(),
            meta: Meta::default(),
        })?;
        tx.create(Job {
            id: 1,
            meta: Meta::default(),
            worker: "ant".into(),
            state: State::Waiting,
        })
    })?;
    service.settle().await?;
    assert_eq!(store.view().count(Job::BY_STATE.eq(&State::Done)), 1);
    Ok(())
}

#[tokio::test]
async fn a_write_survives_its_leader() -> Result<(), Failure> {
    let cluster = statehouse::raft::testing::TestCluster::start(Store::<Tables>::new);
    let old = cluster.leader();
    let join = Request::Join { name: "ant".into() };
    let commands = Commands::new(&old.store);
    commands.send(&RequestId::random(), &join).await?;
    cluster.stop(old.id);

    let new = cluster.leader(); // It waits for the election.
    let view = new.store.view_latest().await?;
    assert!(view.get::<Worker>("ant").is_some());
    Ok(())
}

#[test]
fn a_watch_begins_with_the_state_from_before_a_restart() -> Result<(), Failure> {
    let dir = tempfile::tempdir()?;
    let data = format!("{}/data", dir.path().display());
    let (name, meta) = ("ant".to_owned(), Meta::default());
    let ant = Worker { name, meta };
    open(&data)?.update(|tx| tx.create(ant.clone()))?;

    let (store, mut shown) = (open(&data)?, Vec::new());
    let backup = store.backup().to_file(dir.path().join("backup")).wait()?;
    assert_eq!(backup.objects(), 1);
    watch_workers(&store, |names| {
        match names.first() {
            Some(name) => _ = store.update(|tx| tx.delete::<Worker>(name)).unwrap(),
            None => store.close(),
        }
        shown.push(names.iter().cloned().collect::<String>());
    });
    assert_eq!(shown, ["ant", ""]);
    Ok(())
}
