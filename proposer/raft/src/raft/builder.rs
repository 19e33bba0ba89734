//! The builder of a member. It checks that its settings fit together, and opens the storage and the transport.

mod by_address;

use std::collections::BTreeMap;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::{fmt, io};

use proposer::{Key, MemberId, StartError};
use proposer_journal::internal::{failed, has_log};

use crate::base::cluster_id::ClusterId;
use crate::base::options::RaftOptions;
use crate::member::founding::warn_without_journal;
use crate::member::recovery::Force;
use crate::member::thread::Begin;
use crate::raft::Raft;
use crate::storage::Storage;
use crate::storage::first_state::BackupFile;
use crate::transport::Transport;
use crate::transport::identity::Identity;
use crate::transport::renewal::{IdentityFiles, Renewal};
use crate::transport::tls::Tls;

/// Builds a member. The same three calls restart a member, and start one that the cluster then adds.
///
/// ```no_run
/// # use proposer_raft::{Key, MemberId, Raft};
/// # let key = Key::generate()?;
/// let first = [(1, "10.0.0.1:7100"), (2, "10.0.0.2:7100"), (3, "10.0.0.3:7100")].map(|(id, at)| (MemberId::new(id), at));
/// let raft = Raft::builder(MemberId::new(1)).members(&first).dir("/var/lib/jobs").key(&key).open()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// | to | call |
/// |---|---|
/// | start or restart a member | [`members`](Self::members), [`dir`](Self::dir) and [`open`](Self::open) |
/// | create an empty cluster | [`open_or_create`](Self::open_or_create) in place of `open`, at the first start of all first members |
/// | give all members the same settings but their address | [`Raft::builder_at`] in place of [`Raft::builder`] |
/// | continue with the data of a journal | also [`take_over_from`](Self::take_over_from) |
/// | start a new cluster from a backup | also [`backup`](Self::backup) |
/// | encrypt the directory | also [`key`](Self::key) |
/// | run in a container or behind NAT | also [`listen`](Self::listen) |
/// | use certificates that another program renews | also [`identity_files`](Self::identity_files) |
/// | grow a cluster whose members are not known in advance | [`bootstrap`](Self::bootstrap) on the first member and [`join`](Self::join) on the others, in place of `open` |
/// | go on after a majority is lost for good | also [`force_new_cluster_from`](Self::force_new_cluster_from) |
#[must_use = "call `open` to get the member"]
pub struct RaftBuilder {
    pub(crate) settings: Settings,
}

pub(crate) struct Settings {
    id: MemberId,
    /// The address from which the start derives `id`, if the program has named no ID.
    address: Option<String>,
    /// The storage in `dir`, if it was opened to find the ID.
    opened: Option<Storage>,
    members: Option<Vec<(MemberId, String)>>,
    pub(crate) dir: Option<PathBuf>,
    pub(crate) key: Option<Key>,
    pub(crate) transport: Option<Arc<dyn Transport>>,
    pub(crate) storage: Option<Storage>,
    options: RaftOptions,
    backup: Option<PathBuf>,
    backup_key: Option<Key>,
    takes_over: bool,
    /// Whether the member refuses to take part in the bootstrap of an empty cluster.
    forbids_empty: bool,
    /// The member that must have the journal.
    founder: Option<MemberId>,
    /// The member that continues alone, and the cluster that it ends.
    force: Option<(MemberId, ClusterId)>,
    listen: Option<String>,
    identity_files: Option<IdentityFiles>,
}

/// The addresses of members by their IDs.
type List = BTreeMap<u64, String>;

impl Raft {
    /// Returns the builder of the member with this ID.
    pub fn builder(id: MemberId) -> RaftBuilder {
        RaftBuilder {
            settings: Settings {
                id,
                address: None,
                opened: None,
                members: None,
                dir: None,
                key: None,
                transport: None,
                storage: None,
                options: RaftOptions::default(),
                backup: None,
                backup_key: None,
                takes_over: false,
                forbids_empty: false,
                founder: None,
                force: None,
                listen: None,
                identity_files: None,
            },
        }
    }
}

