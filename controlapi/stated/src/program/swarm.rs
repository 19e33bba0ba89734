//! `--await-cluster`: Docker's clients decide which cluster this server belongs to, with `swarm init`, `join` and `leave`.
//!
//! # Kills
//! The file of `enrollment.rs` is the first that `init` and `join` write, and the last that `leave` removes. It names the step under way.
//!
//! | step | `manager.pem` | the next start |
//! |---|---|---|
//! | entering | is missing | moves the files aside, and waits |
//! | entering | exists | completes `init` or `join`; if the cluster does not take this manager, moves the files aside, and waits |
//! | member | | serves |
//! | leaving | | completes `leave`, and waits |

mod addresses;
mod enrollment;
mod errors;
mod init;
mod join;
mod leave;
mod member;
mod options;
#[cfg(test)]
pub(super) mod power_loss;
mod prepare;
mod state_files;

use std::fs;
use std::future::pending;
use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;

use controlapi_docker::{Change, ChangeError};
use stated_manager::certificate_file;
use stated_net::socket::for_shell;
use stated_net::storeless::Reason;

use self::enrollment::Step;
pub(super) use self::enrollment::{Enrollment, enrolled, entered};
pub(super) use self::init::recover;
pub(super) use self::leave::{leave, release_engine};
pub(super) use self::member::Member;
pub(super) use self::state_files::is_former_state;
use super::error::RunError;
use super::phase::{Departure, Entry, Phase, Start};
use super::process::{Changes, Process};
use super::settings::Settings;
use super::unlock;

/// Completes what a kill has interrupted. Then waits for the unlock key, if the state directory needs one.
pub(super) fn begin(settings: &Settings, process: &mut Process) -> Result<Phase, RunError> {
    let dir = settings.state_dir()?;
    if !settings.await_cluster {
        if let Ok(Some(Enrollment {
            step: Step::Leaving(_),
            ..
        })) = Enrollment::read(&dir)
        {
            return Err(RunError::Leaving { path: dir });
        }
        return unlock::wait(settings, process, async |_| pending().await);
    }
    // First, so that a second server with the same options fails before it touches the files.
    process.open(settings)?;
    if must_leave(&dir)? {
        return Ok(Phase::Leave(Departure::unattended()));
    }
    if state_files::exist(&dir)? {
        return unlock::wait(settings, process, async |changes| {
            while_locked(settings, changes).await
        });
    }
    // A kill may have left this file, which would hinder an import. Usually it does not exist.
    let _ = fs::remove_file(dir.join(enrollment::PART));
    Ok(Phase::Wait)
}

/// Serves without a cluster, until a request has prepared the state directory.
pub(super) fn wait(settings: &Settings, process: &mut Process) -> Result<Phase, RunError> {
    let host = process
        .docker_file()
        .map(|file| format!("unix://{}", file.path().display()));
    let docker = format!("docker --host {}", for_shell(&host.unwrap_or_default()));
    let text = format!(
        "this server manages no cluster; run `{docker} swarm init` or `swarm join`, or stop the server and run `stated import`"
    );
    if let Some(docker) = process.translator() {
        docker.detach();
    }
    tracing::info!("{text}");
    // It is no error, because the engine may start later.
    if let Some(engine) = &settings.engine
        && !fs::metadata(engine.path()).is_ok_and(|file| file.file_type().is_socket())
    {
        tracing::warn!("no Docker Engine listens at {engine}; start it, or correct --engine");
    }
    process.greet(
        settings,
        "no cluster",
        None,
        None,
        &format!("{docker} swarm init"),
    )?;
    let next = process.idle(settings, Reason::Waiting(text), async |changes| {
        while_waiting(settings, changes).await
    })?;
    Ok(next.unwrap_or(Phase::End))
}

/// Whether a crash has interrupted `leave`, or an `init` or `join` that cannot be completed.
fn must_leave(dir: &Path) -> Result<bool, RunError> {
    Ok(
        match Enrollment::read(dir)?.map(|enrollment| enrollment.step) {
            Some(Step::Leaving(_)) => true,
            Some(Step::Entering { .. }) if !certificate_file::path_in(dir).exists() => {
                tracing::warn!("`docker swarm init` or `join` was interrupted; run it again");
                true
            }
            _ => false,
        },
    )
}

/// Undoes an `init` or a `join` whose state cannot be served. Returns all other errors.
pub(super) fn after_failure(
    settings: &Settings,
    process: &Process,
    start: Start,
    error: RunError,
) -> Result<Phase, RunError> {
    let is_outside = matches!(error, RunError::Join(_));
    let Some((entry, reply)) = start.entry else {
        if !(settings.await_cluster && is_outside) {
            return Err(error);
        }
        tracing::warn!("cannot complete `docker swarm join`, so run it again: {error}");
        return Ok(Phase::Leave(Departure::unattended()));
    };
    let with_engine = match entry {
        Entry::Init if matches!(error, RunError::Remote(_)) => false,
        Entry::Join { address, engine } if is_outside => {
            if let Ok(Some(own)) = certificate_file::read(&start.vault) {
                process
                    .runtime
                    .block_on(join::withdraw(&own, &address, engine.as_deref()));
            }
            engine.is_some()
        }
        // A manager that has joined may have a vote, so its state must stay.
        _ => {
            reply.send(Err(ChangeError::failed(&error)));
            return Err(error);
        }
    };
    Ok(Phase::Leave(Departure {
        with_engine,
        keeps_state: false,
        reply: Some(reply),
        failure: Some(errors::of_run(error)),
    }))
}

/// Answers requests until one of them has prepared the state directory.
async fn while_waiting(settings: &Settings, changes: &mut Changes) -> Phase {
    loop {
        let (change, reply) = changes.next().await;
        let prepared = match change {
            Change::Init(init) => init::found(settings, &init).await.map(Some),
            Change::Join(join) => join::join(settings, &join).await,
            Change::Leave { .. } => leave::as_worker(settings).await.map(|()| None),
        };
        match prepared {
            Ok(Some((start, entry))) => {
                let entry = Some((entry, reply));
                return Phase::Serve(Start { entry, ..start });
            }
            outcome => reply.send(outcome.map(|_| String::new())),
        }
    }
}

/// Answers requests until one of them makes a locked manager leave.
async fn while_locked(settings: &Settings, changes: &mut Changes) -> Phase {
    loop {
        let (change, reply) = changes.next().await;
        let refusal = match change {
            Change::Leave { force: true } => match leave::check_engine(settings).await {
                Ok(()) => return leave::requested(reply, true),
                Err(error) => error,
            },
            Change::Leave { force: false } => ChangeError::unavailable(
                "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.",
            ),
            Change::Init(init) if init.force_new_cluster => ChangeError::unavailable(
                "Swarm is encrypted and needs to be unlocked; run `docker swarm unlock` first",
            ),
            Change::Init(_) | Change::Join(_) => errors::already_joined(),
        };
        reply.send(Err(refusal));
    }
}
