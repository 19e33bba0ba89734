//! Replaces the state of a running store with a backup.

use std::io::Read;
use std::sync::Arc;

use proposer::{AbortReason, Caller, Epoch, Key, LogPosition, Payload as _, RestoreError, Version};

use crate::commit::draft::{Draft, Setting};
use crate::commit::options::greatest_number;
use crate::commit::quota::Intake;
use crate::commit::write::WriteTx;
use crate::object::error::TransactionError;
use crate::saved::check::read_backup;
use crate::saved::loaded::Reader;
use crate::saved::too_large;
use crate::schema::Schema;
use crate::schema::decoded::Decoded;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind_def::Indexing;
use crate::schema::logged::Logged;
use crate::schema::program::Occasion;
use crate::schema::read_back::settled;
use crate::schema::records::Records;
use crate::schema::tables::Tables;
use crate::store::restore_error::RestoreStateError;
use crate::store::{Core, Store};
use crate::view::snapshot::{AnySnapshot, Root, Snapshot};
use crate::wait::sync::{Mutex, lock};

type Amend<'a, S> = &'a dyn Fn(&WriteTx<'_, S>, &mut WriteTx<'_, S>) -> Result<(), String>;

/// An [`Amend`] of any schema. It only reads the first draft.
type AnyAmend<'a> = &'a dyn Fn(&mut Draft, &mut Draft) -> Result<(), String>;

/// # Restoring
impl<S: Schema> Store<S> {
    /// Replaces the whole state with a backup, in one transaction. Watchers receive the difference. A new epoch begins.
    ///
    /// Call it on the leader, if the store must keep running. Otherwise, prefer to create a new log from the backup: with the subcommand
    /// `init --from`, or with `Journal::bootstrap_from`, `Database::create_from` or `RaftBuilder::backup`.
    ///
    /// If the backup is from this store's own history, the transaction has the next version. Otherwise its version
    /// [leaps](Version::leap_above): the other store may have gone on after it was saved, and its clients may still hold those versions.
    /// They then get a conflict or [`HistoryError::Compacted`](proposer::HistoryError::Compacted), instead of another state.
    /// The [fencing token](Store::leading_term) leaps, too. In a cluster, the leader is first elected again for that.
    ///
    /// Restores the objects unchanged, including their versions and times. Does not check rules, because they were checked when
    /// the objects were written.
    ///
    /// `from` is the output of [`Store::save`], or a [backup](Store::backup). An encrypted backup must have the key of this store's log.
    ///
    /// The whole difference becomes one log entry, which holds up all other writes. It may have 1 GiB in a journal, and otherwise
    /// 1 023 MiB. Deleted objects count, unless they have a [tombstone](crate::Object::tombstone). For a larger difference, start a new store
    /// from the backup. The guide "Memory" says how much memory a restore needs. Of a backup that exceeds the quota, the store keeps
    /// only as many decoded objects as would fit.
    ///
    /// A leader refuses a restore if its disk has no room for both the entry and the restored state. It cannot check its followers, and a
    /// follower stops if the entry does not fit. So give each member free space of twice the backup's size, plus the current state's size.
    ///
    /// # Errors
    /// If the backup cannot be read, `from` goes on after its end, or the transaction is not committed. Also if the fencing token
    /// must leap, and a proposer with a [`Cluster`](proposer::Cluster) does not [raise its term](proposer::Quorum::raise_term).
    pub fn restore(&self, mut from: impl Read) -> Result<Version, RestoreStateError> {
        self.core.restore(&mut from, None)
    }

    /// Like [`Store::restore`], for a backup that is encrypted with another key than this store's log.
    ///
    /// # Errors
    /// Like [`Store::restore`].
    pub fn restore_encrypted(
        &self,
        mut from: impl Read,
        key: &Key,
    ) -> Result<Version, RestoreStateError> {
        self.core.restore(&mut from, Some(key.clone()))
    }

    /// For `store-cli`: like [`Store::restore`], but first shows `confirm` the backup. Returns `None` if that declines.
    #[doc(hidden)]
    pub fn restore_if(
        &self,
        from: &mut dyn Read,
        key: Option<Key>,
        confirm: &mut dyn FnMut(&Snapshot<S>) -> bool,
    ) -> Result<Option<Version>, RestoreStateError> {
        let saved = Arc::new(self.core.read_saved(from, key)?);
        let is_confirmed = confirm(&Snapshot::of(AnySnapshot::new(Arc::clone(&saved))));
        is_confirmed
            .then(|| self.core.restore_saved(&saved, None))
            .transpose()
    }