/// # The usual start
impl RaftBuilder {
    /// Lists the first members with their addresses, including this one. Give all first members the same list.
    ///
    /// A later member lists itself and the current members. Only [`open`](Self::open) and a [force](Self::force_new_cluster_from) use the
    /// other members in the list.
    pub fn members(mut self, members: &[(MemberId, impl AsRef<str>)]) -> Self {
        let members = members
            .iter()
            .map(|(id, address)| (*id, address.as_ref().to_owned()));
        self.settings.members = Some(members.collect());
        self
    }

    /// Sets the member's directory. The directory contains the member's [certificate](crate::Authority::certify), and gets the storage in
    /// `log`. The member listens with TLS at its own address in the [list](Self::members), which must be `HOST:PORT`.
    ///
    /// A storage belongs to the member that has first used it. A start with another ID fails with [`StartError::OtherMember`].
    pub fn dir(mut self, dir: impl AsRef<Path>) -> Self {
        self.settings.dir = Some(dir.as_ref().to_owned());
        self
    }

    /// Like [`open`](Self::open), but only [`Raft::init`] bootstraps a cluster.
    #[doc(hidden)]
    pub fn open_for_init(self) -> Result<Raft, StartError> {
        self.settings.refuse_backup()?;
        let raft = self.open()?;
        raft.shared.awaits_init.store(true, Ordering::Relaxed);
        Ok(raft)
    }

    /// Returns a member that continues where it stopped. It never bootstraps an empty cluster, so members that have all lost their
    /// directories, or start without their volumes, acknowledge no write.
    ///
    /// A member without data waits, has no state, and logs what the operator can do. It gets a state from [`Raft::add_member`] or
    /// [`Raft::replace_member`], from a [backup](Self::backup), or from a [takeover](Self::take_over_from).
    ///
    /// Once there is a cluster, the log alone defines the members, so the [list](Self::members) never undoes a removal. A member that has
    /// lost its storage stops when the others tell it what it has forgotten.
    ///
    /// Use it if your program has settings of its own. Otherwise, `StoreSettings` of `store-cli` opens the member for you.
    ///
    /// # Errors
    /// If a setting is missing or contradicts another one; if the list lacks this member, or contains an ID or an address twice; if the
    /// certificate or the storage cannot be read, or the key is wrong; or if the address is in use.
    pub fn open(mut self) -> Result<Raft, StartError> {
        self.settings.forbids_empty = true;
        self.open_listed()
    }

    /// Like [`open`](Self::open), but bootstraps an empty cluster of the [listed members](Self::members) if none of them has data.
    ///
    /// Use it for the first start of a cluster, and in tests. The cluster is bootstrapped once **all** listed members run with empty
    /// storage, and none of them was started with `open`.
    ///
    /// # Errors
    /// Like [`open`](Self::open).
    pub fn open_or_create(self) -> Result<Raft, StartError> {
        self.open_listed()
    }

    fn open_listed(mut self) -> Result<Raft, StartError> {
        self.settings.find_id()?;
        let list = self.settings.list()?;
        let list = list.ok_or_else(|| invalid("`open` needs `members`"))?;
        let begin = if list.len() == 1 {
            Begin::Bootstrap
        } else if self.settings.takes_over {
            Begin::TakeOver
        } else {
            Begin::Join
        };
        let raft = self.build(begin)?;
        raft.shared.first_members.get_or_init(|| list);
        Ok(raft)
    }
}

/// # Starting with existing data
impl RaftBuilder {
    /// Continues with the data of the [`Journal`](proposer_journal::Journal) in the [directory](Self::dir) of the named member. Call this on all
    /// members, at every start: it changes nothing for other directories, and the directory of a former journal needs it ever after.
    ///
    /// With [`open`](Self::open), the named member bootstraps the cluster, once all other [listed members](Self::members) run with empty
    /// storage. Until then it has no state, and the directory still opens as a journal. Afterwards it no longer does. The history
    /// continues: objects, versions and the epoch stay, and fencing tokens grow. After a crash, repeat the same start.
    ///
    /// A wrong directory or a missing volume fails the start: the named member does not start without data, unless it is given a
    /// [backup](Self::backup), and no other member starts with a journal. A journal never joins a cluster that already exists.
    pub const fn take_over_from(mut self, member: MemberId) -> Self {
        self.settings.founder = Some(member);
        self.take_over_unchecked()
    }

