//! Opens or creates a journal.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Arc;

use proposer_journal::Journal;
use proposer_journal::internal::{Vault, has_data, has_log};
use store_core::{Schema, Store};

use crate::creation::{Creation, IF_MISSING, SALVAGE};
use crate::place::OpenPlace;
use crate::settings::StoreSettings;
use crate::settings::values::expect_plain_dir;
use crate::{Result, input};

pub(super) fn open<S: Schema>(
    settings: &StoreSettings,
    dir: &Path,
) -> Result<(Store<S>, Arc<Journal>)> {
    if !has_journal(settings, dir)? {
        let dir = dir.display();
        return Err(format!("{dir}: there is no journal here; check the path, and that its volume is mounted. {IF_MISSING}").into());
    }
    let journal = Arc::new(lock(settings, dir)?);
    let store = match settings.start(Arc::clone(&journal)) {
        Err(error) if error.is_damage() => return Err(format!("{error}. {SALVAGE}").into()),
        started => started?,
    };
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
    expect_no_data(settings, dir)?;
    expect_plain_dir(dir, &settings.prefix.both("data-dir"))?;
    if let Some(source) = from.filter(|from| is_of_member(from)) {
        let advice = "name a backup, which `export` and `import` make from this directory";
        return Err(format!("{}: it belongs to a member; {advice}", source.display()).into());
    }
    let backup = from
        .filter(|from| !input::is_dir(from))
        .map(input::open_backup)
        .transpose()?;
    let journal = lock(settings, dir)?;
    // Another `init` may have held the lock.
    expect_no_data(settings, dir)?;
    let journal = Arc::new(match (from, backup) {
        (Some(file), Some(backup)) => journal.bootstrap_from_stream(input::name(file), backup),
        (Some(damaged), None) => journal.bootstrap_from(damaged),
        (None, _) => journal,
    });
    let store = settings.start::<S>(Arc::clone(&journal))?;
    let (mut salvage, stats) = (String::new(), journal.stats());
    if let Some(kept) = stats.salvaged {
        _ = write!(salvage, "\nsalvaged the transactions up to version {kept}");
    }
    if let Some(lost) = stats.lost {
        _ = write!(salvage, "; the later ones, up to version {lost}, are lost");
    }
    let creation = Creation {
        place: Some(&OpenPlace::directory(dir)?.place),
        has_source: from.is_some(),
        prefix: &settings.prefix,
    };
    let report = creation.describe(&store, &salvage);
    store.close();
    Ok(report)
}

fn lock(settings: &StoreSettings, dir: &Path) -> Result<Journal> {
    let vault = Vault::open(dir, settings.options.key.as_ref(), &[])?;
    Ok(Journal::in_vault(vault, settings.options.journal.clone())?)
}

fn is_of_member(dir: &Path) -> bool {
    has_log(&dir.join("log"))
}

/// Fails for the directory of a member.
fn has_journal(settings: &StoreSettings, dir: &Path) -> Result<bool> {
    if is_of_member(dir) {
        return Err(format!(
            "{}: it belongs to a member; check the path, or set {}",
            dir.display(),
            settings.prefix.either("members")
        )
        .into());
    }
    Ok(has_data(dir)?)
}

fn expect_no_data(settings: &StoreSettings, dir: &Path) -> Result {
    if has_journal(settings, dir)? {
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
