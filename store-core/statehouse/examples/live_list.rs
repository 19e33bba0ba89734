//! A list of notes on three members, which browsers mirror. `cargo xtask verify page` takes it through faults.
//!
//! Without arguments, it writes certificates into the current directory, and creates the folder `copies`, in which the leader keeps a file
//! for each note. With an ID from 1 to 3, it runs that member, and serves port 811ID.
//! `LISTEN` is another address for its peers, `RESTORE` names a backup, and `REVISION=2` plays a release that shows one more field.

use std::time::Duration;
use std::{env, fs};

use axum::extract::{Path, State};
use axum::routing::{get, put};
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use serde_json::json;
use statehouse::inspect::{Feed, HttpError, serve};
use statehouse::prelude::*;
use statehouse::raft::Authority;
use statehouse::service::{Service, Shutdown, StoreRefusal};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Note {
    #[key]
    id: u64,
    text: String,
    meta: Meta,
}

schema! { struct Tables { Note, Receipt } }

type Notes = State<Feed<Note, Tables>>;

/// Stores the text of a note, or deletes the note.
#[derive(Serialize, Deserialize)]
struct Write(u64, Option<String>);

impl TypedCommand for Write {
    type Schema = Tables;
    type Reply = ();
    type Error = StoreRefusal;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<StoreRefusal>> {
        let (id, meta) = (self.0, Meta::default());
        match self.1.clone() {
            Some(text) => drop(tx.upsert(Note { id, text, meta })?),
            None => drop(tx.delete::<Note>(&id)?),
        }
        Ok(())
    }
}

/// Writes the last text of a note to its file.
async fn copy(_: Store<Tables>, item: Item<Note>) -> Result<Next, Failure> {
    let path = format!("copies/{}", item.object.id);
    fs::write(&path, &item.object.text).map_err(|error| format!("cannot write {path}: {error}"))?;
    Ok(Next::Done)
}

/// Fails as soon as the folder is gone.
async fn check_folder() -> Result<(), Failure> {
    loop {
        fs::read_dir("copies").map_err(|error| format!("cannot read copies: {error}"))?;
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let Some(id) = env::args().nth(1) else {
        fs::create_dir_all("copies")?;
        let authority = Authority::open("authority.key")?;
        return Ok((1..=3).try_for_each(|id| authority.certify(id.to_string()))?);
    };
    let members = [1, 2, 3].map(|id| (MemberId::new(id), format!("127.0.0.1:711{id}")));
    let mut member = Raft::builder(MemberId::new(id.parse()?)).members(&members);
    if let Ok(address) = env::var("LISTEN") {
        member = member.listen(&address);
    }
    if let Ok(backup) = env::var("RESTORE") {
        member = member.backup(backup);
    }
    let store = Store::<Tables>::new(member.dir(&id).open_or_create()?)?;

    let shutdown = Shutdown::on_sigterm(Duration::from_secs(5))?;
    let mut service = Service::new(&store, &shutdown);
    service.reconcile("copies", Reconciler::new(&store, Query::all()), copy);
    service.leader_task("folder", |_, _| check_folder());
    let revision: u64 = env::var("REVISION").map_or(Ok(1), |text| text.parse())?;
    let notes = Feed::new(&store).public_keys();
    let notes = notes.map(move |note: &Note| match revision {
        1 => json!({ "text": note.text }),
        _ => json!({ "text": note.text, "letters": note.text.len() }),
    });
    let page = async |notes: Notes, uri| notes.page(Query::all(), &uri).await;
    let events = async |notes: Notes, headers| notes.stream(Query::all(), &headers);
    let write = async |commands: State<Commands<Write>>, Path(id), Json(text)| {
        let sent = commands.send(&RequestId::random(), &Write(id, text)).await;
        sent.map(drop).map_err(HttpError::from)
    };
    let backup = async |store: State<Store<Tables>>| {
        let saved = store.backup().to_file("backup").await;
        let failed = |error| HttpError::new(axum::http::StatusCode::INTERNAL_SERVER_ERROR, error);
        saved.map(drop).map_err(failed)
    };
    let inspector = Inspector::new(&store).table::<Note>().service(&service);
    let routes = Router::new()
        .route("/notes", get(page))
        .route("/events", get(events))
        .route("/notes/{id}", put(write).with_state(Commands::new(&store)))
        .route("/backup", put(backup).with_state(store.clone()))
        .with_state(notes.resumable(revision).stop_on(shutdown.begun()))
        .merge(inspector.without_token().router());
    serve(&mut service, &format!("127.0.0.1:811{id}"), routes).await?;
    service.run().await
}