    /// Like [`take_over_from`](Self::take_over_from), but any member may have the journal, or none. So with a wrong directory,
    /// `open_or_create` and `bootstrap` create an empty cluster. `store-cli` needs it to open a journal that was taken over before.
    #[doc(hidden)]
    pub const fn take_over_unchecked(mut self) -> Self {
        self.settings.takes_over = true;
        self
    }

    /// Bootstraps the cluster with the state in a backup file, as `store_core::Store::backup` or `Store::save` writes it.
    ///
    /// The backup becomes the cluster's first checkpoint, so it does not go through the log. The state gets a new epoch, and its version
    /// leaps. The first member, which has the smallest ID, needs the file, and sends the state to the others. If they are given a backup
    /// too, no cluster is bootstrapped unless it is the same.
    ///
    /// The member's start reads the file, and fails if it is unusable. A member that already has a log ignores the file, and logs that.
    /// So a restart with the same arguments restores nothing, and a start that was interrupted can be repeated.
    pub fn backup(mut self, file: impl AsRef<Path>) -> Self {
        self.settings.backup = Some(file.as_ref().to_owned());
        self
    }

    /// Sets the key of the [backup](Self::backup), if it differs from the key of this member's storage.
    pub fn backup_key(mut self, key: &Key) -> Self {
        self.settings.backup_key = Some(key.clone());
        self
    }

    /// Ends the cluster `ended`, and lets `survivor` continue as the only member of a new one. Use it after a majority was lost for good,
    /// because the remaining members can no longer commit. If several remain, choose the one with the newest log.
    ///
    /// A member logs the ID of its cluster at each start, and [`Raft::cluster_id`] returns it. Give the setting to the survivor first,
    /// because it cannot compare its log with a member that has failed to start. Afterwards, all members may have it:
    ///
    /// | the storage belongs to | the start |
    /// |---|---|
    /// | `survivor` in the cluster `ended` | forces the new cluster, and logs the members that it removes. After a crash, repeat it |
    /// | another member of `ended` | fails, so that the lost members cannot continue the old cluster |
    /// | another cluster, such as the new one, or none | is an ordinary one. The survivor logs that it has forced nothing |
    ///
    /// The survivor keeps all transactions in its log. Those that only lost members had are gone, even if they were acknowledged. So the
    /// start begins a new epoch with an empty transaction, whose version leaps. No watch resumes from before it.
    ///
    /// The survivor first asks every member in its log and in its [list](Self::members). The start fails, and changes nothing, if their
    /// answers show that forcing could do harm. `docs/operations/members.md` has the rule.
    ///
    /// No rule can see a member that is stopped or cut off. So **destroy the other members' storage, and then remove the setting.**
    /// Otherwise an old copy of the survivor's directory can force again, and the lost members may together still have a quorum.
    pub const fn force_new_cluster_from(mut self, survivor: MemberId, ended: ClusterId) -> Self {
        self.settings.force = Some((survivor, ended));
        self
    }
}

/// # Further settings
impl RaftBuilder {
    /// [Encrypts](Storage::open_encrypted) the storage in the [directory](Self::dir), and this member's backups. The certificate and
    /// its key stay as they are.
    pub fn key(mut self, key: &Key) -> Self {
        self.settings.key = Some(key.clone());
        self
    }

    /// Listens at this `HOST:PORT` instead of the member's own address in the [list](Self::members). The other members still use the
    /// listed one. A member in a container or behind NAT needs this, for example with `[::]:7100`, which includes IPv4.
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.settings.listen = Some(address.into());
        self
    }

    /// Takes the certificates from these files, instead of those in the [directory](Self::dir). Use it for a Secret of Kubernetes, or
    /// whenever another program renews them. The member only reads the files.
    ///
    /// - The member reads them again each second, and new connections use their content. Open connections stay.
    /// - A content is usable if the key belongs to the certificate, and the certificate is valid now, is signed by the authority, and
    ///   contains the [name](IdentityFiles::name). Any other content fails the start. Later, the member logs a warning, and keeps the
    ///   last usable content.
    /// - The member accepts only callers whose certificate contains that name. So the authority may also sign for other programs.
    pub fn identity_files(mut self, files: IdentityFiles) -> Self {
        self.settings.identity_files = Some(files);
        self
    }

    /// Replaces the default options.
    pub const fn options(mut self, options: RaftOptions) -> Self {
        self.settings.options = options;
        self
    }

    /// Sets the transport, instead of TLS with the certificate in the [directory](Self::dir).
    pub fn transport(mut self, transport: impl Transport) -> Self {
        self.settings.transport = Some(Arc::new(transport));
        self
    }

    /// Sets the storage, instead of the one in the [directory](Self::dir).
    pub fn storage(mut self, storage: Storage) -> Self {
        self.settings.storage = Some(storage);
        self
    }
}