    /// For `stated`: like [`Store::restore`], but `amend` first edits the backup in its second argument. The first has the state that
    /// the restore replaces, and no other write comes in between. Watchers see only the result.
    #[doc(hidden)]
    pub fn restore_amended(
        &self,
        mut from: impl Read,
        amend: Amend<'_, S>,
    ) -> Result<Version, RestoreStateError> {
        let saved = self.core.read_saved(&mut from, None)?;
        self.core.restore_saved(&saved, Some(&untyped(amend)))
    }

    /// Returns the state that [`Store::restore_amended`] would make of `saved` in place of `present`. Changes nothing.
    #[doc(hidden)]
    pub fn preview_amended(
        &self,
        present: &Snapshot<S>,
        saved: &Snapshot<S>,
        amend: Amend<'_, S>,
    ) -> Result<Snapshot<S>, RestoreStateError> {
        let (present, saved) = (&present.any.root, &saved.any.root.tables);
        let preview = self.core.preview(present, saved, &untyped(amend))?;
        Ok(Snapshot::of(AnySnapshot::new(Arc::new(preview))))
    }

    /// Replaces the whole state with objects from elsewhere, for example from another kind of store, like [`Store::restore`].
    ///
    /// The objects keep their versions and times. `version` is the last one of their origin; the transaction [leaps](Version::leap_above)
    /// above it.
    ///
    /// # Errors
    /// If two objects have the same key in a unique index, an object cannot be stored, or the transaction is not committed.
    pub fn restore_objects(
        &self,
        version: Version,
        objects: impl IntoIterator<Item = S::Any>,
    ) -> Result<Version, RestoreStateError> {
        let objects = &mut objects.into_iter().map(Into::into);
        self.core.restore_objects(version, objects)
    }
}

fn untyped<S: Schema>(
    amend: Amend<'_, S>,
) -> impl Fn(&mut Draft, &mut Draft) -> Result<(), String> {
    move |present, saved| amend(&WriteTx::of(present), &mut WriteTx::of(saved))
}

impl Core {
    fn restore(&self, from: &mut dyn Read, key: Option<Key>) -> Result<Version, RestoreStateError> {
        self.restore_saved(&self.read_saved(from, key)?, None)
    }

    fn restore_objects(
        &self,
        version: Version,
        objects: &mut dyn Iterator<Item = DynObject>,
    ) -> Result<Version, RestoreStateError> {
        let schema = self.shared.schema;
        let mut kinds = vec![Vec::new(); schema.kinds().len()];
        for object in objects {
            let object =
                settled(object).map_err(|error| RestoreError::Object(error.to_string()))?;
            kinds[object.ordinal()].push(object);
        }
        let tables = Tables::filled(schema.kinds(), &kinds, version, Indexing::Enforced);
        let tables = tables.map_err(RestoreError::Object)?;
        let origin = LogPosition {
            version,
            ..LogPosition::default()
        };
        self.replace(&tables, origin, false, None)
    }

    fn preview(
        &self,
        present: &Root,
        saved: &Tables,
        amend: AnyAmend<'_>,
    ) -> Result<Root, RestoreError> {
        let position = present.position;
        let present = &mut self.draft(&present.tables, position.version.next(), position.epoch);
        let tables = self.amended(present, saved, amend)?;
        Ok(Root { position, tables })
    }

    fn amended(
        &self,
        present: &mut Draft,
        saved: &Tables,
        amend: AnyAmend<'_>,
    ) -> Result<Tables, RestoreError> {
        let mut draft = self.draft(saved, present.setting.version, present.setting.epoch);
        amend(present, &mut draft).map_err(RestoreError::Object)?;
        Ok(draft.tables)
    }

    /// Returns a transaction that is never committed, so it has neither the log's limit nor the quota.
    fn draft(&self, tables: &Tables, version: Version, epoch: Epoch) -> Draft {
        let setting = Setting {
            version,
            epoch,
            now: (self.shared.options.clock)(),
            limits: self.shared.options.limits(None),
            usage: None,
            links: self.shared.schema.links(),
        };
        Draft::new(tables.clone(), setting, Records::default())
    }

    /// Returns a backup, which shares its equal objects with the current state. The key defaults to that of the log.
    fn read_saved(&self, from: &mut dyn Read, key: Option<Key>) -> Result<Root, RestoreStateError> {
        self.check_writer().map_err(TransactionError::Aborted)?;
        let key = key.or_else(|| self.proposer.key());
        let usage = self.shared.pipeline().usage();
        let intake = usage.and_then(Intake::new).map(Mutex::new);
        let view = self.shared.snapshot();
        let current = view.tables();
        let keep = &|decoded: &mut Decoded| {
            intake.as_ref().is_none_or(|intake| {
                let len = decoded.own_len();
                lock(intake).admits(&decoded.object, len)
            })
        };
        let reader = Reader {
            base: Some(current),
            keep,
            ..Reader::new(self.shared.schema)
        };
        let (mut saved, _) = read_backup(reader, from, key.as_ref())?;
        if let Some(reason) = intake.and_then(|it| lock(&it).refusal()) {
            return Err(TransactionError::Aborted(reason).into());
        }
        let admitted = self
            .shared
            .program
            .admit(&mut saved.tables, Occasion::Start);
        admitted.map_err(RestoreError::Refused)?;
        Ok(saved)
    }

