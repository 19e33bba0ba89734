//! Where a URL says that the log is. Each election records that.

use std::fmt;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Location {
    /// Each is `HOST:PORT`.
    pub(crate) hosts: Vec<String>,
    pub(crate) database: String,
    pub(crate) schema: String,
}

impl Location {
    pub(crate) fn has_host(&self, host: &str) -> bool {
        self.hosts.iter().any(|it| it.eq_ignore_ascii_case(host))
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hosts = self.hosts.join(",");
        write!(
            f,
            "schema {:?} of database {:?} at {hosts}",
            self.schema, self.database
        )
    }
}
