//! `stated import`: turns the directory of a stopped Docker manager into a state directory with the same cluster. `stated restore`
//! does that with a backup.
//!
//! Everything is first written under temporary names. Renaming them is the last step, so a failure leaves nothing half done.

mod conversion;
mod failure;
mod findings;
#[cfg(test)]
mod power_loss;
mod restore;
mod staged;
mod worker_directory;

use std::fmt::Display;
use std::fs;
use std::io::{self, IsTerminal as _, Write as _};
use std::net::SocketAddr;
use std::path::Path;

use controlapi::internal::cluster_object;
use controlapi_authority::Credentials;
use controlapi_import::{Swarm, is_in_use};
use controlapi_rpc::SocketAddress;
use proposer::{Key, Loopback, Version};
use serde_json::Value;
use stated_manager::bootstrap::bootstrap;
use stated_net::socket::for_shell;
use store_core::{Snapshot, Store, StoreOptions};
use store_objects::{IdSource, Orchestration, StoreObject};

use self::failure::{cannot, refused};
use self::findings::Findings;
use self::staged::Staged;
pub(super) use self::staged::check_no_restore;
use self::worker_directory::{WorkerDirectory, check_not_interrupted, kept_as};
use super::error::RunError;
use super::import_options::Import;
use super::settings::Settings;
use super::swarm::Enrollment;
use super::{open, unlock};

/// How often a dry run reads the directory of a running manager, which replaces its files now and then.
const ATTEMPTS: usize = 3;

/// Imports a swarm, and prints what it has found and what to do next.
pub(super) fn run(settings: &Settings, import: &Import) -> Result<(), RunError> {
    let state_dir = settings.state_dir()?;
    let key = settings.unlock_key_file.as_deref().map(unlock::read_key);
    let key = key.transpose()?;
    check_not_interrupted(&import.source, &state_dir)?;
    let source = &fs::canonicalize(&import.source).map_err(cannot("read", &import.source))?;
    let is_running = is_in_use(source).map_err(refused)?;
    if is_running && !import.dry_run {
        return Err(refused(format!(
            "Docker is running on {}; stop it (`systemctl stop docker.socket docker`), or add --dry-run",
            source.display()
        )));
    }
    let engine = import.engine.as_ref().or(settings.engine.as_ref());
    let swarm = read(source, key.as_ref(), is_running)?;
    let own = Credentials::new(&[], &swarm.certificate, &[]).map(|own| own.identity.node);
    let own = own.ok_or_else(|| refused(format!("{}/certificates/swarm-node.crt is damaged; use a backup, or the directory of another manager", source.display())))?;
    let findings = Findings::of(&swarm, &own)?;
    say(&findings);
    findings.check()?;
    let place = staged::free_place(&state_dir, source);

    let version = Version::new(swarm.last_index);
    let objects: Vec<_> = swarm
        .objects
        .into_iter()
        .map(conversion::converted)
        .collect();
    if import.dry_run {
        let store = Store::<Orchestration>::new(Loopback::new()).map_err(refused)?;
        store.restore_objects(version, objects).map_err(refused)?;
        if let Err(RunError::Import(problem)) = place {
            say(format!("warning: {problem}\n"));
        }
        say("the swarm can be imported; nothing was changed\n");
        return Ok(());
    }
    let target = Staged::new(&place?)?;
    // A manager that has missed a rotation has an older key than its cluster. Its operator certainly has the older key.
    let key = key.filter(|_| swarm.is_locked).map(Key::from);
    let key = key.or_else(|| conversion::unlock_key(&objects));
    show_progress("writing the state");
    let node = engine.map(|_| &*own);
    let written = write(target.path(), key.as_ref(), version, objects, node);
    show_progress("");
    let (state, manager) = written?;
    let address = &findings.address;
    Enrollment::new(listen_address(source, address), Some(address.clone())).write(target.path())?;
    let worker = node.map(|node| {
        let cluster = cluster_object(&state).map_err(refused)?;
        WorkerDirectory::prepare(source, cluster, node, (&manager, &findings.address))
    });
    let kept = match worker.transpose()? {
        Some(worker) => Some(worker.install_with(|| target.commit())?),
        None => target.commit().map(|()| None)?,
    };
    say(next_steps(
        import,
        &state_dir,
        &findings.address,
        engine.zip(kept.as_deref()),
        key.is_some(),
    ));
    Ok(())
}

