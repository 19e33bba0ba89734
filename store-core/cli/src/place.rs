//! Where the log of a service is. The subcommands show it, and compare it with their settings.

use std::fs::{self, File, Metadata};
use std::os::unix::fs::MetadataExt as _;
use std::path::{self, Path};
use std::{fmt, io};

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Place {
    Directory {
        path: String,
        /// The device and the inode, which are the same under each name of the directory.
        id: String,
    },
    Schema {
        name: String,
        database: String,
        servers: Vec<String>,
    },
}

/// The place of an open log.
pub(crate) struct OpenPlace {
    pub(crate) place: Place,
    /// While it is open, no new directory gets its inode.
    _directory: Option<File>,
}

impl OpenPlace {
    pub(crate) fn directory(dir: &Path) -> io::Result<Self> {
        let open = || {
            let directory = File::open(dir)?;
            let id = id_of(&directory.metadata()?);
            let path = full_name(dir);
            Ok(Self {
                place: Place::Directory { path, id },
                _directory: Some(directory),
            })
        };
        open().map_err(|error: io::Error| {
            io::Error::new(error.kind(), format!("{}: {error}", dir.display()))
        })
    }

    #[cfg(feature = "postgres")]
    pub(crate) const fn of(place: Place) -> Self {
        Self {
            place,
            _directory: None,
        }
    }
}

impl Place {
    /// Returns the line that follows the report of a command.
    pub(crate) fn line(&self) -> String {
        format!("place {self}")
    }
}

/// Returns the absolute path of a directory, without symbolic links as far as it exists.
pub(crate) fn full_name(dir: &Path) -> String {
    let dir = path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let resolve = |part: &Path| {
        let mut full = fs::canonicalize(part).ok()?;
        full.extend(dir.strip_prefix(part).ok()?);
        Some(full)
    };
    let full = dir.ancestors().find_map(resolve);
    full.as_ref().unwrap_or(&dir).display().to_string()
}

pub(crate) fn id_of(directory: &Metadata) -> String {
    format!("{}:{}", directory.dev(), directory.ino())
}

/// Names are quoted, so that spaces and line breaks show.
impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory { path, .. } => write!(f, "directory {path:?}"),
            Self::Schema {
                name,
                database,
                servers,
            } => {
                let servers = servers.join(",");
                write!(f, "schema {name:?} of database {database:?} at {servers}")
            }
        }
    }
}