/// # In place of `open`
impl RaftBuilder {
    /// Returns the first member of a new cluster, which leads as soon as it is started. If the storage is not empty, the member
    /// continues where it stopped. It also continues with the state of a `Journal` whose directory is the
    /// [`storage`](Self::storage), or is [taken over](Self::take_over_from).
    ///
    /// Prefer it to [`open_or_create`](Self::open_or_create) if the other members are not known yet.
    /// Use it only once for each cluster. A member that has lost its storage would begin another cluster: replace it with a new one.
    ///
    /// # Errors
    /// Like [`open`](Self::open), and if other members are listed.
    pub fn bootstrap(mut self) -> Result<Raft, StartError> {
        self.settings.find_id()?;
        if self.settings.list()?.is_some_and(|list| list.len() > 1) {
            return Err(invalid(
                "`bootstrap` creates a cluster of one member; use `open_or_create` with a list of several",
            ));
        }
        self.build(Begin::Bootstrap)
    }

    /// Returns a member that bootstraps no cluster, and waits until a cluster [adds](Raft::add_member) it. If the storage is not empty, the
    /// member continues where it stopped. Prefer it to [`open`](Self::open) if the member does not know the others.
    ///
    /// # Errors
    /// Like [`open`](Self::open), and if a backup is given.
    pub fn join(mut self) -> Result<Raft, StartError> {
        self.settings.find_id()?;
        self.settings.refuse_backup()?;
        self.build(Begin::Join)
    }
}

impl RaftBuilder {
    fn build(self, begin: Begin) -> Result<Raft, StartError> {
        let settings = self.settings;
        let (transport, storage) = settings.open()?;
        settings.check_founder(&storage, &begin)?;
        let mut begin = settings.forced(&storage)?.unwrap_or(begin);
        let begins_empty =
            begin == Begin::Bootstrap && storage.is_empty() && settings.backup.is_none();
        if begins_empty && settings.forbids_empty {
            begin = Begin::Join;
        } else if begins_empty && settings.takes_over {
            warn_without_journal();
        }
        let backup = settings.backup.map(|path| BackupFile {
            path,
            key: settings.backup_key,
        });
        let raft = Raft::new(
            settings.id,
            transport,
            storage,
            settings.options,
            begin,
            backup,
        );
        let forbids_empty = &raft.shared.forbids_empty;
        forbids_empty.store(settings.forbids_empty, Ordering::Relaxed);
        Ok(raft)
    }
}

impl fmt::Debug for RaftBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftBuilder")
            .field("id", &self.settings.id)
            .field("members", &self.settings.members)
            .field("dir", &self.settings.dir)
            .finish_non_exhaustive()
    }
}

impl Settings {
    fn list(&self) -> Result<Option<List>, StartError> {
        let Some(members) = &self.members else {
            return Ok(None);
        };
        let mut list = List::new();
        for (id, address) in members {
            if list.values().any(|other| other == address) {
                return Err(invalid_list(format!(
                    "two members have the address {address}"
                )));
            }
            if list.insert(id.get(), address.clone()).is_some() {
                return Err(invalid_list(format!("two members have the ID {id}")));
            }
        }
        if !list.contains_key(&self.id.get()) {
            return Err(invalid_list(format!(
                "this member, {}, is missing; add it with its address",
                self.id
            )));
        }
        Ok(Some(list))
    }

    fn refuse_backup(&self) -> Result<(), StartError> {
        match self.backup {
            Some(_) => Err(invalid(
                "only `open` and `bootstrap` create a cluster from a `backup`",
            )),
            None => Ok(()),
        }
    }