/// Restores a backup, and prints what to do next.
pub(super) fn restore(settings: &Settings, backup: &Path) -> Result<(), RunError> {
    restore::write(settings, backup)
        .map(say)
        .map_err(|error| match error {
            RunError::Import(why) => RunError::Restore(why),
            other => other,
        })
}

fn read(source: &Path, key: Option<&[u8; 32]>, is_running: bool) -> Result<Swarm, RunError> {
    let mut shown = None;
    let mut attempt = || {
        controlapi_import::read(source, key, |progress| {
            let percent = progress.bytes * 100 / progress.total_bytes.max(1);
            if shown.replace(percent) != Some(percent) {
                show_progress(&format!("reading the swarm: {percent} %"));
            }
        })
    };
    let mut swarm = attempt();
    for _ in (1..ATTEMPTS).filter(|_| is_running) {
        swarm = swarm.or_else(|_| attempt());
    }
    show_progress("");
    swarm.map_err(|error| match error {
        controlapi_import::Error::Locked => refused(format!(
            "{error}; add --unlock-key-file FILE, which may be /dev/stdin"
        )),
        controlapi_import::Error::Worker(_) if kept_as(source).exists() => refused(format!(
            "{} was imported already, and its engine is a worker now; start the server, or go back as docs/server/migrating.md describes",
            source.display()
        )),
        error => refused(error),
    })
}

/// Returns the address on which the Docker manager has listened, for `--await-cluster`. Falls back to its `advertised` address.
fn listen_address(source: &Path, advertised: &str) -> String {
    let stored = || {
        let state: Value =
            serde_json::from_slice(&fs::read(source.join("docker-state.json")).ok()?).ok()?;
        state["ListenAddr"].as_str()?.parse::<SocketAddr>().ok()
    };
    // For Docker, 0.0.0.0 includes the addresses of IPv6.
    let listen = stored().filter(|listen| listen.is_ipv6() || !advertised.starts_with('['));
    listen.map_or_else(|| advertised.to_owned(), |listen| listen.to_string())
}

/// Writes the directory of a cluster's first manager. Returns the state, and the ID of that manager.
fn write(
    dir: &Path,
    key: Option<&Key>,
    version: Version,
    objects: Vec<StoreObject>,
    engine: Option<&str>,
) -> Result<(Snapshot<Orchestration>, String), RunError> {
    let vault = unlock::open(dir, key).map_err(refused)?;
    let open::Opened { store, journal, .. } = open::journal(&vault, StoreOptions::default())?;
    store.restore_objects(version, objects).map_err(refused)?;
    bootstrap(&store, &IdSource::new())?;
    // Later managers then get a checkpoint, instead of one entry with all objects.
    let compacted = journal.map(|journal| journal.compact_now()).transpose();
    compacted.map_err(cannot("write", dir))?;
    let state = store.view();
    Ok((state, open::found_cluster(&vault, &store, engine)?))
}

/// `engine` has the socket of the engine that was made a worker, and the place of its former directory.
fn next_steps(
    import: &Import,
    state_dir: &Path,
    address: &str,
    engine: Option<(&SocketAddress, &Path)>,
    is_locked: bool,
) -> String {
    let mut start = format!(
        "stated --state-dir {} --listen-remote {}",
        for_shell(&state_dir.display()),
        for_shell(&address)
    );
    if let Some((engine, _)) = engine {
        start = format!("{start} --engine {}", for_shell(engine));
    }
    let unlock = if is_locked {
        "then unlock it with the swarm's key: statectl cluster unlock\n"
    } else {
        ""
    };
    let docker = match engine {
        Some((_, kept)) => format!(
            "then start Docker, which is a worker now; keep {} for the way back",
            kept.display()
        ),
        None => format!(
            "do not start Docker on {} again: it would manage the swarm a second time. To keep this engine as a node, move the new state directory away, and import again with --engine",
            import.source.display()
        ),
    };
    format!(
        "imported into {}\nwith the package: systemctl enable --now stated (its --await-cluster finds the address in the state directory); otherwise,\nstart the server: {start}\n{unlock}{docker}\n",
        state_dir.display()
    )
}

fn say(text: impl Display) {
    if cfg!(test) {
        // The test harness captures only this macro.
        return print!("{text}");
    }
    // The import works without stdout.
    let _ = write!(io::stdout().lock(), "{text}");
}

/// Replaces the current line of a terminal.
fn show_progress(text: &str) {
    if io::stderr().is_terminal() {
        let _ = write!(io::stderr(), "\r\x1b[K{text}");
    }
}
