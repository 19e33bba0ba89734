//! Opens or creates a journal.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use proposer::log::{Vault, has_data, has_log};
use proposer::{Journal, StartError};
use store_core::{Changes, Schema, Store};

use crate::creation::{IF_MISSING, describe_creation};
use crate::settings::StoreSettings;
use crate::{Result, input};

type Log<S> = Journal<Changes<S>>;

pub(super) fn open<S: Schema>(
    settings: &StoreSettings,
    dir: &Path,
) -> Result<(Store<S>, Arc<Log<S>>)> {
    if !has_journal(dir)? {
        let dir = dir.display();
        return Err(format!("{dir}: there is no journal here; check the path, and that its volume is mounted. {IF_MISSING}").into());
    }
    let journal = Arc::new(lock::<S>(settings, dir)?);
    let store = settings.start(Arc::clone(&journal)).map_err(advise)?;
    for damage in journal.stats().damaged_files {
        tracing::warn!("started without a damaged file, so check the disk: {damage}");
    }
    Ok((store, journal))
}

pub(super) fn init<S: Schema>(
    settings: &StoreSettings,
    dir: &Path,
    from: Option<&Path>,
) -> Result<String> {
    expect_no_data(dir)?;
    if let Some(source) = from.filter(|from| is_of_member(from)) {
        let advice = "name a backup, which `export` and `import` make from this directory";
        return Err(format!("{}: it belongs to a member; {advice}", source.display()).into());
    }
    let backup = from
        .filter(|from| !input::is_dir(from))
        .map(input::open_backup)
        .transpose()?;
    let journal = lock::<S>(settings, dir)?;
    // Another `init` may have held the lock.
    expect_no_data(dir)?;
    let journal = Arc::new(match (from, backup) {
        (Some(file), Some(backup)) => journal.bootstrap_from_stream(input::name(file), backup),
        (Some(damaged), None) => journal.bootstrap_from(damaged),
        (None, _) => journal,
    });
    let store = settings.start::<S>(Arc::clone(&journal))?;
    let (mut report, stats) = (describe_creation(&store), journal.stats());
    store.close();
    if let Some(kept) = stats.salvaged {
        _ = write!(report, "\nsalvaged the transactions up to version {kept}");
    }
    if let Some(lost) = stats.lost {
        _ = write!(report, "; the later ones, up to version {lost}, are lost");
    }
    Ok(report)
}

fn lock<S: Schema>(settings: &StoreSettings, dir: &Path) -> Result<Log<S>> {
    let vault = Vault::open(dir, settings.options.key.as_ref(), &[])?;
    Ok(Journal::in_vault(vault, settings.options.journal.clone())?)
}

fn is_of_member(dir: &Path) -> bool {
    has_log(&dir.join("log"))
}

/// Fails for the directory of a member.
fn has_journal(dir: &Path) -> Result<bool> {
    if is_of_member(dir) {
        return Err(format!(
            "{}: it belongs to a member; check the path, or set `--members` or MEMBERS",
            dir.display()
        )
        .into());
    }
    Ok(has_data(dir)?)
}

fn expect_no_data(dir: &Path) -> Result {
    if has_journal(dir)? {
        let advice = "If it is damaged, move it aside, and salvage it with `--from`. To go back to a backup, which gives up all later \
            writes, use `restore`, or choose an empty directory";
        return Err(format!(
            "{}: the service exists already; start it without `init`. {advice}",
            dir.display()
        )
        .into());
    }
    Ok(())
}

/// The library's advice for damage names a function, so this adds the subcommand.
fn advise(error: StartError) -> Box<dyn std::error::Error + Send + Sync> {
    if error.is_damage() {
        let step = "To salvage it with this program, move the directory aside, and run `init --from DIRECTORY`";
        return format!("{error}. {step}").into();
    }
    error.into()
}