    /// Fails if the storage contradicts `take_over_from`. No cluster is bootstrapped unless all listed members start.
    fn check_founder(&self, storage: &Storage, begin: &Begin) -> Result<(), StartError> {
        let Some(founder) = self.founder.filter(|_| self.backup.is_none()) else {
            return Ok(());
        };
        let path = storage.name.clone();
        if founder == self.id {
            return if storage.is_empty() {
                Err(no_journal(path))
            } else {
                Ok(())
            };
        }
        if storage.is_journal().map_err(failed(Path::new(&path)))? {
            let what = format!(
                "it has a journal, but `take_over_from` names member {founder}; keep it, and check the ID and the directory"
            );
            return Err(StartError::Incompatible { path, what });
        }
        let list = self.list()?.unwrap_or_default();
        let founds = matches!(begin, Begin::Bootstrap | Begin::TakeOver)
            && list.keys().all(|other| *other >= self.id.get());
        if founds && storage.is_empty() && !list.contains_key(&founder.get()) {
            return Err(invalid_list(format!(
                "member {founder}, which `take_over_from` names, is missing; add it, or use `join` for a later member"
            )));
        }
        Ok(())
    }

    /// Returns how the member begins if `force_new_cluster_from` applies to its storage.
    fn forced(&self, storage: &Storage) -> Result<Option<Begin>, StartError> {
        let Some((survivor, ended)) = self.force else {
            return Ok(None);
        };
        let own = storage.cluster_id();
        let is_ended = own == Some(ended) || own == Some(ended.while_ending());
        match (is_ended, survivor == self.id) {
            (true, true) => {
                let listed = self.list()?.unwrap_or_default();
                return Ok(Some(Begin::Alone(Force { ended, listed })));
            }
            (true, false) => {
                let what = format!(
                    "it belongs to cluster {ended}, which `force_new_cluster_from` ends with member {survivor} as the survivor. If nothing was \
                     forced, and the cluster is to go on, remove that setting. Otherwise keep the directory, and add a member with a new ID \
                     and an empty one, which gives up the writes that the survivor lacks"
                );
                let path = storage.name.clone();
                return Err(StartError::Incompatible { path, what });
            }
            (false, true) => tracing::warn!(
                "nothing is forced, because member {survivor} belongs to {}, not to cluster {ended}. Remove the setting if the new \
                 cluster was forced before, and correct it otherwise",
                own.map_or_else(|| "no cluster".to_owned(), |own| format!("cluster {own}"))
            ),
            (false, false) => {}
        }
        Ok(None)
    }

    /// Returns the transport and the storage. Checks all settings before it creates a file.
    fn open(&self) -> Result<(Arc<dyn Transport>, Storage), StartError> {
        if let Some(storage) = self.storage.as_ref().or(self.opened.as_ref()) {
            storage.process.check_start(&storage.name)?;
        }
        if self.backup_key.is_some() && self.backup.is_none() {
            return Err(invalid("`backup_key` needs `backup`"));
        }
        if self.key.is_some() && self.storage.is_some() {
            return Err(invalid(
                "`key` does not apply to `storage`; use `Storage::open_encrypted`",
            ));
        }
        if self.listen.is_some() && self.transport.is_some() {
            return Err(invalid(
                "`listen` does not apply to `transport`; use `Tls::bind`",
            ));
        }
        if self.identity_files.is_some() && self.transport.is_some() {
            return Err(invalid(
                "`identity_files` does not apply to `transport`; leave one out",
            ));
        }
        if let Some(address) = &self.listen {
            check_port(address).map_err(|what| invalid(&format!("`listen`: {what}")))?;
        }
        let list = self.list()?;
        let open_storage = |dir| self.open_storage(dir);
        match (&self.dir, &self.transport, &self.storage) {
            (None, Some(transport), Some(storage)) => Ok((Arc::clone(transport), storage.clone())),
            (None, _, _) => Err(invalid(
                "a member needs `dir`, or both `transport` and `storage`",
            )),
            (Some(_), Some(_), Some(_)) => Err(invalid(
                "`dir` has no use beside both `transport` and `storage`",
            )),
            (Some(dir), Some(transport), None) => Ok((Arc::clone(transport), open_storage(dir)?)),
            (Some(dir), None, _) => {
                let list = list.ok_or_else(|| {
                    invalid("a member without `transport` needs its address in `members`")
                })?;
                list.values()
                    .try_for_each(|address| check_port(address))
                    .map_err(invalid_list)?;
                let unusable = |path: &Path| {
                    let path = path.display().to_string();
                    |source| StartError::Io { path, source }
                };
                let own = &list[&self.id.get()];
                let advertised = Some(own.clone());
                let (storage, transport) = if let Some(files) = &self.identity_files {
                    let first = Renewal::begin(files)?;
                    (
                        open_storage(dir)?,
                        self.bind(own, |local| Tls::bind_renewed(local, advertised, first))?,
                    )
                } else {
                    let identity = Identity::read(dir).map_err(unusable(dir))?;
                    (
                        open_storage(dir)?,
                        self.bind(own, |local| Tls::bind(local, advertised, &identity))?,
                    )
                };
                Ok((Arc::new(transport), storage))
            }
        }
    }

