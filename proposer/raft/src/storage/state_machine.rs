//! Gives openraft its state machine: the replica, behind the driver, and its checkpoints.

use std::io;
use std::mem::take;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder, Snapshot};
use proposer::{RestoreError, Term};
use proposer_journal::internal::panicked;
use tokio::task::yield_now;
use tokio::time::sleep;

use crate::base::blocking::{aside, blocking, with_descriptors};
use crate::base::codec::{Decoder, Encode};
use crate::base::large::is_large;
use crate::base::types::{Entry, LogId, SnapshotMeta, StoredMembership, Types};
use crate::storage::checkpoints::{Checkpoint, Checkpoints};
use crate::storage::driver::Driver;
use crate::storage::growth::Growth;

/// Pause before another attempt to save the state.
const SAVE_PAUSE: Duration = Duration::from_secs(1);
/// Encoded size of the entries that are applied at once. In between, the thread answers the other members: a follower that applied a long
/// backlog in one go would count as gone.
const PIECE_BYTES: usize = 128 << 10;

pub(crate) struct StateMachine {
    driver: Arc<Driver>,
    states: Arc<Checkpoints>,
    growth: Arc<Growth>,
    applied: Option<LogId>,
    membership: StoredMembership,
    /// The last entry of the state that was [loaded ahead](Self::load_ahead).
    loaded: Option<LogId>,
}

impl StateMachine {
    /// Restores the newest checkpoint, unless the replica has it already.
    ///
    /// # Errors
    /// If the replica rejects it.
    pub(crate) fn open(
        driver: Arc<Driver>,
        states: Arc<Checkpoints>,
        growth: Arc<Growth>,
        is_loaded: bool,
    ) -> Result<Self, RestoreError> {
        let mut machine = Self {
            driver,
            states,
            growth,
            applied: None,
            membership: StoredMembership::default(),
            loaded: None,
        };
        if let Some(newest) = machine.states.newest() {
            let meta = meta(&newest)?;
            restore(&machine.driver, (!is_loaded).then_some(&newest), &meta).map_err(|error| {
                match error {
                    RestoreError::Io(error) => machine.states.advise(error).into(),
                    other => other,
                }
            })?;
            machine.applied = meta.last_log_id;
            machine.membership = meta.last_membership;
        }
        Ok(machine)
    }

    /// Gives the replica a state of the leader before openraft installs it. During an installation, openraft holds back all its answers,
    /// also those to heartbeats and votes.
    ///
    /// The state is committed. So if it is never installed, the replica is only ahead of the log, and skips what it has.
    pub(crate) async fn load_ahead(&mut self, state: Checkpoint, last: Option<LogId>) {
        let Some(last) = last.filter(|last| self.applied < Some(*last)) else {
            return;
        };
        let (driver, term) = (Arc::clone(&self.driver), Term::new(last.leader_id.term));
        let restored = blocking(move || driver.restore(Some(&mut state.state()), term));
        // After an error, the installation tries again, and stops the member.
        self.loaded = matches!(restored.await, Ok(Ok(()))).then_some(last);
    }

    /// Calls [`Driver::caught_up`] on another thread, because the replica may check its whole state.
    pub(crate) async fn caught_up(&self) -> io::Result<()> {
        let driver = Arc::clone(&self.driver);
        blocking(move || driver.caught_up()).await?
    }

    /// Returns the index of the first entry that is not applied.
    pub(crate) fn next_index(&self) -> u64 {
        self.applied.map_or(0, |applied| applied.index + 1)
    }

    pub(crate) fn apply_entries(&mut self, entries: Vec<Entry>) -> io::Result<()> {
        self.driver.apply(&entries)?;
        for entry in entries {
            self.pass(entry.log_id, group_bytes(&entry));
            if let EntryPayload::Membership(membership) = entry.payload {
                self.membership = StoredMembership::new(self.applied, membership);
                self.driver.shared.note_committed(&self.membership);
                self.driver.shared.note_applied(&self.membership);
            }
        }
        Ok(())
    }

    /// Whether an entry is large, a restore, or part of the first catch-up. A small restore may replace large objects, and a past duplicate
    /// lets the replica rebuild an index.
    fn takes_long(&self, entry: &Entry) -> bool {
        matches!(&entry.payload, EntryPayload::Normal(group)
            if !self.driver.has_caught_up() || is_large(group.encoded().len()) || group.is_restore_over(self.driver.position().0.epoch))
    }

    /// Whether this member begins to lead with an entry, before a read has ended its first catch-up.
    fn ends_catch_up(&self, entry: &Entry) -> bool {
        let term = Term::new(entry.log_id.leader_id.term);
        !self.driver.has_caught_up() && term > Term::ZERO && self.driver.shared.leads(term)
    }

    /// Applies entries of which all or none take long. Such an entry never begins a term: a leader's first entry is blank.
    async fn apply_run(&mut self, entries: Vec<Entry>) -> io::Result<()> {
        let Some(last) = entries
            .last()
            .filter(|last| self.takes_long(last))
            .map(|last| last.log_id)
        else {
            return self.apply_entries(entries);
        };
        let (driver, sizes) = (
            Arc::clone(&self.driver),
            entries.iter().map(group_bytes).collect::<Vec<_>>(),
        );
        aside(move || driver.apply_aside(&entries)).await??;
        for bytes in sizes {
            self.pass(last, bytes);
        }
        // Reports the role.
        self.driver.apply(&[])
    }