    fn restore_saved(
        &self,
        saved: &Root,
        amend: Option<AnyAmend<'_>>,
    ) -> Result<Version, RestoreStateError> {
        let is_own = self.has_passed(saved.position);
        self.replace(&saved.tables, saved.position, is_own, amend)
    }

    /// Commits other tables in a new epoch. `is_own` says that their position is in this store's history.
    fn replace(
        &self,
        tables: &Tables,
        saved: LogPosition,
        is_own: bool,
        amend: Option<AnyAmend<'_>>,
    ) -> Result<Version, RestoreStateError> {
        self.check_writer().map_err(TransactionError::Aborted)?;
        self.check_size(tables).map_err(TransactionError::Aborted)?;
        if !is_own {
            self.raise_term(saved)?;
        }
        let mut open = self.begin();
        let replaced_version = open.draft.setting.version.get() - 1;
        open.begin_epoch(saved.epoch);
        if !is_own && !open.leap(greatest_number(saved)) {
            return Err(too_large(saved.version).into());
        }
        let amended = amend.map(|amend| self.amended(&mut open.draft, tables, amend));
        let amended = amended.transpose()?;
        let replaced = open.draft.replace_all(amended.as_ref().unwrap_or(tables));
        // The transaction has what it needs, and the commit may take long.
        drop(amended);
        let pending = match replaced {
            Err(_) => open.discard(),
            Ok(()) if is_own => open.finish(Caller::Other),
            // The versions must leap even if no object differs.
            Ok(()) => open.propose(Caller::Other),
        };
        let pending = pending.returning(replaced);
        let restored = pending.wait().map_err(|error| match error {
            TransactionError::Rejected(what) => {
                RestoreStateError::Saved(RestoreError::Object(what))
            }
            TransactionError::Aborted(reason) => TransactionError::Aborted(reason).into(),
            TransactionError::Unknown { version, reason } => {
                TransactionError::Unknown { version, reason }.into()
            }
        });
        // The replaced state would otherwise wait for the next transaction, or for the log's thread at the next election.
        self.shared.collect();
        let version = restored?.version;
        tracing::warn!(
            version = version.get(),
            replaced_version,
            backup_version = saved.version.get(),
            "a restore has replaced the state"
        );
        Ok(version)
    }

    /// Checks that the difference to these tables fits the quota, the cluster's log and the leader's disk. The transaction would notice the
    /// first two only after the term was raised, and a member stops if an entry does not fit on its disk.
    fn check_size(&self, tables: &Tables) -> Result<(), AbortReason> {
        let Some(cluster) = self.proposer.cluster() else {
            return Ok(());
        };
        let mut payload = Logged::of(self.view().root.tables.difference_in_records(tables));
        let changes = &mut payload.content.changes;
        if changes.is_empty() {
            return Ok(());
        }
        let (usage, size) = (self.shared.pipeline().usage(), &self.shared.size);
        let growth = size.measure(changes, None);
        if let Some((usage, growth)) = usage.zip(growth)
            && let Some(reason) = usage.refusal(changes, growth)
        {
            return Err(reason);
        }
        let state = size.bytes().zip(growth);
        let state_bytes = state.map_or(0, |(now, growth)| now.saturating_add_signed(growth.all));
        let max = cluster.restore_bytes_max().unwrap_or(usize::MAX);
        let check = |size| {
            if size > max {
                return Err(AbortReason::TooLarge { size, max });
            }
            cluster.check_room(size, state_bytes)
        };
        let (bytes, is_large) = (changes.encoded_len(), changes.are_large());
        check(bytes).or_else(|reason| {
            // The transaction uses tombstones in the same cases.
            let is_shortened = is_large || bytes > max;
            let shortened = is_shortened.then(|| payload.shortened()).flatten();
            shortened.map_or(Err(reason), |short| check(short.encoded_len()))
        })
    }

    /// Whether a position is known to be in this store's history.
    fn has_passed(&self, LogPosition { epoch, version, .. }: LogPosition) -> bool {
        let (now, then) = (self.view().position(), self.shared.epochs.position(version));
        version <= now.version && (epoch == now.epoch || epoch == then.epoch)
    }
}