    fn open_storage(&self, dir: &Path) -> Result<Storage, StartError> {
        match self.storage.as_ref().or(self.opened.as_ref()) {
            Some(storage) => Ok(storage.clone()),
            None => Storage::open_with(&self.storage_in(dir)?, self.key.as_ref()),
        }
    }

    /// Opens the port of the member whose listed address is `own`.
    fn bind(
        &self,
        own: &str,
        bind: impl FnOnce(SocketAddr) -> io::Result<Tls>,
    ) -> Result<Tls, StartError> {
        let address = self.listen.as_deref().unwrap_or(own);
        let advise = |error: io::Error| {
            let what =
                format!("{error}; give `listen` an address of this machine, such as 0.0.0.0:PORT");
            io::Error::new(error.kind(), what)
        };
        let local = address
            .to_socket_addrs()
            .and_then(|mut all| Ok(all.next().ok_or(io::ErrorKind::AddrNotAvailable)?));
        let transport = local.map_err(advise).and_then(|local| {
            bind(local).map_err(|error| match error.kind() {
                io::ErrorKind::AddrNotAvailable => advise(error),
                _ => error,
            })
        });
        transport.map_err(|source| StartError::Io {
            path: format!("TLS at {address}"),
            source,
        })
    }

    /// Returns where the storage of a member's directory is.
    fn storage_in(&self, dir: &Path) -> Result<PathBuf, StartError> {
        let storage = dir.join("log");
        let what = match (has_log(dir), has_log(&storage), self.takes_over) {
            (true, false, true) => return Ok(dir.to_owned()),
            (true, false, false) => {
                "this directory has a log of its own, which `dir` would hide; add `take_over_from` to continue with it".to_owned()
            }
            (true, true, true) => format!(
                "this directory has a log of its own, and {} has another; `take_over_from` cannot choose, so open the one that you want with \
                 `Storage::open`, and pass it to `storage`",
                storage.display()
            ),
            // Before a new storage gets in the way of the journal.
            (false, false, _) if self.founder == Some(self.id) && self.backup.is_none() => {
                return Err(no_journal(dir.display().to_string()));
            }
            // Release 0.2.4 has founded clusters in the directories of journals, and they must still open.
            (true, true, false) | (false, ..) => return Ok(storage),
        };
        let path = dir.display().to_string();
        Err(StartError::Incompatible { path, what })
    }
}

fn check_port(address: &str) -> Result<(), String> {
    match address
        .rsplit_once(':')
        .map(|(_, port)| port.parse::<u16>())
    {
        Some(Ok(1..)) => Ok(()),
        _ => Err(format!("`{address}` is not an address; write HOST:PORT")),
    }
}

fn no_journal(path: String) -> StartError {
    let what = "`take_over_from` names this member, but it has no journal here; check the path, and that its volume is mounted";
    StartError::Incomplete {
        path,
        what: what.to_owned(),
    }
}

fn invalid(what: &str) -> StartError {
    StartError::Io {
        path: "the settings of `Raft::builder`".to_owned(),
        source: io::Error::new(io::ErrorKind::InvalidInput, what),
    }
}

fn invalid_list(what: String) -> StartError {
    StartError::Io {
        path: "the list of members".to_owned(),
        source: io::Error::new(io::ErrorKind::InvalidInput, what),
    }
}