    /// Records that an entry with a group of this size is applied.
    pub(crate) fn pass(&mut self, entry: LogId, bytes: usize) {
        debug_assert!(
            self.applied <= Some(entry),
            "entries are applied in order, but {entry} follows {:?}",
            self.applied
        );
        self.applied = Some(entry);
        self.growth.count(bytes);
    }
}

fn group_bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(group) => group.encoded().len(),
        _ => 0,
    }
}

/// Returns the last log entry in a checkpoint, and the members at that point.
pub(crate) fn meta(state: &Checkpoint) -> io::Result<SnapshotMeta> {
    let mut from = Decoder(state.description());
    let meta = from.snapshot_meta()?;
    from.end()?;
    Ok(meta)
}

fn restore(
    driver: &Driver,
    state: Option<&Checkpoint>,
    meta: &SnapshotMeta,
) -> Result<(), RestoreError> {
    driver.shared.peers.hold(meta.last_log_id);
    driver.shared.note_committed(&meta.last_membership);
    let term = meta.last_log_id.map_or(0, |last| last.leader_id.term);
    let mut from = state.map(Checkpoint::state);
    driver.restore(
        from.as_mut().map(|from| from as &mut dyn io::Read),
        Term::new(term),
    )?;
    driver.shared.note_applied(&meta.last_membership);
    Ok(())
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = Checkpoint;
    type SnapshotBuilder = Saver;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, mut stream: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        loop {
            let (mut entries, mut responders, mut bytes) = (Vec::new(), Vec::new(), 0);
            while bytes < PIECE_BYTES
                && let Some((entry, responder)) = stream.try_next().await?
            {
                bytes += group_bytes(&entry);
                if self.ends_catch_up(&entry) {
                    self.apply_run(take(&mut entries)).await?;
                    self.caught_up().await?;
                } else if entries
                    .last()
                    .is_some_and(|last| self.takes_long(last) != self.takes_long(&entry))
                {
                    self.apply_run(take(&mut entries)).await?;
                }
                entries.push(entry);
                responders.extend(responder);
            }
            self.apply_run(entries).await?;
            self.growth.check();
            for responder in responders {
                responder.send(());
            }
            if bytes < PIECE_BYTES {
                return Ok(());
            }
            yield_now().await;
        }
    }

    async fn get_snapshot_builder(&mut self) -> Saver {
        self.growth.begin_save();
        // The state may be newer than this when it is saved. The replica then skips what it has, as it skips all repetitions.
        let meta = SnapshotMeta {
            last_log_id: self.applied,
            last_membership: self.membership.clone(),
        };
        Saver {
            driver: Arc::clone(&self.driver),
            states: Arc::clone(&self.states),
            meta,
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Checkpoint,
    ) -> io::Result<()> {
        let (driver, states) = (Arc::clone(&self.driver), Arc::clone(&self.states));
        let is_loaded = self
            .loaded
            .take()
            .is_some_and(|last| Some(last) == meta.last_log_id);
        let (about, state) = (meta.clone(), (!is_loaded).then(|| snapshot.clone()));
        let restored = blocking(move || restore(&driver, state.as_ref(), &about));
        restored.await?.map_err(io::Error::other)?;
        with_descriptors(move || states.keep(snapshot).map(drop)).await?;
        self.driver.shared.log_stats().record_checkpoint(None);
        self.growth.begin_save();
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> io::Result<Option<openraft::type_config::alias::SnapshotOf<Types, Checkpoint>>> {
        let Some(snapshot) = self.states.newest() else {
            return Ok(None);
        };
        let meta = meta(&snapshot)?;
        Ok(Some(Snapshot { meta, snapshot }))
    }
}

/// Saves the state while the replica goes on.
pub(crate) struct Saver {
    driver: Arc<Driver>,
    states: Arc<Checkpoints>,
    meta: SnapshotMeta,
}

impl RaftSnapshotBuilder<Types> for Saver {
    type SnapshotData = Checkpoint;

    async fn build_snapshot(
        &mut self,
    ) -> io::Result<openraft::type_config::alias::SnapshotOf<Types, Checkpoint>> {
        let mut description = Vec::new();
        description.snapshot_meta(&self.meta);
        let description: Arc<[u8]> = description.into();
        let last_index = self.meta.last_log_id.map_or(0, |last| last.index);
        let snapshot = loop {
            let (driver, states) = (Arc::clone(&self.driver), Arc::clone(&self.states));
            let description = Arc::clone(&description);
            let work = move || {
                let save = |out: &mut dyn io::Write| {
                    // The program's encoder may panic. That fails the checkpoint, but must not stop the member.
                    match catch_unwind(AssertUnwindSafe(|| driver.replica.save(out))) {
                        Ok(saved) => saved.map(drop),
                        Err(panic) => Err(io::Error::other(panicked(&*panic))),
                    }
                };
                states.save(last_index, &description, save)
            };
            let saved = blocking(work).await?;
            self.driver
                .shared
                .log_stats()
                .record_checkpoint(saved.as_ref().err());
            match saved {
                Ok(snapshot) => break snapshot,
                // An error would stop the member. But it has its log, and a full disk may have room later.
                Err(error) => {
                    tracing::warn!(%error, "the state cannot be saved, so the log keeps growing");
                    sleep(SAVE_PAUSE).await;
                }
            }
        };
        // The leader may have sent a newer one meanwhile.
        let meta = meta(&snapshot)?;
        Ok(Snapshot { meta, snapshot })
    }
}
