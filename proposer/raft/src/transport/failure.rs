//! Why a connection was not opened, as far as a [force](crate::member::recovery) must know it.

use std::io;

use proposer::internal::files::is_out_of_descriptors;

/// What a failed connection says about the member at its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectFailure {
    /// Nothing, because this process lacks the resources to try.
    NotTried,
    /// Nothing has accepted the connection.
    Unreachable,
    /// Something has answered, but one end has refused the handshake.
    Refused,
}

/// The error of a TCP connection.
#[derive(Debug, thiserror::Error)]
#[error("{cause}")]
struct ConnectError {
    failure: ConnectFailure,
    cause: io::Error,
}

impl ConnectFailure {
    /// Classifies the error of a transport. An error without our type is read as [`Transport::connect`](crate::Transport::connect) says.
    pub(crate) fn of(error: &io::Error) -> Self {
        let own = error.get_ref().and_then(|it| it.downcast_ref());
        match (own, error.kind()) {
            (Some(ConnectError { failure, .. }), _) => *failure,
            _ if is_out_of_descriptors(error) => Self::NotTried,
            // A firewall, too, denies permission, but through the operating system.
            (None, io::ErrorKind::InvalidData | io::ErrorKind::PermissionDenied)
                if error.raw_os_error().is_none() =>
            {
                Self::Refused
            }
            _ => Self::Unreachable,
        }
    }

    /// Returns an error of this class, with the kind and the text of its cause.
    pub(super) fn error(self, cause: io::Error) -> io::Error {
        let failure = self;
        io::Error::new(cause.kind(), ConnectError { failure, cause })
    }
}
