//! Starts a member from the list of the first members.

use std::collections::BTreeMap;
use std::io;
use std::net::ToSocketAddrs as _;
use std::path::Path;

use proposer::{Key, Payload, StartError};

use crate::base::member_id::MemberId;
use crate::base::options::RaftOptions;
use crate::raft::Raft;
use crate::storage::Storage;
use crate::transport::Transport;
use crate::transport::tls::{Identity, Tls};

impl<T: Payload> Raft<T> {
    /// Returns a member that founds a cluster, joins it or continues where it stopped: [`Raft::from_list`] with TLS and default options.
    ///
    /// It listens at its own address in the list, `HOST:PORT`. `dir` contains its [certificate](crate::Authority::certify), and gets its
    /// log in `log`.
    ///
    /// # Errors
    /// If the list is invalid, the certificate or the storage cannot be read, or the address is in use.
    pub fn open(
        id: MemberId,
        first: &[(MemberId, impl AsRef<str>)],
        dir: impl AsRef<Path>,
    ) -> Result<Self, StartError> {
        Self::open_with(id, first, dir.as_ref(), None)
    }

    /// Like [`Raft::open`], with an [encrypted storage](Storage::open_encrypted). The certificate and its key stay as they are.
    ///
    /// # Errors
    /// Also [`StartError::WrongKey`].
    pub fn open_encrypted(
        id: MemberId,
        first: &[(MemberId, impl AsRef<str>)],
        dir: impl AsRef<Path>,
        key: &Key,
    ) -> Result<Self, StartError> {
        Self::open_with(id, first, dir.as_ref(), Some(key))
    }

    fn open_with(
        id: MemberId,
        first: &[(MemberId, impl AsRef<str>)],
        dir: &Path,
        key: Option<&Key>,
    ) -> Result<Self, StartError> {
        let list = checked(id, first)?;
        let has_port = |address: &str| {
            address
                .rsplit_once(':')
                .is_some_and(|(_, port)| port.parse().is_ok_and(|port: u16| port > 0))
        };
        if let Some(address) = list.values().find(|address| !has_port(address)) {
            return Err(invalid(format!(
                "`{address}` is not an address; write HOST:PORT"
            )));
        }
        let identity = Identity::read(dir).map_err(|source| StartError::Io {
            path: dir.display().to_string(),
            source,
        })?;
        let storage = Storage::open_with(&dir.join("log"), key)?;
        let address = &list[&id.get()];
        let transport = address.to_socket_addrs().and_then(|mut local| {
            let local = local.next().ok_or(io::ErrorKind::AddrNotAvailable)?;
            Tls::bind(local, Some(address.clone()), &identity)
        });
        let transport = transport.map_err(|source| StartError::Io {
            path: format!("TLS at {address}"),
            source,
        })?;
        Self::from_list(id, first, transport, storage, RaftOptions::default())
    }

    /// Returns a member that founds a cluster, joins it or continues where it stopped. Give all first members the same list.
    ///
    /// The cluster is founded once **all** listed members run with empty storage. After that, the log decides who is a member, so the
    /// list never undoes [`Raft::remove`]. A member that has lost its storage founds no second cluster, unless the list names no other
    /// member. It stops when the others tell it what it has forgotten.
    ///
    /// A later member lists itself and the current members, and waits for [`Raft::add`].
    ///
    /// # Errors
    /// If the list lacks `id`, or contains an ID or an address twice.
    pub fn from_list(
        id: MemberId,
        first: &[(MemberId, impl AsRef<str>)],
        transport: impl Transport,
        storage: Storage,
        options: RaftOptions,
    ) -> Result<Self, StartError> {
        let list = checked(id, first)?;
        let begin = if list.len() == 1 {
            Self::bootstrap
        } else {
            Self::join
        };
        let raft = begin(id, transport, storage, options);
        raft.shared.first_members.get_or_init(|| list);
        Ok(raft)
    }
}

fn checked(
    own: MemberId,
    first: &[(MemberId, impl AsRef<str>)],
) -> Result<BTreeMap<u64, String>, StartError> {
    let mut list = BTreeMap::new();
    for (id, address) in first {
        let address = address.as_ref();
        if list.values().any(|other| other == address) {
            return Err(invalid(format!("two members have the address {address}")));
        }
        if list.insert(id.get(), address.to_owned()).is_some() {
            return Err(invalid(format!("two members have the ID {id}")));
        }
    }
    if !list.contains_key(&own.get()) {
        return Err(invalid(format!(
            "this member, {own}, is missing; add it with its address"
        )));
    }
    Ok(list)
}

fn invalid(what: String) -> StartError {
    StartError::Io {
        path: "the list of members".to_owned(),
        source: io::Error::new(io::ErrorKind::InvalidInput, what),
    }
}
